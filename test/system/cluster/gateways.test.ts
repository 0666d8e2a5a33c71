/** Failures and the life cycle of gateways. conformance.test.ts checks how they serve calls. */
import assert from 'node:assert/strict';
import { copyFileSync, existsSync } from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { after, before, describe, test } from 'node:test';
import type { TLSSocket } from 'node:tls';
import { Authority, noCertificates } from '../../support/certificates.ts';
import { type DaemonProcess, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { gatewaysOf, isGateway } from '../../support/gateways.ts';
import { requestUrl } from '../../support/lambda/url-request.ts';

const HANDLER = `import os, time
def handler(event, context):
    if "exit" in event: os._exit(3)
    if "raise" in event: raise ValueError("no")
    time.sleep(event.get("sleep", 0))
    return event
`;
const BURST = 32;

/** A client that keeps its connections open. */
function clientOf(node: DaemonProcess, token = node.apiToken, ca?: string) {
  const { Agent, request } = ca === undefined ? http : https;
  const agent = new Agent({ keepAlive: true, ...(ca && { ca }) });
  const send = (method: string, path: string, body?: string) =>
    new Promise<{ status: number; headers: http.IncomingHttpHeaders; body: string; serial?: string }>(
      (resolve, reject) => {
        const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
        const outgoing = request(node.rest + path, { method, agent, headers }, (response) => {
          const serial = (response.socket as TLSSocket).getPeerCertificate?.().serialNumber;
          const head = { status: response.statusCode ?? 0, headers: response.headers, serial };
          text(response).then((received) => resolve({ ...head, body: received }), reject);
        });
        outgoing.on('error', reject).end(body);
      },
    );
  const call = (event: object, name = 'f') =>
    send('POST', `/functions/${name}/invoke`, JSON.stringify(event));
  /** Sends simultaneous calls, each of which must get its own event back. */
  const burst = (extra = {}, name = 'f') =>
    Promise.all(
      Array.from({ length: BURST }, async (_, n) => {
        const reply = await call({ n, ...extra }, name);
        assert.deepEqual([reply.status, JSON.parse(reply.body)], [200, { n, ...extra }]);
        return reply;
      }),
    );
  return { send, call, burst, [Symbol.dispose]: () => agent.destroy() };
}
type Client = ReturnType<typeof clientOf>;

async function metric(node: DaemonProcess, name: string, ca?: string): Promise<number> {
  using client = clientOf(node, node.apiToken, ca);
  const lines = (await client.send('GET', '/metrics')).body.split('\n');
  return Number(lines.find((line) => line.startsWith(`${name} `))?.split(' ')[1] ?? 0);
}
const BORROWED = 'fsched_gateway_calls_total{path="borrowed"}';

/** Sends bursts until a gateway has executed some calls itself. Returns all replies. */
async function untilBorrowed(node: DaemonProcess, client: Client, extra = {}, name = 'f', ca?: string) {
  const earlier = await metric(node, BORROWED, ca);
  const replies: Awaited<ReturnType<Client['call']>>[] = [];
  while ((await metric(node, BORROWED, ca)) === earlier)
    for (let round = 0; round < 4; round++) replies.push(...(await client.burst(extra, name)));
  return replies;
}

async function start(flags: readonly string[], ca?: string) {
  const stack = new AsyncDisposableStack();
  const node = await stack.use(await TestCluster.create()).add(['--gateways', '1', ...flags]);
  const user = stack.use(new FunctionUser(node));
  user.write({ 'f.py': HANDLER });
  const trust = ca === undefined ? [] : ['--ca-file', ca];
  await user.ok('deploy', 'f.py', '--max-instances', '2', '--time-limit', '5s', ...trust);
  return Object.assign(stack, { node, user });
}

describe('a node with a gateway', { timeout: 600_000 }, () => {
  let world: Awaited<ReturnType<typeof start>>;
  before(async () => {
    world = await start(['--function-urls', '127.0.0.1:0']);
  });
  after(() => world.disposeAsync());

  test('with a gateway, an exception, a crash and a timeout each fail only their own call', async () => {
    const { node } = world;
    using client = clientOf(node);
    for (const [event, failure] of [
      [{ raise: 1 }, 'exception'],
      [{ exit: 1 }, 'crash'],
      [{ sleep: 60 }, 'timeout'],
    ] as const) {
      await untilBorrowed(node, client);
      await client.burst();
      const [{ status, body }] = await Promise.all([client.call(event), client.burst()]);
      assert.deepEqual([status, JSON.parse(body).failure], [422, failure]);
    }
  });

  test('a gateway responds in order to pipelined calls and other requests on one connection', async () => {
    const { node } = world;
    const head = `HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer ${node.apiToken}\r\n`;
    const call = (body: string) =>
      `POST /functions/f/invoke ${head}Content-Length: ${body.length}\r\n\r\n${body}`;
    const socket = connect(Number(new URL(node.rest).port), '127.0.0.1');
    socket.write(
      call('{"n":1}') +
        call('{"n":2}') +
        call('{"n":3}').replace('invoke', 'invoke?logs=true') +
        call('{"n":4}'),
    );
    socket.write(`GET /livez ${head}Connection: close\r\n\r\n`);
    const seen = (await text(socket)).match(/(?<=HTTP\/1.1 )\d+|(?<="n": ?)\d/g);
    assert.deepEqual(seen, ['200', '1', '200', '2', '200', '3', '200', '4', '200']);
  });

  test('a gateway refuses the very next call after its function is deleted', async () => {
    const { node, user } = world;
    await user.ok('deploy', 'f.py', '--name', 'g');
    using operator = clientOf(node);
    await untilBorrowed(node, operator, {}, 'g');
    await user.ok('task', 'delete', 'g');
    assert.equal((await operator.call({}, 'g')).status, 404);
  });

  test("a gateway reports a handler's 5xx and invalid responses, apart from refusals", async () => {
    const { node, user } = world;
    user.write({ 'down.py': 'def handler(event):\n    return {"statusCode": int(event["rawPath"][1:])}\n' });
    await user.ok('deploy', 'down.py', '--url', 'public');
    const earlier = await metric(node, BORROWED);
    const sent = { 503: 0, 502: 0 };
    const statusAt = async (path: number) =>
      (await requestUrl(`${String(node.functionUrls).replace('*', 'down')}/${path}`)).status;
    while ((await metric(node, BORROWED)) === earlier) {
      const paths = Array.from({ length: BURST }, (_, n) => (n % 4 === 0 ? 9999 : 503));
      for (const status of await Promise.all(paths.map(statusAt))) sent[status as 502 | 503] += 1;
    }
    await eventually('the counts of the gateway', async () => {
      const { refusals, failed_responses: failed } = await user.json('stats', 'down');
      assert.deepEqual(refusals, []);
      assert.partialDeepStrictEqual(failed, [
        { status: 503, count: sent[503] },
        { status: 502, count: sent[502] },
      ]);
      assert.match(failed[1].cause, /invalid response/);
      return true;
    });
  });

  test('a killed gateway is replaced, and the gateway exits when its node stops', async () => {
    const { node } = world;
    {
      using doomed = clientOf(node);
      await untilBorrowed(node, doomed);
      process.kill(gatewaysOf(node.pid)[0] ?? assert.fail(), 'SIGKILL');
      await eventually(
        'the failure',
        async () => (await metric(node, 'fsched_gateway_failures_total')) === 1,
      );
    }
    using client = clientOf(node);
    await untilBorrowed(node, client);
    const [gateway] = gatewaysOf(node.pid);
    assert.deepEqual([await node.kill('SIGTERM'), existsSync(`/proc/${gateway}`)], [0, false]);
  });
});

test('over TLS a gateway serves calls, relays other requests, and loads a renewed certificate', {
  skip: noCertificates,
  timeout: 600_000,
}, async () => {
  using authority = new Authority();
  const { ca, caFile } = authority;
  const live = authority.issue();
  await using world = await start(['--tls-cert', live.certFile, '--tls-key', live.keyFile], caFile);
  const { node } = world;
  using client = clientOf(node, node.apiToken, ca);
  const { serial } = await client.call({});
  await untilBorrowed(node, client, {}, 'f', ca);
  const large = { text: 'x'.repeat(2 ** 20) };
  assert.deepEqual(JSON.parse((await client.call(large)).body), large);
  assert.equal((await client.send('GET', '/tasks')).status, 200);
  using stranger = clientOf(node, 'wrong', ca);
  assert.equal((await stranger.call({})).status, 401);

  const renewed = authority.issue();
  copyFileSync(renewed.certFile, live.certFile);
  copyFileSync(renewed.keyFile, live.keyFile);
  process.kill(node.pid, 'SIGHUP');
  await eventually('the renewed certificate', async () => {
    using fresh = clientOf(node, node.apiToken, ca);
    return (await fresh.call({})).serial !== serial;
  });

  const [gateway] = gatewaysOf(node.pid);
  await node.kill('SIGKILL');
  await eventually('the end of the orphaned gateway', () => !isGateway(gateway ?? assert.fail()));
});
