import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PEAK_MS, PeakSize } from '../../../../../node/base/lib/peak-size.ts';

test('a peak is remembered during the next period', () => {
  const peak = new PeakSize();
  const added = [
    [9, 0],
    [2, PEAK_MS],
    [null, 2 * PEAK_MS],
    [null, 4 * PEAK_MS],
  ] as const;
  assert.deepEqual(
    added.map(([size, atMs]) => peak.add(size, atMs)),
    [9, 9, 2, null],
  );
});

test('the peak of the input size is forgotten after a whole period without a report', () => {
  const peak = new PeakSize();
  assert.deepEqual([peak.add(9, 0), peak.add(2, 2 * PEAK_MS)], [9, 2]);
});
