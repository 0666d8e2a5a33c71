/** nginx in front of a node, and nginx alone in front of the same two servers. */
import { existsSync, writeFileSync } from 'node:fs';
import { setPriority } from 'node:os';
import { join } from 'node:path';
import { raisePriority } from '../../../../cli/demo/neighbours/load-priority.ts';
import { orNull } from '../../../../node/base/lib/or-null.ts';
import { startNginx } from '../../../support/nginx.ts';
import { ownPort } from '../../../support/own-port.ts';
import { untilReady } from '../../processes.ts';
import { startInSession } from './children.ts';
import { hostOf, NEIGHBOUR, PROTECTED } from './requests.ts';
import type { Certificate, System } from './system.ts';

/** Bodies pass without buffering, so that the upstream gets them at the client's pace. */
const DIRECTIVES = `proxy_http_version 1.1; proxy_buffering off; proxy_request_buffering off; proxy_buffer_size 64k;
  proxy_buffers 4 64k; client_body_buffer_size 64k; client_max_body_size 0; proxy_set_header Host $http_host;
  proxy_set_header Upgrade $http_upgrade; proxy_set_header Connection $hop;`;

/**
 * Starts one nginx worker with CPU priority, and returns its origin.
 * @param upstreams origins by host name, or `default`. Each has one pool of connections.
 */
export async function startProxy(
  stack: AsyncDisposableStack,
  upstreams: Readonly<Record<string, string>>,
  certificate?: Certificate,
): Promise<string> {
  const pools = Object.values(upstreams).map(
    (origin, index) =>
      `upstream pool${index} { server ${new URL(origin).host}; keepalive 128; keepalive_requests 1000000000; }`,
  );
  const choices = Object.keys(upstreams).map((host, index) => `${host} pool${index};`);
  const address = `127.0.0.1:${await ownPort()}`;
  const secure =
    certificate &&
    `server { listen ${address} ssl; ssl_protocols TLSv1.3; ssl_certificate ${certificate.certFile};
      ssl_certificate_key ${certificate.keyFile}; location / { proxy_pass http://$pool; ${DIRECTIVES} } }`;
  const http = `${pools.join(' ')} map $host $pool { ${choices.join(' ')} } keepalive_requests 1000000000;
    map $http_upgrade $hop { default upgrade; "" ""; } ${secure ?? ''}`;
  using _inherited = raisePriority();
  const { url } = stack.use(await startNginx('http://$pool', DIRECTIVES, { http }));
  return certificate ? `https://${address}` : url;
}

async function startProgram(stack: AsyncDisposableStack, name: string, nice: number): Promise<string> {
  const port = await ownPort();
  const command = [process.execPath, join(import.meta.dirname, `programs/${name}.mjs`)];
  const child = await startInSession(stack, command, { env: { ...process.env, PORT: `${port}` } });
  const autogroup = `/proc/${child.pid}/autogroup`;
  orNull(() => setPriority(child.pid ?? Number.NaN, nice));
  if (existsSync(autogroup)) orNull(() => writeFileSync(autogroup, `${nice}`));
  const origin = `http://127.0.0.1:${port}`;
  await untilReady(child, async () => (await fetch(origin)).text());
  return origin;
}

/** As under fsched, the proxy and the protected server have CPU priority. There is no sandbox. */
export async function startPlainNginx(
  stack: AsyncDisposableStack,
  certificate?: Certificate,
): Promise<System> {
  const upstreams = {
    [hostOf('shop', PROTECTED)]: await startProgram(stack, 'shop', -20),
    [hostOf('site', NEIGHBOUR)]: await startProgram(stack, 'site', 0),
  };
  const origin = await startProxy(stack, upstreams, certificate);
  return {
    front: { rest: origin, urls: origin, ca: certificate?.ca, token: '', signer: { id: '', secret: '' } },
    nodes: [],
    readTerm: async () => 0,
    readVerdicts: async () => ({ calls: 0, judged: 0, kept: 0 }),
    cancelRuns: async () => {},
  };
}
