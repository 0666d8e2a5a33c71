import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Balancer, FAILING } from '../../../../../node/calls/routing/balancer.ts';
import { HALF_LIFE_MS, NodeLoads } from '../../../../../node/calls/routing/node-loads.ts';
import { type Policy, policyOf } from '../../../../../node/calls/routing/policy.ts';
import { RecentCalls } from '../../../../../node/calls/routing/recent-calls.ts';
import type { BudgetBlock } from '../../../../../protocols/schema/budget.ts';
import { type CallResult, NODE_UNREACHABLE } from '../../../../../protocols/schema/invocation.ts';
import { NO_LIMITS } from '../../../../../protocols/schema/tenant.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { assignment, spec } from '../../cluster/state/fixtures.ts';

const REFUSED: CallResult = { type: 'not-started', message: '' };
const served = (durationMs: number, more = {}): CallResult => ({
  type: 'value',
  value: Buffer.of(),
  durationMs,
  ...more,
});
const block = (node: string, processes: number, more = {}) =>
  ({
    spec: spec(node, { timeLimitMs: 7 }),
    assignment: assignment({ node }),
    processes,
    state: 'active',
    isAllocated: false,
    ...more,
  }) as BudgetBlock;

function setUp(records: BudgetBlock[], changes: Partial<Policy> = {}, localWarm = 0) {
  const local = { current: 0, mean: 0, cpus: 4 };
  const nodeLoads = new NodeLoads('s', local);
  const recent = new RecentCalls();
  const balancer = new Balancer({ self: 's', nodeLoads, recent });
  const policy = {
    concurrency: 1,
    isLimited: false,
    isReserved: false,
    idleTimeoutMs: 9000,
    ...changes,
  } as Policy;
  balancer.update(records, policy, localWarm);
  /** Acquires every free slot, and returns the nodes of those slots in order. */
  const fill = (atMs = 0) => {
    let nodes = '';
    for (let next = balancer.acquire(atMs); next; next = balancer.acquire(atMs)) nodes += next.node;
    return nodes;
  };
  const take = (atMs = 0) => balancer.acquire(atMs) ?? assert.fail();
  /** Returns the node that the next call would go to. */
  const next = (atMs = 0) => {
    const target = take(atMs);
    balancer.release(target, served(0, { type: 'error' }), atMs);
    return target.node;
  };
  return { balancer, policy, local, nodeLoads, recent, fill, take, next };
}

