/**
 * Runs the Caddyfile of docs/operate/reverse-proxy.md, unchanged, in front of three nodes. Pebble is the certificate authority.
 * Everything is in a network namespace that has only loopback, with the manual's addresses added to it.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { condaPrefix, NO_CONDA } from './conda.ts';
import { TestCluster } from './daemon-process.ts';
import { eventually } from './eventually.ts';
import { FunctionUser } from './function-user.ts';
import { background, DIRECTORY, NO_PEBBLE, startPebble } from './pebble.ts';

const MANUAL = readFileSync(join(import.meta.dirname, '../../docs/operate/reverse-proxy.md'), 'utf8');
const [, CADDYFILE = ''] = /```caddyfile\n(.*?)```/s.exec(MANUAL) ?? [];
const [, FLAGS = ''] = /`(--rest 10\.0\.0\.1:.*?)`/.exec(MANUAL) ?? [];
export const ADDRESSES = ['10.0.0.1', '10.0.0.2', '10.0.0.3'];
const PROXY = '10.0.0.9';

/** The reason to skip tests behind Caddy, or false. */
export const NO_CADDY = NO_CONDA || NO_PEBBLE;

/** Installs the oldest version that the manual allows, and returns its program. */
export const installCaddy = async (): Promise<string> =>
  join(await condaPrefix(`caddy=${/Caddy ([\d.]+) or newer/.exec(MANUAL)?.[1]}`), 'bin/caddy');

/** Call this inside `testOnLoopback`. Everything stops with `stack`. */
export async function startBehindCaddy(
  stack: AsyncDisposableStack,
  flagsOf = (_node: number): string[] => [],
) {
  const program = await installCaddy();
  for (const address of ADDRESSES) execFileSync('ip', ['address', 'add', `${address}/32`, 'dev', 'lo']);
  // Connections to the nodes come from the address that the manual gives Caddy.
  execFileSync('ip', ['address', 'add', `${PROXY}/32`, 'dev', 'lo']);
  for (const address of ADDRESSES)
    execFileSync('ip', `route replace local ${address} dev lo table local src ${PROXY}`.split(' '));
  const cluster = stack.use(await TestCluster.create());
  for (const [index, address] of ADDRESSES.entries())
    await cluster[index === 0 ? 'add' : 'join']([
      ...FLAGS.replaceAll('10.0.0.1', address).split(' '),
      ...flagsOf(index),
    ]);
  await cluster.untilVoters(3);
  const user = stack.use(new FunctionUser(cluster.first));
  const { authority, root, acme } = await startPebble(stack);
  user.write({ Caddyfile: CADDYFILE });

  const env = { HOME: user.directory, ACME_DIRECTORY: DIRECTORY, SSL_CERT_FILE: authority.caFile };
  const config = ['--config', join(user.directory, 'Caddyfile')];
  const adapted = JSON.parse(
    execFileSync(program, ['adapt', ...config], {
      env: { ...env, PATH: process.env.PATH },
      encoding: 'utf8',
    }),
  );
  assert.deepEqual(adapted.admin, { disabled: true });
  for (const { issuers } of adapted.apps.tls.automation.policies)
    assert.deepEqual(issuers, [{ module: 'acme', ca: DIRECTORY }]);
  const caddy = background(stack, program, ['run', ...config], env);
  await eventually('Caddy to start', () => caddy.log().includes('serving initial configuration'));

  return { cluster, user, root, caddy, acme };
}
