import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isValid } from '../../../../../protocols/schema/check.ts';
import { configOf, toTaskParts } from '../../../../../protocols/schema/function-config.ts';
import { FunctionSettings } from '../../../../../protocols/schema/function-settings.ts';

test('function settings are stored in the released format, and read back as they were written', () => {
  const config = {
    size_from: 'n',
    time_limit_seconds: 2.007,
    grace_seconds: 0,
    network: false,
    min_instances: 2,
    environment: { B: '2', A: '1' },
    memory_bytes: 2 ** 27,
    max_running: 3,
  };
  const parts = toTaskParts(config);
  assert.deepEqual(parts, {
    settings: {
      sizeFrom: 'n',
      timeLimitMs: 2007,
      graceMs: 0,
      network: false,
      scaling: { minInstances: 2, maxInstances: 100, concurrency: 1, idleTimeoutMs: 300_000 },
    },
    environment: [
      { name: 'A', value: '1' },
      { name: 'B', value: '2' },
    ],
    needs: { memoryBytes: 2 ** 27 },
    maxRunning: 3,
  });
  assert.ok(isValid(FunctionSettings, parts.settings));
  assert.deepEqual(configOf(parts), config);
});
