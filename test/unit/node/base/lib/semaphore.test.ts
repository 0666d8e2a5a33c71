/** The S3 store relies on this behaviour of p-limit. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import pLimit from 'p-limit';

test('a semaphore starts waiting tasks in order, when a task succeeds or fails', async () => {
  const semaphore = pLimit(2);
  const started: string[] = [];
  const add = (name: string) => {
    const end = Promise.withResolvers<string>();
    const result = semaphore(() => {
      started.push(name);
      return end.promise;
    });
    return { ...end, result };
  };
  const startedSoFar = () => nextTurn().then(() => started.join(''));
  const a = add('a');
  const b = add('b');
  const c = add('c');
  const d = add('d');
  assert.equal(await startedSoFar(), 'ab');
  b.reject(new Error('b failed'));
  await assert.rejects(b.result, /b failed/);
  const e = add('e');
  assert.equal(await startedSoFar(), 'abc');
  for (const task of [a, c, d, e]) task.resolve('done');
  assert.deepEqual(await Promise.all([a.result, e.result]), ['done', 'done']);
  for (const name of 'fgh') add(name);
  assert.equal(await startedSoFar(), 'abcdefg');
});
