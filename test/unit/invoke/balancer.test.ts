import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Balancer } from '../../../node/invoke/balancer.ts';
import { type Policy, policyOf } from '../../../node/invoke/policy.ts';
import type { Instance } from '../../../protocols/schema/instance.ts';
import type { CallResult } from '../../../protocols/schema/invocation.ts';
import { NO_LIMITS } from '../../../protocols/schema/tenant.ts';
import { handlerTask } from '../../builders/handler-task.ts';
import { assignment } from '../state/fixtures.ts';

const REFUSED: CallResult = { type: 'not-started', message: '' };
const served = (durationMs: number, more = {}): CallResult => ({
  type: 'value',
  value: Buffer.of(),
  durationMs,
  ...more,
});
const block = (node: string, processes: number, more = {}) =>
  ({ assignment: assignment({ node }), processes, state: 'active', isAllocated: false, ...more }) as Instance;

function setUp(records: Instance[], changes: Partial<Policy> = {}) {
  const balancer = new Balancer('s');
  const policy = { concurrency: 1, isLimited: false, isReserved: false, ...changes } as Policy;
  balancer.update(records, policy);
  /** Acquires every free slot, and returns the nodes of those slots in order. */
  const fill = (atMs = 0) => {
    let nodes = '';
    for (let next = balancer.acquire(atMs); next; next = balancer.acquire(atMs)) nodes += next.node;
    return nodes;
  };
  const take = (atMs = 0) => balancer.acquire(atMs) ?? assert.fail();
  return { balancer, policy, fill, take };
}

test('the balancer prefers the local node, then the least busy node, then processes with no reservation', () => {
  const idle = { state: 'idle' };
  for (const [records, policy, expected] of [
    [[block('a', 2), block('b', 4), block('s', 2)], {}, 'ssabbabb'],
    [[block('a', 1), block('a', 1), block('b', 1, { state: 'draining' })], { concurrency: 2 }, 'aaaa'],
    [[block('a', 1, idle), block('b', 1, idle)], { isReserved: true, concurrency: 2 }, 'aa'],
    [[block('s', 1, idle), block('b', 1)], { isReserved: true }, 'b'],
    [[block('a', 1, idle)], { isLimited: true }, ''],
    [[block('a', 0), block('b', 1, { state: 'draining' })], {}, ''],
  ] as const)
    assert.equal(setUp([...records], policy).fill(), expected);
});

test('the balancer prefers other nodes once a node reaches its reported capacity, but still uses the node', () => {
  const { balancer, take, fill } = setUp([block('s', 3), block('a', 2)]);
  for (const more of [{ capacity: 1 }, {}]) balancer.release(take(), served(1, more), 0);
  assert.equal(fill(), 'saass');
});

test('the balancer sends up to eight calls per slot to a fast handler, and one to a slow handler', () => {
  for (const [records, policy] of [
    [[block('a', 2)], {}],
    [[block('a', 1, { state: 'idle' })], { isReserved: true, concurrency: 2 }],
  ] as const)
    for (const [durationMs, calls] of [
      [0.3, 6],
      [0, 16],
      [50, 2],
    ] as const) {
      const { balancer, take, fill } = setUp([...records], policy);
      for (let call = 0; call < 100; call++) balancer.release(take(), served(durationMs), 0);
      assert.equal(fill().length, calls);
    }
});

test('the balancer backs off from a node that refuses calls, and ignores its capacity after seven refusals', () => {
  const { balancer, take } = setUp([block('a', 3)]);
  let nowMs = 0;
  const refuse = (result = REFUSED) => {
    const [first, second] = [take(nowMs), take(nowMs)];
    for (const target of [first, second]) balancer.release(target, result, nowMs);
    assert.equal(balancer.acquire(first.retryAtMs - 0.5), null);
    const pauseMs = first.retryAtMs - nowMs;
    nowMs = first.retryAtMs;
    return `${pauseMs}/${balancer.unusableSlots}`;
  };
  assert.equal(refuse({ ...REFUSED, waitedFor: 'start' }), '1/0');
  assert.equal(
    Array.from({ length: 9 }, () => refuse()).join(' '),
    '1/0 2/0 4/0 8/0 16/0 32/0 64/3 128/3 250/3',
  );
  balancer.release(take(nowMs), served(1), nowMs);
  assert.equal(refuse(), '1/0');
});

test('the balancer remembers the calls of a node that rejoins, and charges no call for reserved cache ways', () => {
  const { balancer, take, policy, fill } = setUp([block('a', 1)], { concurrency: 2 });
  const target = take();
  assert.equal(target.chargedWays, 2);
  balancer.update([], policy);
  assert.equal(fill(), '');
  balancer.update([block('a', 0, { isAllocated: true }), block('a', 1)], policy);
  assert.deepEqual([fill(), target.chargedWays], ['a', 0]);
});

test("a function's policy combines its own limits with those of its tenant and the parent tenant", () => {
  const task = { ...handlerTask('f', { minInstances: 5, concurrency: 3 }), tenant: 'red.web' };
  const policyWith = (limits: object, maxRunning: number | null = null, featureLevel = 4) => {
    const get = (name: string) => (name === 'red' ? { limits: { ...NO_LIMITS, ...limits } } : undefined);
    const policy = policyOf({ tenants: { get }, maxRunning: () => maxRunning, featureLevel } as never, task);
    return [
      policy.isLimited,
      policy.isReserved,
      policy.minInstances,
      policy.concurrency,
      Math.min(policy.maxQueued, 99),
    ];
  };
  assert.deepEqual(policyWith({ queued: 0 }), [false, false, 5, 3, 1]);
  assert.deepEqual(policyWith({ runs: 2, queued: 7 }), [true, false, 2, 3, 7]);
  assert.deepEqual(policyWith({ ways: 2 }, null, 3), [true, true, 5, 3, 99]);
  assert.deepEqual(policyWith({}, 4), [true, false, 5, 1, 99]);
});
