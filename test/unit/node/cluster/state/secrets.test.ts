import assert from 'node:assert/strict';
import { test } from 'node:test';
import { encode as encodeCbor } from 'cborg';
import { hasSecrets } from '../../../../../node/cluster/state/inputs.ts';
import { StateStore } from '../../../../../node/cluster/state/state-store.ts';
import type { SealedSecret } from '../../../../../protocols/schema/secret.ts';
import { memberOf, peerId } from '../../../../support/builders/entities.ts';
import { assignment, finish, spec, stateWithTask, TASK } from './fixtures.ts';

const K1 = '1'.repeat(32);
const K2 = '2'.repeat(32);
const sealed = (keyId: string, name = 'SECRET'): SealedSecret => ({
  name,
  size: 3,
  sealed: { keyId, box: 'AAAA' },
});
const task = (id: string, keyId: string) => ({ ...TASK, id, secrets: [sealed(keyId)] });
const STALE = { ok: false, code: 'STALE' };
const MEMBER = memberOf(peerId('a'));

test('secrets are accepted only under the current key, and not while a removed member knows that key', () => {
  const { stateStore, apply } = stateWithTask();
  const create = (id: string, keyId: string) => apply({ type: 'task-create', task: task(id, keyId) });
  assert.deepEqual(create('t2', K1), STALE);
  apply({ type: 'cluster-key-put', id: K1, removals: 0 });
  assert.deepEqual(create('t2', K1), { ok: true });
  assert.deepEqual(create('t3', K2), STALE);
  const run = spec('r1', { secrets: [sealed(K1)] });
  assert.deepEqual(apply({ type: 'run-create', spec: run, assignment: null }), { ok: true, runId: 'r1' });
  apply({ type: 'member-put', member: MEMBER });
  apply({ type: 'member-remove', id: MEMBER.id, atMs: 1 });
  assert.deepEqual([stateStore.clusterKey.current, stateStore.clusterKey.isFresh], [K1, false]);
  assert.deepEqual(create('t3', K1), STALE);
  assert.deepEqual(apply({ type: 'run-create', spec: { ...run, id: 'r2' }, assignment: null }), STALE);
  assert.equal(stateStore.run('r2'), undefined);
  // Commands without secrets are not affected.
  assert.deepEqual(apply({ type: 'task-create', task: { ...TASK, id: 't4' } }), { ok: true });
});

test("a cluster key that was created before a member's removal is refused", () => {
  const { stateStore, apply } = stateWithTask();
  apply({ type: 'member-put', member: MEMBER });
  apply({ type: 'member-remove', id: MEMBER.id, atMs: 1 });
  assert.deepEqual(apply({ type: 'cluster-key-put', id: K1, removals: 0 }), STALE);
  assert.equal(stateStore.clusterKey.current, null);
  assert.deepEqual(apply({ type: 'cluster-key-put', id: K2, removals: 1 }), { ok: true });
  assert.ok(stateStore.clusterKey.isFresh);
});

test("resealing a task's secrets does not change which version is the newest", () => {
  const { stateStore, apply } = stateWithTask();
  apply({ type: 'cluster-key-put', id: K1, removals: 0 });
  apply({ type: 'task-create', task: task('t2', K1) });
  apply({ type: 'cluster-key-put', id: K2, removals: 0 });
  const renew = (taskId: string, keyId: string) =>
    apply({ type: 'task-secrets', taskId, secrets: [sealed(keyId)] });
  assert.deepEqual(renew('t2', K1), STALE);
  const before = stateStore.fingerprint();
  assert.deepEqual(renew('t2', K2), { ok: true });
  assert.notEqual(stateStore.fingerprint(), before);
  assert.deepEqual(stateStore.taskNamed(TASK.name), task('t2', K2));
  assert.deepEqual(stateStore.task('t2'), task('t2', K2));
  // Resealing an older version does not make it the newest.
  assert.deepEqual(apply({ type: 'task-secrets', taskId: TASK.id, secrets: [] }), { ok: true });
  assert.equal(stateStore.taskNamed(TASK.name)?.id, 't2');
  assert.deepEqual(renew('nope', K2), { ok: false, code: 'NOT_FOUND' });
  stateStore.reset();
  assert.equal(stateStore.clusterKey.current, null);
});

test('a finished run keeps the names and sizes of its secrets, for comparing repeated requests', () => {
  const { stateStore, apply } = stateWithTask();
  apply({ type: 'cluster-key-put', id: K1, removals: 0 });
  const secrets = [sealed(K1, 'A'), sealed(K1, 'B')];
  for (const id of ['r', 'c'])
    apply({ type: 'run-create', spec: spec(id, { secrets }), assignment: assignment() });
  apply(finish('r'));
  apply({ type: 'run-cancel', runId: 'c', atMs: 1 });
  const value = new Uint8Array(3);
  for (const id of ['r', 'c']) {
    const over = stateStore.run(id)?.spec;
    assert.ok(over);
    assert.deepEqual(
      over.secrets,
      ['A', 'B'].map((name) => ({ name, size: 3, sealed: null })),
    );
    assert.ok(
      hasSecrets(over, [
        { name: 'A', value },
        { name: 'B', value },
      ]),
    );
    assert.ok(!hasSecrets(over, [{ name: 'A', value }]));
    assert.ok(
      !hasSecrets(over, [
        { name: 'A', value },
        { name: 'C', value },
      ]),
    );
    assert.ok(
      !hasSecrets(over, [
        { name: 'A', value },
        { name: 'B', value: new Uint8Array(4) },
      ]),
    );
  }
});

test('tasks and runs from a format 1 log have no secrets', () => {
  const stateStore = new StateStore();
  const format1 = (command: unknown): Uint8Array => Uint8Array.from([1, ...encodeCbor(command)]);
  const { secrets: _, ...oldTask } = TASK;
  const { secrets: __, ...oldSpec } = spec('r');
  assert.deepEqual(stateStore.apply(format1({ type: 'task-create', task: oldTask }), 1), { ok: true });
  const created = stateStore.apply(format1({ type: 'run-create', spec: oldSpec, assignment: null }), 2);
  assert.deepEqual(created, { ok: true, runId: 'r' });
  assert.deepEqual([stateStore.task(TASK.id), stateStore.run('r')?.spec], [TASK, spec('r')]);
});
