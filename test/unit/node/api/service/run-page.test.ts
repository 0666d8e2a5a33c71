import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Cursor } from '../../../../../node/api/service/run-page.ts';
import { pageOfRuns } from '../../../../../node/api/service/run-page.ts';
import { createRun } from '../../../../../node/cluster/state/run-lifecycle.ts';
import type { Run, RunState } from '../../../../../protocols/schema/run.ts';
import { specOf } from '../../../../support/builders/entities.ts';

/** Pairs of runs share a creation millisecond, as the runs of a batch do. */
const RUNS = Array.from({ length: 7 }, (_, index) =>
  createRun(specOf({ id: `r${index}`, createdAtMs: Math.floor(index / 2) }), null),
);
const ALL = { state: null, taskId: null, within: null, after: null };

function walk(pages: (readonly Run[])[], state: RunState | null = null): readonly string[] {
  const seen: string[] = [];
  let after: Cursor | null = null;
  for (const runs of pages) {
    const page = pageOfRuns(runs, { ...ALL, state, after, limit: 3 });
    seen.push(...page.runs.map(({ spec }) => spec.id));
    after = page.next;
    if (after === null) break;
  }
  assert.equal(after, null);
  return seen;
}

test('pagination returns each run once, newest first, even while runs are created', () => {
  const { total, runs } = pageOfRuns(RUNS, { ...ALL, limit: 3 });
  assert.deepEqual([total, runs.length], [7, 3]);
  const newer = [...RUNS, createRun(specOf({ id: 'r7', createdAtMs: 9 }), null)];
  assert.deepEqual(walk([RUNS, newer, newer]), ['r6', 'r5', 'r4', 'r3', 'r2', 'r1', 'r0']);
});

test('a speculative attempt is not listed as a run', () => {
  const rival = createRun(specOf({ id: 's', createdAtMs: 9, rivalOf: { runId: 'r6', expectedMs: 1 } }), null);
  const { total, runs } = pageOfRuns([...RUNS, rival], { ...ALL, limit: 3 });
  assert.deepEqual([total, runs[0]?.spec.id], [7, 'r6']);
});

test('pagination continues if the last run of a page stops matching the state filter', () => {
  const started = RUNS.map((run): Run => (run.spec.id === 'r4' ? { ...run, state: 'running' } : run));
  assert.deepEqual(walk([RUNS, started, started], 'queued'), ['r6', 'r5', 'r4', 'r3', 'r2', 'r1', 'r0']);
});

test('if the last run of a page expires, no run is skipped, but one from the same millisecond may repeat', () => {
  const left = RUNS.filter(({ spec }) => spec.id !== 'r4');
  assert.deepEqual(walk([RUNS, left, left]), ['r6', 'r5', 'r4', 'r5', 'r3', 'r2', 'r1', 'r0']);
});
