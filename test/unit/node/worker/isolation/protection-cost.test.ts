/** The choice of pauses, and the work that a domain with many processes does for a call and for a tick. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PAUSES_BEFORE_START } from '../../../../../node/worker/isolation/priority/call-protection.ts';
import { LoopBudget, loopBudgets } from '../../../../../node/worker/isolation/priority/loop-budget.ts';
import { PauseChoice } from '../../../../../node/worker/isolation/priority/pause-choice.ts';
import { settled } from '../../../../support/fake-clock.ts';
import { modelNode, tenant } from './model-kernel.ts';

const SENSITIVE = { ...tenant('victim'), maxSlowdown: 1.1, sensitivity: 1.5 };

/** The returned function fits the neighbours to a room, and returns the pressures of the paused and the cost. */
function choiceAmong(pressures: readonly number[], hasWeights = true, cpusOf = (_: number) => 1) {
  const choice = new PauseChoice(hasWeights);
  const paused = new Set<number>();
  for (const pressure of pressures)
    choice.set({
      policy: { pressure },
      busyCpus: cpusOf(pressure),
      isStuckLow: false,
      setPaused: (_, isPaused) => void (isPaused ? paused.add(pressure) : assert.ok(paused.delete(pressure))),
    });
  return (pressure: number, cpus: number) => {
    choice.fit({ pressure, cpus }, Number.POSITIVE_INFINITY);
    return [[...paused].sort(), choice.costCpus({ pressure, cpus })];
  };
}

test('the heaviest neighbours are paused first, and those without a CPU put no pressure on the cache', () => {
  const fit = choiceAmong([1, 0.2, 0.1, 0.3]);
  assert.deepEqual(
    [7, 1, 0].map((cpus) => fit(0.35, cpus)),
    [
      [[0.3, 1], 2],
      [[1], 0],
      [[], 0],
    ],
  );
});

test('a neighbour without pressure is not paused for the cache, even if no pressure is tolerated', () => {
  assert.deepEqual(choiceAmong([0.1, 0, 0.2, 0.3])(0, 7), [[0.1, 0.2, 0.3], 3]);
});

test('without weights, a light neighbour that needs too many CPUs does not keep others paused', () => {
  const fit = choiceAmong([0, 0.1], false, (pressure) => (pressure === 0 ? 8 : 1));
  assert.deepEqual(fit(1, 3), [[0], 2]);
});

test('starting a call does not visit the other processes', (t) => {
  const { start, many } = modelNode({ cpus: 8 });
  const others = [...many(3, 'call', 1, { pressure: 0 }), start('call', 1), start(null, 0)];
  start('call', 1, SENSITIVE);
  const visits = others.map(({ process }) => t.mock.getter(process, 'work'));
  start('call', 1, SENSITIVE);
  assert.deepEqual([start('call', 1).isPaused, start('call', 1, { pressure: 0 }).isPaused], [true, false]);
  assert.ok(visits.every(({ mock }) => mock.callCount() === 0));
});

test('a call waits only for the pauses of its heaviest neighbours, and the rest follow at once', async () => {
  const { start, many } = modelNode({ cpus: 64 });
  const heaviest = many(PAUSES_BEFORE_START, 'call', 1);
  const all = [...heaviest, ...many(40, 'call', 1, { pressure: 0.5 })];
  start('call', 1, SENSITIVE);
  assert.ok(all.every((each) => each.isPaused === heaviest.includes(each)));
  await settled();
  assert.ok(all.every(({ isPaused, changes }) => isPaused && changes === 1));
});

test('a new pressure applies to work in progress', () => {
  const { start } = modelNode();
  const other = start('call', 1, { pressure: 0 });
  other.process.follow({ pressure: 1 });
  start('call', 1, SENSITIVE);
  assert.equal(other.isPaused, true);
});

test('a task gets the time that the others leave, and at least an equal part', () => {
  const budget = new LoopBudget(0.5);
  const costly = {};
  const cheap = {};
  assert.equal(budget.intervalOf(costly, 12, 8), 24);
  assert.equal(budget.intervalOf(cheap, 1, 8), 8);
  assert.equal(budget.intervalOf(costly, 12, 8), 32);
  budget.release(cheap);
  assert.equal(budget.intervalOf(costly, 12, 8), 24);
});

test("a domain ticks and polls within the node's budgets, and leaves them when it is idle", async (t) => {
  const budgets = loopBudgets();
  t.mock.method(budgets.ticks, 'intervalOf', () => 500);
  t.mock.method(budgets.polls, 'intervalOf', () => 40);
  const releases = Object.values(budgets).map((each) => t.mock.method(each, 'release'));
  const { start, pass } = modelNode({ budgets });
  const other = start('call', 1, { pressure: 0 });
  const call = start('call', 0.1, SENSITIVE);
  await pass(1000);
  assert.deepEqual([call.samples, call.polls], [2, 25]);
  for (const each of [other, call]) each.exit();
  await pass(1000);
  assert.deepEqual(
    releases.map(({ mock }) => mock.callCount()),
    [1, 1],
  );
});

for (const [title, demand, samples] of [
  ['in rotation beside spare CPUs', 0.5, 2],
  ['at every tick of a full domain', 4, 5],
] as const)
  test(`light processes are measured ${title}`, async () => {
    const { start, many, pass } = modelNode({ cpus: 4 });
    const light = many(64, 'call', 0);
    const others = [start('call', 0, SENSITIVE), start('call', demand)];
    for (const { end } of [...light, ...others]) end();
    others.push(start('call', 0));
    await pass(1250);
    assert.deepEqual(new Set(light.map((each) => each.samples)), new Set([samples]));
    assert.deepEqual(
      others.map((each) => each.samples),
      [5, 5, 5],
    );
  });

test('the charges of an account add up, and count in one tick', async () => {
  const { start, pass, domain } = modelNode();
  const call = start('call', 0, SENSITIVE);
  for (let count = 0; count < 50; count++) domain.charge({ policy: SENSITIVE, cpuClass: 'target' }, 10);
  await pass(250);
  assert.equal(call.priority.nice, -16);
  await pass(250);
  assert.equal(call.priority.nice, -20);
});
