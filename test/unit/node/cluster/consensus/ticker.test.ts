import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Ticker } from '../../../../../node/cluster/consensus/ticker.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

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

function start(quiet: number) {
  const clock = new FakeClock(0);
  const core = { quiet, due: [] as string[] };
  const onDue = (ticks: number): void => {
    core.due.push(`${ticks} at ${clock.monotonicMs()}`);
    ticker.schedule();
  };
  const ticker: Ticker = new Ticker({ tickMs: 20 }, { quietTicks: () => core.quiet, onDue, clock });
  ticker.schedule();
  return { clock, core, ticker };
}

test('quiet ticks come in a batch with the next tick that matters, until the ticker stops', () => {
  const { clock, core, ticker } = start(4);
  clock.advance(90);
  ticker.schedule();
  clock.advance(110);
  ticker.stop();
  ticker.schedule();
  assert.deepEqual([core.due, clock.pending(), ticker.takePassed()], [['5 at 100', '5 at 200'], [], 0]);
});

test('an input takes the whole quiet ticks that have passed, and never the tick that matters', () => {
  const { clock, core, ticker } = start(4);
  clock.advance(150);
  assert.deepEqual([ticker.takePassed(), ticker.takePassed()], [2, 0]);
  core.quiet = 0;
  ticker.schedule();
  clock.advance(30);
  assert.deepEqual(core.due, ['5 at 100', '1 at 160', '1 at 180']);
  const late = start(2);
  late.core.quiet = 9;
  late.clock.monotonicMs = () => 1000;
  assert.equal(late.ticker.takePassed(), 2);
});
