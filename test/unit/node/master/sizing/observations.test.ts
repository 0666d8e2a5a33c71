import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sized } from '../../../../../node/master/scheduler/sizing.ts';
import { COMMIT_MS, ObservationService } from '../../../../../node/master/sizing/observation-service.ts';
import { observedAt } from '../../../../../node/master/sizing/observed-size.ts';
import { recordedChoice, WayPlanner } from '../../../../../node/master/sizing/way-planner.ts';
import { programKey } from '../../../../../node/worker/observation/subject.ts';
import { chooseWays } from '../../../../../predictor/choose-ways.ts';
import type { FootprintSample, Observation } from '../../../../../protocols/schema/observation.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import type { RunResult } from '../../../../../protocols/schema/run.ts';
import { profileOf, specOf } from '../../../../support/builders/entities.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { footprintOf, MIB, observationOf, sampleOf } from '../../../../support/builders/observation.ts';
import { CurveFitHost } from '../../../../support/curve-fit-host.ts';
import { silentLogger as logger } from '../../../../support/silent-logger.ts';
import { assignment, finish, TASK as PLAIN, restoredFrom } from '../../cluster/state/fixtures.ts';
import { NODE_A, setUp } from '../runs/scheduling-fixture.ts';

const CACHE = { ways: 16, wayBytes: 2 * MIB };
const TASK = { ...handlerTask('f'), settings: { maxSlowdown: 1.05 } };
const WORK = { taskId: 'f', command: 'python3', inputSize: 10 };

function cluster(level = 7) {
  const { stateStore, apply, clock, scheduler } = setUp();
  apply({ type: 'feature-level', level, members: stateStore.members().map(({ id }) => id) });
  apply({ type: 'task-create', task: TASK });
  const planner = new WayPlanner({
    self: NODE_A,
    stateStore,
    scheduler,
    clock,
    logger,
    predictor: new CurveFitHost(),
  });
  const batches: number[] = [];
  const newMaster = () => {
    const service = new ObservationService({
      stateStore,
      clock,
      propose: async (command) => {
        batches.push(command.type === 'observations-put' ? command.observations.length : 0);
        apply(command);
        return succeed({ ok: true });
      },
    });
    service.start();
    const report = (count: number, sample: FootprintSample, taskIds = ['f']) => {
      for (let left = count; left > 0; left--) {
        for (const taskId of taskIds) service.add({ taskId, program: 'p', inputSize: 10, sample });
        clock.advance(COMMIT_MS);
      }
      return stateStore.observations.of('f')[0];
    };
    return { service, report };
  };
  const observe = (mib: number, changes: Partial<Observation> = {}) =>
    apply({
      type: 'observations-put',
      observations: [observationOf({ inputSize: 10, footprint: footprintOf(mib), ...changes })],
    });
  const benchmark = (bandwidthBytesPerSecond: number, oneWay = 1, measuredAtMs = 100) => {
    const points = Array.from({ length: 16 }, (_, at) => ({
      ways: at + 1,
      seconds: [1 + (oneWay - 1) / (1 + at)],
      bandwidthBytesPerSecond,
    }));
    apply({ type: 'profile-put', profile: profileOf({ ...WORK, ...CACHE, points, measuredAtMs }) });
  };
  const isObserved = (work = {}) => planner.expected({ ...WORK, ...work }, CACHE)?.observation !== undefined;
  return { stateStore, apply, clock, planner, batches, newMaster, observe, benchmark, isObserved };
}

test('a steady program is committed twice, and again when it changes', () => {
  const { newMaster, batches, clock } = cluster();
  const { report } = newMaster();
  assert.equal(report(2, sampleOf(4)), undefined);
  assert.equal(report(1, sampleOf(4))?.baseBytes, undefined);
  assert.equal(report(30, sampleOf(5))?.baseBytes, 5 * MIB);
  assert.deepEqual(batches, [1, 1]);
  assert.equal(report(1, sampleOf(40))?.grewAtMs, undefined);
  assert.equal(report(2, sampleOf(40))?.grewAtMs, clock.nowMs());
  const shrunk = report(16, sampleOf(1));
  assert.deepEqual([shrunk?.footprint.peakBytes, shrunk?.baseBytes], [MIB, MIB]);
  assert.equal(report(4, sampleOf(1, { earlierBytes: 99 * MIB }))?.footprint.hasUnseen, true);
  assert.equal(report(4, sampleOf(1, { isPartial: true }))?.footprint.isPartial, true);
});

