import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { Heap } from '../../../../../node/base/lib/heap.ts';

test('a heap always has its smallest element first, after any additions and removals', async () => {
  const step = fc.record({ value: fc.integer({ min: 0, max: 50 }), leaves: fc.option(fc.nat(60)) });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 80, size: 'max' }), (steps) => {
      const heap = new Heap<{ value: number; place: number }>((left, right) => left.value < right.value);
      const there: { value: number; place: number }[] = [];
      for (const { value, leaves } of steps) {
        const item = { value, place: -1 };
        heap.add(item);
        there.push(item);
        if (leaves !== null && leaves < there.length)
          for (const gone of there.splice(leaves, 1)) heap.remove(gone);
        assert.equal(heap.size, there.length);
        const least = Math.min(...there.map((each) => each.value));
        assert.equal(heap.first?.value ?? Number.POSITIVE_INFINITY, least);
      }
    }),
  );
});
