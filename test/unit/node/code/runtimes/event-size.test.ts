import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { finish } from '../../../../../node/base/lib/steps.ts';
import { type SizedTask, sampleSizeInSteps } from '../../../../../node/code/runtimes/event-size.ts';
import { sizeCall } from '../../../../../node/master/inputs/input-size.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { assertYields, LARGE_BYTES, large, SLICE_PASS, seeded, yieldsOf } from '../../../../support/steps.ts';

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

test('a direct call has the size that a run with its event would have', () => {
  const kinds = fc.constantFrom<SizedTask>(
    {},
    { deployment },
    { deployment: { ...deployment, handler: null } },
  );
  const sources = fc.constantFrom(undefined, 'n', 'n.n', 'input.n', 'input_size');
  const events = fc.oneof({ arbitrary: event, weight: 9 }, fc.constantFrom([], 1, 'a', null));
  fc.assert(
    fc.property(kinds, sources, events, (kind, sizeFrom, value) => {
      const task = sizeFrom === undefined ? kind : { ...kind, settings: { sizeFrom } };
      const parameters = JSON.stringify(value, null, 1);
      const run = sizeCall(task, { inputSize: null, parameters, files: [] });
      const expected = run.ok && run.value.sizeGuess === undefined ? run.value.inputSize : null;
      assert.equal(finish(sampleSizeInSteps(task, Buffer.from(` ${parameters}\n`))), expected);
    }),
    seeded(6000),
  );
});

test('a large size field is measured in steps, unless the event is over the limit', () => {
  const sample = (json: string) =>
    sampleSizeInSteps({ settings: { sizeFrom: 'n' } }, Buffer.from(`{"n":${json}}`));
  for (const json of [`"${large('\\n')}"`, `[${large('1,').slice(0, -1)}]`]) {
    assert.equal(finish(sample(json)), LARGE_BYTES / 2);
    assertYields(sample(json), 3 * SLICE_PASS);
  }
  assert.equal(yieldsOf(sample('[1]')), 0);
  assert.equal(finish(sample(`"${large('x').repeat(2)}"`)), null);
});
