/** Idle connections at a node's limits, which a low limit on open files makes quick to reach. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { type TestContext, test } from 'node:test';
import { connectionsFor } from '../../../node/calls/http/connections.ts';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { getUrl, urlAt } from '../../support/streaming/client.ts';
import { AS_SERVER, deployScript, metricOf } from './data-plane.ts';

const OPEN_FILES = 1024;
const { maxUrlConnections: LIMIT } = connectionsFor(OPEN_FILES);
/** Streams send nothing after their heads, except that WebSockets echo. */
const SERVER = String.raw`
require('node:http').createServer(({ url }, response) => {
  if (url === '/events') response.writeHead(200, { 'content-type': 'text/event-stream' }).flushHeaders();
  else response.end('served');
}).on('upgrade', (request, socket) => {
  socket.write('HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n');
  socket.on('error', () => {}).pipe(socket);
}).listen(process.env.PORT);
`;
const HOST = 'Host: chat.crowd.localhost\r\n';
const WEBSOCKET = `GET / HTTP/1.1\r\n${HOST}Connection: Upgrade\r\nUpgrade: websocket\r\n\r\n`;
const EVENTS = `GET /events HTTP/1.1\r\n${HOST}\r\n`;

const nextText = async (socket: Socket): Promise<string> => String((await once(socket, 'data'))[0]);
const statusOf = (response: string): number => Number(response.split(' ')[1]);

async function start(t: TestContext, gateways: string) {
  const cluster = await TestCluster.create(['--function-urls', '127.0.0.1:0', '--gateways', gateways]);
  t.after(() => cluster[Symbol.asyncDispose]());
  const node = await cluster.add([], undefined, ['prlimit', `--nofile=${OPEN_FILES}`]);
  await cluster.master();
  await node.request('/tenants/crowd', {
    method: 'PUT',
    headers: { 'content-type': 'application/json' },
    body: '{}',
  });
  const settings = { ...AS_SERVER, concurrency: 2 * LIMIT, time_limit_seconds: 600 };
  await deployScript(node, 'chat', SERVER, settings, 'crowd');
  await deployScript(node, 'shop', SERVER, AS_SERVER);
  const streams: { readonly socket: Socket; readonly status: number }[] = [];

  async function open(): Promise<Socket> {
    const socket = connect(Number(new URL(urlAt(node, 'shop')).port), '127.0.0.1');
    t.after(() => socket.destroy());
    await once(socket, 'connect');
    return socket;
  }

  /** Opens WebSockets and event streams in turn. Returns the response if it is a refusal. */
  async function addStream(): Promise<string | null> {
    const socket = await open();
    socket.write(streams.length % 2 === 0 ? WEBSOCKET : EVENTS);
    const response = await nextText(socket);
    const status = statusOf(response);
    if (status > 200) return response;
    streams.push({ socket, status });
    return null;
  }

  async function assertAllAreServed(): Promise<void> {
    const visit = async (): Promise<string> => text(await getUrl(urlAt(node, 'shop')));
    assert.deepEqual(await Promise.all(Array.from({ length: 20 }, visit)), Array(20).fill('served'));
    assert.equal((await node.get('/healthz')).status, 200);
    for (const { socket, status } of streams) {
      assert.equal(socket.readableEnded, false);
      if (status !== 101) continue;
      socket.write('ping');
      assert.equal(await nextText(socket), 'ping');
    }
  }

  return { node, streams, open, addStream, assertAllAreServed };
}

test('with one gateway', async (t) => {
  const { streams, open, addStream, assertAllAreServed } = await start(t, '1');

  await t.test(
    'a tenant gets 429 once its streams have half of the connections, and another is served',
    async () => {
      let refusal: string | null = null;
      while (refusal === null) refusal = await addStream();
      assert.deepEqual([streams.length, statusOf(refusal)], [LIMIT / 2, 429]);
      assert.match(refusal, /^retry-after: /im);
      await assertAllAreServed();
    },
  );

  await t.test('connections that have sent nothing are evicted, and no stream is', async () => {
    const responses: Promise<string>[] = [];
    // Together they would need more descriptors than the gateway has.
    for (let count = 0; count < OPEN_FILES; count++) responses.push(text(await open()).catch(String));
    await assertAllAreServed();
    assert.equal(statusOf((await responses[0]) ?? ''), 503);
  });

  await t.test('streams that close return their share', async () => {
    for (const { socket } of streams.splice(0)) socket.destroy();
    while (streams.length < LIMIT / 2) await eventually('a stream', async () => (await addStream()) === null);
  });
});

test('auto adds gateways for more streams than one can hold, and another tenant is served', async (t) => {
  const { node, streams, addStream, assertAllAreServed } = await start(t, 'auto');
  // A stream is refused while the next gateway starts.
  while (streams.length <= LIMIT) await eventually('a stream', async () => (await addStream()) === null);
  assert.equal(await metricOf(node, 'fsched_gateways'), 3);
  await assertAllAreServed();
});
