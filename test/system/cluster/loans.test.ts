/** Tests that gateways borrow web servers, handlers with long calls and guaranteed functions, on a real daemon. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { Agent, type IncomingMessage, request } from 'node:http';
import { text } from 'node:stream/consumers';
import { after, test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';

const flags = ['--gateways', '1', '--llc', 'emulated', '--function-urls', '127.0.0.1:0'];
const cluster = await TestCluster.of(1, flags);
const node = cluster.first;
const user = new FunctionUser(node);
const agent = new Agent({ keepAlive: true });
after(async () => {
  agent.destroy();
  user[Symbol.dispose]();
  await cluster[Symbol.asyncDispose]();
});

/** Responds with the most requests that it has had at once. */
const SERVER = `let [open, most] = [0, 0];
require('node:http').createServer(({ url, headers }, response) => {
  if (url === '/before') console.error('Traceback before');
  if (url === '/before' || url === '/after')
    return response.writeHead(500).end(headers['x-request-id'], () => url === '/after' && console.error('Traceback after'));
  most = Math.max(most, ++open);
  setTimeout(() => (open--, response.end(String(most))), url === '/slow' ? 100 : 0);
}).listen(process.env.PORT);
`;
/** A call with `wait` returns only after a call with `wake`. */
const HANDLER = `const waiting = [];
exports.handler = async (event) => {
  if (event.wait) await new Promise((resolve) => (waiting.push(resolve), setTimeout(resolve, 3e5)));
  if (event.wake) return waiting.length < event.wake ? 0 : waiting.splice(0).map((wake) => wake()).length;
  return 'done';
};
`;
user.write({ 'site/server.js': SERVER, 'f.js': HANDLER });
const ONE = ['--max-instances', '1'];

function send(url: string, event?: object) {
  const { host, port, pathname: path } = new URL(url);
  const headers = { host, authorization: `Bearer ${node.apiToken}`, 'content-type': 'application/json' };
  const sent = request({ host: '127.0.0.1', port, path, agent, headers, method: event ? 'POST' : 'GET' });
  return sent.end(event && JSON.stringify(event));
}

async function call(url: string, event?: object) {
  const [response] = (await once(send(url, event), 'response')) as [IncomingMessage];
  return { status: response.statusCode, headers: response.headers, body: await text(response) };
}

const burst = (url: string, event?: object) =>
  Promise.all(Array.from({ length: 32 }, () => call(url, event)));

async function borrowed(): Promise<number> {
  const { body } = await call(`${node.rest}/metrics`);
  return Number(/^fsched_gateway_calls_total{path="borrowed"} (\d+)/m.exec(body)?.[1] ?? 0);
}

/** Sends bursts until a gateway has executed some calls itself. Returns all replies. */
async function untilBorrowed(url: string, event?: object) {
  const earlier = await borrowed();
  const replies: Awaited<ReturnType<typeof call>>[] = [];
  while ((await borrowed()) === earlier)
    for (let round = 0; round < 4; round++) replies.push(...(await burst(url, event)));
  return replies;
}

test('a web server', { timeout: 300_000 }, async (t) => {
  const serve = ['--serve', 'node server.js', '--url', 'token', '--concurrency', '2'];
  const url = (await user.json('deploy', 'site', ...serve, ...ONE)).function_url.replace(/\/$/, '');

  await t.test('is lent, and never exceeds its concurrency, also if clients disconnect', async () => {
    for (const { status } of await untilBorrowed(url)) assert.equal(status, 200);
    for (let round = 0; round < 5; round++) {
      const left = send(`${url}/slow`).on('error', () => {});
      await call(url);
      left.destroy();
    }
    for (const { body } of await burst(url)) assert.ok(body === '1' || body === '2', body);
  });

  await t.test('has the traceback of a 500 under the id of its request', async () => {
    for (const when of ['before', 'after']) {
      await untilBorrowed(url);
      const { status, body: id } = await call(`${url}/${when}`);
      assert.equal(status, 500);
      const path = `/functions/site/logs?request_id=${id}`;
      await eventually('the traceback', async () =>
        JSON.stringify((await node.get(path)).json.entries).includes(`Traceback ${when}`),
      );
    }
  });
});

test('long calls in a gateway do not block the only instance of a handler', {
  timeout: 300_000,
}, async () => {
  await user.ok('deploy', 'f.js', '--concurrency', '16', ...ONE);
  const url = `${node.rest}/functions/f/invoke`;
  await untilBorrowed(url, {});
  await burst(url, {});
  const waiting = Promise.all([call(url, { wait: 1 }), call(url, { wait: 1 })]);
  // A function without calls is no longer busy, so the next one needs a granted slot.
  await new Promise((resolve) => setTimeout(resolve, 300));
  await eventually('the calls that wait', async () => (await call(url, { wake: 2 })).body === '2');
  for (const { body } of await waiting) assert.equal(body, '"done"');
});

test('single calls are lent too, also under a queue limit', { timeout: 300_000 }, async () => {
  await user.ok('tenants', 'set', 'default', '--queued', '100');
  await user.ok('deploy', 'f.js', '--name', 'rare');
  for (const earlier = await borrowed(); (await borrowed()) === earlier;) {
    assert.equal((await call(`${node.rest}/functions/rare/invoke`, {})).body, '"done"');
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
});

test('a guaranteed function is lent, and its calls report their ways', { timeout: 300_000 }, async () => {
  await user.ok('deploy', 'f.js', '--name', 'g', '--max-slowdown', '1.05', ...ONE);
  const url = `${node.rest}/functions/g/invoke`;
  await call(url, {});
  for (const { headers } of await untilBorrowed(url, {}))
    assert.match(`${headers['fsched-cache']}`, /guaranteed/);
});
