import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CEILING_MS, LOAN_WAIT_MS } from '../../../../../node/calls/host/site-loans.ts';
import type { LoanEnd } from '../../../../../node/calls/host/types.ts';
import { aCallReport } from '../../../../support/builders/calls-gateway.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { NODE_A, NODE_B } from '../../master/runs/scheduling-fixture.ts';
import { cluster, LEASES } from '../routing/fixture.ts';

const BORROWER = {
  kind: 'pipes',
  gateway: { address: 'g' },
  onPause: () => {},
  onCache() {},
  onFrozen() {},
  onUse() {},
  onEnd() {},
} as const;

async function warm(scaling = {}) {
  const task = handlerTask('compute', scaling);
  const world = cluster([task], { ids: [NODE_A], leases: { ...LEASES, serveStaleFor: 30_000 } });
  const node = world.nodes[0] ?? assert.fail();
  assert.equal(await world.within(300, world.call(task)), 'value');
  const lend = async (waitMs = 5) => {
    const seen = { recalls: 0, end: null as LoanEnd | null };
    const borrower = {
      ...BORROWER,
      onRecall: () => void seen.recalls++,
      onEnd: (end: LoanEnd) => Object.assign(seen, { end }),
    };
    const lent = await world.within(waitMs, node.gateways.lend(task.id, borrower, false));
    assert.ok(lent !== 'pending');
    return lent && Object.assign(lent, { seen });
  };
  return { ...world, task, node, lend, process: world.launched[0]?.process ?? assert.fail() };
}

test('a process lent to a gateway counts against the instance limit, and is taken back if a call queues', async () => {
  const { task, lend, call, within, alive, process } = await warm({ maxInstances: 1 });
  const loan = (await lend()) ?? assert.fail();
  assert.deepEqual([process.isLent, await lend()], [true, null]);
  const queued = call(task);
  assert.deepEqual([await within(100, queued), loan.seen.recalls, alive()], ['pending', 1, 1]);
  loan.close('usable');
  assert.deepEqual([await within(20, queued), process.isLent], ['value', false]);
});

test('a process that the daemon took back from a gateway is not lent again for a while', async () => {
  const { task, lend, call, within, pass } = await warm({ maxInstances: 1 });
  const loan = await lend();
  const queued = call(task);
  await pass(5);
  loan?.close('usable');
  await within(20, queued);
  assert.equal(await lend(), null);
  await pass(CEILING_MS);
  assert.notEqual(await lend(), null);
});

test("a gateway's request to borrow a process waits behind earlier calls, but only briefly", async () => {
  const { task, node, lend, call, state } = await warm({ maxInstances: 1 });
  for (const requestId of ['a', 'b']) void node.serve(task.id, { requestId, event: Buffer.from('20') });
  await new Promise(setImmediate);
  const loan = await lend(60);
  assert.deepEqual([state.started, state.running, loan?.seen.recalls], [3, 0, 0]);
  loan?.close('usable');
  void call(task, 1000);
  await new Promise(setImmediate);
  assert.equal(await lend(LOAN_WAIT_MS + 20), null);
});

test("a gateway's request to borrow a process starts a new process if another process would help", async () => {
  const { lend, alive } = await warm();
  await lend();
  assert.notEqual(await lend(LOAN_WAIT_MS), null);
  assert.deepEqual([await lend(LOAN_WAIT_MS + 20), alive()], [null, 2]);
});

test('a gateway is told when its borrowed process ends, and a process returned as unusable is stopped', async () => {
  const crashed = await warm();
  const loan = await crashed.lend();
  crashed.process.exit({ exitStatus: 3 });
  await crashed.pass(5);
  assert.deepEqual([loan?.seen.recalls, loan?.seen.end?.end?.exitStatus], [1, 3]);
  const broken = await warm();
  (await broken.lend())?.close('unusable');
  assert.equal(broken.process.state, 'ended');
});

