import assert from 'node:assert/strict';
import { test } from 'node:test';
import { functionIdOf } from '../../../../../node/cluster/state/function-ids.ts';
import { FEATURES } from '../../../../../protocols/schema/features.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { codeOf, restoredFrom, stateAtLevel } from './fixtures.ts';

function setUp(level: number = FEATURES.startedRuns.level) {
  const { stateStore, apply } = stateAtLevel(level);
  return {
    stateStore,
    create(id: string, changes: Partial<Task> = {}): void {
      const task = { ...handlerTask(id), id, name: 'ä', settings: { calls: ['g'] }, ...changes };
      assert.equal(codeOf(apply({ type: 'task-create', task, replacesStaged: true })), 'OK');
    },
    remove: (taskId: string) => assert.equal(codeOf(apply({ type: 'task-delete', taskId, atMs: 2 })), 'OK'),
    idOf: (caller = 'default/%C3%A4') => functionIdOf(restoredFrom(stateStore.snapshot()), caller),
  };
}

test('a function keeps its id while it has any version, and a namesake gets another', () => {
  const { create, remove, idOf } = setUp();
  create('a');
  assert.equal(idOf(), 'a');
  create('b', { settings: {} });
  remove('a');
  create('c', { settings: {} });
  remove('b');
  assert.equal(idOf(), 'a');
  remove('c');
  assert.equal(idOf(), undefined);
  create('d', { functionId: 'a' });
  assert.equal(idOf(), 'd', 'a copied id does not count');
});

test('a first version has the id while it is staged, and only in its own tenant', () => {
  const { create, idOf } = setUp();
  create('a', { staged: true });
  assert.equal(idOf(), 'a');
  for (const other of ['red/%C3%A4', 'default/g', 'default/%C3']) assert.equal(idOf(other), undefined, other);
  create('a');
  create('b', { staged: true });
  assert.equal(idOf(), 'a');
});

test('no id is stored below its feature level, or for a function that calls none', () => {
  for (const [level, calls] of [
    [FEATURES.startedRuns.level - 1, ['g']],
    [FEATURES.startedRuns.level, []],
  ] as const) {
    const { create, stateStore } = setUp(level);
    for (const id of ['a', 'b']) create(id, { settings: { calls } });
    assert.equal(stateStore.task('b')?.functionId, undefined);
  }
});
