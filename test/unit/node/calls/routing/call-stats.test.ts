/** Tests one node's call statistics, and the sums over several nodes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { countCall, emptyInterval, statsRangeOf } from '../../../../../node/calls/routing/call-interval.ts';
import { combineOverviews } from '../../../../../node/calls/routing/call-overview.ts';
import { CallStats, MAX_FUNCTIONS, summarize } from '../../../../../node/calls/routing/call-stats.ts';
import type { FinishedCall } from '../../../../../node/calls/routing/types.ts';
import { keyOfFunction } from '../../../../../node/cluster/state/task-versions.ts';
import {
  KEPT_INTERVALS,
  MAX_LISTED_VERSIONS,
  INTERVAL_MS as STEP,
} from '../../../../../protocols/schema/function-activity.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';

const f = { ...handlerTask('f'), settings: { maxSlowdown: 1.1 } };
const KEY = keyOfFunction(f);
const KEPT_MS = KEPT_INTERVALS * STEP;
const served = (more = {}, latencyMs = 1, task = f): FinishedCall => ({
  task,
  latencyMs,
  answer: succeed({ type: 'value', value: Buffer.of(), durationMs: 1, ...more }),
});
const REJECTED: FinishedCall = { task: f, latencyMs: 0, answer: fail({ code: 'QUEUE_FULL', message: '' }) };

test('a statistics time range is widened to whole intervals and has a bounded number of steps', () => {
  const nowMs = 10 * KEPT_MS;
  for (const [asked, expected] of [
    [{}, undefined],
    [{ sinceMs: nowMs - 1 }, [nowMs - STEP, nowMs + STEP, STEP]],
    [{ untilMs: nowMs - 1 }, [nowMs - KEPT_MS, nowMs, STEP]],
    [{ untilMs: 1 }, [0, STEP, STEP]],
    [{ sinceMs: KEPT_MS, untilMs: 3 * KEPT_MS + 1 }, [KEPT_MS, 3 * KEPT_MS + STEP, 3 * STEP]],
  ] as const)
    assert.deepEqual(
      statsRangeOf(asked, nowMs),
      expected && { sinceMs: expected[0], untilMs: expected[1], stepMs: expected[2] },
    );
});

test('call statistics add new calls to the counts that were restored from disk, in every counter', () => {
  const cache = { class: 'guaranteed', ways: 4, enforcement: 'enforced' };
  const calls = [
    REJECTED,
    served({ type: 'error', cache: { ...cache, class: 'shared' } }, 0),
    served({ coldStartMs: 5, cache }, 8),
    served({ cache }, 8),
    served({ cache: { ...cache, enforcement: 'unenforced' } }, 64),
  ];
  const stats = new CallStats();
  const saved = emptyInterval(STEP);
  for (const call of calls) countCall(saved, call);
  for (let times = 0; times < 2; times++) stats.restore(f, 'f', saved);
  assert.equal(stats.overview(null, STEP).functions[0]?.lastRejectedAtMs, STEP);
  for (const call of calls) stats.record({ ...call, task: { ...f, id: 'f2' } }, STEP + 7);
  const intervals = stats.read(KEY, 2 * STEP).intervals;
  const counts = { calls: 12, errors: 3, rejected: 3 };
  assert.deepEqual(
    [intervals.length, summarize(intervals)],
    [1, { ...counts, coldStarts: 3, p50Ms: 8, p95Ms: 64, p99Ms: 64 }],
  );
  const { cache: caches = [], guarantee } = stats.read(KEY, 2 * STEP);
  assert.deepEqual(
    [caches.map((each) => each.calls), guarantee],
    [[6, 3, 3], { enforced: 6, emulated: 0, missed: 6 }],
  );
  stats.restore(f, 'f', emptyInterval(2 * STEP));
  const callsPerSecond = 12_000 / (5 * STEP + 9);
  assert.partialDeepStrictEqual(stats.overview(null, 6 * STEP + 9).functions, [
    { ...counts, callsPerSecond, lastRejectedAtMs: STEP + 7 },
  ]);
  assert.equal(stats.overview(null, 7 * STEP).functions[0]?.callsPerSecond, 0);
  assert.equal(stats.overview(null, KEPT_MS + STEP).functions[0]?.lastRejectedAtMs, null);
  assert.deepEqual(stats.overview(null, KEPT_MS + 2 * STEP).functions, []);
  stats.forget(KEY);
  assert.deepEqual(stats.read(KEY, STEP).intervals, []);
});

test('a latency percentile is the lowest latency that covers that share of calls, or null without calls', () => {
  const stats = new CallStats();
  assert.equal(summarize([]).p50Ms, null);
  for (const latencyMs of [2, 4]) stats.record(served({}, latencyMs), 0);
  assert.partialDeepStrictEqual(summarize(stats.read(KEY, 0).intervals), { p50Ms: 2, p95Ms: 4 });
});

test('call statistics keep the newest intervals and versions in order, even if the clock moves back', () => {
  const stats = new CallStats();
  const count = Math.max(KEPT_INTERVALS, MAX_LISTED_VERSIONS) + 5;
  for (let at = count; at > 0; at--) stats.record(served({}, 1, { ...f, id: `v${at}` }), at * STEP);
  const newest = (length: number) => Array.from({ length }, (_, at) => (count - length + 1 + at) * STEP);
  for (const intervals of [stats.read(KEY, 0).intervals, stats.overview(null, 0).intervals])
    assert.deepEqual(
      intervals.map(({ atMs }) => atMs),
      newest(KEPT_INTERVALS),
    );
  assert.deepEqual(
    stats.read(KEY, 0).versions?.map(({ sum }) => sum.atMs),
    newest(MAX_LISTED_VERSIONS),
  );
  for (let at = 1; at <= count; at++) stats.record(served(), at * STEP);
  assert.partialDeepStrictEqual(stats.read(KEY, 0, ['f', 'none']).versions, [
    { sum: { calls: KEPT_INTERVALS, atMs: count * STEP } },
  ]);
  stats.record(served({}, 1, { ...f, id: 'later' }), 9 * KEPT_MS);
  assert.deepEqual(
    stats.read(KEY, 0).versions?.map(({ taskId }) => taskId),
    ['later'],
  );
});

test('the call overview sorts functions by rejections, call rate, call count and name', () => {
  const rows = [
    ['e', 1, 0, 0],
    ['d', 0, 2, 0],
    ['c', 0, 1, 2],
    ['a', 0, 1, 1],
    ['b', 0, 1, 1],
  ] as const;
  const functions = rows.map(([name, rejected, callsPerSecond, calls]) => ({
    tenant: 'default',
    name,
    rejected,
    callsPerSecond,
    calls,
    errors: 0,
    lastRejectedAtMs: rejected ? 7 : null,
    guarantee: { enforced: 1, emulated: 0, missed: 0 },
  }));
  const stateStore = { taskNamed: (name: string) => (name === 'e' ? f : undefined) };
  for (const listed of [functions, functions.toReversed()]) {
    const overview = combineOverviews(
      [{ node: 'n', functions: listed, classes: [], intervals: [] }],
      stateStore,
    );
    assert.deepEqual(
      overview.functions,
      functions.map((each) => ({ ...each, cache: [], taskId: each.name === 'e' ? 'f' : null })),
    );
    assert.deepEqual(overview.total, {
      calls: 4,
      errors: 0,
      rejected: 1,
      callsPerSecond: 5,
      lastRejectedAtMs: 7,
    });
  }
});

test('a node retains the recent calls of a thousand functions', () => {
  const stats = new CallStats();
  for (let other = 0; other < 1000; other++)
    stats.record(served({}, 1, { ...f, name: other ? `f${other}` : 'f' }), 0);
  assert.equal(stats.read(KEY, 0).intervals[0]?.calls, 1);
});

test("a tenant's many functions do not displace the statistics of another", () => {
  const stats = new CallStats();
  stats.record(served(), STEP);
  for (let at = 0; at < MAX_FUNCTIONS; at++) stats.record(served({}, 1, { ...f, tenant: `a.s${at}` }), STEP);
  assert.deepEqual(
    ['default', 'a'].map((tenant) => stats.overview(tenant, STEP).functions.length),
    [1, MAX_FUNCTIONS - 1],
  );
});
