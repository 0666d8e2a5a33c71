import assert from 'node:assert/strict';
import { test } from 'node:test';
import { shardOf } from '../cpu-times.ts';

test('shards are balanced by the recorded times, start with the most expensive, and lose no process without a time', () => {
  const seconds = new Map(Object.entries({ a: 60, b: 30, c: 25, d: 5, gone: 500 }));
  const shards = [1, 2].map((index) => shardOf(['new', 'd', 'c', 'b', 'a'], index, 2, seconds));
  assert.deepEqual(shards, [
    ['a', 'd'],
    ['b', 'c', 'new'],
  ]);
});
