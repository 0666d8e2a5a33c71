import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { queryObjects } from 'node:v8';
import { KeyedMutex, Mutex } from '../../../../../node/base/lib/mutex.ts';

test('a task waits for all earlier tasks of its key, failed or not, and for no other key', async () => {
  const mutex = new KeyedMutex<string>();
  const started: string[] = [];
  const take = (key: string, name: string, until?: Promise<void>): Promise<string> =>
    mutex.take(key, async () => {
      started.push(name);
      await until;
      return name;
    });
  const first = Promise.withResolvers<void>();
  const second = Promise.withResolvers<void>();
  const failing = take('a', 'first', first.promise);
  const others = [take('a', 'second', second.promise), take('b', 'other')];
  await nextTurn();
  assert.deepEqual(started, ['first', 'other']);
  first.reject(new RangeError());
  await assert.rejects(failing, RangeError);
  others.push(take('a', 'third'));
  await nextTurn();
  assert.deepEqual(started, ['first', 'other', 'second']);
  second.resolve();
  assert.deepEqual(await Promise.all(others), ['second', 'other', 'third']);
});

test('a mutex is done when its tasks have ended, failed or not', async () => {
  const mutex = new Mutex();
  const task = Promise.withResolvers<void>();
  const failed = assert.rejects(
    mutex.take(() => task.promise),
    RangeError,
  );
  assert.equal(await Promise.race([mutex.done(), nextTurn('waiting')]), 'waiting');
  task.reject(new RangeError());
  await Promise.all([mutex.done(), failed]);
});

test('a key without tasks takes no memory', async () => {
  class Key {}
  const mutex = new KeyedMutex<Key>();
  const use = (key: Key) =>
    Promise.allSettled([mutex.take(key, nextTurn), mutex.take(key, () => Promise.reject())]);
  await use(new Key());
  await nextTurn();
  assert.equal(queryObjects(Key, { format: 'count' }), 0);
  // This keeps the mutex alive during the count.
  await use(new Key());
});
