/** The path from a node's timed calls to the ways of a function that was never benchmarked, with the real planner. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BATCH_MS } from '../../../../../node/master/budgets/call-evidence.ts';
import { REST_MS } from '../../../../../node/master/budgets/review-turns.ts';
import { WayPlanner } from '../../../../../node/master/sizing/way-planner.ts';
import { fenceOf } from '../../../../../protocols/schema/budget.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { footprintOf, MIB, observationOf } from '../../../../support/builders/observation.ts';
import { statusOf } from '../../../../support/builders/scheduling.ts';
import { CurveFitHost } from '../../../../support/curve-fit-host.ts';
import { notice } from '../runs/scheduling-fixture.ts';
import { masterRig } from './master-rig.ts';

const TASK = { ...handlerTask('f'), tenant: 'red', settings: { maxSlowdown: 1.05 } };
const CACHE = { ways: 16, wayBytes: 2 * MIB };

async function setUp(inputSize: number | null, wayLimit: number, level = 7) {
  const rig = masterRig([TASK]);
  const { world, dependencies, stateStore } = rig;
  const node = notice('a', 16, 4);
  world.status = statusOf({ ...node, domains: node.domains.map((each) => ({ ...each, ...CACHE })) });
  world.offers = world.offers.map((each) => ({ ...each, ...CACHE }));
  world.wayLimit = wayLimit;
  world.prediction = { ...world.prediction, ...(inputSize === null && { sizeGuess: { field: null } }) };
  rig.quota('red', 10);
  rig.apply({ type: 'feature-level', level, members: [] });
  const planner = new WayPlanner({
    ...dependencies,
    stateStore,
    self: 'a',
    scheduler: dependencies,
    predictor: new CurveFitHost(),
  });
  dependencies.planner.guaranteedWays = planner.guaranteedWays.bind(planner);
  const footprint = footprintOf(19, { readings: [{ cpuMs: 4000, bytes: 19 * MIB }] });
  rig.apply({
    type: 'observations-put',
    observations: [observationOf({ inputSize: inputSize ?? 0, footprint })],
  });
  await rig.report({ f: 1 }, {}, inputSize);
  const need = async () => {
    const response = await rig.master().handle('a', { type: 'instance-order', ...fenceOf(rig.record('i1')) });
    return (response.type === 'instance-order' && response.dispatch.guaranteedWays) || assert.fail();
  };
  /** Reports one batch of calls. The need is read just before the commit, so that a forecast is cached. */
  const time = async (ways: number, cpuMs: number) => {
    const cache = { class: 'guaranteed', ways, mask: null, enforcement: 'enforced' };
    const samples = Array(8).fill({ inputSize, cpuMs, cache, wasAlone: true });
    await rig.report(
      { f: 1 },
      { uses: [{ taskId: 'f', domain: 0, cpuShare: 1, cpus: 0, memoryBytes: null, samples }] },
      inputSize,
    );
    await rig.pass(BATCH_MS);
    await need();
    await rig.report({ f: 1 }, { uses: [] }, inputSize);
    const needed = await need();
    await rig.pass(REST_MS + 1000);
    return needed;
  };
  /** A node gives a limited tenant's function no more ways than its blocks count as. */
  const granted = () => world.counted.values().reduce((sum, ways) => sum + ways, 0);
  return { rig, need, time, granted };
}

for (const inputSize of [null, 10])
  test(`calls of size ${inputSize} keep their ways if fewer seem enough, and get more if more are faster`, async () => {
    const { need, time, granted } = await setUp(inputSize, 16);
    const first = await need();
    await time(first, 10);
    assert.ok(first >= 10, `${first} ways`);
    assert.equal(await time(3, 10), first);
    assert.equal(granted(), first);
    assert.equal(await time(first + 2, 5), first + 2);
    assert.equal(granted(), first + 2);
  });

test("faked times raise the need, but gain no more than the tenant's quota", async () => {
  const { need, time, granted } = await setUp(null, 11);
  assert.equal(granted(), await need());
  await time(16, 10);
  assert.ok((await time(11, 12)) > 11);
  assert.ok(granted() <= 11, `${granted()} ways`);
});

test('a large input that is reported only briefly raises the ways of a target', async () => {
  const { rig, granted } = await setUp(10, 16);
  for (const size of [10, 1000, 10]) {
    await rig.report({ f: 1 }, {}, size);
    await rig.pass(1000);
  }
  assert.equal(rig.master().callSize('f'), 1000);
  assert.equal(granted(), 16);
});

test('a quota below the cautious need still gives a partition, if that probably suffices', async () => {
  const cautious = await (await setUp(null, 16)).need();
  const { need, granted } = await setUp(null, cautious - 1);
  assert.deepEqual([await need(), granted()], [cautious - 1, cautious - 1]);
});

test('from feature level 8, a widened need lasts, because the times of other widths are kept', async () => {
  for (const level of [7, 8]) {
    const { need, time } = await setUp(null, 16, level);
    const first = await need();
    await time(first, 20);
    assert.equal(await time(first + 2, 10), first + 2);
    for (let batch = 0; batch < 10; batch++) await time(first + 2, 10);
    assert.equal(await need(), level === 8 ? first + 2 : first);
  }
});
