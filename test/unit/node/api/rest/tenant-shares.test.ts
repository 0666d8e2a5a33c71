/** A tenant takes all that it can of a node's API, under many sub-tenants, and another still gets its share. */
import assert from 'node:assert/strict';
import { IncomingMessage, ServerResponse } from 'node:http';
import { Socket } from 'node:net';
import { test } from 'node:test';
import { EventStreams } from '../../../../../node/api/rest/event-streams.ts';
import { InvocationMetrics, MAX_METRIC_FUNCTIONS } from '../../../../../node/api/rest/invocation-metrics.ts';
import { BUDGET_BYTES, RawBodies } from '../../../../../node/api/rest/lambda/raw-body.ts';
import { systemClock } from '../../../../../node/base/os/adapters.ts';
import { Accounts } from '../../../../../node/calls/gateway/child/accounts.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { TASK } from '../../cluster/state/fixtures.ts';
import { startFollower, startRest } from './harness.ts';
import { SIGNER } from './lambda-client.ts';

const callerOf = (tenant: string) => ({ ...SIGNER, tokenId: tenant, tenant });

test('tenants share the event streams', () => {
  const streams = new EventStreams({ maxEventStreams: 12 });
  // Sub-tenants can also take half of the reserve, which is a sixth of the limit.
  const open = Array.from({ length: 14 }, (_, at) => streams.enter(callerOf(`a.s${at}`)));
  assert.throws(() => streams.enter(callerOf('a')), { code: 'UNAVAILABLE' });
  streams.enter(callerOf('b'));
  for (const leave of open) leave();
  streams.enter(callerOf('a'));
});

test('tenants share the buffer for the bodies of Lambda requests', async () => {
  const bodies = new RawBodies();
  const chunk = Buffer.alloc(BUDGET_BYTES / 256);
  const send = (tenant: string, ends: boolean) => {
    const request = new IncomingMessage(new Socket());
    const body = bodies.read({ raw: new ServerResponse(request) }, { tenant });
    request.emit('data', chunk);
    if (ends) request.emit('end');
    return body;
  };
  for (let at = 0; at < 256 + Math.floor(256 / 6); at++) void send(`a.s${at}`, false);
  await assert.rejects(send('a', true), { code: 'QUEUE_FULL' });
  assert.equal((await send('b', true)).length, chunk.length);
});

test('tenants share the series of the metrics', async () => {
  const metrics = new InvocationMetrics();
  const call = (tenant: string) =>
    metrics.observe({
      task: { ...TASK, tenant },
      latencyMs: 0,
      answer: fail({ code: 'QUEUE_FULL', message: '' }),
    });
  call('b');
  for (let at = 0; at < MAX_METRIC_FUNCTIONS; at++) call(`a.s${at}`);
  const text = await metrics.registry.metrics();
  assert.deepEqual(
    ['b', 'a.s0', 'a.s1'].map((tenant) => text.includes(`tenant="${tenant}"`)),
    [true, false, true],
  );
});

test("a tenant's forwarded requests do not use up the master's rate limit for another", async () => {
  await using master = await startRest({ rateLimit: 0.2 }, undefined, {
    clock: { ...systemClock, monotonicMs: () => 0 },
  });
  await using follower = await startFollower(master);
  const read = async (tenant: string) => {
    for (const { stub } of [master, follower]) stub.authenticator.set(tenant, succeed(callerOf(tenant)));
    return (await follower.call('GET', '/runs', undefined, { authorization: `Bearer ${tenant}` })).status;
  };
  for (let at = 0; at < 20; at++) await read(`a.s${at}`);
  assert.deepEqual([await read('a'), await read('b')], [429, 200]);
});

test("a gateway charges a relayed request to its token's tenant", async (t) => {
  await using rest = await startRest();
  const accountOf = t.mock.method(Accounts.prototype, 'of').mock;
  rest.stub.bound = 'acme';
  await rest.call('GET', '/files', undefined, rest.stub.addToken('a'.repeat(32), 'read'));
  assert.deepEqual(
    accountOf.calls.map((call) => call.arguments),
    [[{ tenant: 'acme', hasTarget: false }]],
  );
});
