/** The parts of `fsched login` that need a terminal or TLS. */
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:https';
import { join, relative } from 'node:path';
import { test } from 'node:test';
import { EXIT } from '../../../../cli/exit-codes.ts';
import { readLogin } from '../../../../cli/stored-login.ts';
import { directoryWith } from '../../../support/builders/directories.ts';
import { Authority, noCertificates } from '../../../support/certificates.ts';
import { BUNDLE } from '../../../support/daemon-process.ts';
import { FakeNode } from '../../../support/fake-node.ts';
import { listenOnFreePort } from '../../../support/local-server.ts';
import { model } from './fixtures.ts';
import { Bundle } from './run-cli.ts';

const CALLER = { who: 'ci', scope: 'deploy', tenant: null };
const skip = spawnSync('script', ['-qec', 'true', '/dev/null']).status !== 0 && 'needs script';

test('the prompt hides the token, and Ctrl-C or Ctrl-D stores nothing', { skip }, async (t) => {
  await using node = await FakeNode.start({ 'GET /whoami': [200, CALLER] });
  for (const [keys, exitCode, token] of [
    ['secret\r', EXIT.OK, 'secret'],
    ['secret\u0003', EXIT.INTERRUPTED, undefined],
    ['\u0004', EXIT.USAGE, undefined],
  ] as const) {
    const env = { PATH: process.env.PATH, XDG_CONFIG_HOME: directoryWith(t) };
    const command = `exec '${process.execPath}' '${BUNDLE}' login ${node.url}`;
    const terminal = spawn('script', ['-qec', command, '/dev/null'], { env });
    let screen = '';
    terminal.stdout.on('data', (piece) => {
      screen += piece;
      if (screen.endsWith('API token: ')) terminal.stdin.write(keys);
    });
    const [code] = await once(terminal, 'close');
    assert.equal(code, exitCode, screen);
    assert.doesNotMatch(screen, /secret/);
    assert.equal(readLogin(env)?.token, token);
  }
});

test('a login retains its CA file, for commands in any directory', { skip: noCertificates }, async (t) => {
  using bundle = new Bundle();
  using authority = new Authority();
  const { certFile, keyFile } = authority.issue({});
  await using server = createServer(
    { cert: readFileSync(certFile), key: readFileSync(keyFile) },
    (request, response) => response.end(JSON.stringify(request.url === '/whoami' ? CALLER : model)),
  );
  const url = `https://127.0.0.1:${await listenOnFreePort(server)}`;
  const env = { XDG_CONFIG_HOME: directoryWith(t, { token: 'secret' }) };
  const flags = [
    '--api-token-file',
    join(env.XDG_CONFIG_HOME, 'token'),
    '--ca-file',
    relative('.', authority.caFile),
  ];
  assert.equal((await bundle.run(['login', url, ...flags], env)).exitCode, EXIT.OK);
  assert.equal(readLogin(env)?.caFile, authority.caFile);
  assert.equal((await bundle.run(['model'], env)).exitCode, EXIT.OK);
});
