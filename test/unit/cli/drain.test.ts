import assert from 'node:assert/strict';
import { test } from 'node:test';
import { workOf } from '../../../cli/commands/drain.ts';

test('a drain does not count workers and instances as runs', () => {
  const instances = [{ id: 'b', task_id: 't', state: 'active' as const }];
  assert.deepEqual([{ runs: 2 }, { runs: 2, instances }, { runs: 1, instances }].map(workOf), [
    '2 runs',
    '1 run',
    'workers or instances',
  ]);
});
