/**
 * Tests how long a node serves calls without contact with the master (its lease), its call statistics, and how the
 * node drains and stops.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FunctionSite } from '../../../../../node/calls/host/function-site.ts';
import { Invocations } from '../../../../../node/calls/routing/invocations.ts';
import { PROBE_TASK } from '../../../../../node/calls/routing/link-watch.ts';
import type { FinishedCall } from '../../../../../node/calls/routing/types.ts';
import type { Call, CallResult } from '../../../../../protocols/schema/invocation.ts';
import { NO_INSTANCE } from '../../../../../protocols/schema/invocation.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { aHistory, returning, TIMING, unexpected } from '../../../../support/builders/calls.ts';
import { aCallReport } from '../../../../support/builders/calls-gateway.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { mounting, putVolume } from '../../../../support/builders/volumes.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { silentLogger as logger } from '../../../../support/silent-logger.ts';
import { assignment, spec, stateAtLevel, TASK } from '../../cluster/state/fixtures.ts';
import { NODE_A } from '../../master/runs/scheduling-fixture.ts';
import { cluster } from './fixture.ts';

const f = handlerTask('f', { maxInstances: 1 });
const LEASE_MS = 60_000;
const CALL = { requestId: 'r', event: Buffer.from('10') };

/** Creates a node without instances. Its calls go to another node, which takes 30 ms per call. */
function entryNode(staleMs: number | null = 0) {
  const { stateStore, apply } = stateAtLevel(4);
  apply({ type: 'task-create', task: f });
  const clock = new FakeClock();
  const world = { staleMs, sent: [] as Call[], stored: [] as FinishedCall[] };
  const invoke = async (_node: string, taskId: string, call: Call): Promise<CallResult> => {
    if (taskId === PROBE_TASK) return NO_INSTANCE;
    world.sent.push(call);
    clock.advance(30);
    return { type: 'value', value: call.event, durationMs: 1 };
  };
  const node = new Invocations(
    { serveStaleFor: LEASE_MS, trustTokensFor: null },
    {
      isStoredStateWhole: () => false,
      isRemoved: () => false,
      statusCache: { fresh: unexpected },
      localStarts: { place: unexpected, order: unexpected },
      stateStore,
      clock,
      logger,
      leader: () => NODE_A,
      staleMs: () => world.staleMs,
      sizeOf: () => null,
      mesh: { id: 'entry', invoke, call: async () => succeed({ type: 'ok' }) },
      cpus: 1,
      callGateway: unexpected,
      handOver: unexpected,
      peerTimeoutMs: 1000,
      sites: {
        takeUses: () => [],
        takeCharges: () => [],
        holdAwake: () => {},
        open: unexpected,
        domainsLike: unexpected,
        unownedProcesses: () => [],
        stopUnowned: unexpected,
      },
      history: aHistory({ record: (call: FinishedCall) => world.stored.push(call), confirm: () => {} }),
    },
  );
  node.start();
  const place = (taskId = 'f') => {
    const instance = {
      spec: spec(taskId, { taskId }),
      assignment: assignment(),
      generation: 1,
      isAllocated: false,
    };
    apply({ type: 'instance-put', instance: { ...instance, state: 'active' }, atMs: 1 });
  };
  const resolve = async (name = 'f') => {
    const answer = await node.resolve(name, 'default');
    return answer.ok ? answer.value.id : answer.error.code;
  };
  return { node, stateStore, apply, clock, world, place, resolve };
}

test('a node serves calls only while its state is recent, and waits two seconds for its first update', async () => {
  for (const [staleMs, expected] of [
    [LEASE_MS - 100, 'f'],
    [null, 'UNAVAILABLE'],
  ] as const) {
    const { clock, world, resolve } = entryNode(null);
    const resolved = resolve();
    await clock.pass(1990);
    assert.equal(await Promise.race([resolved, settled()]), undefined);
    world.staleMs = staleMs;
    await clock.pass(10);
    assert.equal(await Promise.race([resolved, settled()]), expected);
  }
  const { clock, world, resolve, node } = entryNode(LEASE_MS - 100);
  assert.equal(await resolve(), 'f');
  const queued = node.invoke(f, CALL);
  world.staleMs = null;
  clock.advance(99);
  assert.equal(await resolve(), 'f');
  clock.advance(1);
  assert.equal(await resolve(), 'UNAVAILABLE');
  clock.advance(400);
  assert.partialDeepStrictEqual(await Promise.race([queued, settled()]), { error: { code: 'UNAVAILABLE' } });
});

