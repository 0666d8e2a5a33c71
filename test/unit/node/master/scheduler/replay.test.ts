import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createRun } from '../../../../../node/cluster/state/run-lifecycle.ts';
import type { DomainOffer } from '../../../../../node/master/scheduler/capacity/offers.ts';
import {
  type PastRun,
  type ReplayDependencies,
  replay,
} from '../../../../../node/master/scheduler/replay.ts';
import type { RunSpec } from '../../../../../protocols/schema/run.ts';
import { spec, TASK } from '../../cluster/state/fixtures.ts';

const FREE: ReplayDependencies = {
  tenants: { get: () => undefined },
  stateStore: { task: () => TASK, maxRunning: () => null },
};
const domain = (node: string, ways = 16, cpus = 8): DomainOffer => ({
  node,
  domain: 0,
  ways,
  freeWays: ways,
  wayBytes: 1,
  cpus,
  freeCpus: cpus,
});
/** One run arrives per second. Each takes two seconds and a whole domain. */
const steady = (count: number, changes: Partial<RunSpec> = {}): readonly PastRun[] =>
  Array.from({ length: count }, (_, at) => ({
    run: createRun(spec(`r${at}`, { ways: 16, createdAtMs: 1_000 * at, ...changes }), null),
    tookMs: 2_000,
  }));

test('in a replay, queueing times grow on one overloaded node and are zero on two nodes', () => {
  const alone = replay(steady(5), [domain('a')], FREE);
  assert.deepEqual(alone, {
    waitsMs: [0, 1_000, 2_000, 3_000, 4_000],
    tenantWaitsMs: new Map([['default', [0, 1000, 2000, 3000, 4000]]]),
    unplaced: 0,
    makespanMs: 10_000,
    waysInUse: 1,
  });
  const both = replay(steady(5), [domain('a'), domain('b')], FREE);
  assert.deepEqual(both, {
    waitsMs: [0, 0, 0, 0, 0],
    unplaced: 0,
    tenantWaitsMs: new Map([['default', [0, 0, 0, 0, 0]]]),
    makespanMs: 6_000,
    waysInUse: 10 / 12,
  });
});

test('concurrency limits apply in a replay', () => {
  const stateStore = { ...FREE.stateStore, maxRunning: () => 1 };
  const { waitsMs } = replay(steady(3, { ways: 1 }), [domain('a')], { ...FREE, stateStore });
  assert.deepEqual(waitsMs, [0, 1_000, 2_000]);
});

test('a replay counts the runs that fit nowhere, and an empty replay reports zeros', () => {
  const { unplaced, waitsMs } = replay(steady(2, { requires: ['gpu'] }), [domain('a')], FREE);
  assert.deepEqual([unplaced, waitsMs], [2, []]);
  assert.deepEqual(replay([], [], FREE), {
    waitsMs: [],
    tenantWaitsMs: new Map(),
    unplaced: 0,
    makespanMs: 0,
    waysInUse: 0,
  });
});

test('in a replay, runs in the shared pool release all of their capacity', () => {
  const sharing = steady(40, { ways: 1, sensitive: false });
  const { waitsMs, unplaced } = replay(sharing, [domain('a', 4)], FREE);
  assert.deepEqual([unplaced, waitsMs.every((ms) => ms === 0)], [0, true]);
});

test('CPU and memory reservations apply in a replay as they do on the master', () => {
  const rules = { ...FREE, node: () => ({ memoryBytes: 2 ** 31 }) };
  for (const needs of [{ cpus: 5 }, { memoryBytes: 2 ** 30 }])
    assert.deepEqual(replay(steady(3, { ways: 1, needs }), [domain('a')], rules).waitsMs, [0, 1_000, 2_000]);
});
