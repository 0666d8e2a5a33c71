import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TenantPool } from '../../../../../node/base/lib/tenant-shares.ts';
import { Accounts } from '../../../../../node/calls/gateway/child/accounts.ts';
import { SocketExchange } from '../../../../../node/calls/gateway/clients/socket-exchange.ts';
import {
  InstanceEndpoint,
  type InstanceEndpointDependencies,
} from '../../../../../node/calls/gateway/instances/instance-endpoint.ts';
import { LOOP_ROUNDS } from '../../../../../node/calls/gateway/instances/origins.ts';
import { CREDENTIALS_PATH, type Origin } from '../../../../../node/worker/process/instance-apis.ts';
import { MAX_CHAIN, SUSPECTED_LOOP } from '../../../../../protocols/schema/callers.ts';
import { aClient, memorySocket, unexpected } from '../../../../support/builders/calls.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

const LAMBDA = '/2015-03-31/functions/mail/invocations';
const TRACE = `00-${'a'.repeat(32)}-${'1'.repeat(16)}-01`;
const clock = FakeClock.at(Date.UTC(2030, 0, 1));

const endpointWith = (
  origins: InstanceEndpointDependencies['origins'] = () => [],
  fixed: readonly Origin[] | null = null,
) =>
  new InstanceEndpoint(
    { id: 'p', caller: 'shop/cart', calls: ['mail'], token: 'secret', origins: fixed },
    { origins, clock },
  );

function request({
  method = 'POST',
  url = '/functions/mail/invoke',
  ...given
}: Record<string, string | undefined> = {}) {
  const headers = { authorization: 'Bearer secret', ...given };
  const head = { method, url, httpVersion: '1.1', headers, rawHeaders: [], keepsAlive: true };
  const accounts = new Accounts({ clock, idleMs: () => 0 });
  const pace = accounts.newPace(accounts.of({ tenant: 'shop', hasTarget: false }));
  const socket = memorySocket(unexpected);
  const written: Uint8Array[] = [];
  const exchange = new SocketExchange(head, aClient({ socket }), pace, {
    socket,
    buffers: new TenantPool(0),
    keepAliveSeconds: () => 5,
    nowMs: () => 0,
    setHeld: unexpected,
    write: (bytes) => written.push(bytes) > 0,
    onFinished: unexpected,
  });
  return Object.assign(exchange, { response: () => Buffer.concat(written).toString() });
}

async function send(endpoint: InstanceEndpoint, given?: Parameters<typeof request>[0]) {
  const exchange = request(given);
  const isAdmitted = await endpoint.admit(exchange);
  assert.equal(isAdmitted, exchange.status === null, 'a request is either admitted or answered');
  assert.equal(isAdmitted, exchange.client.claim !== undefined, 'only an admitted request has an identity');
  return exchange;
}

test("a request needs the process's token or an AWS signature, and may only invoke or read a run", async () => {
  for (const [given, status] of [
    [{}, null],
    [{ authorization: 'secret' }, null],
    [{ authorization: 'AWS4-HMAC-SHA256 Credential=own', url: LAMBDA }, null],
    [{ authorization: undefined }, 401],
    [{ authorization: 'Bearer other' }, 401],
    [{ authorization: 'other', method: 'GET', url: CREDENTIALS_PATH }, 401],
    [{ url: CREDENTIALS_PATH }, 403],
    [{ method: 'GET' }, 403],
    [{ url: '/runs' }, 403],
    [{ method: 'GET', url: '/runs/a-1' }, null],
    [{ method: 'GET', url: '/runs/a-1', authorization: 'other' }, 401],
    [{ method: 'GET', url: '/runs/' }, 403],
    [{ method: 'GET', url: '/runs/a-1/output' }, 403],
    [{ method: 'DELETE', url: '/runs/a-1' }, 403],
    [{ url: '/functions/bank/pay/invoke' }, 403],
  ] as const)
    assert.equal((await send(endpointWith(), given)).status, status, JSON.stringify(given));
});

test('a function at the end of the longest chain can still read a run, with no right to call', async () => {
  const endpoint = endpointWith(() => [{ id: 'a', callers: Array(MAX_CHAIN).fill('shop/cart') }]);
  const { client } = await send(endpoint, { method: 'GET', url: '/runs/a' });
  assert.deepEqual(client.claim, { calls: [], callers: ['shop/cart'] });
});

test('a refusal has the format of the API that was asked', async () => {
  const refusalAt = async (url: string) =>
    (await send(endpointWith(), { url, authorization: '' })).response();
  assert.match(await refusalAt('/runs'), /www-authenticate: Bearer.*"code":"UNAUTHORIZED"/s);
  assert.match(await refusalAt(LAMBDA), /x-amzn-errortype: /);
});

