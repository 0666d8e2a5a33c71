import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createRestServer } from '../../../../../node/api/rest/server.ts';
import { isLoopback, networkOf } from '../../../../../node/base/net/addresses.ts';
import { systemClock, systemRandom } from '../../../../../node/base/os/adapters.ts';
import { permitFor } from '../../../../support/builders/permits.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { fakeGateways } from './fake-gateways.ts';
import { nobodyTrusted, sendRaw, startRest, until } from './harness.ts';
import { StubNode } from './stub-node.ts';

const dependencies = () => ({
  permitFor,
  services: new StubNode().services,
  logger: silentLogger,
  clock: systemClock,
  random: systemRandom,
  localUser: nobodyTrusted,
  createGateways: fakeGateways(new StubNode(), systemClock),
});

test('only loopback addresses and localhost count as loopback', () => {
  for (const host of ['127.0.0.1', '127.9.9.9', '::1', '[::1]', 'localhost', 'LOCALHOST']) {
    assert.equal(isLoopback(host), true, host);
  }
  for (const host of ['0.0.0.0', '::', '10.0.0.1', 'localhost.example.org', '', '127.0.0.1.example.org']) {
    assert.equal(isLoopback(host), false, host);
  }
});

test("a client's key for rate limits is its IPv4 address or its IPv6 /64 network", () => {
  for (const [address, network] of [
    ['192.0.2.1', '192.0.2.1'],
    ['::ffff:192.0.2.1', '192.0.2.1'],
    ['2001:db8:1:2:3:4:5:6', '2001:db8:1:2::/64'],
    ['2001:db8:1:2::9', '2001:db8:1:2::/64'],
    ['2001:db8:1::9', '2001:db8:1:0::/64'],
    ['2001:db8::7:8:9', '2001:db8:0:0::/64'],
    ['2001::7:8:9', '2001:0:0:0::/64'],
    ['::1', '0:0:0:0::/64'],
    ['::2:3:4:5:6:7:8', '0:2:3:4::/64'],
    ['64:ff9b::192.0.2.1', '64:ff9b:0:0::/64'],
    ['fe80::1%eth0', 'fe80:0:0:0::/64'],
  ] as const)
    assert.equal(networkOf(address), network, address);
});

test('starting the REST server on a port that is in use fails with LISTEN_FAILED', async () => {
  await using rest = await startRest();
  await using second = createRestServer({ port: rest.port }, dependencies());
  await assert.rejects(second.start(), { code: 'LISTEN_FAILED', message: /in use.*--rest/ });
});

test('without a token, an unknown Host (DNS rebinding) or a foreign Origin gets 403', async () => {
  await using rest = await startRest();
  const { port } = rest;
  const good = [`127.0.0.1:${port}`, `localhost:${port}`, `[::1]:${port}`, '10.1.2.3'];
  for (const host of good) {
    assert.equal((await rest.call('GET', '/tasks', undefined, { host })).status, 200, host);
  }
  for (const host of [
    'evil.example.org',
    `evil.example.org:${port}`,
    'localhost.example.org',
    '127.0.0.1.example.org',
  ]) {
    const reply = await rest.call('GET', '/tasks', undefined, { host });
    assert.equal(reply.status, 403, host);
    assert.equal(reply.json.code, 'FORBIDDEN');
    assert.match(String(reply.json.message), /Host header/);
  }
  const host = `localhost:${port}`;
  assert.equal((await rest.call('GET', '/', undefined, { host, origin: `http://${host}` })).status, 200);
  const foreign = [
    'http://evil.example.org',
    'null',
    `http://localhost:${port + 1}`,
    `https://${host}`,
    'nonsense',
  ];
  for (const origin of foreign) {
    const body = '{"function_name":"f"}';
    const reply = await rest.call('POST', '/submit', body, { host, origin });
    assert.equal(reply.status, 403, origin);
    assert.match(String(reply.json.message), /cross-origin/);
  }
  assert.deepEqual(rest.stub.submissions, []);
});

test('requests through a reverse proxy need a token, and foreign origins are still refused', async () => {
  await using rest = await startRest({ allowedHosts: ['fsched.example.org'] });
  const ask = async (headers: Record<string, string>) =>
    (await rest.call('GET', '/tasks', undefined, headers)).status;
  const token = rest.stub.addToken('given', 'read');
  // The proxy terminates TLS, and may either pass on the original Host header or set its own.
  for (const host of ['fsched.example.org', `127.0.0.1:${rest.port}`]) {
    const headers = { host, origin: 'https://fsched.example.org' };
    assert.equal(await ask(headers), 401, host);
    assert.equal(await ask({ ...headers, ...token }), 200, host);
  }
  assert.equal(await ask({ host: 'FSCHED.example.org:443' }), 401);
  for (const origin of [
    'https://evil.example',
    'https://fsched.example.org.evil.example',
    'null',
    'file://x',
  ])
    assert.equal(await ask({ host: 'fsched.example.org', origin }), 403, origin);
  assert.equal(await ask({ host: 'evil.example' }), 403);
  const refused = await rest.call('GET', '/tasks', undefined, { host: 'evil.example' });
  assert.match(String(refused.json.message), /--allowed-host NAME/);
});

test('invalid HTTP gets 400 and the connection is closed', async () => {
  await using rest = await startRest();
  const answer = await sendRaw(rest.port, 'what is this?\r\n\r\n');
  assert.match(answer, /^HTTP\/1\.1 400 /);
  assert.match(answer, /"code":"BAD_REQUEST"/);
  const long = await sendRaw(
    rest.port,
    `GET / HTTP/1.1\r\nHost: localhost\r\nX: ${'x'.repeat(64 * 1024)}\r\n\r\n`,
  );
  assert.match(long, /^HTTP\/1\.1 431 /);
  assert.equal((await rest.call('GET', '/healthz')).status, 200);
});

test('a client that sends its headers too slowly gets 408', async () => {
  await using rest = await startRest({ headersTimeoutMs: 50, requestTimeoutMs: 100 });
  const answer = await sendRaw(rest.port, 'GET / HTTP/1.1\r\nHost: local');
  assert.match(answer, /^HTTP\/1\.1 408 /);
});

test('stopping the server lets a request finish, refuses new connections, and is idempotent', async () => {
  const rest = await startRest({ stopTimeoutMs: 5_000 });
  let finish = () => {};
  const gate = new Promise<void>((resolve) => {
    finish = resolve;
  });
  const original = rest.stub.onRun;
  rest.stub.onRun = async () => {
    await gate;
    return original();
  };
  const pending = rest.call('POST', '/controller/task/run', { command: 'x', task_id: 't1', input_size: 1 });
  await until(() => rest.stub.runRequests.length === 1);
  const stopped = rest.server.stop();
  await assert.rejects(rest.call('GET', '/healthz'));
  finish();
  const reply = await pending;
  assert.equal(reply.status, 200);
  assert.equal(reply.headers.connection, 'close');
  await Promise.all([stopped, rest.server.stop()]);
});

test('stopping the server aborts requests that do not finish in time', async () => {
  const rest = await startRest({ stopTimeoutMs: 20 });
  rest.stub.onRun = () => new Promise(() => {});
  const pending = rest.call('POST', '/controller/task/run', { command: 'x', task_id: 't1', input_size: 1 });
  const broken = assert.rejects(pending);
  await until(() => rest.stub.runRequests.length === 1);
  await rest.server.stop();
  await broken;
});