test('the balancer fills every slot that takes calls, and otherwise one process with no reservation', () => {
  const idle = { state: 'idle' };
  for (const [records, policy, expected] of [
    [[block('a', 2), block('b', 4), block('s', 2)], {}, 'assbabbb'],
    [[block('a', 1, idle), block('s', 1, idle), block('b', 1, idle)], { isReserved: true }, 's'],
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
  const load = { work: 0, cpus: 4, cpuShare: 0.01, idleSlots: 1 };
  for (const more of [{ capacity: 1 }, {}]) balancer.release(take(), served(500, { load, ...more }), 0);
  assert.equal(fill(), 'saass');
});

test('a free warm process takes a call at once, even beyond the capacity that its node reports', () => {
  const { balancer, take, fill } = setUp([block('s', 3), block('a', 2)]);
  const load = { work: 0, cpus: 4, cpuShare: 0.01, idleSlots: 2 };
  balancer.release(take(), served(500, { load, capacity: 1 }), 0);
  assert.equal(fill(), 'ssaas');
});

test('a call leaves its entry node for a clearly lower load, and for more if it needs little CPU', () => {
  for (const [durationMs, cpuShare, margin] of [
    [80, 0.25, 0.25],
    [80, 4, 0.25],
    [0.1, 1, 5],
    [100, 0.001, 5],
  ] as const) {
    const { local, recent, nodeLoads, next } = setUp([block('a', 9), block('s', 9)], {}, 1);
    Object.assign(recent, { durationMs, cpuShare });
    nodeLoads.observe('a', { work: 16, cpus: 8 }, 0);
    const nodes = [0.99, 1.01].map((factor) => {
      local.current = local.cpus * (2 + factor * margin);
      return next();
    });
    assert.deepEqual(nodes, ['s', 'a'], `${durationMs} ms`);
  }
});

test('a warm process with a free CPU wins over a cold start, until it is taken or has expired', () => {
  const { balancer, nodeLoads, take, next } = setUp([block('a', 9), block('s', 9)]);
  const load = { work: 3.9, cpus: 4, cpuShare: 1, idleSlots: 2 };
  balancer.release(take(), served(20, { load }), 0);
  assert.equal(next(), 'a');
  nodeLoads.observe('a', { work: 4.1, cpus: 4 }, 0);
  assert.equal(next(), 's');
  nodeLoads.observe('a', { work: 0, cpus: 4 }, 0);
  assert.deepEqual([take().node, next(), next(9001), take().node, next()], ['a', 'a', 's', 'a', 's']);
});

test('without a recent call, a function counts as warm on its first node and where processes are loaded', () => {
  const preloaded = { processes: undefined };
  for (const [records, localWarm, expected] of [
    [[block('a', 2), block('b', 2), block('s', 2)], 0, 'as'],
    [[block('a', 2), block('b', 2), block('s', 2)], 1, 'sa'],
    [[block('a', 2), block('s', 1, preloaded)], 0, 'sa'],
    [[block('a', 2), block('s', 1, { ...preloaded, state: 'idle' })], 0, 'as'],
    [[block('s', 2), block('a', 2), block('b', 1, preloaded)], 0, 'bs'],
  ] as const)
    assert.equal(
      setUp([...records], {}, localWarm)
        .fill()
        .slice(0, 2),
      expected,
    );
});

test('a burst is divided by CPUs, also among nodes that report no load, and results take its work back', () => {
  const { balancer, recent, nodeLoads, take } = setUp([block('a', 99), block('b', 99)]);
  for (const node of 'ab') recent.setWarm(node, 99, 0);
  nodeLoads.observe('b', { work: 0, cpus: 8 }, 0);
  const targets = Array.from({ length: 12 }, () => take());
  assert.deepEqual([nodeLoads.of('a', 0), nodeLoads.of('b', 0)], [1, 1]);
  for (const target of targets) balancer.release(target, served(50), 0);
  assert.deepEqual([nodeLoads.of('a', 0), nodeLoads.of('b', 0), recent.warmSlots('a', 0)], [0, 0, Infinity]);
});

test("a node's reported work fades, except for the calls that this node still has there", () => {
  const { balancer, nodeLoads, take } = setUp([block('a', 9)]);
  const first = take();
  take();
  balancer.release(first, served(20, { load: { work: 9, cpus: 2, cpuShare: 1, idleSlots: 0 } }), 100);
  assert.deepEqual([nodeLoads.of('a', 100), nodeLoads.of('a', 100 + 2 * HALF_LIFE_MS)], [4.5, 1.5]);
});

test('a relay is better than a gateway only if this node is saturated and a call gains enough elsewhere', () => {
  for (const [mean, work, durationMs, node, expected] of [
    [4.4, 2, 20, 'a', true],
    [4, 0, 20, 'a', false],
    [8, 4, 20, 'a', false],
    [8, 0, 1, 'a', false],
    [12, 0, 1, 'a', true],
    [12, 0, 20, 's', false],
  ] as const) {
    const { balancer, local, nodeLoads, recent, fill } = setUp([block('s', 1), block(node, 1)]);
    local.mean = mean;
    recent.addDuration(durationMs);
    nodeLoads.observe('a', { work, cpus: 4 }, 0);
    assert.equal(balancer.isBetterElsewhere(0), expected, `${mean} ${work} ${durationMs}`);
    fill();
    assert.equal(balancer.isBetterElsewhere(0), false);
  }
});

test('a gateway does not give up its processes for a node that has just refused a call', () => {
  const { balancer, local, recent, take } = setUp([block('a', 1)]);
  local.mean = 12;
  recent.addDuration(20);
  balancer.release(take(), REFUSED, 0);
  assert.deepEqual([balancer.isBetterElsewhere(0), balancer.isBetterElsewhere(1)], [false, true]);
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
    const first = take(nowMs);
    const second = take(nowMs);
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
  balancer.update([], policy, 0);
  assert.equal(fill(), '');
  balancer.update([block('a', 0, { isAllocated: true }), block('a', 1)], policy, 0);
  assert.deepEqual([fill(), target.chargedWays], ['a', 0]);
});

test("a function's policy combines its own limits with those of its tenant and the parent tenant", () => {
  const task = { ...handlerTask('f', { minInstances: 5, concurrency: 3 }), tenant: 'red.web' };
  const policyWith = (limits: object, maxRunning: number | null = null) => {
    const get = (name: string) =>
      name === 'red' ? { name, weight: 1, createdAtMs: 0, limits: { ...NO_LIMITS, ...limits } } : undefined;
    const policy = policyOf({ tenants: { get }, maxRunning: () => maxRunning }, task);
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
  assert.deepEqual(policyWith({ ways: 2 }), [true, false, 5, 3, 99]);
  assert.deepEqual(policyWith({}, 4), [true, false, 5, 1, 99]);
});

test("a result teaches the function's CPU share, and that its node is warm until the idle timeout", () => {
  const { balancer, recent, take } = setUp([block('a', 3)]);
  balancer.release(take(), served(5, { load: { work: 0, cpus: 4, cpuShare: 0.25, idleSlots: 2 } }), 100);
  assert.deepEqual(
    [recent.cpuShare, recent.warmSlots('a', 9100), recent.warmSlots('a', 9101)],
    [0.25, 2, undefined],
  );
});

test('in an overload, a node gets little more than the calls that it can work on', () => {
  const { balancer, take, fill } = setUp([block('a', 20)]);
  balancer.release(take(), served(100, { capacity: 4 }), 0);
  let sent = 0;
  while (balancer.acquire(0, true) !== null) sent += 1;
  assert.deepEqual([sent, fill().length], [5, 15]);
});

test("a node is unreachable until a call reaches it, and its calls have their block's time limit", () => {
  const { balancer, take } = setUp([block('a', 1)]);
  const host = take();
  balancer.release(host, NODE_UNREACHABLE, 0);
  assert.deepEqual([balancer.unreachable, host.timeLimitMs], [['a'], 7]);
  balancer.release(take(1000), REFUSED, 1000);
  assert.deepEqual(balancer.unreachable, []);
});

test('a node whose calls all fail is paused, but only while another node succeeds', () => {
  const failed = served(1, { type: 'error' });
  for (const [other, streak, expected] of [
    [served(1), FAILING.streak, 'b'],
    [served(1), FAILING.streak - 1, 'ab'],
    [failed, FAILING.streak, 'ab'],
  ] as const) {
    const { balancer, take, fill } = setUp([block('a', 1), block('b', 1)]);
    const a = take();
    const b = take();
    for (let count = 1; count < streak; count++) {
      balancer.release(a, failed, 0);
      assert.equal(take(), a);
    }
    balancer.release(b, other, 0);
    balancer.release(a, failed, 0);
    assert.equal([...fill()].sort().join(''), expected);
    assert.equal(fill(FAILING.pauseMs), expected === 'b' ? 'a' : '');
  }
});

test('a node that is still loading its first process counts as cold', () => {
  const { balancer, take, next } = setUp([block('a', 1), block('s', 1, { processes: undefined })]);
  const loading = take();
  balancer.release(loading, { ...REFUSED, waitedFor: 'start' } as CallResult, 0);
  assert.deepEqual([loading.node, next(1000)], ['s', 'a']);
});

test('a protected call goes where its ways are free, but causes no cold start', () => {
  const load = (used: number, idleSlots = 4) => ({
    load: { work: 0, cpus: 4, cpuShare: 0.1, idleSlots, ways: { need: 6, used, all: 14 } },
  });
  const { balancer, take, next, nodeLoads, recent } = setUp([block('s', 8), block('a', 8)]);
  const local = take();
  balancer.release(local, served(50, load(9)), 0);
  assert.equal(next(), 's', 'the other node is cold');
  recent.setWarm('a', 4, 9000);
  assert.equal(next(), 'a');
  assert.equal(next(HALF_LIFE_MS), 's', 'the report has faded');
  nodeLoads.observe('s', load(8).load, 0);
  assert.equal(next(), 's', 'the ways just suffice');
  nodeLoads.observe('s', load(0).load, 0);
  assert.deepEqual([take().node, take().node, take().node], ['s', 's', 'a'], 'sent calls count at once');
  balancer.release(local, served(50), 0);
  assert.equal(next(), 's');
});

test('calls that share a process need its ways once, and none after the node has stopped giving them', () => {
  const { balancer, take, recent, nodeLoads } = setUp([block('s', 8), block('a', 8)], { concurrency: 3 });
  const load = { work: 0, cpus: 4, cpuShare: 0.1, idleSlots: 9 };
  balancer.release(take(), served(50, { load: { ...load, ways: { need: 14, used: 0, all: 14 } } }), 0);
  recent.setWarm('a', 4, 9000);
  const hosts = [take(), take(), take(), take()];
  assert.equal(hosts.map(({ node }) => node).join(''), 'sssa');
  balancer.release(hosts[0] ?? assert.fail(), served(50, { load }), 0);
  assert.equal([take(), take()].map(({ node }) => node).join(''), 'ss');
  assert.equal(nodeLoads.lacksWays('s', 14, 0), false);
});
