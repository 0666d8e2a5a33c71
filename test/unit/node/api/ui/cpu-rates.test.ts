import assert from 'node:assert/strict';
import { test } from 'node:test';
import { cpuRates } from '../../../../../node/api/ui/cpu-rates.ts';

const reading = (atMs: number, seconds: Record<string, number | undefined>) => ({
  atMs,
  instances: Object.entries(seconds).map(([id, each]) => ({
    id,
    ...(each !== undefined && { cpu_seconds: each }),
  })),
});

test('an instance has a CPU rate if two readings have its CPU time', () => {
  const before = reading(1000, { busy: 1, shrunk: 5, loading: undefined, unread: 1 });
  const after = reading(3000, { busy: 4, shrunk: 4, loading: 1, unread: undefined, new: 1 });
  assert.deepEqual(Object.fromEntries(cpuRates(before, after)), { busy: 1.5, shrunk: 0 });
  assert.equal(cpuRates(null, after).size, 0);
  assert.equal(cpuRates(after, after).size, 0);
});
