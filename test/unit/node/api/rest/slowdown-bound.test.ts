import assert from 'node:assert/strict';
import { test } from 'node:test';
import { describeExplanation } from '../../../../../cli/model-view.ts';
import { describeChoice } from '../../../../../cli/run-result.ts';
import { drawExplanation, presentExplanation } from '../../../../../node/api/rest/schemas/predictor.ts';
import { presentRunDetail } from '../../../../../node/api/rest/schemas/run-detail.ts';
import { createRun } from '../../../../../node/cluster/state/run-lifecycle.ts';
import type { Enforcement, RunSpec } from '../../../../../protocols/schema/run.ts';
import { resultOf, specOf } from '../../../../support/builders/entities.ts';
import { anExplanation } from './fixtures.ts';

const submitted = {
  needed: 4,
  ways: 4,
  expectedSlowdown: 1,
  atMost: 1,
  maxSlowdown: 1.05,
  model: 'test',
  modelVersion: 0,
};
const placed = { ...submitted, needed: 12, ways: 12, atMost: 1.04 };

function finished(enforcement: Enforcement, spec: Partial<RunSpec> = {}, ways = 12, choice = placed) {
  const assignment = { node: 'n1', domain: 0, ways, term: 1, attempt: 1, atMs: 1, choice };
  const created = createRun(specOf({ choice: submitted, ...spec }), assignment);
  const run = { ...created, state: 'succeeded' as const, result: resultOf({ enforcement }) };
  return presentRunDetail({ run, stdout: null, stderr: null });
}

test('a run reports the number of cache ways that was chosen for the cache on which the run was placed', () => {
  const { choice, result, ways_reason: reason } = finished('enforced');
  assert.ok(choice);
  assert.deepEqual([choice.needed, choice.at_most, choice.guaranteed], [12, 1.04, true]);
  assert.deepEqual(result?.choice, choice);
  assert.match(reason ?? '', /^12 ways/);
  assert.match(describeChoice(choice), /1\.04/);
});

test('a run shows no slowdown bound if it is best-effort, or its cache ways are shared, too few or not enforced', () => {
  const runs = [
    finished('unenforced'),
    finished('shared'),
    finished('enforced', { yields: true }),
    finished('enforced', {}, 9),
  ];
  for (const { choice } of runs) {
    assert.ok(choice);
    assert.equal(choice.guaranteed, false);
    assert.doesNotMatch(describeChoice(choice), /1\.04/);
  }
  assert.doesNotMatch(finished('unenforced').ways_reason ?? '', /%/);
});

test("a run's slowdown is not reported as guaranteed if no cache partition size meets the run's slowdown target", () => {
  const run = finished('enforced', {}, 12, { ...placed, expectedSlowdown: 1.08, atMost: 1.08 });
  assert.equal(run.choice?.guaranteed, false);
  assert.match(run.ways_reason ?? '', /^no partition.* 8 %/);
});

test('a prediction has no slowdown bound for a cache on which partitions are not enforced', () => {
  const shown = presentExplanation({ ...anExplanation, isEnforced: false });
  assert.deepEqual([shown.expected_slowdown, shown.at_most], [1.01, null]);
  assert.match(shown.why, /not enforced/);
  assert.doesNotMatch(describeExplanation(shown).join('\n'), /p90/);
});

test('a benchmark that measured only wall-clock time is shown without a slowdown curve or a slowdown bound', () => {
  const timed = {
    ...anExplanation,
    choice: null,
    curves: anExplanation.curves.map((curve) => ({ ...curve, profiler: 'wallclock' as const })),
    prediction: { ...anExplanation.prediction, slowdown: [], quantiles: [] },
  };
  const shown = presentExplanation(timed);
  assert.deepEqual([shown.needed, shown.expected_slowdown, shown.at_most], [null, null, null]);
  assert.doesNotMatch(describeExplanation(shown).join('\n'), /p90|NaN|null|undefined/);
  assert.doesNotMatch(drawExplanation(timed), /NaN|class="(line|band)"/);
});

test('plots label simulated points as simulated', () => {
  assert.match(describeExplanation(presentExplanation(anExplanation)).join('\n'), /● simulated/);
  assert.match(drawExplanation(anExplanation), />simulated</);
});
