import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { unaccounted } from '../../../../../node/base/lib/turns.ts';
import { sampleSizeAside } from '../../../../../node/calls/gateway/sample-size.ts';
import {
  mayHaveSize,
  type SizedTask,
  sampleSize,
  sizeOf,
  statedSizeOf,
} from '../../../../../node/code/runtimes/event-size.ts';
import { sizeCall } from '../../../../../node/master/inputs/input-size.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { LARGE_BYTES, large, seeded } from '../../../../support/payloads.ts';

const { deployment } = handlerTask('f');
assert.ok(deployment);

const { event } = fc.letrec<{ event: unknown; value: unknown }>((tie) => ({
  event: fc.record({ input_size: tie('value'), n: tie('value'), input: tie('value') }, { requiredKeys: [] }),
  value: fc.oneof(
    { maxDepth: 2 },
    fc.constantFrom(2, 2, '2', 2.4, -1, '1e3', 'é😀', null, true, [], [1, [2, 3]]),
    tie('event'),
  ),
}));

test('a direct call has the size that a run with its event would have', async () => {
  const kinds = fc.constantFrom<SizedTask>(
    {},
    { deployment },
    { deployment: { ...deployment, handler: null } },
  );
  const sources = fc.constantFrom(undefined, 'n', 'n.n', 'input.n', 'input_size');
  const events = fc.oneof({ arbitrary: event, weight: 9 }, fc.constantFrom([], 1, 'a', null));
  await fc.assert(
    fc.property(kinds, sources, events, (kind, sizeFrom, value) => {
      const task = sizeFrom === undefined ? kind : { ...kind, settings: { sizeFrom } };
      const parameters = JSON.stringify(value, null, 1);
      const run = sizeCall(task, { inputSize: null, parameters, files: [] });
      const expected = run.ok && run.value.sizeGuess === undefined ? run.value.inputSize : null;
      assert.equal(sampleSize(task, Buffer.from(` ${parameters}\n`)), expected);
    }),
    seeded(6000),
  );
});

test('a gateway measures a large size field in a thread', async () => {
  for (const json of [`"${large('\\n')}"`, `[${large('1,').slice(0, -1)}]`]) {
    const size = sampleSizeAside(
      { settings: { sizeFrom: 'n' } },
      Buffer.from(`{"n":${json}}`),
      unaccounted({ soon: setImmediate }),
    );
    assert.ok(size instanceof Promise);
    assert.equal(await size, LARGE_BYTES / 2);
  }
});

test('a stated size is a safe integer that is not negative, or its digits', () => {
  for (const size of [0, 7, Number.MAX_SAFE_INTEGER])
    assert.deepEqual([statedSizeOf(size), statedSizeOf(String(size))], [size, size]);
  for (const given of [-1, 1.5, 2 ** 53, String(2 ** 53), '', ' 7', '1e3', '0x10', true, null, [7]])
    assert.equal(statedSizeOf(given), null, JSON.stringify(given));
});

test('a size field gives its rounded number, or else its length', () => {
  assert.deepEqual([0, 2.6, Number.MAX_SAFE_INTEGER].map(sizeOf), [0, 3, Number.MAX_SAFE_INTEGER]);
  assert.deepEqual(['0', '41.6', String(1e15 - 1)].map(sizeOf), [0, 42, 1e15 - 1]);
  assert.deepEqual(['', 'abc', '-7', String(1e15), [], [5, [6, 7]]].map(sizeOf), [0, 3, 2, 16, 0, 2]);
  for (const value of [-1, 2 ** 53, true, null, {}]) assert.equal(sizeOf(value), null, JSON.stringify(value));
});

test('an event is examined up to 256 KiB unless it has a size field', () => {
  const size = (json: string) => sampleSize({ settings: { sizeFrom: 'n' } }, Buffer.from(json));
  const padded = (bytes: number) => sampleSize({}, Buffer.from('{"input_size":7}'.padEnd(bytes)));
  assert.equal(size(JSON.stringify({ n: 'x'.repeat(300_000) })), 300_000);
  assert.deepEqual([padded(256 * 1024), padded(256 * 1024 + 1)], [7, null]);
});

test('only an event that may state a size needs a scan, unless the function names a field', () => {
  assert.equal(mayHaveSize({}, Buffer.from('{"n":4}')), false);
  assert.equal(mayHaveSize({ settings: { sizeFrom: 'n' } }, Buffer.from('{"n":4}')), true);
  for (const json of ['{"input_size":4}', '{"input\\u005fsize":4}'])
    assert.equal(mayHaveSize({}, Buffer.from(json)), true, json);
});
