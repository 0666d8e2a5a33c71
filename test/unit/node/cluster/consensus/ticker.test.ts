import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Ticker } from '../../../../../node/cluster/consensus/ticker.ts';

test('after a pause of the process, a message from the leader starts a new sleep, and no tick is made up', () => {
  let nowMs = 0;
  const delays: number[] = [];
  const after = (delayMs: number) => {
    delays.push(delayMs);
    return () => undefined;
  };
  const ticker = new Ticker(
    { tickMs: 20 },
    { quietTicks: () => 4, onDue: () => undefined, clock: { monotonicMs: () => nowMs, after } },
  );
  ticker.schedule();
  nowMs = 10_000;
  assert.equal(ticker.takePassed(), 4);
  ticker.schedule();
  assert.deepEqual(delays, [100, 80]);
});
