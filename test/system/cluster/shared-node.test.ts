/** What a node gives to the tenant `default`, but to other tenants only with `--share-with`. */

import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import { RUN_AS, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { NEEDS_LAB } from '../../support/lab-options.ts';
import { listenOnFreePort } from '../../support/local-server.ts';
import { testOnLoopback } from '../../support/loopback-only.ts';
import { PASSWORD, startRegistry } from '../../support/package-registry.ts';

const skip = NEEDS_LAB.skip || (RUN_AS.length > 0 && 'builds do not run as root');
const options = { ...NEEDS_LAB, file: import.meta.filename, skip };

testOnLoopback("a node's network and credentials are not for every tenant", options, async (t) => {
  const database = createServer((_, response) => response.end('rows'));
  const port = await listenOnFreePort(database);
  t.after(() => void database.close());
  const registry = await startRegistry(t);
  await registry.addTarball('own', '1.0.0');
  for (const name of Object.keys(process.env))
    if (/proxy$|^npm_config_/i.test(name)) delete process.env[name];
  process.env.npm_config_registry = `http://${registry.host}`;
  process.env[`npm_config_//${registry.host}/:_authToken`] = PASSWORD;

  await using cluster = await TestCluster.of(1, ['--sandbox-network', '--share-with', 'partner']);
  const node = cluster.first;
  using user = new FunctionUser(node);
  for (const tenant of ['acme', 'partner']) await user.ok('tenants', 'set', tenant);
  user.write({
    'query/index.js': `exports.handler = () => fetch('http://127.0.0.1:${port}').then((r) => r.text(), () => 'refused');`,
    'private/index.js': 'exports.handler = async () => require("own");',
    'private/package.json': JSON.stringify({ dependencies: { own: '1.0.0' } }),
    'built/index.js':
      'exports.handler = async () => require("fs").readFileSync(__dirname + "/npmrc", "utf8");',
  });
  const call = async (name: string, tenant: string): Promise<string> =>
    (await node.post(`/functions/${name}/invoke`, {}, { 'fsched-tenant': tenant })).json;

  await t.test("default and a named tenant get the node's network", async () => {
    for (const tenant of ['default', 'partner']) {
      await user.ok('deploy', 'query', '--tenant', tenant, '--network');
      assert.equal(await call('query', tenant), 'rows');
    }
  });

  await t.test('another tenant that asks for it is told to get rules', async () => {
    const refusal = await user.fails(5, 'deploy', 'query', '--tenant', 'acme', '--network');
    assert.match(refusal, /tenants\s+set\s+acme\s+--network/);
  });

  await t.test('--sandbox-network gives another tenant nothing, until it has rules', async () => {
    const { exitCode, stderr } = await user.run('deploy', 'query', '--tenant', 'acme');
    assert.equal(exitCode, 0, stderr);
    assert.equal(await call('query', 'acme'), 'refused');
    assert.match(stderr, /tenants\s+set\s+acme\s+--network/);
    await user.ok('tenants', 'set', 'acme', '--network', `127.0.0.1:${port}`);
    await eventually('a process under the rules', async () => (await call('query', 'acme')) === 'rows');
  });

  await t.test('a function that loses its rules is refused, and the node says why', async () => {
    await user.ok('deploy', 'query', '--tenant', 'acme', '--network');
    await user.ok('tenants', 'set', 'acme', '--network', 'host');
    await eventually('the problem', async () =>
      /acme\/query .*tenants set acme/.test((await node.get('/healthz')).json.troubles.join()),
    );
    await eventually('a failed call', async () => (await call('query', 'acme')) !== 'rows');
  });

  await t.test('default and a named tenant install from the private registry', async () => {
    for (const tenant of ['default', 'partner']) {
      await user.ok('deploy', 'private', '--tenant', tenant);
      assert.equal(await call('private', tenant), '1.0.0');
    }
  });

  await t.test("another tenant's build command sees the registry, but not its token", async () => {
    await user.ok('deploy', 'built', '--tenant', 'acme', '--build', 'cp ~/.npmrc npmrc');
    const npmrc = await call('built', 'acme');
    assert.ok(npmrc.includes(`registry="http://${registry.host}"`), npmrc);
    assert.ok(!npmrc.includes(PASSWORD), npmrc);
  });

  await t.test('another tenant needs credentials of its own', async () => {
    assert.match(await user.fails(1, 'deploy', 'private', '--tenant', 'acme'), /--share-with\s+acme/);
    user.write({ 'private/.npmrc': `//${registry.host}/:_authToken=${PASSWORD}` });
    await user.ok('deploy', 'private', '--tenant', 'acme');
    assert.equal(await call('private', 'acme'), '1.0.0');
  });
});
