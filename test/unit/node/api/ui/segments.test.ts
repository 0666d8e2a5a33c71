import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Domain } from '../../../../../client/index.ts';
import { ioWays, segmentsOf, wayAllocation } from '../../../../../node/api/ui/segments.ts';

type Runs = Domain['runs'];

const run = (run_id: string, more: Partial<Runs[number]>): Runs[number] => ({
  run_id,
  attempt: 1,
  domain: 0,
  sensitive: true,
  ways: 2,
  hold: 'partition',
  mask: null,
  occupancy_bytes: null,
  ...more,
});
const masks = { reserve: 0, foreign: 0, io: 0, pool: 0 };
const drawn = (domain: Pick<Domain, 'ways' | 'masks' | 'runs'>) =>
  segmentsOf({ ...domain, way_bytes: 100 }).map(({ owner, from, ways, filled }) => [
    owner.kind === 'run' ? owner.runId : owner.kind,
    from,
    ways,
    filled,
  ]);

test('adjacent cache ways with the same owner are drawn as one segment with their measured occupancy', () => {
  const runs = [
    run('a', { mask: 0b11, occupancy_bytes: 50 }),
    run('b', { mask: 0b1100, occupancy_bytes: 900 }),
    run('c', { hold: 'pool', mask: 0b100_0000, occupancy_bytes: 25 }),
  ];
  assert.deepEqual(drawn({ ways: 8, masks: { ...masks, pool: 0b100_0000, reserve: 0b1000_0000 }, runs }), [
    ['a', 0, 2, 0.25],
    ['b', 2, 2, 1],
    ['free', 4, 2, null],
    ['pool', 6, 1, 0.25],
    ['reserve', 7, 1, null],
  ]);
});

test('a run without a cache mask is drawn on free cache ways', () => {
  const runs = [run('a', { hold: 'counted', ways: 3 }), run('b', { mask: 0b10 })];
  assert.deepEqual(drawn({ ways: 5, masks, runs }), [
    ['a', 0, 1, null],
    ['b', 1, 1, null],
    ['a', 2, 2, null],
    ['free', 4, 1, null],
  ]);
});

test('the cache ways that I/O devices use are reported as a start index and a count', () => {
  assert.deepEqual(ioWays({ ways: 8, masks: { ...masks, io: 0b1100_0000 } }), { from: 6, ways: 2 });
  assert.equal(ioWays({ ways: 8, masks }), null);
});

test('cache ways that the node reserves or that other programs use do not count as allocatable', () => {
  const full = { ways: 8, masks: { ...masks, pool: 0b1, reserve: 0b1000_0000, foreign: 0b100_0000 } };
  assert.deepEqual(
    wayAllocation([
      { ...full, runs: [run('a', { mask: 0b110 })] },
      { ways: 4, masks, runs: [] },
    ]),
    {
      allocated: 3,
      inAll: 10,
    },
  );
});
