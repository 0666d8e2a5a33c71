import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ByteBudget } from '../../../protocols/wire/budget.ts';
import { StreamReader } from '../../../protocols/wire/reader.ts';
import { FakeStream } from '../../support/fake-stream.ts';

/** The start of a frame that announces 8 MiB and is never completed. */
const half = Buffer.concat([Uint8Array.of(0x80, 0x80, 0x80, 0x04), new Uint8Array(1024 * 1024)]);

test('incomplete frames on all streams share one byte budget, and a stream that exceeds it is aborted', async () => {
  const budget = new ByteBudget(10 * half.length);
  const streams = Array.from({ length: 50 }, () => new FakeStream());
  const frames = streams.map(({ stream }) =>
    new StreamReader(stream, budget).frame(8 * 1024 ** 2).catch((error) => error.code),
  );
  for (const stream of streams) stream.say(half);
  assert.equal(streams.filter(({ status }) => status === 'open').length, 10);
  assert.equal(budget.held, 10 * half.length);
  for (const stream of streams) if (stream.status === 'open') stream.abort(new Error('given up'));
  assert.equal((await Promise.all(frames)).filter((code) => code === 'TOO_LARGE').length, 40);
  assert.equal(budget.held, 0, 'a closed stream releases its bytes');
});

test('the bytes of a frame stop counting against the buffer budget once the frame has been read', async () => {
  const budget = new ByteBudget(100);
  const stream = new FakeStream();
  const reader = new StreamReader(stream.stream, budget);
  for (let round = 0; round < 20; round += 1) {
    const frame = reader.frame(50);
    stream.say(Uint8Array.of(50, ...new Uint8Array(50)));
    assert.equal((await frame)?.length, 50);
  }
  assert.equal(budget.held, 0);
});
