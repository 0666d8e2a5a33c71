/** A real node that cannot make a sandbox, as in a container or on Ubuntu 24.04. */
import assert from 'node:assert/strict';
import { execFile, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { TestCluster } from '../../support/daemon-process.ts';
import { EXAMPLES, FunctionUser } from '../../support/function-user.ts';

/** A user that is not mapped in its user namespace is `nobody` there, and cannot create further namespaces. */
const UNPRIVILEGED = spawnSync('unshare', ['--user', 'true']).status === 0 ? ['unshare', '--user'] : [];
const skip = UNPRIVILEGED.length === 0 && 'needs user namespaces';

test("a node without a sandbox runs its administrator's code, and others' only with --sandbox off", {
  skip,
}, async () => {
  await using cluster = await TestCluster.create(['--function-urls', '127.0.0.1:0', '--run-as', 'nobody']);
  const node = await cluster.add([], undefined, UNPRIVILEGED);
  using user = new FunctionUser(node);
  assert.equal(await user.ok('deploy', join(EXAMPLES, 'page')), 'page@1');
  const url = node.functionUrls?.replace('*', 'page') ?? assert.fail();
  assert.match((await promisify(execFile)('curl', ['-s', url])).stdout, /Hello from fsched/);
  assert.equal(await user.ok('deploy', join(EXAMPLES, 'hello')), 'hello@1');
  assert.equal(await user.ok('invoke', 'hello', '{"name": "Ada"}'), '{"message":"Hello, Ada!"}');

  const path = JSON.stringify(node.apiTokenFile);
  user.write({ 'reader.js': `exports.handler = async () => require('node:fs').existsSync(${path});` });
  await user.ok('tenants', 'set', 'acme');
  assert.match(await user.fails(5, 'deploy', 'reader.js', '--tenant', 'acme'), /--sandbox off/);

  await node.kill('SIGTERM');
  await node.start(['--sandbox', 'off']);
  await user.ok('deploy', 'reader.js', '--tenant', 'acme', '--min-instances', '1');
  assert.equal(await user.ok('invoke', 'reader', '--tenant', 'acme'), 'true');

  // The state still places an instance on the node, which must refuse it by itself.
  await node.kill('SIGTERM');
  await node.start();
  assert.equal(await user.ok('invoke', 'hello', '{"name": "Ada"}'), '{"message":"Hello, Ada!"}');
  const stopped = await user.run('invoke', 'reader', '--tenant', 'acme');
  assert.equal(stopped.stdout, '');
  assert.match(stopped.stderr, /--sandbox off/);
  assert.match(await user.ok('function', 'list', '--tenant', 'acme'), /reader.*failing/);
  assert.match((await user.run('status')).stdout, /reader.*no node may run it/);
});
