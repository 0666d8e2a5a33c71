/** Tokens do not leave a machine unencrypted by default. Everything runs in a private network namespace. */

import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { directoryWith } from '../../support/builders/directories.ts';
import { BUNDLE, TestCluster } from '../../support/daemon-process.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { NO_NAMESPACE, testOnLoopback } from '../../support/loopback-only.ts';

/** This address gets a local route but no interface, so the CLI takes it for another machine's. */
const REMOTE = '10.9.0.2';
const options = { file: import.meta.filename, prepare: async () => {}, skip: NO_NAMESPACE };

testOnLoopback('plain HTTP beyond loopback needs --allow-plain-http', options, async (t) => {
  execFileSync('ip', ['route', 'add', 'local', REMOTE, 'dev', 'lo']);

  await t.test('a node does not start without it', () => {
    const words = ['start', '--data-dir', directoryWith(t), '--listen', '127.0.0.1:0', '--rest', '0.0.0.0:0'];
    const { status, stderr } = spawnSync(process.execPath, [BUNDLE, ...words], { timeout: 20_000 });
    assert.equal(status, 2);
    assert.match(String(stderr), /--tls-cert.*--allow-plain-http/s);
  });

  await using cluster = await TestCluster.create();
  const node = await cluster.add(['--rest', '0.0.0.0:8200', '--allow-plain-http']);
  using user = new FunctionUser(node);

  await t.test('the CLI sends no token without it', async () => {
    const seen: unknown[] = [];
    const server = createServer(({ headers }, response) =>
      response.end(String(seen.push(headers.authorization))),
    );
    await once(server.listen(80, REMOTE), 'listening');
    t.after(() => void server.close());
    user.write({ token: 'secret' });
    const results = [
      await user.run('status', '--api', REMOTE, '--api-token-file', 'token'),
      await user.run('login', `http://${REMOTE}`, '--api-token-file', 'token'),
    ];
    assert.deepEqual(seen, []);
    for (const { stderr } of results) assert.match(stderr, /FSCHED_ALLOW_PLAIN_HTTP=on/);
  });

  await t.test('with it, both work', () => {
    const env = { ...node.environment, FSCHED_ALLOW_PLAIN_HTTP: 'on' };
    const words = [
      'tenants',
      '--json',
      '--api',
      `${REMOTE}:8200`,
      '--api-token-file',
      `${node.dataDir}/api-token`,
    ];
    assert.ok('tenants' in JSON.parse(String(execFileSync(process.execPath, [BUNDLE, ...words], { env }))));
  });
});