test("strangers' refusals do not displace a handler's failed responses", async () => {
  const { node } = entryNode();
  const callee = { tenant: 'default', reference: 'f' };
  node.recordRefusal({ ...callee, cause: 'returned', outcome: 'value' }, 500, 1);
  for (let index = 0; index < 40; index++) node.recordRefusal({ ...callee, cause: `key ${index}` }, 401, 2);
  const stats = await node.report({ type: 'function-stats', taskId: 'f' });
  assert(stats.type === 'function-stats');
  assert.deepEqual(
    [stats.refusals?.length, stats.failedResponses?.map(({ status, count }) => [status, count])],
    [16, [[500, 1]]],
  );
});

test('name resolution follows deployments and snapshots, and rejects programs and staged versions', async () => {
  const { apply, resolve, stateStore } = entryNode();
  const snapshot = [...stateStore.snapshot()];
  assert.equal(await resolve(), 'f');
  apply({ type: 'task-create', task: { ...f, id: 'f2' } });
  apply({ type: 'task-create', task: { ...f, id: 'f3', staged: true } });
  assert.deepEqual(
    [await resolve(), await resolve('f3'), await resolve(TASK.name)],
    ['f2', 'NOT_FOUND', 'CONFLICT'],
  );
  const restoration = stateStore.restore(99);
  for (const chunk of snapshot) restoration.take(chunk);
  restoration.finish();
  assert.equal(await resolve(), 'f');
});

test('every call and rejection is recorded with its latency, except a call whose version was deleted', async () => {
  const { node, place, apply, world } = entryNode();
  const heard: FinishedCall[] = [];
  const stopHearing = node.onCall((call) => heard.push(call));
  const other = { ...f, id: 'other' };
  apply({ type: 'task-create', task: other });
  const first = node.invoke(f, CALL);
  for (const taskId of ['f', 'other']) place(taskId);
  await first;
  await node.invoke(other, CALL);
  assert.deepEqual(world.sent, [CALL, CALL]);
  void node.invoke({ ...f, id: 'deleted' }, CALL);
  apply({ type: 'task-delete', taskId: 'other', atMs: 1, keepsVersions: true });
  await settled();
  stopHearing();
  node.gateways.record(aCallReport({ rejected: 1 }));
  assert.deepEqual([heard.length, world.stored.map(({ latencyMs }) => latencyMs)], [2, [30, 30, 0]]);
});

test("a ticket is recorded with its gateway's latency and waits", async () => {
  const { node, place, world } = entryNode();
  place();
  await node.invoke(f, {
    ...CALL,
    holder: {
      gateway: { address: '' },
      kind: 'pipes',
      eventBytes: 0,
      inputSize: null,
      hasBegun: false,
      isAbandoned: false,
      latencyMs: Promise.resolve(20),
      waitedMs: 6,
      borrow: unexpected,
      run: unexpected,
      sendTo: async () => ({ ...returning('1'), timing: TIMING }),
      passTo: unexpected,
    },
  });
  await settled();
  assert.partialDeepStrictEqual(world.stored, [
    { latencyMs: 20, answer: { value: { timing: { queuedMs: 6 } } } },
  ]);
});

test('a stopped node refuses its queued calls and leaves no timer', async () => {
  const { node, clock, world } = entryNode();
  const queued = node.invoke(f, CALL);
  await node.stop();
  assert.partialDeepStrictEqual(await queued, { error: { code: 'UNAVAILABLE' } });
  assert.deepEqual([clock.pending(), world.stored.length], [[], 1]);
});

