import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  chooseOrigin,
  LOOP_ROUNDS,
  LoopWatch,
  Origins,
} from '../../../../../node/calls/gateway/instances/origins.ts';
import { prng } from '../../../../model/simulation/prng.ts';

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

test('requests whose jobs call back are not taken for a loop, however many calls overlap', () => {
  const random = prng(7);
  for (const lasting of [0.1, 1, 3, 30]) {
    const watch = new LoopWatch();
    let calls: { id: string; fromAt: number; untilAt: number }[] = [];
    for (let count = 0, at = 0; count < 5000; count++, at -= Math.log(1 - random.next())) {
      calls = calls.filter(({ untilAt }) => untilAt > at);
      const inProgress = calls.filter(({ fromAt }) => fromAt <= at);
      assert.equal(watch.note('job', inProgress), false, `request ${count} with calls of ${lasting}`);
      const fromAt = at + 5 + random.next();
      calls.push({ id: `call ${count}`, fromAt, untilAt: fromAt + lasting });
    }
  }
});

test('a loop is found although two of its calls return before either sends its request', () => {
  const watch = new LoopWatch();
  const first = { id: 'first' };
  const second = { id: 'second' };
  for (let round = 0; round < LOOP_ROUNDS; round++) watch.note('job', [{ id: `call ${round}` }]);
  assert.equal(watch.note('job', [first, second]), true);
  assert.equal(watch.note('job', [first, second]), true);
  assert.equal(watch.note('job', [first, second]), false, 'a request without a new call');
});
