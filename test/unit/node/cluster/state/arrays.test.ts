import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parametersOf, runIdOf, stateOf } from '../../../../../node/cluster/state/array-view.ts';
import { ArrayTable } from '../../../../../node/cluster/state/arrays.ts';
import { encodeCommand } from '../../../../../node/cluster/state/commands.ts';
import { createRun } from '../../../../../node/cluster/state/run-lifecycle.ts';
import { StateStore } from '../../../../../node/cluster/state/state-store.ts';
import { expiresAtMs, planEviction, releasable } from '../../../../../node/master/arrays/limits.ts';
import type { ArrayCommand, ArraySpec } from '../../../../../protocols/schema/array.ts';
import type { RunState } from '../../../../../protocols/schema/run.ts';
import { specOf } from '../../../../support/builders/entities.ts';
import { arraySpec, restoredFrom } from './fixtures.ts';

const digest = 'a'.repeat(64);
const target = { arrayId: 'a', atMs: 10 };
const create = (changes: Partial<ArraySpec> = {}): ArrayCommand => ({
  type: 'array-create',
  array: arraySpec(changes),
});
const append = (offset: number, items: string[], arrayId = 'a'): ArrayCommand => ({
  type: 'array-append',
  ...target,
  arrayId,
  chunk: { offset, digest, items },
});
const retry = (key: string): ArrayCommand => ({
  type: 'array-retry',
  ...target,
  key,
  taskId: 't',
  includeCancelled: false,
});

function started(changes: Partial<ArraySpec> = {}) {
  const table = new ArrayTable();
  table.apply(create(changes));
  table.apply(append(0, ['"x"', '"y"']));
  const array = table.get('a') ?? assert.fail();
  const specAt = (index: number) => specOf({ id: runIdOf(array, index), array: { id: 'a', index } });
  const step = (index: number, state: RunState) =>
    table.follow({ ...createRun(specAt(index), null), state, finishedAtMs: 20 });
  return { table, array, specAt, step };
}

test('an array item gets only one run, and gets no run after the array is cancelled', () => {
  const { table, array, specAt, step } = started();
  step(0, 'queued');
  assert.deepEqual([table.admits(specAt(0)), table.admits(specAt(1))], [false, true]);
  table.apply({ type: 'array-cancel', ...target });
  assert.deepEqual(
    [table.admits(specAt(1)), stateOf(array), table.apply(retry('k')).ok],
    [false, 'cancelling', false],
  );
  step(0, 'cancelled');
  assert.equal(stateOf(array), 'cancelled');
});

test('a speculative attempt does not change the state of its array item', () => {
  const { table, array, specAt, step } = started();
  step(0, 'running');
  const rival = { ...specAt(0), id: 'rival', rivalOf: { runId: specAt(0).id, expectedMs: 1 } };
  table.follow({ ...createRun(rival, null), state: 'failed' });
  assert.deepEqual([table.admits(rival), array.items.state(0)], [true, 'running']);
});

test('an array is retried once per idempotency key, and retains its inputs until all items succeed', () => {
  const { table, array, specAt, step } = started({
    secrets: [{ name: 'KEY', size: 1, sealed: null }],
    template: { maxSlowdown: null, inputs: [{ name: 'in', sha256: digest }] },
  });
  const kept = () => [
    array.itemBytes,
    array.header.spec.secrets.length,
    table.needsFile({ tenant: 'default', sha256: digest, size: 1, uploadedAtMs: 0 }),
  ];
  const first = specAt(1);
  step(0, 'succeeded');
  step(1, 'lost');
  table.apply(retry('k'));
  assert.deepEqual(
    [table.admits(first), table.admits(specAt(1)), parametersOf(array, 1)],
    [false, true, '"y"'],
  );
  step(1, 'failed');
  table.apply(retry('k'));
  assert.deepEqual([stateOf(array), kept()], ['failed', [6, 1, true]]);
  table.apply(retry('other'));
  assert.equal(expiresAtMs(array), null);
  step(1, 'succeeded');
  assert.deepEqual([kept(), expiresAtMs(array)], [[0, 0, false], 20 + 7 * 86_400_000]);
});

test('a snapshot restores full-size arrays as they were when it was taken', () => {
  const stateStore = new StateStore();
  const apply = (command: ArrayCommand) => assert.ok(stateStore.apply(encodeCommand(command), 1).ok);
  for (const id of ['a', 'b', 'c']) {
    apply(create({ id, size: 100_000 }));
    for (let chunk = 0; chunk < 10; chunk++)
      apply(append(chunk * 10_000, Array(10_000).fill(String(chunk)), id));
  }
  apply({ type: 'array-reject', ...target, indexes: [7], state: 'failed', error: 'no task' });
  const snapshot = stateStore.snapshot();
  const fingerprint = stateStore.fingerprint();
  apply({ type: 'array-cancel', ...target });
  const copy = restoredFrom(snapshot);
  const array = copy.arrays.get('a') ?? assert.fail();
  assert.deepEqual(
    [copy.fingerprint(), array.items.counts.pending, parametersOf(array, 99_999)],
    [fingerprint, 99_999, '9'],
  );
});

test("making space for a tenant's array evicts only that tenant's finished arrays", () => {
  const table = new ArrayTable();
  table.apply(create({ tenant: 'other' }));
  table.apply({ type: 'array-cancel', ...target });
  for (let id = 0; id < 1000; id++) table.apply(create({ id: String(id) }));
  const plan = (bytes: number) => planEviction(table.all(), 'default', { arrays: 1, bytes });
  assert.equal(plan(0).ok, false);
  table.apply({ type: 'array-cancel', arrayId: '5', atMs: 30 });
  table.apply({ type: 'array-cancel', arrayId: '9', atMs: 20 });
  assert.deepEqual([plan(0), plan(64 * 1024 ** 2).ok], [{ ok: true, value: ['9'] }, false]);
});

test("an array that does not fit in the run queue takes only half of the queue's free space", () => {
  assert.equal(releasable({ pending: 1000, queued: 0 }, 1024), 1000);
  assert.equal(releasable({ pending: 5000, queued: 0 }, 1024), 512);
  assert.equal(releasable({ pending: 5000, queued: 512 }, 512), 0);
  assert.equal(releasable({ pending: 5000, queued: 0 }, 0), 1);
});
