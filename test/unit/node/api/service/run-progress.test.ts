import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { RunProgress } from '../../../../../node/api/service/events/run-progress.ts';
import { progressOf } from '../../../../../node/api/service/events/run-progress.ts';
import type { Command } from '../../../../../protocols/schema/command.ts';
import { assignment, EXPIRE, finish, spec, stateWithTask } from '../../cluster/state/fixtures.ts';

test('each placement and each end of a run is reported once, with its wait or execution time', () => {
  const { stateStore, apply } = stateWithTask();
  const heard: (RunProgress | null)[] = [];
  stateStore.onApplied((command, result) => heard.push(progressOf(command, result, stateStore)));
  const tell = (...commands: readonly Command[]) => {
    for (const command of commands) apply(command);
    return heard.splice(0);
  };
  const queued = (id: string, changes = {}): Command => ({
    type: 'run-create',
    spec: spec(id, { createdAtMs: 1_000, ...changes }),
    assignment: null,
  });
  const placed = { type: 'placed', purpose: 'run' } as const;
  const ended = { type: 'ended', purpose: 'run' } as const;
  const again = assignment({ attempt: 2, atMs: 9_000 });

  assert.deepEqual(
    tell(
      queued('r1'),
      { type: 'run-assign', runId: 'r1', assignment: assignment({ atMs: 3_500 }) },
      { type: 'run-start', runId: 'r1', term: 1, attempt: 1, atMs: 4_000 },
      { type: 'run-requeue', runId: 'r1', attempt: 1, reason: 'its node is gone', atMs: 5_000 },
      { type: 'run-assign', runId: 'r1', assignment: again },
      finish('r1', 2, 1, { executionTimeNs: 1_500_000_000 }),
      finish('r1', 2, 1),
    ),
    [
      null,
      { ...placed, waitSeconds: 2.5 },
      null,
      null,
      { ...placed, waitSeconds: null },
      { ...ended, state: 'succeeded', seconds: 1.5, wonBy: null },
      null,
    ],
  );
  assert.deepEqual(
    tell({
      type: 'run-create',
      spec: spec('r2', { createdAtMs: 1_000 }),
      assignment: assignment({ atMs: 1_000 }),
    }),
    [{ ...placed, waitSeconds: 0 }],
  );
  assert.deepEqual(tell(queued('r3'), { ...EXPIRE, runId: 'r3', atMs: 2_000 }), [
    null,
    { ...ended, state: 'timed_out', seconds: null, wonBy: null },
  ]);
  const later = { after: { runId: 'r2', succeeded: true } };
  assert.deepEqual(tell(queued('r4', later), { type: 'run-assign', runId: 'r4', assignment: assignment() }), [
    null,
    { ...placed, waitSeconds: null },
  ]);
  const raced = (id: string, rivalId: string): readonly Command[] => [
    { type: 'run-create', spec: spec(id, { race: true }), assignment: assignment() },
    {
      type: 'run-create',
      spec: spec(rivalId, { rivalOf: { runId: id, expectedMs: 1 } }),
      assignment: assignment(),
    },
  ];
  const both = [
    { ...placed, waitSeconds: 0.001 },
    { ...placed, waitSeconds: null },
  ];
  const took = { ...ended, state: 'succeeded', seconds: 0.005 };
  assert.deepEqual(tell(...raced('r5', 's5'), { ...finish('r5'), rival: 's5' }), [
    ...both,
    { ...took, wonBy: 'second' },
  ]);
  const failed = { ...finish('s6'), state: 'failed' } as const;
  assert.deepEqual(tell(...raced('r6', 's6'), failed, finish('r6')), [
    ...both,
    null,
    { ...took, wonBy: 'first' },
  ]);
});
