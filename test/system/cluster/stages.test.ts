/** Build commands, release commands and one-off commands on real daemons. external/builds.test.ts uses real toolchains. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { after, test } from 'node:test';
import { BUNDLE, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';

const cluster = await TestCluster.of(3, ['--allow-network']);
await cluster.untilVoters(3);
const node = await cluster.follower();
const user = new FunctionUser(node);
after(async () => {
  user[Symbol.dispose]();
  await cluster[Symbol.asyncDispose]();
});

const BUILD = `echo "building in $PWD" && mkdir out && echo "def handler(event): return '$LEVEL/$TOKEN/$DB'" > out/app.py`;
const DEPLOY = [
  ...['deploy', 'app', '--build', BUILD, '--env', 'LEVEL=1', '--build-secret', 'TOKEN', '--grace', '20s'],
  ...['--secret-env', 'TOKEN=token', '--secret-env', 'DB=db'],
];

function start(...args: string[]) {
  const child = spawn(process.execPath, [BUNDLE, ...args], { env: node.environment, cwd: user.directory });
  const seen = { output: '' };
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (seen.output += chunk));
  return { child, seen, exit: once(child, 'close').then(([code]) => code) };
}

test('a deploy builds, releases and verifies, and a failed release does not cost the build', async () => {
  user.write({ 'app/README': '', token: 't', db: 'd' });
  const failed = await user.fails(1, ...DEPLOY, '--release', 'echo "migrating $DB"; exit 3');
  assert.match(failed, /^building in \/var\/task$/m);
  assert.equal(failed.match(/migrating d/g)?.length, 1);
  assert.equal((await node.get('/functions/app')).status, 404);
  const { runs } = (await node.get('/runs?search=app')).json;
  assert.deepEqual(
    runs.map((run: { purpose: string; function_name: string }) => [run.purpose, run.function_name]),
    [
      ['release', 'app'],
      ['build', 'app'],
    ],
  );
  const { stdout, stderr } = await user.run(...DEPLOY, '--release', 'cat out/app.py');
  assert.equal(stdout, 'app@1\n', stderr);
  assert.match(stderr, /^def handler/m);
  assert.doesNotMatch(stderr, /^building in/m);
  assert.equal((await node.post('/functions/app/invoke', {})).json, '1/t/');
});

test('exec passes on the streams, the exit status and Ctrl-C, and is audited', async () => {
  const script =
    'import os, sys; print(os.environ["DB"], os.listdir("out")); print(sys.argv[1:], file=sys.stderr); sys.exit(42)';
  assert.deepEqual(await user.run('exec', 'app', '--', 'python', '-c', script, 'a b', '--json'), {
    exitCode: 42,
    stdout: "d ['app.py']\n",
    stderr: "['a b', '--json']\n",
  });
  assert.equal((await node.post('/functions/none/exec', { command: ['true'] })).status, 404);
  assert.match(JSON.stringify((await node.get('/audit')).json), /app: python -c/);

  const { child, seen, exit } = start(
    'exec',
    'app',
    '--',
    'sh',
    '-c',
    // The pause makes the last line come well after the run is recorded as cancelled.
    'trap "sleep 0.7; echo cleaned; exit" TERM; echo up; sleep 600 & wait',
  );
  await eventually('the command to start', () => seen.output.includes('up\n'));
  child.kill('SIGINT');
  assert.equal(await exit, 130);
  assert.match(seen.output, /up\ncleaned\n$/);
});

test('a release command outlives a change of master, and runs once', async (t) => {
  // The command runs until this server responds.
  const waiting: ServerResponse[] = [];
  const gate = createServer((_request, response) => waiting.push(response));
  t.after(() => gate.close().closeAllConnections());
  await once(gate.listen(0, '127.0.0.1'), 'listening');
  const url = `http://127.0.0.1:${(gate.address() as AddressInfo).port}`;
  const release = `python3 -c "import urllib.request as r; r.urlopen('${url}')"`;
  const { child, seen, exit } = start('update', 'app', '--network', '--release', release);
  await eventually('the release to start', () => waiting.length > 0 || child.exitCode !== null);
  assert.equal(waiting.length, 1, seen.output);
  const master = await cluster.master();
  // A stopping master would take the command with it, so hand the leadership over instead.
  const moved = await master.post('/cluster/master/transfer', { to: (await cluster.follower()).peer });
  assert.ok(moved.status < 300, JSON.stringify(moved.json));
  await eventually('another master', async () => (await cluster.master()) !== master);
  const own = async () =>
    (await node.get('/runs')).json.runs
      ?.filter((run: { command: string }) => run.command === release)
      .map((run: { finished_at: string | null; attempts: number }) => [
        run.finished_at !== null,
        run.attempts,
      ]);
  assert.deepEqual(await eventually('the runs', own), [[false, 1]]);
  waiting[0]?.end();
  assert.equal(await exit, 0, seen.output);
  assert.deepEqual([await own(), waiting.length], [[[true, 1]], 1]);
});

test('an empty setting is refused with the way to remove it', async () => {
  assert.match(await user.fails(2, 'update', 'app', '--release', ''), /--unset release/);
});

test('schedule add takes a command', async () => {
  const add = ['schedule', 'add', 'tidy', 'app', '--cron', '@yearly', '--'];
  assert.match(await user.fails(2, ...add), /is missing/);
  await user.ok(...add, 'sh', '-c', 'exit 3');
  assert.deepEqual((await node.get('/schedules/tidy')).json.command, ['sh', '-c', 'exit 3']);
});

test('--timeout ends the wait for a queued run, and the run continues', async () => {
  const drain = (drained: boolean) =>
    Promise.all(cluster.nodes.map(({ peer }) => node.post(`/cluster/workers/${peer}/drain`, { drained })));
  await drain(true);
  const timeout = ['--timeout', '5s'];
  const asJson = user.run('invoke', 'app', '--durable', '--json', ...timeout);
  const errors = await Promise.all([
    user.fails(7, 'invoke', 'app', '--durable', ...timeout),
    user.fails(7, 'exec', 'app', 'true', ...timeout),
  ]);
  await drain(false);
  for (const error of errors) {
    assert.match(error, /waits: .*within --timeout/s);
    await user.ok('watch', /fsched watch (\w+)/.exec(error)?.[1] ?? '');
  }
  const { exitCode, stderr } = await asJson;
  assert.equal(exitCode, 0);
  assert.match(stderr, /--timeout/);
});
