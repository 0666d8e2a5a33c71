/** A node that may have missed a revocation gives a token nothing, on any route. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { OPERATIONS } from '../../../../../node/api/rest/lambda/management/routes.ts';
import { systemClock } from '../../../../../node/base/os/adapters.ts';
import { noMasterAuthority, other, startRest } from './harness.ts';
import { sign, startLambda } from './lambda-client.ts';
import { SCOPE_OF } from './routes.ts';
import { StubNode } from './stub-node.ts';

const STALE = { 'cache-control': 'max-stale' };

function cutOff(stub = new StubNode()): StubNode {
  stub.authorityNow = noMasterAuthority;
  stub.invoker.leaseMs.tokens = 0;
  return stub;
}

test('after the lease, every route that needs a token refuses it, also with max-stale', async () => {
  await using rest = await startRest({}, cutOff());
  const headers = { ...rest.stub.addToken('t', 'admin'), ...STALE };
  for (const [route, scope] of Object.entries(SCOPE_OF)) {
    if (scope === 'probe' || scope === 'anyone' || route === 'GET /metrics') continue;
    const [method = '', path = ''] = route.replaceAll(/\{\w+\}/g, '1').split(' ');
    for (const each of method === 'GET' ? ['GET', 'HEAD'] : [method])
      assert.equal((await rest.call(each, path, undefined, headers)).status, 503, `${each} ${path}`);
  }
});

test('after the lease, every operation of Lambda and STS refuses an access key', async () => {
  await using rest = await startLambda(cutOff());
  const invoke = { method: 'POST', url: '/2015-03-31/functions/f/invocations' };
  for (const { method, url } of [...OPERATIONS, invoke])
    assert.equal((await rest.send(method, url.replaceAll(/:\w+/g, 'f'), '', STALE)).status, 503, url);
  const body = 'Action=GetCallerIdentity';
  assert.equal((await rest.call('POST', '/', body, sign('POST', '/', body, {}, 'sts'))).status, 503);
});

test('after the lease, monitoring learns only that the node has no master', async () => {
  await using rest = await startRest({}, cutOff());
  const headers = rest.stub.addToken('t', 'read');
  assert.deepEqual(Object.keys((await rest.call('GET', '/healthz', undefined, headers)).json), ['status']);
  const { text } = await rest.call('GET', '/metrics', undefined, headers);
  assert.deepEqual(text.match(/^\w+/gm)?.sort(), ['fsched_is_master', 'fsched_master_known']);
});

test('a trusted local user reads stale state without a lease, but a member does not', async () => {
  await using rest = await startRest({}, cutOff());
  assert.equal((await rest.call('GET', '/runs', undefined, STALE)).status, 200);
  await using member = await startRest();
  member.stub.stale = null;
  member.stub.authorityNow = other(rest);
  rest.stub.stale = 0;
  const forwarded = await member.call('GET', '/runs', undefined, { 'cache-control': 'max-stale=9' });
  assert.equal(forwarded.json.code, 'UNAVAILABLE');
});

test('a node without a lease still forwards, because the master checks the token', async () => {
  await using master = await startRest();
  await using follower = await startRest({}, cutOff());
  follower.stub.authorityNow = other(master);
  const headers = follower.stub.addToken('t', 'read');
  assert.equal((await follower.call('GET', '/runs', undefined, headers)).status, 401);
  master.stub.addToken('t', 'read');
  assert.equal((await follower.call('GET', '/runs', undefined, headers)).status, 200);
});

test('an open event stream ends with the lease', async () => {
  const clock = { ...systemClock, every: (_ms: number, tick: () => void) => systemClock.every(20, tick) };
  await using rest = await startRest({}, undefined, { clock });
  const headers = rest.stub.addToken('t', 'read');
  const stream = await fetch(`${rest.url}/events`, { headers, signal: AbortSignal.timeout(10_000) });
  assert.equal(stream.status, 200);
  cutOff(rest.stub);
  await assert.doesNotReject(stream.text());
});

test('a request that waits beyond the lease gets 503, because its token may still be valid', async (t) => {
  const clock = { ...systemClock, every: (_ms: number, tick: () => void) => systemClock.every(20, tick) };
  await using rest = await startRest({}, undefined, { clock });
  const headers = rest.stub.addToken('t', 'read');
  t.mock.method(rest.stub.invoker, 'resolve', () => new Promise(() => cutOff(rest.stub)));
  const response = await fetch(`${rest.url}/functions/f/logs`, {
    headers,
    signal: AbortSignal.timeout(10_000),
  });
  assert.equal(response.status, 503);
});
