import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { hasFeature } from '../../../../../node/cluster/state/levels.ts';
import {
  KEPT_SERIES,
  KEPT_SIZES,
  KEPT_TIMES,
  RunTimeTable,
} from '../../../../../node/cluster/state/run-times.ts';
import { evidenceOf } from '../../../../../predictor/evidence.ts';
import type { Command } from '../../../../../protocols/schema/command.ts';
import type { RunResult, RunSpec } from '../../../../../protocols/schema/run.ts';
import { putTenant } from '../../../../support/builders/tenants.ts';
import { assignment, finish, LLC, restoredFrom, spec, stateWithTask, TASK } from './fixtures.ts';

/** A state store, and a function that adds a successful run of the task. */
function setUp() {
  const { stateStore, apply } = stateWithTask();
  let count = 0;
  const run = (
    over: Partial<RunSpec> & { ways?: number; seconds?: number; result?: Partial<RunResult> } = {},
    end: Partial<Extract<Command, { type: 'run-finish' }>> = {},
  ): void => {
    const { ways = 4, seconds = 0.005, result, ...more } = over;
    const id = `r${++count}`;
    apply({ type: 'run-create', spec: spec(id, more), assignment: assignment({ ways }) });
    const ended = finish(id, 1, 1, { llc: LLC, executionTimeNs: Math.round(seconds * 1e9), ...result });
    apply({ ...ended, atMs: 10_000 + count, ...end });
  };
  return { stateStore, apply, run, of: () => stateStore.runTimes(TASK.id) };
}

describe('run times', () => {
  test('warm call times replace cold start times, and are compared only with a benchmark of warm calls', () => {
    const { run, of } = setUp();
    const cold = { seconds: 1, result: { value: { json: '1' } } };
    run(cold);
    for (let count = 0; count < 32; count++) run({ seconds: 0.1, result: { ...cold.result, warm: true } });
    run(cold);
    assert.deepEqual(
      of()[0]?.times.map(({ seconds }) => seconds),
      Array(32).fill(0.1),
    );
    const points = [{ ways: 4, seconds: [1, 1, 1, 1] }];
    const profile = {
      ...LLC,
      inputSize: of()[0]?.inputSize ?? 0,
      profiler: 'wallclock',
      measuredAtMs: 0,
      points,
    };
    assert.equal(evidenceOf([profile], of(), 20_000).drift, null);
    assert.notEqual(evidenceOf([{ ...profile, calls: 3 }], of(), 20_000).drift, null);
    const fromTrials = { ...profile, calls: 3, interference: {} };
    assert.equal(evidenceOf([fromTrials], of(), 20_000).drift, null);
  });

  test('a successful run records its duration, its number of cache ways and its cache geometry', () => {
    const { run, of, stateStore } = setUp();
    run({ result: { enforcement: 'enforced' } });
    const time = {
      seconds: 0.005,
      ways: 4,
      llc: LLC,
      enforcement: 'enforced',
      atMs: 10_001,
    };
    const [series] = of();
    assert.deepEqual(series, {
      taskId: TASK.id,
      command: 'python3',
      inputSize: 100,
      times: [time],
      change: null,
    });
    assert.equal(stateStore.versions().observations, 1);
  });

  test("the last run's count of memory pages is recomputed when a snapshot is restored", () => {
    const usage = (minorFaults: number, peakMemoryBytes = 0) => ({
      result: { usage: { userNs: 1, systemNs: 1, minorFaults, peakMemoryBytes } },
    });
    const counted = setUp();
    const uncounted = setUp();
    counted.run(usage(700));
    counted.run(usage(710));
    counted.run({ result: { usage: null } });
    assert.equal(counted.of()[0]?.pages, 710);
    const restored = restoredFrom(counted.stateStore.snapshot());
    assert.deepEqual(restored.runTimes(TASK.id), counted.of());
    assert.equal(restored.fingerprint(), counted.stateStore.fingerprint());
    for (let i = 0; i < 3; i += 1) uncounted.run();
    assert.deepEqual(
      uncounted.of().map((series) => 'pages' in series),
      [false],
    );
    counted.run({ inputSize: 7, ...usage(900, 2 ** 30) });
    assert.equal(counted.of().at(-1)?.pages, undefined, 'huge pages are not counted');
  });

  test('no run time is recorded for failed, benchmark, profiled or pre-warmed runs, or runs of older nodes', () => {
    const { run, of, stateStore } = setUp();
    run({}, { state: 'failed' });
    run({}, { result: null });
    run({ purpose: 'benchmark' });
    run({ measure: { profiler: 'cachegrind', ways: 1, wayBytes: 1 } });
    run({ result: { llc: null } });
    run({ result: { warm: true } });
    run({ result: { usualWays: 0 } });
    run({ seconds: 0 });
    assert.deepEqual([of(), stateStore.versions().observations], [[], 0]);
    assert.equal(stateStore.versions().runs, 16);
  });

  test('a run time is recorded under the number of cache ways that the run had, including spare ways', () => {
    const { run, of } = setUp();
    run({ result: { usualWays: 11 } });
    assert.equal(of()[0]?.times[0]?.ways, 11);
  });

  test('only the latest run times of the most recently used input sizes are retained', () => {
    const { run, of } = setUp();
    for (let i = 0; i < KEPT_TIMES + 5; i += 1) run({ seconds: 1 + i / 1e6 });
    const [series] = of();
    assert.equal(series?.times.length, KEPT_TIMES);
    assert.equal(series?.times[0]?.seconds, 1 + 5 / 1e6);
    for (let inputSize = 1; inputSize < KEPT_SIZES; inputSize += 1) run({ inputSize });
    run({ seconds: 1 });
    run({ inputSize: 1000 });
    assert.equal(of().length, KEPT_SIZES);
    assert.ok(!of().some(({ inputSize }) => inputSize === 1), 'the least recently used size is evicted');
    assert.equal(of().at(-1)?.inputSize, 1000);
    assert.ok(of().some(({ inputSize }) => inputSize === 100));
  });

  test('run times of different commands are separate series', () => {
    const { run, of } = setUp();
    run();
    run({ command: 'pypy' });
    assert.deepEqual(
      of().map(({ command, times }) => [command, times.length]),
      [
        ['python3', 1],
        ['pypy', 1],
      ],
    );
  });
});

