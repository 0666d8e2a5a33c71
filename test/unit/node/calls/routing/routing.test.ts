import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MAX_QUEUED_CALLS } from '../../../../../node/calls/queue/call-queue.ts';
import { CallStats, summarize } from '../../../../../node/calls/routing/call-stats.ts';
import { TICK_MS } from '../../../../../node/calls/routing/policy.ts';
import { QUEUE_TIMEOUT_MS } from '../../../../../node/calls/routing/route.ts';
import { keyOfFunction } from '../../../../../node/cluster/state/task-versions.ts';
import { NODE_LOST } from '../../../../../protocols/schema/invocation.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { NODE_A, NODE_B } from '../../master/runs/scheduling-fixture.ts';
import { cluster } from './fixture.ts';

const f = handlerTask('f', { maxInstances: 1 });

test('without a master, a node serves calls for as long as its operator allows, and resumes when a master returns', async () => {
  const leases = { serveStaleFor: 40_000, trustTokensFor: null };
  const { call, within, pass, state, master, alive } = cluster([f], { leases });
  await within(TICK_MS, call(f));
  master.stop();
  state.hasMaster = false;
  await pass(leases.serveStaleFor - 1000);
  assert.equal(await within(2000, call(f, 10, 1)), 'value');
  assert.deepEqual([await call(f), alive()], ['UNAVAILABLE', 0]);
  state.hasMaster = true;
  master.start();
  assert.equal(await within(1500, call(f)), 'value');
});

test('a call that may have started is not repeated', async () => {
  const { call, within, faults, state } = cluster([f]);
  faults.set(NODE_A, 'crashing').set(NODE_B, 'crashing');
  assert.deepEqual([await within(2000, call(f)), state.started], ['error', 1]);
});

test('a call moves to another node if one node cannot start it, and fails quickly if no node can', async () => {
  for (const broken of [[NODE_A], [NODE_B], [NODE_A, NODE_B]]) {
    const { call, within, faults } = cluster([f]);
    for (const node of broken) faults.set(node, 'broken');
    assert.equal(await within(4000, call(f)), broken.length === 2 ? 'UNAVAILABLE' : 'value');
  }
});

test('the call queue is bounded in length and waiting time, and refused or abandoned calls never start', async () => {
  const { call, within, pass, state } = cluster([f]);
  await within(100, call(f, QUEUE_TIMEOUT_MS + 2000));
  const queued = Promise.all(Array.from({ length: MAX_QUEUED_CALLS }, () => call(f)));
  assert.equal(await within(10, call(f)), 'QUEUE_FULL');
  assert.deepEqual(new Set(await within(QUEUE_TIMEOUT_MS + 1000, queued)), new Set(['QUEUE_FULL']));
  let isGone = false;
  await within(
    10,
    call(f, 10, 0, () => isGone),
  );
  isGone = true;
  await pass(2000);
  assert.equal(state.started, 1);
});

test("a caller cannot invoke another tenant's function by its task id", async () => {
  const [node] = cluster([{ ...f, id: 'secret', tenant: 'red' }]).nodes;
  const answers = await Promise.all(
    ['red', 'blue', 'default'].map((tenant) => node?.resolve('secret', tenant)),
  );
  assert.deepEqual(
    answers.map((answer) => (answer?.ok ? answer.value.id : answer?.error.code)),
    ['secret', 'NOT_FOUND', 'NOT_FOUND'],
  );
});

test('a stuck call survives a normal deletion, but not a forced one or removal of its tenant or process', async () => {
  const own = { ...f, tenant: 'red' };
  for (const how of ['force', 'tenant', 'tenant reused', 'instance']) {
    const { call, within, apply, master, nodes, tenant, alive, states } = cluster([own], { ids: [NODE_A] });
    tenant('red');
    const stuck = call(own, 500_000);
    await within(100, stuck);
    apply({ type: 'task-delete', taskId: 'f', atMs: 1, keepsVersions: true });
    assert.equal(await within(2000, stuck), 'pending');
    const hosted = nodes[0]?.hosted ?? assert.fail();
    const [process = assert.fail()] = hosted.processes();
    assert.deepEqual([process.state, process.calls, process.task.tenant], ['draining', 1, 'red']);
    if (how === 'force') master.endCalls('f');
    else if (how.startsWith('tenant')) apply({ type: 'tenant-delete', name: 'red' });
    else assert.deepEqual([hosted.stopProcess('other'), hosted.stopProcess(process.id)], [false, true]);
    if (how === 'tenant reused') tenant('red');
    assert.deepEqual([await within(1000, stuck), alive(), states()], ['error', 0, []], how);
    const overview = await nodes[0]?.report({ type: 'call-overview', within: 'red' });
    assert.deepEqual(overview?.type === 'call-overview' && overview.functions, []);
  }
});

test('calls that wait for a deleted version go to the previous version', async () => {
  const { call, within, pass, apply, stateStore } = cluster([f, { ...f, id: 'f2' }]);
  const calls = Promise.all([call(f, 500), call(f, 500), call(f, 500, 1)]);
  await pass(100);
  apply({ type: 'task-delete', taskId: 'f2', atMs: 1, keepsVersions: true });
  assert.deepEqual(await within(3000, calls), Array(3).fill('value'));
  assert.deepEqual(
    stateStore.blocks.all().map(({ spec }) => spec.taskId),
    ['f'],
  );
});

test('latency percentiles over several intervals are accurate to within 5 %', () => {
  const stats = new CallStats();
  for (let ms = 1; ms <= 1000; ms++)
    stats.record({ task: f, answer: succeed(NODE_LOST), latencyMs: ms }, ms * 100);
  const { errors, p50Ms, p99Ms } = summarize(stats.read(keyOfFunction(f), 100_000).intervals);
  assert.ok(errors === 1000 && Math.abs(Number(p50Ms) - 500) < 25 && Math.abs(Number(p99Ms) - 990) < 50);
  assert.deepEqual(stats.read(keyOfFunction(f), 2_000_000).intervals, []);
});
