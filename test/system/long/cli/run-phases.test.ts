import assert from 'node:assert/strict';
import { test } from 'node:test';
import { describePhases } from '../../../../cli/run-phases.ts';
import { result, run } from './fixtures.ts';

const at = (ms: number): string => new Date(Date.parse(run.created_at) + ms).toISOString();
const told = { prepared_at: at(300), ended_at: at(900) };
const timed = { ...run, assigned_at: at(200), started_at: at(400), finished_at: at(1_000) };

test('each phase of a run is drawn at its position on the timeline', () => {
  assert.deepEqual(describePhases({ ...timed, result: { ...result, ...told } }), [
    'PHASE        TIME',
    `queued     200 ms  ${'█'.repeat(10)}`,
    `preparing  100 ms  ${' '.repeat(10)}${'█'.repeat(5)}`,
    `starting   100 ms  ${' '.repeat(15)}${'█'.repeat(5)}`,
    `running    500 ms  ${' '.repeat(20)}${'█'.repeat(25)}`,
    `reporting  100 ms  ${' '.repeat(45)}${'█'.repeat(5)}`,
  ]);
});

test('a queued, unfinished or lost run, or one from an older node, shows only its known phases', () => {
  const none = { assigned_at: null, started_at: null, finished_at: null, result: null };
  const names = (changes: Partial<typeof run>) =>
    describePhases({ ...timed, result: null, ...changes })
      .slice(1)
      .map((line) => line.split(' ')[0]);
  assert.deepEqual(describePhases({ ...run, ...none }), []);
  assert.deepEqual(describePhases({ ...run, ...none, finished_at: at(900) }), [], 'it was never placed');
  assert.deepEqual(names({ finished_at: null }), ['queued', 'starting']);
  assert.deepEqual(names({ started_at: null }), ['queued', 'reporting']);
  assert.deepEqual(names({ result: { ...result, ...told, prepared_at: null } }), [
    'queued',
    'starting',
    'running',
    'reporting',
  ]);
  assert.deepEqual(names({ ...none, assigned_at: run.created_at }), ['queued']);
});

test('the time of a first attempt that lost to a speculative attempt does not count as queue time', () => {
  const race = { run_id: 's1', node: 'beta', after_seconds: 0.15, expected_seconds: 0.04 };
  const drawn = (state: typeof run.state, beaten_node: string | null): string =>
    describePhases({ ...timed, race: { ...race, state, beaten_node } }).join('\n');
  assert.match(drawn('succeeded', 'alpha'), /queued +50(\.0)? ms.*\nstraggling +150 ms/);
  assert.match(drawn('cancelled', null), /queued +200 ms/);
});
