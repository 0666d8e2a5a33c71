import assert from 'node:assert/strict';
import { test } from 'node:test';
import { onGrid, TimerGrid } from '../../../../../node/base/lib/grid.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

test('a delay is shortened to the grid, but never to nothing', () => {
  assert.deepEqual(
    [onGrid(300, 4000, 2000), onGrid(0, 4000, 2000), onGrid(300, 1000, 2000)],
    [3700, 4000, 1000],
  );
});

test('periodic tasks share one timer, which ends with the last of them', () => {
  const clock = new FakeClock(0);
  const grid = new TimerGrid(clock);
  const runs: string[] = [];
  const every = (periodMs: number) =>
    grid.every(periodMs, () => runs.push(`${periodMs}@${clock.monotonicMs()}`));
  clock.advance(30);
  const cancels = [every(1000)];
  clock.advance(70);
  cancels.push(every(500));
  assert.deepEqual(clock.pending(), [400]);
  clock.advance(1400);
  assert.deepEqual(runs, ['500@500', '1000@1000', '500@1000', '500@1500']);
  for (const cancel of cancels) cancel();
  assert.deepEqual(clock.pending(), []);
});

test('missed runs are not made up, and a task that another has just cancelled does not run', async () => {
  const clock = new FakeClock(0);
  const grid = new TimerGrid(clock);
  let runs = 0;
  grid.every(500, () => {
    runs++;
    cancel();
  });
  const cancel = grid.every(500, () => assert.fail('it was cancelled'));
  await clock.block(2100);
  assert.deepEqual([runs, clock.pending()], [1, [400]]);
});
