/** Which times justify a guarantee, with the shipped model. The program is twice as slow below six of its 14 ways. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { WayPlanner } from '../../../../../node/master/sizing/way-planner.ts';
import { NeuralModel } from '../../../../../predictor/model/neural-model.ts';
import type { Profile } from '../../../../../protocols/schema/task.ts';
import { profileOf } from '../../../../support/builders/entities.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { silentLogger as logger } from '../../../../support/silent-logger.ts';
import { assignment, finish, spec, stateWithTask, TASK } from '../../cluster/state/fixtures.ts';

const CACHE = { ways: 14, wayBytes: 2 * 2 ** 20 };
const DOMAIN = { ...CACHE, node: 'node-a', domain: 0, freeWays: 0, cpus: 7, freeCpus: 7 };
const NEED = 6;
const SIZE = 100;
const secondsWith = (ways: number): number => (ways < NEED ? 2 : 1);
const predictor = await NeuralModel.open();

function setUp() {
  const { stateStore, apply } = stateWithTask();
  const clock = new FakeClock();
  const scheduler = { domains: () => [DOMAIN] };
  const planner = new WayPlanner({ self: 'node-a', stateStore, predictor, scheduler, clock, logger });
  let count = 0;
  return {
    /** Finishes one run with each of the widths. */
    ran(widths: readonly number[], { inputSize = SIZE, timeOf = secondsWith, isEnforced = true } = {}): void {
      for (const ways of widths) {
        const id = `r${++count}`;
        const llc = { ...CACHE, cpuModel: 'test' };
        const enforcement = isEnforced ? 'enforced' : 'unenforced';
        apply({ type: 'run-create', spec: spec(id, { inputSize }), assignment: assignment({ ways }) });
        const result = { llc, executionTimeNs: timeOf(ways) * 1e9, enforcement } as const;
        apply({ ...finish(id, 1, 1, result), atMs: 5_000 + count });
      }
    },
    benchmarked(changes: Partial<Profile>, widths = [1, 2, 5, 6, 14], timeOf = secondsWith): void {
      const points = widths.map((ways) => ({ ways, seconds: [timeOf(ways)] }));
      const own = { taskId: TASK.id, command: 'python3', inputSize: SIZE, profiler: 'resctrl' } as const;
      apply({ type: 'profile-put', profile: profileOf({ ...own, ...CACHE, points, ...changes }) });
    },
    plan: () => planner.plan(TASK, { command: null, inputSize: SIZE, maxSlowdown: 1.05 }),
    callWays: () =>
      planner.guaranteedWays(
        { ...TASK, settings: { maxSlowdown: 1.05 } },
        { command: 'python3', inputSize: SIZE },
        CACHE,
      ),
  };
}

for (const [name, widths, options] of [
  ['one time', [2], {}],
  ['many times at one width', [2, 2, 2, 2, 2, 2], {}],
  ['times at another input size', [2, 2], { inputSize: SIZE / 2 }],
  ['equal times at narrow widths', [1, 2, 4, 1, 2, 4], {}],
  ['two times that may be equal by chance', [2, 14], { timeOf: () => 1 }],
  ['times without enforcement', [2, 14, 2, 14], { timeOf: () => 1, isEnforced: false }],
] as const)
  test(`no guarantee follows from ${name}`, () => {
    const { ran, plan, callWays } = setUp();
    ran(widths, options);
    assert.equal(plan().choice, null);
    assert.equal(plan().yields, true, 'a run is best effort');
    assert.equal(callWays(), CACHE.ways, 'a call needs all ways');
  });

test('steady times that reach the whole cache are a curve', () => {
  const { ran, plan, callWays } = setUp();
  ran([2, 14, 2, 14], { timeOf: () => 1 });
  assert.equal(plan().choice?.needed, 2);
  assert.equal(callWays(), 2);
});

test('a benchmark of one width, or of the duration alone, is no curve, also beside a run', () => {
  for (const [profiler, ways] of [
    ['resctrl', 14],
    ['cachegrind', 14],
    ['wallclock', 14],
  ] as const) {
    const { ran, benchmarked, plan } = setUp();
    benchmarked({ profiler }, [ways]);
    assert.equal(plan().choice, null, profiler);
    ran([2]);
    assert.equal(plan().choice, null, `${profiler} and a run`);
  }
});

for (const profiler of ['resctrl', 'cachegrind'] as const)
  test(`narrow runs do not displace a ${profiler} benchmark of another size`, () => {
    const { ran, benchmarked, plan, callWays } = setUp();
    benchmarked({ profiler, inputSize: SIZE - 10 });
    const before = plan();
    ran([2, 2, 4]);
    assert.ok((before.choice?.needed ?? 0) >= NEED);
    assert.equal(plan().choice?.needed, before.choice?.needed);
    assert.equal(plan().choice?.atMost, before.choice?.atMost);
    assert.equal(callWays(), before.choice?.needed);
  });

test('runs that were faster with more ways overrule a flat benchmark of another size', () => {
  const { ran, benchmarked, plan } = setUp();
  benchmarked({ inputSize: SIZE - 10 }, undefined, () => 1);
  assert.ok((plan().choice?.needed ?? NEED) < NEED);
  ran([2, 8]);
  assert.equal(plan().choice?.needed, 8);
});

test('runs that were faster with more ways widen the need of a flat benchmark of their size', () => {
  const { ran, benchmarked, plan, callWays } = setUp();
  benchmarked({}, undefined, () => 1);
  ran([4, 8, 4, 8], { inputSize: SIZE + 10 });
  assert.equal(plan().choice?.needed, 1, 'another size');
  ran([4, 8, 4, 8]);
  assert.equal(plan().choice?.widenedFrom, 1);
  assert.equal(callWays(), 8);
});