test('a draining node waits for its calls, and up to two seconds for the master to move its instances', async () => {
  for (const [via, drained, callMs, hasMaster, waitMs] of [
    [0, 0, 0, true, 2000],
    [0, 0, 0, false, 0],
    [1, 1, 0, true, 0],
    [1, 0, 3000, true, 3000],
    [1, 1, 1000, true, 1000],
  ] as const) {
    const { call, within, nodes, state, master, stateStore } = cluster([f]);
    await within(100, call(f));
    assert.equal(stateStore.blocks.all()[0]?.assignment.node, NODE_A);
    const running = call(f, callMs, via);
    await within(5, running);
    master.stop();
    master.handle = async () => ({ type: 'ok' });
    state.hasMaster = hasMaster;
    const node = nodes[drained] ?? assert.fail();
    const draining = node.drain(new AbortController().signal);
    if (waitMs > 0) assert.equal(await within(waitMs - 50, draining), 'pending');
    assert.deepEqual([await within(100, draining), await running], [undefined, 'value']);
  }
});

test('the budget of a busy site becomes scarce when its node is drained', async (t) => {
  const { mock } = t.mock.method(FunctionSite.prototype, 'setBudget');
  const { call, within, pass, apply } = cluster([f], { ids: [NODE_A] });
  const isScarce = () => mock.calls.at(-1)?.arguments[0].isScarce;
  await within(100, call(f, 60_000));
  assert.equal(isScarce(), undefined);
  apply({ type: 'member-drain', id: NODE_A, drained: true, atMs: 1 });
  await pass(5000);
  assert.equal(isScarce(), true);
});

test('a draining node lets its gateways send no more calls to other nodes, and waits for those in progress', async () => {
  const { call, within, nodes } = cluster([f]);
  await within(100, call(f));
  const entry = nodes[1] ?? assert.fail();
  assert.partialDeepStrictEqual(entry.gateways.remotePlacement(f.id), { records: [{}] });
  const endSending = entry.gateways.beginSending();
  const draining = entry.drain(new AbortController().signal);
  assert.deepEqual([entry.gateways.remotePlacement(f.id), await within(100, draining)], ['last', 'pending']);
  endSending();
  assert.equal(await within(100, draining), undefined);
});

test('gateways send calls only to a function that runs elsewhere, also under a queue limit', async () => {
  const { call, within, nodes, tenant, stateStore } = cluster([f]);
  const [host = assert.fail(), entry = assert.fail()] = nodes;
  assert.equal(entry.gateways.remotePlacement(f.id), 'last');
  await within(100, call(f));
  assert.deepEqual(
    [host.gateways.remotePlacement(f.id), Object(entry.gateways.remotePlacement(f.id)).records],
    [null, stateStore.blocks.all()],
  );
  tenant('default', { queued: 4 });
  assert.partialDeepStrictEqual(entry.gateways.remotePlacement(f.id), { records: [{}] });
});

test('gateways send no calls to the instance of a replaced version that has a volume', async () => {
  const first = mounting();
  const { call, within, nodes, apply, stateStore } = cluster([]);
  for (const name of ['data', 'other']) apply(putVolume({ id: name, name, node: NODE_A }));
  assert.ok(apply({ type: 'task-create', task: first }).ok);
  await within(100, call(first));
  const placement = () => nodes[1]?.gateways.remotePlacement(first.id);
  assert.partialDeepStrictEqual(placement(), { records: [{}] });
  const next = mounting({ id: 'next', createdAtMs: first.createdAtMs + 1 }, ['other:/data']);
  assert.ok(apply({ type: 'task-create', task: next }).ok);
  assert.equal(stateStore.blocks.ofTask(first.id).length, 1);
  assert.equal(placement(), 'last');
});

