import assert from 'node:assert/strict';
import { test } from 'node:test';
import { AwaitedWays } from '../../../../../node/master/scheduler/queue/awaited-ways.ts';
import { STARVATION_MS } from '../../../../../node/master/scheduler/scheduler.ts';
import { runOf } from '../../../../support/builders/scheduling.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { assignment, spec } from '../../cluster/state/fixtures.ts';

test('calls leave a run the ways that it would be given, once they have overtaken it for long enough', () => {
  for (const [asked, placement, expected] of [
    [2, assignment({ ways: 3 }), 3],
    [4, assignment({ ways: 3 }), 2],
    [20, assignment({ ways: 3 }), -2],
    [2, null, 6],
  ] as const) {
    const clock = new FakeClock();
    const head = runOf({ spec: spec('r', { ways: asked }) });
    const room = { limit: 8, free: 0 };
    const awaited = new AwaitedWays({
      clock,
      queue: {
        *guaranteedHeads() {
          yield head;
        },
      },
      scheduler: { feasible: () => placement },
      shares: { wayHeadroom: (name: string) => (name === 'a.b' ? room : null) },
    });
    const freeAfter = (ms: number) => {
      clock.advance(ms);
      return awaited.roomForCalls('a.b')?.free;
    };
    assert.deepEqual([awaited.roomForCalls('a'), freeAfter(0)], [null, 0]);
    room.free = 6;
    assert.deepEqual([STARVATION_MS, STARVATION_MS - 1, 1].map(freeAfter), [6, 6, expected]);
  }
});
