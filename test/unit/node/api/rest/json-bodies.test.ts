import assert from 'node:assert/strict';
import { connect } from 'node:net';
import { test } from 'node:test';
import { RestMetrics } from '../../../../../node/api/rest/metrics.ts';
import { Pacer } from '../../../../../node/base/lib/pacer.ts';
import { aRun } from './fixtures.ts';
import { nobodyTrusted, startRest } from './harness.ts';
import { StubNode } from './stub-node.ts';

test('a large event reaches the master as it was written', async () => {
  await using rest = await startRest();
  const event = `[ ${'{"n":1.0,"s":"ä"},'.repeat(20_000)}null ]`;
  const body = `{"parameters": ${event} ,"function_name":"f"}`;
  await (await fetch(`${rest.url}/submit`, { method: 'POST', body: Buffer.from(body) })).text();
  assert.ok(rest.stub.submissions[0]?.parameters === event);
});

test('a large result has its output, its unchanged value and its length', async (t) => {
  await using rest = await startRest();
  const stdout = Buffer.from('😀'.repeat(50_000));
  const stderr = Buffer.concat([Buffer.of(0xff), stdout]);
  const value = Buffer.from(`[${'12345678901234567890,'.repeat(20_000)}0]`);
  t.mock.method(rest.stub.services.runReader, 'view', async () => ({
    run: aRun('r'),
    stdout,
    stderr,
    value,
  }));
  const { json, text, headers } = await rest.call('GET', '/runs/r');
  assert.partialDeepStrictEqual(json.result, {
    stdout: stdout.toString(),
    stdout_base64: null,
    stderr: stderr.toString(),
    stderr_base64: stderr.toString('base64'),
  });
  assert.ok(text.includes(`"value":${value}`));
  assert.equal(headers['content-type'], 'application/json; charset=utf-8');
  assert.equal(headers['content-length'], String(Buffer.byteLength(text)));
});

test('the event loop turns between the groups of a batch, even if all runs are refused', async (t) => {
  await using rest = await startRest();
  let hasTurned = false;
  const seen = new Set<boolean>();
  t.mock.method(rest.stub, 'onSubmit', async () => {
    seen.add(hasTurned);
    setImmediate(() => (hasTurned = true));
    return { ok: false, error: { code: 'NOT_FOUND', message: 'no function' } };
  });
  await rest.call('POST', '/runs/batch', { runs: Array(40).fill({ function_name: 'f' }) });
  assert.deepEqual([...seen], [false, true]);
});

test("a tenant's request waits for the tenant's turn, and the operator's request does not", async (t) => {
  await using rest = await startRest();
  const turn = t.mock.method(Pacer.prototype, 'turn').mock;
  const operator = rest.stub.addToken('o'.repeat(32), 'read');
  rest.stub.bound = 'acme';
  for (const token of [operator, rest.stub.addToken('a'.repeat(32), 'read')])
    assert.equal((await rest.call('GET', '/files', undefined, token)).status, 200);
  assert.deepEqual(
    turn.calls.map((call) => call.arguments),
    [['acme']],
  );
});

test('anonymous callers share a pace of their own, and not that of the operator', async (t) => {
  await using rest = await startRest({}, new StubNode(), { trusts: nobodyTrusted });
  const run = t.mock.method(Pacer.prototype, 'run').mock;
  await rest.call('GET', '/healthz');
  await rest.call('GET', '/files', undefined, rest.stub.addToken('o'.repeat(32), 'read'));
  assert.deepEqual(
    run.calls.map(({ arguments: [tenant] }) => tenant),
    ['', null],
  );
});

test('a client that leaves before its turn holds no event stream', async (t) => {
  await using rest = await startRest({ maxEventStreams: 4 });
  rest.stub.bound = 'acme';
  const token = rest.stub.addToken('a'.repeat(32), 'read');
  const waiting = Promise.withResolvers<void>();
  const closed = Promise.withResolvers<void>();
  t.mock.method(RestMetrics.prototype, 'observeRequest', closed.resolve);
  t.mock.method(Pacer.prototype, 'turn', () => {
    waiting.resolve();
    return closed.promise;
  });
  const socket = connect(rest.port, '127.0.0.1');
  socket.write(`GET /events HTTP/1.1\r\nHost: localhost\r\nAuthorization: ${token.authorization}\r\n\r\n`);
  await waiting.promise;
  socket.resetAndDestroy();
  await closed.promise;
  assert.equal((await fetch(`${rest.url}/events`, { headers: token })).status, 200);
});