test('after a failover, a heavier footprint counts sooner than a lighter one', () => {
  const { newMaster } = cluster();
  newMaster().report(8, sampleOf(20));
  const { report } = newMaster();
  assert.equal(report(7, sampleOf(1))?.footprint.peakBytes, 20 * MIB);
  assert.equal(report(1, sampleOf(1))?.footprint.peakBytes, MIB);
  assert.equal(newMaster().report(3, sampleOf(20))?.footprint.peakBytes, 20 * MIB);
});

test('nothing is committed for a deleted task or by a deposed master, and batches are bounded', () => {
  const { newMaster, batches, apply, clock } = cluster();
  const { service, report } = newMaster();
  const ids = Array.from({ length: 70 }, (_, index) => `g${index}`);
  report(3, sampleOf(1), ids);
  for (const id of ids) apply({ type: 'task-create', task: handlerTask(id) });
  report(3, sampleOf(1), ids);
  clock.advance(COMMIT_MS);
  service.stop();
  report(3, sampleOf(1));
  assert.deepEqual(batches, [64, 6]);
});

test('the state holds 32 observations of a task, and none of a deleted one', () => {
  const { stateStore, observe, apply } = cluster();
  const larger = Array.from({ length: 29 }, (_, at) => 8 * 2 ** at);
  for (const inputSize of [0, 1, 2, 4, ...larger, 7]) observe(1, { inputSize });
  assert.deepEqual(
    stateStore.observations.of('f').map(({ inputSize }) => inputSize),
    [1, 2, ...larger, 7],
  );
  apply({ type: 'task-delete', taskId: 'f' });
  observe(1);
  assert.deepEqual(stateStore.observations.of('f'), []);
});

test('a size counts as the next larger observed one, and is extrapolated only a little', () => {
  const at = (inputSize: number, mib: number) => observationOf({ inputSize, footprint: footprintOf(mib) });
  const find = (size: number | null, ...all: Observation[]) => {
    const found = observedAt(all, size);
    return found && [found.observation.inputSize, found.factor];
  };
  assert.deepEqual(
    [null, 0, 5, 10, 11, 40, 80, 81].map((size) => find(size, at(0, 1), at(20, 16), at(10, 2))),
    [[20, 1], [0, 1], [10, 1], [10, 1], [20, 1], [20, 4], [20, 16], null],
  );
  assert.deepEqual([find(20, at(10, 2)), find(0, at(10, 2)), find(5, at(0, 2))], [[10, 2], [10, 1], null]);
});

test('an observation sizes guarantees and runs, but leaves the mode alone', () => {
  const { planner, observe } = cluster();
  assert.equal(planner.guaranteedWays(TASK, WORK, CACHE), 16);
  observe(0.1);
  assert.equal(planner.guaranteedWays(TASK, WORK, CACHE), 1);
  for (const guess of [{}, { isGuessed: true, inputSize: 9999 } as const]) {
    const { mode, choice, observation } = planner.plan(TASK, { ...WORK, maxSlowdown: null, ...guess });
    assert.deepEqual([mode, choice?.needed, observation?.inputSize], ['INOP', 1, 10]);
  }
  assert.equal(planner.expected(WORK, CACHE), planner.expected(WORK, CACHE));
  observe(3);
  const need = (inputSize: number) => planner.guaranteedWays(TASK, { ...WORK, inputSize }, CACHE) ?? 0;
  assert.ok(need(10) > 1 && need(40) > need(10));
});

test('commands and workers have their own observations', () => {
  const { planner, observe, benchmark, isObserved } = cluster();
  observe(0.1);
  assert.deepEqual(
    [isObserved(), isObserved({ command: 'pypy' }), isObserved({ processType: 'mail' })],
    [true, false, false],
  );
  benchmark(4e9);
  observe(0.1, { program: programKey('', 'mail') });
  assert.equal(isObserved({ processType: 'mail' }), true);
  assert.equal(planner.interference({ ...WORK, processType: 'mail' }, CACHE).pressure?.value, 0);
});

