/** Tests the build proxy against mocks of an operator's proxy. The mocks respond directly and connect to nothing. */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer as createHttpServer, type IncomingMessage, request } from 'node:http';
import { createServer, type Server, type Socket } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { type TestContext, test } from 'node:test';
import { Dialer } from '../../../../../node/code/environments/proxy/dialer.ts';
import { PROBLEMS_PATH } from '../../../../../node/code/environments/proxy/relay-address.ts';
import { BuildProxy, MAX_CONNECTIONS } from '../../../../../node/code/environments/proxy/server.ts';
import { directoryWith } from '../../../../support/builders/directories.ts';
import { aPermit } from '../../../../support/builders/permits.ts';
import { listenOnFreePort } from '../../../../support/local-server.ts';

/**
 * Starts a build proxy that uses `upstream`, and returns a client function. The client returns the response status and
 * everything received after the status.
 */
async function behind(t: TestContext, scheme: string, upstream: Server) {
  const url = `${scheme}://user:p%40ss@127.0.0.1:${await listenOnFreePort(upstream)}`;
  const proxy = new BuildProxy(
    new Dialer(
      { registries: [], upstream: { http: url, https: url, noProxy: '' } },
      {
        permit: async () => aPermit({ purpose: 'build' }),
        lookup: () => Promise.reject(),
      },
    ),
  );
  const socketPath = join(directoryWith(t), 'proxy');
  await proxy.listen(socketPath, null);
  t.after(() => {
    proxy[Symbol.dispose]();
    upstream.close();
  });
  const ask = async (method: string, path: string): Promise<string> => {
    const asked = request({ socketPath, method, path, agent: false }).end();
    const [response, socket, head = ''] = await once(asked, method === 'CONNECT' ? 'connect' : 'response');
    return `${response.statusCode} ${head}${await text(socket ?? response)}`;
  };
  const tunnel = async (): Promise<Socket> => {
    const asked = request({ socketPath, method: 'CONNECT', path: 'a.test:443', agent: false }).end();
    return (await once(asked, 'connect'))[1];
  };
  return Object.assign(ask, { tunnel });
}

test("a build's requests and tunnels go through an HTTP proxy with the operator's credentials", async (t) => {
  const seen = ({ url, headers }: IncomingMessage) =>
    `${url} ${atob(headers['proxy-authorization']?.slice(6) ?? '')}`;
  const upstream = createHttpServer((incoming, response) => response.end(seen(incoming)));
  upstream.on('connect', (incoming, socket) =>
    socket.end(`HTTP/1.1 ${incoming.url === 'a.test:443' ? 200 : 407} \r\n\r\n${seen(incoming)}`),
  );
  const ask = await behind(t, 'http', upstream);
  assert.equal(await ask('GET', 'http://a.test/b?c'), '200 http://a.test/b?c user:p@ss');
  assert.equal(await ask('CONNECT', 'a.test:443'), '200 a.test:443 user:p@ss');
  assert.equal(await ask('CONNECT', 'b.test:443'), '502 ');
  for (const target of ['a.test', 'a.test:99999', 'x@a.test:1'])
    assert.equal(await ask('CONNECT', target), '400 ');
  assert.match(await ask('GET', 'ftp://a.test/'), /^400/);
  assert.match(await ask('GET', PROBLEMS_PATH), /^200 \["[^"]*b\.test:443[^"]*407"\]$/);
});

test("a build's tunnels go through a SOCKS proxy", async (t) => {
  // RFC 1928: no authentication, then success.
  const upstream = createServer(async (socket) => {
    await once(socket, 'data');
    socket.write(Uint8Array.of(5, 0));
    const [command] = await once(socket, 'data');
    socket.end(Buffer.concat([Uint8Array.of(5, 0, 0, 1, 0, 0, 0, 0, 0, 0), command.subarray(5, -2)]));
  });
  const ask = await behind(t, 'socks5h', upstream);
  assert.equal(await ask('CONNECT', 'a.test:443'), '200 a.test');
});

test('a client that never closes its tunnels loses the quiet ones, but not a download in progress', async (t) => {
  const upstream = createHttpServer().on('connect', (_, socket) => {
    socket.on('error', () => {}).write('HTTP/1.1 200 \r\n\r\n');
    socket.pipe(socket);
  });
  const { tunnel } = await behind(t, 'http', upstream);
  const echo = async (socket: Socket) => {
    socket.write('a');
    return String(await Promise.race([once(socket, 'data'), once(socket, 'end')]));
  };
  const busy = await tunnel();
  const quiet = text(await tunnel());
  for (let count = 2; count < MAX_CONNECTIONS; count++) await tunnel();
  await echo(busy);
  assert.equal(await echo(await tunnel()), 'a');
  assert.equal(await echo(busy), 'a');
  assert.equal(await quiet, '');
});
