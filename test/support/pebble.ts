/** Pebble, Let's Encrypt's test server, with a DNS server of its own. Use it only inside `testOnLoopback`. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { request } from 'node:https';
import { dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { Authority, noCertificates } from './certificates.ts';
import { eventually } from './eventually.ts';
import { NO_NAMESPACE } from './loopback-only.ts';

export const DIRECTORY = 'https://127.0.0.1:14000/dir';
const DNS = '127.0.0.1:8053';
const DNS_MANAGEMENT = '127.0.0.1:8055';

const missing = ['pebble', 'pebble-challtestsrv'].filter(
  (program) => spawnSync(program, ['-h']).error !== undefined,
);
/** The reason to skip tests with Pebble, or false. */
export const NO_PEBBLE =
  (missing.length > 0 && `not installed: ${missing.join(', ')}`) || NO_NAMESPACE || noCertificates;

export function background(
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

/** Every name resolves to 127.0.0.1, unless `point` has changed that. Everything stops with `stack`. */
export async function startPebble(
  stack: AsyncDisposableStack,
  { validitySeconds = 90 * 86_400, refusedNoncePercent = 0, authority = stack.use(new Authority()) } = {},
) {
  const { certFile: certificate, keyFile: privateKey } = authority.issue();
  const pebble = {
    listenAddress: '127.0.0.1:14000',
    managementListenAddress: '127.0.0.1:15000',
    certificate,
    privateKey,
    httpPort: 80,
    tlsPort: 443,
    certificateValidityPeriod: validitySeconds,
  };
  const config = join(dirname(authority.caFile), 'pebble.json');
  writeFileSync(config, JSON.stringify({ pebble }));
  const unused = ['-defaultIPv6', '-http01', '-https01', '-tlsalpn01'].flatMap((flag) => [flag, '']);
  background(stack, 'pebble-challtestsrv', ['-dns01', DNS, '-management', DNS_MANAGEMENT, ...unused]);
  const acme = background(stack, 'pebble', ['-config', config, '-dnsserver', DNS], {
    PEBBLE_VA_NOSLEEP: '1',
    PEBBLE_WFE_NONCEREJECT: String(refusedNoncePercent),
    PEBBLE_AUTHZREUSE: '0',
  });
  const root = await eventually('the root certificate of Pebble', async () => {
    const sent = request('https://127.0.0.1:15000/roots/0', { ca: authority.ca }).end();
    return once(sent, 'response').then(
      ([response]) => text(response),
      () => null,
    );
  });
  const point = async (host: string, address: string): Promise<void> => {
    for (const path of ['clear-a', 'add-a'])
      await eventually('the DNS server', async () => {
        const body = JSON.stringify({ host, addresses: [address] });
        return (await fetch(`http://${DNS_MANAGEMENT}/${path}`, { method: 'POST', body })).ok;
      });
  };
  /** `authority` has signed the certificate of Pebble's own API, and `root` signs those that Pebble issues. */
  return { authority, root, acme, point };
}