test('a program that hides from samples gains nothing over an unknown one', () => {
  const { planner, observe } = cluster();
  observe(0, { footprint: footprintOf(0.1, { hasUnseen: true }) });
  assert.equal(planner.interference(WORK, CACHE).pressure, null);
  observe(0, { footprint: footprintOf(0.1, { isPartial: true }) });
  assert.deepEqual(planner.interference(WORK, CACHE), { sensitivity: null, pressure: null });
  assert.equal(planner.guaranteedWays(TASK, WORK, CACHE), 16);
});

test('a benchmark applies until live work is clearly heavier, or has grown since', () => {
  const { planner, observe, benchmark, isObserved } = cluster();
  const bases = () => [isObserved(), planner.interference(WORK, CACHE).pressure?.basis];
  benchmark(4e9, 3);
  const needed = planner.guaranteedWays(TASK, WORK, CACHE);
  assert.notEqual(needed, 1);
  observe(0.1, { grewAtMs: 100 });
  assert.deepEqual(bases(), [false, 'curve']);
  assert.equal(planner.guaranteedWays(TASK, WORK, CACHE), needed);
  observe(0.1, { grewAtMs: 101 });
  assert.deepEqual(bases(), [true, 'observation']);
  benchmark(0, 1, 102);
  assert.deepEqual(bases(), [false, 'curve']);
  observe(400);
  assert.deepEqual(bases(), [true, 'observation']);
});

function timedCluster(mib: number) {
  const own = cluster();
  const { planner, observe, apply, clock } = own;
  observe(0, { footprint: footprintOf(mib, { readings: [{ cpuMs: 4000, bytes: mib * MIB }] }) });
  const llc = { ...CACHE, cpuModel: 'a' };
  const time = (ways: number, seconds: number, inputSize = 10) => {
    const times = Array(6).fill({ ways, seconds, llc, enforcement: 'enforced', atMs: clock.nowMs() });
    assert.ok(apply({ type: 'call-times', series: [{ taskId: 'f', inputSize, times }] }).ok);
    clock.advance(1000);
  };
  let runs = 0;
  const run = (ways: number, seconds: number, changes: Partial<RunResult> = {}) => {
    for (let left = 4; left > 0; left--) {
      const id = `r${++runs}`;
      apply({ type: 'run-create', spec: specOf({ ...WORK, id }), assignment: assignment({ ways }) });
      const result = { llc, executionTimeNs: seconds * 1e9, enforcement: 'enforced', ...changes } as const;
      assert.ok(apply({ ...finish(id, 1, 1, result), atMs: clock.nowMs() }).ok);
      clock.advance(1000);
    }
  };
  const need = (inputSize = 10) => planner.guaranteedWays(TASK, { ...WORK, inputSize }, CACHE) ?? 0;
  return { ...own, time, run, need };
}

test('a target covers the footprint, and no times lower it, because a warm-up can hide a loss', () => {
  const { planner, time, run, need } = timedCluster(19);
  const first = need();
  assert.ok(first * CACHE.wayBytes >= 19 * MIB, `${first} ways`);
  for (const ways of [16, 3]) time(ways, 1);
  assert.equal(need(), first, 'calls');
  for (const ways of [first, 16, 3]) run(ways, 1);
  assert.equal(need(), first, 'cold starts');
  assert.equal(
    chooseWays(planner.expected(WORK, CACHE)?.forTarget?.() ?? assert.fail()).needed,
    first,
    'the next run',
  );
  for (const ways of [16, 3]) run(ways, 1, { warm: true, value: { json: '1' } });
  assert.equal(need(), first, 'warm starts');
});

test('the times of runs widen the need too', () => {
  const { run, need } = timedCluster(1);
  run(6, 2);
  run(10, 1);
  assert.equal(need(), 10);
});

test('times near the observed size widen the need, with and without a target, and for larger inputs', () => {
  const { planner, time, need } = timedCluster(1);
  const first = need();
  time(6, 0.0228, 5);
  time(10, 0.0205, 5);
  assert.equal(need(), first, 'half the size');
  time(6, 0.0228, 6);
  time(10, 0.0205, 6);
  assert.equal(need(), 9);
  assert.equal(need(20), 9, 'twice the size');
  assert.equal(planner.callCurve(WORK, CACHE)?.yields.wanted, 9, 'best effort');
});