test('calls between gateways are counted and charged by their entry node, and not by their host', async () => {
  const { call, within, nodes, pass, stateStore } = cluster([f]);
  const [host = assert.fail(), entry = assert.fail()] = nodes;
  await within(100, call(f));
  const counted: [string, number | undefined][] = [];
  host.onCall(({ count }) => void counted.push(['host', count]));
  entry.onCall(({ count }) => void counted.push(['entry', count]));
  const calls = [{ type: 'value', durationMs: 2, latencyMs: 3, count: 50 } as const];
  host.gateways.addLentWork(f.id, 100);
  entry.gateways.record(aCallReport({ groups: calls, demandMs: 150, remote: { callMs: 100, wayMs: 200 } }));
  await pass(6000);
  assert.deepEqual([counted, stateStore.tenants.account('default')?.calls], [[['entry', 50]], 51]);
});

test('a node describes a version to its gateways only while it may serve that version', () => {
  const { node, clock, world } = entryNode(LEASE_MS - 100);
  assert.deepEqual(
    [node.gateways.describeHosted('f')?.task.name, node.gateways.describeHosted('unknown')],
    ['f', null],
  );
  world.staleMs = null;
  clock.advance(100);
  assert.equal(node.gateways.describeHosted('f'), null);
});

test('a node reports the calls that it received, and ends its processes when it stops', async () => {
  const { call, within, nodes, alive } = cluster([f], { ids: [NODE_A] });
  const node = nodes[0] ?? assert.fail();
  await within(100, call(f));
  const traceparent = `00-${'1'.repeat(32)}-${'2'.repeat(16)}-01`;
  assert.partialDeepStrictEqual(await within(100, node.serve('f', { ...CALL, traceparent })), {
    type: 'value',
  });
  assert.partialDeepStrictEqual(await node.report({ type: 'function-stats', taskId: 'f' }), {
    intervals: [{ calls: 1 }],
  });
  await within(100, node.stop());
  assert.equal(alive(), 0);
});

test('a gateway may use a resolved name only as long as the node may serve calls without a master', () => {
  const { node, clock, world } = entryNode(LEASE_MS - 100);
  assert.partialDeepStrictEqual(
    [node.resolveId('f', 'default'), node.lease.remainingMs('calls')],
    [{ value: { id: 'f' } }, 100],
  );
  assert.partialDeepStrictEqual(node.resolveId('f', 'red'), { error: { code: 'NOT_FOUND' } });
  world.staleMs = null;
  clock.advance(100);
  assert.partialDeepStrictEqual(
    [node.resolveId('f', 'default'), node.lease.remainingMs('calls')],
    [{ error: { code: 'UNAVAILABLE' } }, 0],
  );
});

test("a gateway's calls count in the statistics, the usage and the load of its node", async () => {
  const { nodes, pass, stateStore, master } = cluster([f], { ids: [NODE_A] });
  const node = nodes[0] ?? assert.fail();
  const loads: number[] = [];
  const answer = master.handle.bind(master);
  master.handle = (from, request) => {
    if (request.type === 'instance-load') loads.push(...request.loads.map(({ concurrency }) => concurrency));
    return answer(from, request);
  };
  const call = { type: 'value', durationMs: 1, latencyMs: 400, count: 1 } as const;
  node.gateways.record(aCallReport({ groups: [call, { ...call, count: 4 }], demandMs: 2000 }));
  await pass(5100);
  assert.partialDeepStrictEqual(await node.report({ type: 'function-stats', taskId: 'f' }), {
    intervals: [{ calls: 5 }],
  });
  assert.partialDeepStrictEqual(stateStore.tenants.account('default'), { calls: 5, callMs: 5 });
  assert.deepEqual(loads, [4]);
});

test("a gateway's calls count for their tenant after their version is deleted, unless it never had any", () => {
  const { node, apply, world } = entryNode();
  const groups = [{ type: 'value', durationMs: 1, latencyMs: 2, count: 3 } as const];
  node.gateways.record(aCallReport({ demandMs: 1 }));
  apply({ type: 'task-delete', taskId: 'f', atMs: 1, keepsVersions: true });
  for (const taskId of ['f', 'unknown']) node.gateways.record(aCallReport({ taskId, groups }));
  assert.deepEqual(
    world.stored.map(({ task, count }) => [task.id, count]),
    [['f', 3]],
  );
});
