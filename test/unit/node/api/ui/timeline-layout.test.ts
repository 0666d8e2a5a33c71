import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  allocatedShare,
  type DrawnRun,
  laneKey,
  layOut,
  ticksOf,
} from '../../../../../node/api/ui/timeline-layout.ts';

const at = (seconds: number): string => new Date(seconds * 1000).toISOString();
const run = (run_id: string, ways: number, from: number | null, to: number | null): DrawnRun => ({
  run_id,
  ways,
  node: from === null ? null : 'n',
  domain: from === null ? null : 0,
  created_at: at(0),
  assigned_at: from === null ? null : at(from),
  finished_at: to === null ? null : at(to),
});
const domains = new Map([[laneKey('n', 0), 8]]);
const window = { fromMs: 10_000, toMs: 20_000 };
const drawn = (runs: readonly DrawnRun[]) =>
  layOut(runs, domains, window).flatMap(({ bars }) =>
    bars.map((bar) => [bar.run.run_id, bar.fromMs / 1000, bar.toMs / 1000, bar.level]),
  );

test('the timeline stacks concurrent runs, and a later run reuses the position of a finished run', () => {
  const runs = [
    run('late', 3, 16, null),
    run('small', 2, 11, 15),
    run('long', 4, 11, 18),
    run('waits', 1, null, null),
  ];
  assert.deepEqual(drawn(runs), [
    ['long', 11, 18, 0],
    ['small', 11, 15, 4],
    ['late', 16, 20, 4],
  ]);
});

test('the timeline clips runs to the window or drops them, without moving the other runs', () => {
  const runs = [run('gone', 2, 1, 9), run('old', 2, 5, 12), run('new', 2, 13, 14)];
  assert.deepEqual(drawn(runs), [
    ['old', 10, 12, 2],
    ['new', 13, 14, 0],
  ]);
});

test('a timeline row is one unit high per cache way, and grows if more ways were allocated at once', () => {
  const heights = (runs: readonly DrawnRun[]) => layOut(runs, domains, window).map(({ height }) => height);
  assert.deepEqual(heights([]), [8]);
  assert.deepEqual(heights([run('a', 5, 11, 12), run('b', 5, 11, 12)]), [10]);
});

test('the allocated share of a cache equals the area of its timeline bars', () => {
  const [lane] = layOut([run('a', 4, 5, 15), run('b', 8, 15, 17)], domains, window);
  assert.equal(allocatedShare(lane?.bars ?? [], 8, window), (4 * 5 + 8 * 2) / 80);
});

test('the timeline axis shows round times, and no more of them than requested', () => {
  const seconds = (from: number, to: number, most: number) =>
    ticksOf({ fromMs: from * 1000, toMs: to * 1000 }, most).map((ms) => ms / 1000);
  assert.deepEqual(seconds(10.5, 20.5, 6), [12, 14, 16, 18, 20]);
  assert.deepEqual(seconds(3601, 7201, 6), [4200, 4800, 5400, 6000, 6600, 7200]);
});
