import assert from 'node:assert/strict';
import { test } from 'node:test';
import { chooseOrigin, Origins } from '../../../../../node/calls/gateway/instances/origins.ts';

const traceparent = (trace: string, span = '1') => `00-${trace.repeat(32)}-${span.repeat(16)}-01`;

test('each process has its own calls, until they end', () => {
  const origins = new Origins();
  const endFirst = origins.begin('p', { id: 'first' });
  const endSecond = origins.begin('p', { id: 'second' });
  origins.begin('q', { id: 'other' });
  endFirst();
  assert.deepEqual(origins.of('p'), [{ id: 'second' }]);
  endSecond();
  assert.deepEqual(origins.of('p'), []);
  assert.deepEqual(origins.of('q'), [{ id: 'other' }]);
});

test("a request follows its trace's call, else the one that waits for the fewest, else the shortest chain", () => {
  const origins = [
    { id: 'long', callers: ['a/f', 'a/g'], traceparent: traceparent('a') },
    { id: 'none' },
    { id: 'short', callers: ['a/f'], traceparent: traceparent('b') },
  ];
  for (const [sent, waiting, expected] of [
    [undefined, [], 'none'],
    [undefined, ['none'], 'short'],
    [undefined, ['none', 'short'], 'long'],
    [traceparent('a', '2'), ['long'], 'long'],
    [traceparent('c'), [], 'none'],
    ['malformed', [], 'none'],
  ] as [unknown, string[], string][])
    assert.equal(chooseOrigin(origins, sent, ({ id }) => Number(waiting.includes(id)))?.id, expected);
  assert.equal(
    chooseOrigin([], undefined, () => 0),
    undefined,
  );
});
