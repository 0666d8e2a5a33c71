/** Workers, always-on instances, health paths and derived commands on real daemons. Nothing is downloaded. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';

/** A worker holds a request open for as long as it lives, and ends a moment after SIGTERM. */
const WORKER = `const { SINK, K_REVISION, FSCHED_PROCESS_TYPE: type, TOKEN } = process.env;
if (process.env.CRASH) throw new Error('no such module');
console.log('working with', TOKEN, process.env.GREETING);
require('node:http').get(SINK + '/alive/' + K_REVISION + '/' + type);
process.on('SIGTERM', () => fetch(SINK + '/term/' + K_REVISION).then(() => setTimeout(process.exit, 500)));`;
const SERVER = `let ticks = 0;
setInterval(() => (ticks++, process.env.SINK && fetch(process.env.SINK + '/tick/' + process.env.K_REVISION)), 100);
require('node:http').createServer((request, response) => {
  response.statusCode = request.url === '/up' && process.env.BROKEN ? 500 : 200;
  response.end(JSON.stringify({ ticks, mode: process.env.NODE_ENV, greeting: process.env.GREETING }));
}).listen(process.env.PORT, '127.0.0.1');`;
const SHOP = {
  'shop/server.js': SERVER,
  'shop/worker.js': WORKER,
  'shop/.profile': '\ufeffexport GREETING=hello\r\n',
  'shop/Procfile': 'web: node server.js\nworker: node worker.js\nmailSender: node worker.js\nbroken: exit 3',
  token: 's3cret',
};

