import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RestartPolicy } from '../../../../../node/calls/host/restart-policy.ts';
import { isInCrashLoop } from '../../../../../node/calls/host/worker-state.ts';

function isLoop(ranMs: number[], upMs: number | null): boolean {
  const restarts = new RestartPolicy();
  for (const each of ranMs) restarts.countExit(each, false, '');
  return isInCrashLoop({ ...restarts.workerExits, upMs, obstacle: null });
}

test('three early exits in a row are a crash loop, until a process has run for much longer', () => {
  assert.equal(isLoop([1, 1], null), false);
  assert.equal(isLoop([1, 1, 1], null), true);
  assert.equal(isLoop([1, 60_000, 1], null), false);
  assert.equal(isLoop([20_000, 20_000, 20_000], 49_999), true);
  assert.equal(isLoop([20_000, 20_000, 20_000], 50_000), false);
});
