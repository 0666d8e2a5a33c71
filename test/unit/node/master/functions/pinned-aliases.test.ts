import assert from 'node:assert/strict';
import { test } from 'node:test';
import { aliasesOfOriginal, aliasProblems } from '../../../../../node/master/functions/pinned-aliases.ts';
import { SUPPORTED_LEVEL } from '../../../../../protocols/schema/features.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { NO_LIMITS } from '../../../../../protocols/schema/tenant.ts';
import { aliasOf } from '../../../../support/builders/entities.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { mounting } from '../../../../support/builders/volumes.ts';
import { textOf } from '../../../../support/problems.ts';
import { stateAtLevel } from '../../cluster/state/fixtures.ts';

function stateOf(versions: readonly Task[], ...alias: Parameters<typeof aliasOf>) {
  const { stateStore, apply } = stateAtLevel(SUPPORTED_LEVEL);
  apply({ type: 'tenant-put', tenant: { name: 'red', weight: 1, limits: NO_LIMITS, createdAtMs: 1 } });
  for (const task of versions) apply({ type: 'task-create', task });
  assert.ok(apply({ type: 'alias-put', alias: aliasOf(...alias), replaces: null }).ok);
  return stateStore;
}

const VERSIONS = [handlerTask('f'), mounting({ id: 'v2' }), mounting({ id: 'v3' })];
const aliasWarning = (state: ReturnType<typeof stateOf>) => textOf(aliasProblems(state));
const canary = { taskId: 'v2', weight: 0.1 };

test('health names an alias whose main version or canary has lost its volume', () => {
  for (const taskId of [null, 'f', 'v3']) assert.equal(aliasWarning(stateOf(VERSIONS, 'f', taskId)), null);
  assert.match(aliasWarning(stateOf(VERSIONS, 'f', 'v2')) ?? '', /"fsched alias set f@live latest"$/);
  assert.match(aliasWarning(stateOf(VERSIONS, 'f', 'v3', { canary })) ?? '', /f@live/);
});

test('the problem of an alias belongs to its tenant', () => {
  const own = VERSIONS.map((task) => ({ ...task, tenant: 'red' }));
  const stateStore = stateOf(own, 'f', 'v2', { tenant: 'red' });
  assert.match(aliasWarning(stateStore) ?? '', /latest --tenant red"/);
  assert.equal(aliasProblems(stateStore)[0]?.subject.tenant, 'red');
});

test('an alias follows only an exact copy of a version with a volume', () => {
  const follows = (copy: Task, ...alias: [string | null, object?]) =>
    aliasesOfOriginal(stateOf(VERSIONS, 'f', ...alias), copy).length === 1;
  const copy = mounting({ id: 'v4' });
  assert.equal(follows(copy, 'v2'), true);
  assert.equal(follows(copy, null), false);
  assert.equal(follows(copy, 'v3', { canary }), false);
  assert.equal(follows({ ...copy, environment: [{ name: 'V', value: '2' }] }, 'v2'), false);
  assert.equal(follows({ ...handlerTask('f'), id: 'v4' }, 'f'), false);
});

test('an alias follows a copy that has rotated secrets', () => {
  const { aliases } = stateOf(VERSIONS, 'f', 'v2');
  const secrets = (size: number) => [{ name: 'KEY', size, sealed: null }];
  const state = { aliases, task: (id: string) => mounting({ id, secrets: secrets(1) }) };
  const copy = mounting({ id: 'v4', secrets: secrets(2), secretsFrom: 'v3' });
  assert.equal(aliasesOfOriginal(state, copy).length, 1);
});