test("AWS's clients get credentials that do not reveal the token", async () => {
  const exchange = await send(endpointWith(), { method: 'GET', url: CREDENTIALS_PATH });
  const credentials = JSON.parse(exchange.response().split('\r\n\r\n')[1] ?? '');
  assert.equal(exchange.status, 200);
  assert.match(credentials.AccessKeyId, /^[A-Z\d]{20}$/);
  assert.equal(credentials.Expiration, '2030-01-01T12:00:00Z');
  assert.doesNotMatch(exchange.response(), /secret/);
});

test('a call continues the chain of the call or run in progress', async () => {
  const origins = [{ id: 'c', callers: ['web/front'] }];
  const claim = { calls: ['mail'], callers: ['web/front', 'shop/cart'] };
  assert.deepEqual((await send(endpointWith(async () => origins))).client.claim, claim);
  assert.deepEqual((await send(endpointWith(unexpected, origins))).client.claim, claim);
  assert.deepEqual((await send(endpointWith())).client.claim?.callers, ['shop/cart']);
});

test('a chain ends after 16 calls', async () => {
  const after = (calls: number) =>
    send(
      endpointWith(() => [{ id: 'c', callers: Array(calls).fill('shop/cart') }]),
      { url: LAMBDA },
    );
  assert.equal((await after(MAX_CHAIN - 1)).status, null);
  assert.match((await after(MAX_CHAIN)).response(), /^HTTP\/1.1 400 .*RecursiveInvocationException/s);
});

test('a loop within one process ends too, and later calls begin a new chain', async () => {
  const origins: Origin[] = [{ id: 'outside' }];
  const endpoint = endpointWith(() => origins);
  const waiting = [];
  for (let calls = 1; calls <= MAX_CHAIN; calls++) {
    const exchange = await send(endpoint);
    const callers = exchange.client.claim?.callers ?? [];
    assert.equal(callers.length, calls);
    origins.push({ id: `call ${calls}`, callers });
    waiting.push(exchange);
  }
  assert.equal((await send(endpoint)).status, 400);
  for (const exchange of waiting) exchange.close();
  assert.deepEqual((await send(endpoint)).client.claim?.callers, ['shop/cart']);
});

test('a loop of events beside an event stream is marked and never refused, also if each call sends to a second function', async () => {
  let origins: Origin[] = [{ id: 'stream' }];
  const endpoint = endpointWith(() => origins);
  for (let rounds = 0; rounds < 2 * LOOP_ROUNDS; rounds++) {
    (await send(endpoint, { url: '/functions/log/invoke' })).close();
    const exchange = await send(endpoint, { url: `/functions/mail/invoke?round=${rounds}` });
    const mark = rounds < LOOP_ROUNDS ? [] : [SUSPECTED_LOOP];
    assert.deepEqual(exchange.client.claim?.callers, [...mark, 'shop/cart'], `round ${rounds}`);
    exchange.close();
    const callers = [...(exchange.client.claim?.callers ?? []), 'shop/mail'];
    origins = [{ id: 'stream' }, { id: `call ${rounds}`, callers }];
  }
});

test("a stream's own requests are no loop beside another function's calls", async () => {
  let round = 0;
  const endpoint = endpointWith(() => [{ id: 'stream' }, { id: `call ${++round}`, callers: ['web/front'] }]);
  while (round < 2 * LOOP_ROUNDS) {
    const exchange = await send(endpoint);
    assert.deepEqual(exchange.client.claim?.callers, ['shop/cart']);
    exchange.close();
  }
});

test('a call without a trace joins that of its origin, unless the origin is a guess', async () => {
  const traced = { id: 'c', traceparent: TRACE };
  const traceOf = async (origins: Origin[], traceparent?: string) =>
    (
      await send(
        endpointWith(() => origins),
        { traceparent },
      )
    ).head.headers.traceparent;
  const own = TRACE.replaceAll('a', 'b');
  assert.equal(await traceOf([traced]), TRACE);
  assert.equal(await traceOf([traced], 'malformed'), TRACE);
  assert.equal(await traceOf([traced], own), own);
  assert.equal(await traceOf([traced, { id: 'd' }]), undefined);
});

test('a request that closes while its origins are fetched is dropped, and leaves no call waiting', async () => {
  const endpoint = endpointWith(async () => [{ id: 'first' }, { id: 'second', callers: ['web/front'] }]);
  const exchange = request();
  const admitted = endpoint.admit(exchange);
  exchange.close();
  assert.equal(await admitted, false);
  assert.deepEqual((await send(endpoint)).client.claim?.callers, ['shop/cart']);
});

test('a request whose origins cannot be fetched is refused, and begins no new chain', async () => {
  assert.equal((await send(endpointWith(() => Promise.reject(new Error('gone'))))).status, 500);
});
