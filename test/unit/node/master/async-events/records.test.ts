import assert from 'node:assert/strict';
import { test } from 'node:test';
import { recordOf } from '../../../../../node/master/async-events/records.ts';
import { runOf } from '../../../../support/builders/scheduling.ts';

test('a record names the version behind an alias, and $LATEST for a call without a qualifier', () => {
  const executed = (qualified: { qualifier?: string }, version: number | undefined) => {
    const run = runOf();
    const finished = {
      ...run,
      state: 'succeeded',
      attempts: 1,
      spec: { ...run.spec, ...qualified },
    } as const;
    return JSON.parse(recordOf({ run: finished, event: null, value: null, version })).responseContext
      .executedVersion;
  };
  const live = { qualifier: 'live' };
  assert.deepEqual([executed(live, 3), executed(live, undefined), executed({}, 3)], ['3', 'live', '$LATEST']);
});
