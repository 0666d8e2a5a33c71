import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkedStatuses, workerProblems } from '../../../../../../node/master/budgets/workers/status.ts';
import { fail, succeed } from '../../../../../../protocols/schema/outcome.ts';
import { stateWithTask, TASK } from '../../../cluster/state/fixtures.ts';

test('below feature level 7, placed workers are not reported as running', () => {
  const { stateStore, apply } = stateWithTask();
  const cluster = { stateStore, statusCache: { get: () => undefined } };
  const counts = { wanted: 2, running: 1, outdated: 0, failing: 0 };
  const statuses = [
    { key: '', task: TASK, type: 'mail', state: 'blocked', reason: 'no CPU', ...counts },
  ] as const;
  apply({ type: 'feature-level', level: 6, members: [] });
  assert.partialDeepStrictEqual(checkedStatuses(statuses, cluster), fail({ code: 'CONFLICT' }));
  assert.deepEqual(checkedStatuses([], cluster), succeed([]));
  assert.match(workerProblems(statuses, false)[0]?.details ?? '', /1 of 2 workers of type mail placed/);
  apply({ type: 'feature-level', level: 7, members: [] });
  assert.deepEqual(checkedStatuses(statuses, cluster), succeed(statuses));
});
