/** The Caddyfile of docs/operate/reverse-proxy.md, unchanged, in front of three nodes. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import type { IncomingMessage, OutgoingHttpHeaders } from 'node:http';
import { request } from 'node:https';
import { text } from 'node:stream/consumers';
import { installCaddy, NO_CADDY, startBehindCaddy } from '../support/behind-caddy.ts';
import { eventually } from '../support/eventually.ts';
import { FORGED_HEADERS } from '../support/forged-headers.ts';
import { requestUrl } from '../support/lambda/url-request.ts';
import { testOnLoopback } from '../support/loopback-only.ts';

/** Echoes WebSocket text frames of up to 125 bytes, and reports what it knows of other requests. */
const SERVER = `
const server = require('http').createServer(({ headers }, response) => {
  if (headers.wanted === 'headers') return response.end(JSON.stringify(headers));
  if (headers.wanted === 'half') return response.write('half', () => response.destroy());
  response.setHeader('set-cookie', ['a=1; Domain=example.com', 'b=2; Domain=example.net']);
  response.end(headers['x-forwarded-proto'] + '://' + headers.host);
});
server.on('upgrade', ({ headers }, socket) => {
  const key = headers['sec-websocket-key'] + '258EAFA5-E914-47DA-95CA-C5AB0DC85B11';
  const accept = require('crypto').createHash('sha1').update(key).digest('base64');
  socket.write('HTTP/1.1 101 OK\\r\\nConnection: Upgrade\\r\\nUpgrade: websocket\\r\\nSec-WebSocket-Accept: ' + accept + '\\r\\n\\r\\n');
  socket.on('error', () => {}).on('end', () => socket.end()).on('readable', () => {
    // A proxy may split the client's frame, which has eight bytes.
    const frame = socket.read(8);
    if (frame === null) return;
    const payload = frame.subarray(6).map((byte, at) => byte ^ frame[2 + (at % 4)]);
    socket.write(Buffer.concat([Buffer.from([0x81, payload.length]), payload]));
  });
});
server.listen(process.env.PORT);
`;

const open = (host: string, ca: string, headers: OutgoingHttpHeaders = {}, method = 'GET') =>
  request({
    host: '127.0.0.1',
    servername: host,
    ca,
    method,
    agent: false,
    headers: { host, ...headers },
  }).end();

testOnLoopback(
  "the manual's Caddyfile obtains certificates on demand, and survives a killed node",
  { file: import.meta.filename, prepare: installCaddy, skip: NO_CADDY },
  async (t) => {
    await using stack = new AsyncDisposableStack();
    const { cluster, user, root, caddy, acme } = await startBehindCaddy(stack);
    user.write({ 'site/server.js': SERVER });
    const deployed = await user.json('deploy', 'site', '--serve', 'node server.js', '--url', 'public');
    await user.ok('domains', 'allow', '*.example.com', 'default');
    await user.ok('domains', 'add', 'shop.example.com', 'site');
    assert.equal(deployed.function_url, 'https://site.apps.example.net');

    const get = async (host: string, method = 'GET') => {
      const [response] = (await once(open(host, root, {}, method), 'response').catch((cause) => {
        throw new Error(`no response from ${host}\n${caddy.log()}\n${acme.log()}`, { cause });
      })) as [IncomingMessage];
      return [response.statusCode, await text(response), ...(response.headers['set-cookie'] ?? [])];
    };
    const echo = async (host: string) => {
      const headers = {
        connection: 'Upgrade',
        upgrade: 'websocket',
        'sec-websocket-version': '13',
        'sec-websocket-key': 'dGhlIHNhbXBsZSBub25jZQ==',
      };
      const sent = open(host, root, headers);
      sent.on('response', ({ statusCode }) => sent.destroy(new Error(`status ${statusCode}`)));
      const [, socket] = await once(sent, 'upgrade');
      socket.write(Buffer.from([0x81, 0x82, 0, 0, 0, 0, ...Buffer.from('hi')]));
      const frame = await eventually<Buffer>('a whole frame', () => socket.read(4));
      socket.destroy();
      return frame.subarray(2).toString();
    };

    await t.test('a domain and a function URL get certificates, and HTTP is redirected', async () => {
      assert.deepEqual(await get('shop.example.com'), [
        200,
        'https://shop.example.com',
        'a=1; Domain=example.com',
        'b=2',
      ]);
      assert.deepEqual(await get('site.apps.example.net'), [
        200,
        'https://site.apps.example.net',
        'a=1',
        'b=2',
      ]);
      assert.equal(await echo('shop.example.com'), 'hi');
      const { status, headers } = await requestUrl('http://shop.example.com/a');
      assert.deepEqual([status, headers.location], [308, 'https://shop.example.com/a']);
    });

    const download = async (headers: OutgoingHttpHeaders) =>
      text((await once(open('shop.example.com', root, headers), 'response'))[0]);

    await t.test("a client cannot set a proxy's headers", async () => {
      const seen = await download({ ...FORGED_HEADERS, wanted: 'headers' });
      assert.equal(JSON.parse(seen)['x-forwarded-for'], '127.0.0.1');
      assert.doesNotMatch(seen, /forged/);
    });

    await t.test('a download that breaks off does not look complete', () =>
      assert.rejects(download({ wanted: 'half' }), { code: 'ECONNRESET' }),
    );

    await t.test('no certificate is ordered for a name that is not served', async () => {
      const orders = () => acme.log().match(/Added order/g)?.length;
      for (const host of ['new.example.com', 'none.apps.example.net'])
        await assert.rejects(once(open(host, root), 'response'), /alert internal error/);
      assert.equal(orders(), 2);
    });

    await t.test('after the master is killed, calls, WebSockets and new certificates work', async () => {
      await (await cluster.master()).kill('SIGKILL');
      user.node = await cluster.master(cluster.up);
      await user.ok('domains', 'add', 'new.example.com', 'site');
      // Calls that are routed to the killed node's instance fail until the new master has replaced it.
      await eventually('a running instance', async () => (await get('shop.example.com'))[0] === 200);
      for (let round = 0; round < 10; round++) {
        assert.deepEqual((await get('new.example.com', 'POST')).slice(0, 2), [
          200,
          'https://new.example.com',
        ]);
        assert.equal(await echo('shop.example.com'), 'hi');
      }
    });
  },
);
