import assert from 'node:assert/strict';
import { test } from 'node:test';
import { bufferCollector, CHECK_MS, COLLECTED_BYTES } from '../../../../../node/base/lib/buffer-collector.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

test('buffers are collected each time that they have grown by the limit since their lowest point', () => {
  const clock = new FakeClock();
  const heap = { bytes: 0, collections: 0 };
  const check = bufferCollector({
    clock,
    externalBytes: () => heap.bytes,
    collectYoung: () => void heap.collections++,
  });
  const collectionsAt = (limits: number, afterMs = CHECK_MS) => {
    heap.bytes = limits * COLLECTED_BYTES;
    clock.advance(afterMs);
    check();
    return heap.collections;
  };
  assert.deepEqual([collectionsAt(10), collectionsAt(10.9), collectionsAt(11)], [0, 0, 1]);
  // These buffers are still in use.
  assert.equal(collectionsAt(11.5), 1);
  assert.deepEqual(
    [collectionsAt(2), collectionsAt(3, CHECK_MS / 2), collectionsAt(3, CHECK_MS / 2)],
    [1, 1, 2],
  );
});
