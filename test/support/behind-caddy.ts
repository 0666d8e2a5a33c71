/**
 * Runs the Caddyfile of docs/operate/reverse-proxy.md, unchanged, in front of three nodes. Pebble is the certificate authority.
 * Everything is in a network namespace that has only loopback, with the manual's addresses added to it.
 */
import assert from 'node:assert/strict';
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { request } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { Authority, noCertificates } from './certificates.ts';
import { condaPrefix, NO_CONDA } from './conda.ts';
import { TestCluster } from './daemon-process.ts';
import { eventually } from './eventually.ts';
import { FunctionUser } from './function-user.ts';
import { NO_NAMESPACE } from './loopback-only.ts';

const MANUAL = readFileSync(join(import.meta.dirname, '../../docs/operate/reverse-proxy.md'), 'utf8');
const [, CADDYFILE = ''] = /```caddyfile\n(.*?)```/s.exec(MANUAL) ?? [];
const [, FLAGS = ''] = /`(--rest 10\.0\.0\.1:.*?)`/.exec(MANUAL) ?? [];
export const ADDRESSES = ['10.0.0.1', '10.0.0.2', '10.0.0.3'];
const PROXY = '10.0.0.9';
const DIRECTORY = 'https://127.0.0.1:14000/dir';
const DNS = '127.0.0.1:8053';

const missing = ['pebble', 'pebble-challtestsrv'].filter(
  (program) => spawnSync(program, ['-h']).error !== undefined,
);
/** The reason to skip tests behind Caddy, or false. */
export const NO_CADDY =
  NO_CONDA ||
  (missing.length > 0 && `not installed: ${missing.join(', ')}`) ||
  NO_NAMESPACE ||
  noCertificates;

function background(
  stack: AsyncDisposableStack,
  program: string,
  args: readonly string[],
  env: NodeJS.ProcessEnv = {},
) {
  const child = spawn(program, args, { env: { PATH: process.env.PATH, ...env } });
  const ended = once(child, 'exit');
  let log = '';
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (chunk) => {
      log += chunk;
    });
  return stack.use({
    log: () => log,
    async [Symbol.asyncDispose]() {
      child.kill('SIGKILL');
      await ended;
    },
  });
}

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
  const authority = stack.use(new Authority());
  const { certFile: certificate, keyFile: privateKey } = authority.issue();
  const pebble = {
    listenAddress: '127.0.0.1:14000',
    managementListenAddress: '127.0.0.1:15000',
    certificate,
    privateKey,
    httpPort: 80,
    tlsPort: 443,
  };
  user.write({ Caddyfile: CADDYFILE, 'pebble.json': JSON.stringify({ pebble }) });

  const unused = ['-defaultIPv6', '-http01', '-https01', '-tlsalpn01'].flatMap((flag) => [flag, '']);
  background(stack, 'pebble-challtestsrv', ['-dns01', DNS, '-management', '127.0.0.1:8055', ...unused]);
  const acme = background(
    stack,
    'pebble',
    ['-config', join(user.directory, 'pebble.json'), '-dnsserver', DNS],
    {
      PEBBLE_VA_NOSLEEP: '1',
      PEBBLE_WFE_NONCEREJECT: '0',
    },
  );
  const root = await eventually('the root certificate of Pebble', async () => {
    const sent = request('https://127.0.0.1:15000/roots/0', { ca: authority.ca }).end();
    return once(sent, 'response').then(
      ([response]) => text(response),
      () => null,
    );
  });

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