test('further times of the same widths can widen the need', () => {
  const { time, need } = timedCluster(1);
  const first = need();
  time(6, 1);
  time(10, 1);
  assert.equal(need(), first);
  for (let left = 4; left > 0; left--) time(6, 1.15);
  assert.ok(need() > 6, `${need()} ways`);
});

test('times from before a change of behaviour widen nothing', () => {
  const { time, need } = timedCluster(1);
  const first = need();
  time(6, 2);
  time(10, 1);
  assert.equal(need(), 10);
  time(10, 0.5);
  assert.equal(need(), first);
});

test('calls keep the wide margin of an observed curve, however steady their times are', () => {
  const { planner, time } = timedCluster(19);
  time(16, 1);
  assert.equal(planner.callCurve(WORK, CACHE)?.isCurveObserved, true);
});

test("a run without a target is told the risk that the model's curve is wrong", () => {
  const { planner, observe } = cluster();
  observe(0, { footprint: footprintOf(19, { readings: [{ cpuMs: 4000, bytes: 19 * MIB }] }) });
  const { choice, prediction } = planner.plan(TASK, { ...WORK, maxSlowdown: null });
  const own = chooseWays(prediction);
  assert.equal(choice?.needed, own.needed);
  assert.ok((choice?.risk ?? 0) > 2 * own.risk, `${choice?.risk} and ${own.risk}`);
});

test('observations are part of the fingerprint, and a snapshot replaces them in their order', () => {
  const source = cluster();
  const copy = cluster();
  for (const inputSize of [100, 1, 10, 100]) {
    source.observe(1, { inputSize, baseBytes: MIB, grewAtMs: 1 });
    copy.observe(2, { inputSize: 1000 });
  }
  assert.notEqual(copy.stateStore.fingerprint(), source.stateStore.fingerprint());
  restoredFrom(source.stateStore.snapshot(), copy.stateStore);
  assert.deepEqual(copy.stateStore.observations.of('f'), source.stateStore.observations.of('f'));
  assert.equal(copy.stateStore.fingerprint(), source.stateStore.fingerprint());
});

test("the master forgets a deleted task's samples", () => {
  const { newMaster, apply } = cluster();
  const { report } = newMaster();
  report(2, sampleOf(40));
  apply({ type: 'task-delete', taskId: 'f' });
  apply({ type: 'task-create', task: TASK });
  assert.equal(report(3, sampleOf(1))?.footprint.peakBytes, MIB);
});

test('a task without a command is described by the program that was observed last', () => {
  const { planner, observe } = cluster();
  for (const command of ['pypy', 'python3']) observe(1, { taskId: PLAIN.id, program: programKey(command) });
  const expected = planner.expected({ ...WORK, taskId: PLAIN.id, command: null }, CACHE);
  assert.equal(expected?.observation?.program, programKey('python3'));
});

test('a guaranteed run needs as many ways as a call, also when it is placed', () => {
  const { planner, observe } = cluster();
  observe(6);
  const { geometry, choice } = planner.plan(TASK, { ...WORK, maxSlowdown: 1.05 });
  assert.equal(choice?.needed, planner.guaranteedWays(TASK, WORK, geometry));
  for (const maxSlowdown of [1.1, null]) {
    const plan = planner.plan(TASK, { ...WORK, maxSlowdown });
    const demand = specOf({
      ...WORK,
      ways: plan.ways,
      sensitive: true,
      choice: recordedChoice(plan),
      ...(plan.yields && { yields: true }),
    });
    const { waysFor } = sized(demand, {
      clock: { nowMs: () => 0 },
      expected: (...work) => planner.expected(...work),
    });
    assert.equal(waysFor?.(plan.geometry).wanted, plan.ways);
  }
});

test('huge pages are committed even if the footprint stays the same', () => {
  const { report } = cluster().newMaster();
  report(8, sampleOf(8));
  assert.equal(report(4, sampleOf(8, { hasHugePages: true }))?.footprint.hasHugePages, true);
});
