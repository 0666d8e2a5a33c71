import assert from 'node:assert/strict';
import { test } from 'node:test';
import { takesLonger, touchesMore } from '../../../../predictor/observed/light-event.ts';

test("without a simulation, the benchmark's page faults bound its memory", () => {
  const live = (mib: number) => ({
    samples: 5,
    readings: [],
    peakBytes: mib * 2 ** 20,
    grownShare: 0,
    freedBytesPerSecond: 0,
  });
  assert.equal(touchesMore(live(17), { pages: 1024 }), true);
  assert.equal(touchesMore(live(16), { pages: 1024 }), false);
  assert.equal(touchesMore(live(900), {}), false);
});

test('only enough enforced times refute the real times of a benchmark', () => {
  const points = [
    { ways: 1, seconds: [0.01] },
    { ways: 8, seconds: [0.005] },
  ];
  const live = (seconds: number, count = 8, profiler = 'run') => [
    { profiler, points: [{ ways: 2, seconds: Array(count).fill(seconds) }] },
  ];
  const event = { profiler: 'resctrl', points } as const;
  assert.equal(takesLonger(live(0.023), event), true);
  assert.equal(takesLonger(live(0.021), event), false);
  assert.equal(takesLonger(live(1, 7), event), false);
  assert.equal(takesLonger(live(1, 8, 'wallclock'), event), false);
  assert.equal(takesLonger(live(1), { profiler: 'cachegrind', points }), false);
});