async function startSink() {
  const alive = new Map<ServerResponse, string>();
  const sink = { seen: [] as string[], most: 0, alive: () => [...alive.values()].sort().join(' ') };
  const server = createServer(({ url = '' }, response) => {
    sink.seen.push(url);
    if (!url.startsWith('/alive/')) return void response.end();
    alive.set(response, url.slice('/alive/'.length));
    sink.most = Math.max(sink.most, alive.size);
    response.on('close', () => alive.delete(response));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return Object.assign(sink, {
    flags: ['--network', '--env', `SINK=http://127.0.0.1:${(server.address() as AddressInfo).port}`],
    until: (expected: string) => eventually(`the workers are "${expected}"`, () => sink.alive() === expected),
    [Symbol.dispose]: () => server.close().closeAllConnections(),
  });
}

test('background work and health checks on one node', async (t) => {
  using sink = await startSink();
  await using cluster = await TestCluster.of(1, ['--allow-network', '--share-with', '*']);
  using user = new FunctionUser(cluster.first);
  user.write(SHOP);
  const ticksOf = (revision: string) => sink.seen.filter((url) => url === `/tick/${revision}`).length;
  const isQuiet = (revision: string) => async () => {
    const before = ticksOf(revision);
    await new Promise((resolve) => setTimeout(resolve, 1000));
    return ticksOf(revision) === before;
  };

  await t.test('a deploy watches its workers, and restarts only those that it affects', async () => {
    const deploy = ['deploy', 'shop', ...sink.flags, '--secret-env', 'TOKEN=token'];
    assert.match(await user.ok(...deploy, '--dry-run'), /warning: "worker" in Procfile/);
    await user.ok(...deploy, '--scale', 'worker=2', '--require-workers');
    const logs = await user.ok('logs', '--function', 'shop', '--request', 'worker');
    assert.match(logs, /worker +stdout working with s3cret hello/);
    await user.ok(
      'update',
      'shop',
      '--max-instances',
      '3',
      '--serve',
      'node ./server.js',
      '--require-workers',
    );
    assert.deepEqual(
      [sink.alive(), sink.seen.filter((url) => url.startsWith('/term'))],
      ['shop-1/worker shop-1/worker', []],
    );

    const warned = await user.run('update', 'shop', '--env', 'CRASH=1');
    assert.match(warned.stderr, /warning: worker of shop@3: 1 of 2 running.*\| Error: no such module/s);
    assert.deepEqual([warned.exitCode, sink.alive()], [0, 'shop-1/worker']);
    assert.match(
      await user.fails(1, 'update', 'shop', '--max-instances', '4', '--require-workers'),
      /no such module/,
    );
    await eventually('a warning', async () =>
      /degraded.*workers +1 of 2 running, 1 in a crash loop/s.test(await user.ok('status')),
    );
    assert.equal((await user.json('function', 'show', 'shop')).health, 'degraded');
    assert.match(
      await (await cluster.first.fetch('/metrics')).text(),
      /fsched_workers_failing\{tenant="default",function="shop",type="worker"\} 1/,
    );

    await user.ok('rollback', 'shop', '2', '--require-workers');
    assert.equal(sink.alive(), 'shop-1/worker shop-5/worker');
    // A secret that is given again counts as changed, so that no guess can be confirmed.
    await user.ok('update', 'shop', '--secret-env', 'TOKEN=token', '--no-verify');
    await sink.until('shop-6/worker shop-6/worker');
    assert.equal(sink.most, 2);
    assert.ok(sink.seen.includes('/term/shop-5'));
    await user.ok('update', 'shop', '--scale', 'worker=0', '--scale', 'mailSender=1');
    await sink.until('shop-7/mailSender');
    await user.ok('update', 'shop', '--unset', 'scale');
    await sink.until('');
    const shown = await user.json('function', 'show', 'shop');
    assert.partialDeepStrictEqual(shown, { version: 8, kind: 'server' });
    assert.deepEqual(await user.json('function', 'delete', 'shop', '--yes'), shown.resources);
  });

  await t.test('a worker that exits is restarted, and its log says why', async () => {
    await user.ok('deploy', 'shop', '--name', 'crash', '--scale', 'broken=1');
    await eventually('the second exit', async () =>
      (await user.ok('logs', '--function', 'crash')).includes(
        'broken ended: it exited with status 3; it starts again in 2 s',
      ),
    );
    await user.ok('update', 'crash', '--scale', 'broken=0');
  });

  await t.test('a function with only workers takes no calls, and a quota limits them', async () => {
    user.write({ 'bot/worker.js': WORKER, 'bot/Procfile': 'bot: node worker.js' });
    await user.ok('tenants', 'set', 'acme', '--runs', '3');
    const tenant = ['--tenant', 'acme'];
    const { stderr } = await user.run('deploy', 'bot', '--scale', 'bot=5', ...sink.flags, ...tenant);
    assert.match(stderr, /deployed: workers only/);
    await eventually('a warning', async () =>
      /one process of the quota of acme/.test((await user.run('status')).stdout.replace(/\s+/g, ' ')),
    );
    assert.equal(sink.alive(), 'bot-1/bot bot-1/bot');
    for (const command of ['invoke', 'submit'])
      assert.match((await user.run(command, 'bot', '{}', ...tenant)).stderr, /bot has only workers/);
    assert.equal(await user.ok('exec', ...tenant, 'bot', '--', 'echo', 'room'), 'room');
    await user.ok('task', 'delete', 'bot', ...tenant);
    await sink.until('');
  });

  await t.test('--always-on keeps an instance running, and only that of the newest version', async () => {
    await user.ok('deploy', 'shop', '--name', 'feed', '--always-on', '--no-verify', ...sink.flags);
    await eventually('five seconds of ticks', () => ticksOf('feed-1') > 50);
    await user.ok('update', 'feed', '--no-always-on');
    await eventually('the old version stops', isQuiet('feed-1'));
    await eventually('the new version is frozen', isQuiet('feed-2'));
  });

  await t.test('a frozen instance runs during the release command of the next version', async () => {
    const before = ticksOf('feed-2');
    await user.ok('update', 'feed', '--release', 'sleep 3');
    assert.ok(ticksOf('feed-2') > before + 10);
    await eventually('it is frozen again', isQuiet('feed-2'));
  });

  await t.test('an unhealthy version does not go live', async () => {
    const { stderr } = await user.run('deploy', 'shop', '--health-path', '/up', '--time-limit', '1s');
    assert.match(stderr, /not started: add --scale worker=1/);
    const refused = await user.run('update', 'shop', '--env', 'BROKEN=1');
    assert.match(refused.stderr, /did not become healthy within 30 s.*GET \/up got the status 500/s);
    assert.equal((await user.json('task', 'show', 'shop')).version, 1);
    assert.match(await user.ok('invoke', 'shop', '{}'), /"mode":"production","greeting":"hello"/);
  });

  await t.test('a variable overrides the conventions', async () => {
    await user.ok('update', 'shop', '--env', 'NODE_ENV=test');
    assert.equal(await user.ok('exec', 'shop', '--', 'sh', '-c', 'echo $NODE_ENV $GREETING'), 'test hello');
  });

  await t.test(
    'a project is built and started by its scripts, and a failed build shows its output',
    async () => {
      const project = (build: string) => ({
        'site/package.json': JSON.stringify({
          scripts: { build, start: 'yarn -s serve', serve: 'node out.js' },
        }),
        'site/source.txt': SERVER,
      });
      user.write(project('cp source.txt out.js'));
      const { stderr } = await user.run('deploy', 'site');
      assert.match(
        stderr,
        /build: npm run build +\(from scripts\.build in package\.json\)\n.*serve: npm start/,
      );
      assert.match(await user.ok('invoke', 'site', '{}'), /production/, stderr);
      user.write(project('echo no luck >&2; exit 1'));
      const failed = (await user.run('deploy', 'site')).stderr;
      assert.match(failed, /skip it with --build true/);
      const [, id = ''] = /\(run (\w+)\)/.exec(failed) ?? [];
      assert.match((await user.run('logs', id)).stdout, /no luck/);
      user.write({ ...project('cp source.txt out.js'), 'site/again': '' });
      assert.match(
        (await user.run('deploy', 'site', '--build', 'yarn build')).stderr,
        /serve: npm start +\(from scripts\.start/,
      );
      assert.equal((await user.json('task', 'show', 'site')).scaling.concurrency, 80);
      user.write({ 'two/app.py': 'app = Flask(1)', 'two/main.py': 'app = Flask(1)' });
      assert.match(
        (await user.run('deploy', 'two')).stderr,
        /several ways.*\n {2}fsched deploy two .*app:app.*\n {2}fsched deploy two .*main:app/s,
      );
    },
  );
});