describe('a change in run time', () => {
  const held = { enforcement: 'enforced' } as const;

  test('a change in run time is detected after five runs, and is remembered after the old times are evicted', () => {
    const { run, of } = setUp();
    for (let i = 0; i < 8; i += 1) run({ seconds: 1 + i / 100, result: held });
    for (let i = 0; i < 4; i += 1) run({ seconds: 2, result: held });
    assert.equal(of()[0]?.change, null);
    run({ seconds: 2, result: held });
    const change = of()[0]?.change;
    assert.deepEqual(
      { ...change, beforeSeconds: undefined },
      { sinceMs: 10_009, ways: 4, held: true, beforeSeconds: undefined, afterSeconds: 2 },
    );
    for (let i = 0; i < KEPT_TIMES; i += 1) run({ seconds: 2, result: held });
    assert.deepEqual(of()[0]?.change, change);
  });

  test('a change in run time is forgotten when the times return to their old level', () => {
    const { run, of } = setUp();
    for (const seconds of [1, 2, 1]) for (let i = 0; i < 10; i += 1) run({ seconds, result: held });
    assert.equal(of()[0]?.change, null);
  });

  test('noise, one outlier and runs with a different number of cache ways are not a change in run time', () => {
    const { run, of } = setUp();
    for (let i = 0; i < 30; i += 1) run({ seconds: i % 2 ? 1 : 2, result: held });
    assert.equal(of()[0]?.change, null);
    for (let i = 0; i < 12; i += 1) run({ inputSize: 5, ways: 8, seconds: i === 7 ? 90 : 1, result: held });
    for (let i = 0; i < 9; i += 1) run({ inputSize: 5, ways: 2, seconds: 3, result: held });
    assert.equal(of().at(-1)?.change, null);
  });

  test('detecting a change in run time takes more runs if cache partitions were not enforced', () => {
    const { run, of } = setUp();
    for (let i = 0; i < 20; i += 1) run({ seconds: 1 });
    for (let i = 0; i < 9; i += 1) run({ seconds: 2 });
    assert.equal(of()[0]?.change, null);
    run({ seconds: 2 });
    assert.equal(of()[0]?.change?.held, false);
  });
});

test('from feature level 7, the tenant with the most series for its weight loses one, also after a restore', () => {
  const { stateStore, apply } = stateWithTask();
  apply(putTenant('a', 3));
  const retainedAt = (level: number): number => {
    const create = () =>
      new RunTimeTable({
        versions: { supports: (feature) => hasFeature(level, feature) },
        tasks: { get: (id) => ({ ...TASK, tenant: id }) },
        tenants: stateStore.tenants,
      });
    const fill = (table: RunTimeTable, tenant: string, count: number): void => {
      for (let at = 0; at < count; at++)
        table.recordCalls(
          { taskId: `${tenant}.t${Math.floor(at / KEPT_SIZES)}`, inputSize: at, times: [] },
          '',
        );
    };
    const original = create();
    const restored = create();
    fill(original, 'a', KEPT_SERIES);
    for (const row of original.rows()) restored.restore(row);
    for (const table of [original, restored]) fill(table, 'b', 1500);
    assert.deepEqual(restored.rows(), original.rows());
    return original.all().filter(({ taskId }) => taskId.startsWith('a')).length;
  };
  assert.deepEqual([6, 7].map(retainedAt), [KEPT_SERIES - 1500, 0.75 * KEPT_SERIES]);
});
