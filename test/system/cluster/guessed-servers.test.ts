/** The request that a detected server gets before it goes live, on a real daemon. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { getPath } from '../../support/get-path.ts';
import { sharedCluster } from '../../support/shared-cluster.ts';

const oneNode = sharedCluster(1, ['--function-urls', '127.0.0.1:0']);

const SERVER = `require('node:http').createServer((request, response) => {
  const fails = request.url === '/' && process.env.DATABASE === undefined;
  if (fails) console.error(new Error('no database for ' + request.headers.host));
  response.writeHead(fails ? 500 : 200).end(fails ? '<h1>Sorry</h1>' : 'ok');
}).listen(process.env.PORT, '127.0.0.1');`;

test('a detected server', async (t) => {
  const cluster = await oneNode();
  using user = new FunctionUser(cluster.first);
  user.write({ 'shop/package.json': '{"scripts": {"start": "node main.js"}}', 'shop/main.js': SERVER });
  const volume = process.getuid?.() === 0 ? ['--volume', 'data:data:32M'] : [];
  const deploy = ['deploy', 'shop', '--url', 'public', ...volume];
  const summary = async () => (await user.json('function', 'list')).functions[0];

  await t.test('that fails goes live as a first version, and is failing until a call succeeds', async () => {
    const { exitCode, stderr } = await user.run(...deploy);
    assert.equal(exitCode, 0, stderr);
    const { url, health, calls } = await summary();
    assert.deepEqual({ health, calls }, { health: 'failing', calls: 0 });
    const report = stderr.slice(stderr.lastIndexOf('fsched: '));
    assert.match(report, /GET \/ returned 500\n.*Sorry\n/);
    assert.ok(report.includes(`Error: no database for ${new URL(url).host}\n`), report);
    assert.match((await user.run('update', 'shop', '--env', 'OTHER=1')).stderr, /returned 500/);
    assert.equal((await summary()).health, 'failing');
    assert.equal((await getPath(url, '/other')).status, 200);
    await eventually('a healthy function', async () => (await summary()).health === 'healthy');
  });

  await t.test('that fails does not replace one that answers', async () => {
    assert.equal((await user.json(...deploy, '--env', 'DATABASE=1')).probe.status, 200);
    assert.match(
      await user.fails(1, ...deploy, '--unset-env', 'DATABASE'),
      /GET \/ returned 500.*no database/s,
    );
    const { url, version } = await summary();
    assert.equal(version, 3);
    assert.equal((await getPath(url, '/')).status, 200);
  });

  await t.test('returns after a maintenance page and a restart of the node', async () => {
    const plain = ['deploy', 'shop', '--name', 'plain', '--url', 'public'];
    const page = async (...flags: string[]) =>
      (await getPath((await user.json(...plain, ...flags)).function_url, '/')).text;
    user.write({ 'shop/maintenance/index.html': 'back soon' });
    assert.equal(await page('--env', 'DATABASE=1'), 'ok');
    assert.equal(await page('--static', 'maintenance'), 'back soon');
    await cluster.first.kill('SIGTERM');
    await cluster.first.start();
    await cluster.master();
    const { stdout } = await user.run(...plain, '--dry-run');
    assert.match(stdout, /^\* 1\. server: --serve 'npm start'/m);
    assert.match(stdout, /no longer starts --static maintenance/);
    assert.equal(await page('--env', 'DATABASE=1'), 'ok');
  });
});

test('a server whose front page lacks a script says so last', async () => {
  const cluster = await oneNode();
  using user = new FunctionUser(cluster.first);
  const server = `require('node:http').createServer(({ url }, response) => {
    if (url === '/') return response.writeHead(302, { location: '/login' }).end();
    if (url === '/app.js') return response.writeHead(404).end();
    response.setHeader('content-type', url === '/login' ? 'text/html' : 'text/css');
    response.end('<link rel=stylesheet href=app.css><script src=app.js></script>');
  }).listen(process.env.PORT, '127.0.0.1');`;
  user.write({ 'shop/package.json': '{"scripts": {"start": "node main.js"}}', 'shop/main.js': server });
  const { exitCode, stderr } = await user.run('deploy', 'shop', '--name', 'bare', '--url', 'public');
  assert.equal(exitCode, 0, stderr);
  assert.match(stderr, /warning: bare is live, but .* lacks 1 of its 2 .*\n.*\/app\.js \(404\)\n$/);
});

test('a site with scripts that look like handlers is a site, and stays one', async () => {
  const cluster = await oneNode();
  using user = new FunctionUser(cluster.first);
  user.write({ 'www/index.html': 'home', 'www/js/library.min.js': 'module.exports=make(window.document)' });
  const { stdout } = await user.run('deploy', 'www', '--dry-run');
  assert.match(stdout, /^\* 1\. site: --static \.\n.*index\.html\n {2}2\. handler: --handler js\/library/m);
  const { function_url: url } = await user.json('deploy', 'www', '--url', 'public');
  user.write({ 'www/form.js': 'export async function submitHandler(event) {}' });
  assert.equal((await user.json('deploy', 'www', '--keep-settings')).version, 2);
  assert.equal((await getPath(url, '/')).status, 200);
});

test('a server that ignores $PORT', { concurrency: true }, async (t) => {
  const cluster = await oneNode();
  using user = new FunctionUser(cluster.first);
  const listening = (...ports: number[]) =>
    `for (const port of [${ports}]) require('node:http').createServer((_, r) => r.end('on ' + port)).listen(port)`;

  const alone = t.test('gets its only port, which later deploys keep', async () => {
    user.write({ 'fixed/server.js': listening(3000), 'fixed/package.json': '{}' });
    const deploy = ['deploy', 'fixed', '--url', 'public', '--release', 'true'];
    const first = await user.json(...deploy);
    assert.match(first.warnings.join(), /its only port, 3000, gets the requests/);
    assert.equal(first.command_runs.length, 1, 'the release command ran once');
    assert.equal((await getPath(first.function_url, '/')).text, 'on 3000');
    const second = await user.json(...deploy);
    assert.deepEqual(
      { created: second.created, warnings: second.warnings },
      { created: false, warnings: [] },
    );
  });
  const several = t.test('is refused if it has several', async () => {
    user.write({ 'two/server.js': listening(3001, 3002), 'two/package.json': '{}' });
    assert.match(await user.fails(1, 'deploy', 'two'), /several ports.*--port 300[12]/s);
  });
  const image = t.test('leaves a new function to its Dockerfile', async () => {
    user.write({ 'boxed/server.js': listening(3003), 'boxed/package.json': '{}', 'boxed/Dockerfile': '' });
    assert.match(await user.fails(1, 'deploy', 'boxed', '--no-dockerfile'), /--port 3003/);
  });
  await Promise.all([alone, several, image]);
});
