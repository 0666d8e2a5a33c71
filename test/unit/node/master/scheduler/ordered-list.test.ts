import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { type ListItem, OrderedList } from '../../../../../node/master/scheduler/queue/ordered-list.ts';

interface Item extends ListItem<Item> {
  readonly value: number;
}

const ITEMS = 12;

test('an ordered list has its smallest item first after any sequence of additions and repeated removals', async () => {
  const step = fc.record({ value: fc.nat(ITEMS - 1), comes: fc.boolean() });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 120, size: 'max' }), (steps) => {
      const line = new OrderedList<Item>((left, right) => left.value < right.value);
      const items = Array.from(
        { length: ITEMS },
        (_, value): Item => ({ value, place: -1, ahead: undefined, behind: undefined }),
      );
      const there = new Set<number>();
      for (const { value, comes } of steps) {
        const item = items[value] as Item;
        line.remove(item);
        there.delete(value);
        if (comes) {
          line.add(item);
          there.add(value);
        }
        assert.equal(line.first?.value ?? Number.POSITIVE_INFINITY, Math.min(...there));
      }
    }),
  );
});
