/** A burst of new streams is accepted a few at a time. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { pace } from '../../../../../node/cluster/mesh/paced.ts';

function opened(id: number, readBufferLength = 0) {
  const stream = { id, readBufferLength, status: 'open' as 'open' | 'aborted', abort: () => {} };
  stream.abort = () => {
    stream.status = 'aborted';
  };
  return { detail: stream };
}

/** Records the streams that are accepted in each event loop iteration. */
function setUp() {
  const turns: number[][] = [[]];
  let next: (() => void) | null = null;
  const take = pace<ReturnType<typeof opened>['detail']>(
    ({ detail }) => turns.at(-1)?.push(detail.id),
    (turn) => {
      assert.equal(next, null, 'one turn at a time');
      next = turn;
    },
  );
  const pass = (): void => {
    while (next !== null) {
      const turn: () => void = next;
      next = null;
      turns.push([]);
      turn();
    }
  };
  return { turns, take, pass };
}

test('the stream pacer accepts all new streams in order, four per event loop iteration', () => {
  const { turns, take, pass } = setUp();
  for (let id = 0; id < 10; id += 1) take(opened(id));
  pass();
  assert.deepEqual(turns, [[0, 1, 2, 3], [4, 5, 6, 7], [8, 9], []]);
  take(opened(10));
  assert.deepEqual(turns.at(-1), [10], 'at once when none waits');
  pass();
});

test('the stream pacer does not count streams that closed while waiting against its limit per event loop iteration', () => {
  const { turns, take, pass } = setUp();
  const events = Array.from({ length: 10 }, (_, id) => opened(id));
  for (const event of events) take(event);
  for (const { detail } of events.slice(4, 9)) detail.abort();
  pass();
  assert.deepEqual(turns, [[0, 1, 2, 3], [9], []]);
});

test('the stream pacer aborts the newest waiting streams when more than 64 MiB is buffered', () => {
  const { turns, take, pass } = setUp();
  const events = Array.from({ length: 80 }, (_, id) => opened(id, 1024 * 1024));
  for (const event of events) take(event);
  pass();
  const cut = events.filter(({ detail }) => detail.status === 'aborted').map(({ detail }) => detail.id);
  assert.deepEqual(cut, [68, 69, 70, 71, 72, 73, 74, 75, 76, 77, 78, 79]);
  assert.equal(turns.flat().length, 68);
});
