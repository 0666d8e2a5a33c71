/** Tests streaming through function URLs. Each function has one instance, so one of the two nodes needs a mesh hop. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { connect } from 'node:net';
import { buffer, json, text } from 'node:stream/consumers';
import { after, test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { countBytes, getUrl, openUrl, readAll, responseOf, urlAt } from '../../support/streaming/client.ts';
import { STREAMING_HANDLER, STREAMING_SERVER } from '../../support/streaming/programs.ts';

const cluster = await TestCluster.of(2, ['--function-urls', '127.0.0.1:0']);
const user = new FunctionUser(cluster.first);
after(async () => {
  user[Symbol.dispose]();
  await cluster[Symbol.asyncDispose]();
});
user.write({ 'feed/index.js': STREAMING_HANDLER, 'site/server.js': STREAMING_SERVER });
const ONE = ['--url', 'public', '--max-instances', '1'];
await user.ok('deploy', 'feed', '--handler', 'index.js:handler', ...ONE);
await user.ok('deploy', 'site', '--serve', 'node server.js', ...ONE);
const MIB = 1024 ** 2;

for (const node of cluster.nodes) {
  const feed = urlAt(node, 'feed');
  const site = urlAt(node, 'site');
  const untilClosed = () =>
    eventually('no open request', async () => (await text(await getUrl(`${site}/open`))) === '0');

  test(`${node.name}: a handler sets status and headers, and waits for a slow client`, async () => {
    const response = await getUrl(`${feed}/ok`);
    const { 'content-type': type, 'set-cookie': cookies } = response.headers;
    assert.deepEqual([response.statusCode, type, cookies], [201, 'text/event-stream', ['a=1']]);
    assert.deepEqual(await readAll(response), { text: 'firstlast', isComplete: true });
    assert.equal(await countBytes(await getUrl(`${feed}/bytes/4`)), 4 * MIB);
    const unread = await getUrl(`${feed}/bytes/1000`);
    await new Promise((resolve) => setTimeout(resolve, 300));
    unread.destroy();
    // The process that streamed also serves this request, so a response proves that the abandoned handler has
    // returned.
    const produced = Number(await text(await getUrl(`${feed}/produced`)));
    assert.ok(produced > 0 && produced < 40, `${produced} MiB`);
  });

  test(`${node.name}: a response stream that fails reaches the client as incomplete`, async () => {
    assert.equal((await getUrl(`${feed}/early`)).resume().statusCode, 502);
    for (const url of [`${feed}/throw`, `${feed}/exit`, `${site}/cut`])
      assert.deepEqual(await readAll(await getUrl(url)), { text: 'first', isComplete: false }, url);
    assert.deepEqual(await readAll(await getUrl(`${feed}/long`)), { text: '', isComplete: false });
    const { host, port } = new URL(feed);
    const socket = connect(Number(port), '127.0.0.1');
    socket.write(`GET /throw HTTP/1.0\r\nHost: ${host}\r\n\r\n`);
    await assert.rejects(text(socket), { code: 'ECONNRESET' });
  });

  test(`${node.name}: the first event arrives before the end, and a disconnect frees the instance`, async () => {
    for (const url of [feed, site]) {
      const response = await getUrl(`${url}/forever`);
      assert.equal(String((await once(response, 'data'))[0]), 'first');
      response.destroy();
    }
    await untilClosed();
    assert.equal(await text(await getUrl(`${feed}/ok`)), 'firstlast');
  });

  test(`${node.name}: a server gets the request as it is, with both bodies streamed`, async () => {
    const headers = {
      'x-name': 'caf\xe9',
      authorization: 'Basic YQ==',
      connection: 'upgrade',
      upgrade: 'h2c',
    };
    const response = await responseOf(
      openUrl(`${site}/a%2Fb?q=%20`, { method: 'PUT', headers }).end(Buffer.from('abc')),
    );
    const seen = (await json(response)) as {
      method: string;
      url: string;
      size: number;
      headers: Record<string, string>;
    };
    assert.deepEqual([seen.method, seen.url, seen.size], ['PUT', '/a%2Fb?q=%20', 3]);
    const { 'x-name': name, authorization, upgrade, host, 'x-request-id': id } = seen.headers;
    assert.deepEqual(
      [name, authorization, upgrade, host, id],
      ['caf\xe9', 'Basic YQ==', undefined, new URL(site).host, response.headers['x-amzn-requestid']],
    );
    const { 'set-cookie': cookies, 'x-accel-redirect': redirect } = response.headers;
    assert.deepEqual([response.statusCode, cookies, redirect], [202, ['a=1', 'b=2'], undefined]);
    assert.equal(response.headers['x-name'], 'caf\xe9');
    const upload = openUrl(`${site}/echo`, { method: 'POST' });
    const bytes = randomBytes(8 * MIB);
    upload.write(bytes.subarray(0, 1));
    const echo = await responseOf(upload);
    upload.end(bytes.subarray(1));
    assert.ok((await buffer(echo)).equals(bytes));
  });

  test(`${node.name}: a WebSocket carries bytes both ways`, async () => {
    const headers = {
      connection: 'Upgrade',
      upgrade: 'websocket',
      'sec-websocket-key': 'dGhlIHNhbXBsZSBub25jZQ==',
    };
    const [response, socket, early] = await once(openUrl(site, { headers }).end(), 'upgrade');
    assert.equal(response.headers['sec-websocket-accept'], 's3pPLMBiTxaQ9kYGzzhZRbK+xOo=');
    const bytes = randomBytes(2 * MIB);
    socket.end(bytes);
    assert.ok(
      Buffer.concat([early, await buffer(socket)]).equals(Buffer.concat([Buffer.from('hello'), bytes])),
    );
    await untilClosed();
    const missing = await responseOf(openUrl(site.replace('site', 'none'), { headers }).end());
    assert.equal(missing.resume().statusCode, 404);
  });
}

test('a direct call or durable run of a streaming handler returns the whole body', async () => {
  const { first } = cluster;
  const direct = await first.fetch('/functions/feed/invoke', {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: '{"path":"/json"}',
  });
  assert.equal(await direct.text(), '{"n":12345678901234567890}');
  const { result } = await user.json('invoke', '--durable', 'feed', '{"path":"/ok"}');
  assert.match(result.value, /^\{"statusCode":201.*\}\0{8}firstlast$/);
});
