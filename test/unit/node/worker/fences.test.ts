import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Fences } from '../../../../node/worker/fences.ts';

test("the record of each run's newest dispatch forgets the least recently seen runs when it is full", () => {
  const fences = new Fences(2);
  for (const id of 'abcdce') fences.accept(id, { term: 2, attempt: 1 });
  const verdicts = [...'ced'].map((id) => fences.judge(id, { term: 1, attempt: 1 }));
  assert.deepEqual(verdicts, ['stale', 'stale', 'newer']);
});
