import assert from 'node:assert/strict';
import { test } from 'node:test';
import { instanceWorkload, type Workload, workerWorkload } from '../../../../../node/worker/workload.ts';
import { aCallReport, NO_USE } from '../../../../support/builders/calls-gateway.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { observationOf } from '../../../../support/builders/observation.ts';
import { NODE_A } from '../../master/runs/scheduling-fixture.ts';
import { cluster } from '../routing/fixture.ts';
import { BUDGET, createSite, ORDER } from './site-fixture.ts';

test('every call is observed at the largest input size in its process', async () => {
  const task = handlerTask('f', { concurrency: 2, maxInstances: 1 });
  const { state, call, within } = cluster([task], { ids: [NODE_A] });
  const sizes: number[] = [];
  const observed = { noteWork: (_: Workload, size: number) => sizes.push(size) };
  state.onLaunch = (_node, _taskId, process) => void Object.assign(process, { observed });
  for (const size of [5, 20, 5]) await within(100, call(task, size));
  assert.deepEqual(sizes.splice(0), [5, 20, 5]);
  await within(100, Promise.all([call(task, 20), call(task, 5)]));
  assert.deepEqual(sizes, [20, 20]);
});

test('a node fetches its dispatch again as soon as its function has a new observation', async (t) => {
  const task = handlerTask('f');
  const { master, apply, call, within, pass } = cluster([task], { ids: [NODE_A] });
  await within(100, call(task));
  const { mock } = t.mock.method(master, 'handle');
  apply({ type: 'observations-put', observations: [observationOf()] });
  await pass(20);
  assert.equal(mock.calls.filter((each) => each.arguments[1].type === 'instance-order').length, 1);
});

async function loaded(workload: Workload) {
  const rig = createSite();
  rig.site.setBudget({ ...BUDGET, processes: 1, busy: 1, loaded: 1 });
  rig.site.setWorkload(workload);
  await rig.clock.pass(50);
  return rig;
}

test('a lent process is observed when its loan begins, and whenever it reports calls', async () => {
  const { lend, observed } = await loaded(instanceWorkload(ORDER));
  assert.equal(observed.length, 0);
  const loan = (await lend()) ?? assert.fail();
  const counts = [0, 3].map((calls) => {
    loan.report({ ...NO_USE, calls });
    return observed.length;
  });
  assert.deepEqual(counts, [1, 2]);
  loan.report({ ...NO_USE, inputSize: 9 });
  assert.equal(observed.length, 3, 'an unfinished call with a size');
});

test('a process that is always on is observed without any call', async () => {
  const { observed, clock } = await loaded(instanceWorkload({ ...ORDER, alwaysOn: true }));
  // Its background work begins when another process would be frozen.
  clock.advance(1000);
  assert.equal(observed[0]?.taskId, ORDER.taskId);
});

test('a worker gets the predictions of its dispatch', () => {
  assert.equal(workerWorkload({ ...ORDER, pressure: 0.5 }, {}, 'mail').policy.pressure, 0.5);
});

test("the master learns the input size of a gateway's calls", async () => {
  const task = handlerTask('f');
  const { master, nodes, call, within, pass } = cluster([task], { ids: [NODE_A] });
  await within(100, call(task));
  nodes[0]?.gateways.record(aCallReport({ taskId: 'f', demandMs: 100, inputSize: 900 }));
  await pass(750);
  assert.equal(master.callSize('f'), 900);
});

test('a site with an occupied slot renews its dispatch, although no call arrives', async (t) => {
  const task = handlerTask('f');
  const { master, call, within, pass } = cluster([task], { ids: [NODE_A] });
  await within(12_000, call(task, 30_000));
  const { mock } = t.mock.method(master, 'handle');
  await pass(11_000);
  assert.equal(mock.calls.filter((each) => each.arguments[1].type === 'instance-order').length, 1);
});
