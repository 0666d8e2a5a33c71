import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { PAUSE_BYTES, PacedReader } from '../../../../../node/base/lib/paced-reader.ts';
import type { Pace } from '../../../../../node/base/lib/turns.ts';
import { settled } from '../../../../support/fake-clock.ts';

function open({ isPaced = true } = {}) {
  const jobs: (() => void)[] = [];
  const events: string[] = [];
  const world = { mayRun: true, isPaused: false, onSlice() {} };
  const pace: Pace = { mayRun: () => world.mayRun, later: (job) => void jobs.push(job) };
  const reader = new PacedReader(
    { pause: () => (world.isPaused = true), resume: () => (world.isPaused = false) },
    {
      pace: isPaced ? pace : null,
      sliceBytes: 3,
      consume(bytes) {
        world.onSlice();
        events.push(String(bytes));
      },
    },
  );
  const push = (text: string) => reader.push(Buffer.from(text), false);
  const turn = () => jobs.shift()?.();
  const drain = () => {
    while (jobs.length > 0) turn();
  };
  return { reader, world, jobs, events, push, turn, drain };
}

test('the first slice passes at once if the pace allows it, and each further one takes a turn', () => {
  const { world, jobs, events, push, turn } = open();
  push('abcdefg');
  push('h');
  assert.deepEqual([events, jobs.length], [['abc'], 1]);
  for (let count = 0; count < 3; count++) turn();
  world.mayRun = false;
  push('i');
  assert.deepEqual([events, jobs.length], [['abc', 'def', 'g', 'h'], 1]);
});

test('without a pace, slices wait for no turn', async () => {
  const { events, push } = open({ isPaced: false });
  push('abcdefg');
  await settled();
  assert.deepEqual(events, ['abc', 'def', 'g']);
});

test('the source is paused while many bytes or many reads wait', () => {
  for (const [size, count] of [
    [PAUSE_BYTES, 1],
    [1, 64],
  ] as const) {
    const { reader, world, push } = open();
    reader.setHeld(true);
    for (let index = 0; index < count; index++) {
      assert.equal(world.isPaused, false);
      push('a'.repeat(size));
    }
    assert.deepEqual([world.isPaused, reader.waitingBytes], [true, size * count]);
    reader.flush();
    assert.deepEqual([world.isPaused, reader.waitingBytes], [false, 0]);
  }
});

test('the end is reported after the last slice, also if the consumer holds the reader during it', () => {
  const { reader, world, events, push, drain } = open();
  push('abcdef');
  for (const name of ['end', 'second']) reader.whenEmpty(() => events.push(name));
  world.onSlice = () => reader.setHeld(true);
  drain();
  reader.whenEmpty(() => events.push('at once'));
  assert.deepEqual(events, ['abc', 'def', 'end', 'at once']);
});

test('bytes pass once and in order, and never while held, although their buffer is reused', async () => {
  const step = fc.constantFrom('push', 'hold', 'release', 'turn', 'toggle');
  const property = fc.property(
    fc.array(fc.tuple(step, fc.string({ minLength: 1 })), { size: 'medium' }),
    (steps) => {
      const { reader, world, events, jobs, turn, drain } = open();
      const buffer = Buffer.alloc(1000);
      let sent = '';
      let isHeld = false;
      world.onSlice = () => assert.equal(isHeld, false);
      for (const [action, text] of steps) {
        if (action === 'turn') turn();
        else if (action === 'toggle') world.mayRun = !world.mayRun;
        else if (action === 'push') {
          sent += text;
          reader.push(buffer.subarray(0, buffer.write(text)), true);
        } else {
          isHeld = action === 'hold';
          reader.setHeld(isHeld);
        }
        assert.ok(jobs.length <= 1);
      }
      isHeld = false;
      reader.setHeld(false);
      drain();
      assert.equal(events.join(''), sent);
    },
  );
  await fc.assert(property, { seed: 1, numRuns: 100 });
});