test('a lent process is recalled if its instance stops, or its node drains or its lease ends', async () => {
  for (const cause of ['stop', 'drain', 'lease']) {
    const { node, lend, pass, state } = await warm();
    const loan = await lend();
    const drained = new AbortController();
    if (cause === 'stop') node.hosted.stopProcess(node.hosted.processes()[0]?.id ?? '');
    else if (cause === 'drain') void node.drain(drained.signal);
    else state.hasMaster = false;
    await pass(cause === 'lease' ? 31_000 : 5);
    assert.equal(loan?.seen.recalls, 1, cause);
    if (cause !== 'stop') assert.equal(await lend(), null, cause);
    drained.abort();
  }
});

test('a draining node waits until gateways have returned its lent processes', async () => {
  const { node, lend, within } = await warm();
  const loan = await lend();
  const drained = node.drain(new AbortController().signal);
  assert.equal(await within(5000, drained), 'pending');
  loan?.close('usable');
  assert.equal(await within(100, drained), undefined);
});

test('a process is lent to a gateway also if the tenant has a quota of queued calls', async () => {
  const { lend, tenant } = await warm();
  tenant('default', { queued: 4 });
  assert.notEqual(await lend(), null);
});

test("a gateway's calls count in statistics and usage, and keep the function's instances alive", async () => {
  const { task, node, lend, pass, states, stateStore } = await warm({ idleTimeoutMs: 0 });
  const loan = await lend();
  let counted = 0;
  node.onCall(({ count = 1 }) => {
    counted += count;
  });
  const calls = [{ type: 'value', durationMs: 1, latencyMs: 2, count: 100 } as const];
  for (let report = 0; report < 150; report++) {
    node.gateways.record(aCallReport({ taskId: task.id, groups: calls, demandMs: 200 }));
    await pass(100);
  }
  assert.deepEqual([counted, loan?.seen.recalls, states().length > 0], [15_000, 0, true]);
  await pass(60_000);
  assert.equal(stateStore.tenants.account('default')?.calls, 15_001);
});

test('lent processes count as work, and are recalled and refused while another node would serve better', async () => {
  const task = handlerTask('compute', { minInstances: 4 });
  const { nodes, pass, within } = cluster([task], { cpus: 1, ids: [NODE_A, NODE_B] });
  const node = nodes[0] ?? assert.fail();
  await pass(1000);
  let recalls = 0;
  const borrower = { ...BORROWER, onRecall: () => void recalls++ };
  const lend = (isForPeers = false) => within(5, node.gateways.lend(task.id, borrower, isForPeers));
  const lent = await lend();
  assert.ok(lent !== null && lent !== 'pending');
  const report = () => node.gateways.record(aCallReport({ taskId: task.id, demandMs: 1 }));
  report();
  assert.equal(recalls, 0);
  const groups = [{ type: 'value', durationMs: 20, latencyMs: 20, count: 50 } as const];
  node.gateways.addLentWork(task.id, 1000);
  node.gateways.record(aCallReport({ taskId: task.id, groups, demandMs: 1000 }));
  await pass(1000);
  report();
  assert.deepEqual([recalls, await lend()], [1, null]);
  assert.notEqual(await lend(true), null, 'another node has chosen this one');
  await pass(500);
  assert.notEqual(await lend(), null);
});

test("a call from another node's gateway borrows a process only of a known version, and within its limit", async () => {
  const { task, node, within } = await warm({ maxInstances: 1 });
  const lend = (id: string) =>
    within(
      5,
      node.gateways.lend(id, { ...BORROWER, onRecall() {} }, true).then((lent) => lent && id),
    );
  assert.deepEqual([await lend('unknown'), await lend(task.id), await lend(task.id)], [null, task.id, null]);
  assert.deepEqual(
    [node.gateways.describeHosted('unknown'), node.gateways.describeHosted(task.id)?.task.name],
    [null, task.name],
  );
});
