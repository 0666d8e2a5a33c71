import assert from 'node:assert/strict';
import { test } from 'node:test';
import { encodeCommand } from '../../../../../node/cluster/state/commands.ts';
import { StateStore } from '../../../../../node/cluster/state/state-store.ts';
import { find, revisionIdOf } from '../../../../../node/master/lambda/lookup.ts';
import { createUrl, deleteUrl, urlOf } from '../../../../../node/master/lambda/resources.ts';
import type { Command } from '../../../../../protocols/schema/command.ts';
import type { LambdaResource, LambdaVersion } from '../../../../../protocols/schema/lambda.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { aliasOf } from '../../../../support/builders/entities.ts';
import { restoredFrom, TASK } from './fixtures.ts';

const deployment = {
  handler: { runtime: 'python', file: 'app.py', name: 'handler' },
  dependencies: null,
} as const;
const KEY = { tenant: 'default', functionName: 'f', alias: null };
const URL = { label: 'f', authType: 'NONE', createdAtMs: 1, updatedAtMs: 1 } as const;
const PUBLIC: LambdaResource = {
  ...KEY,
  tags: [],
  url: URL,
  statements: [{ id: 's', action: 'lambda:InvokeFunctionUrl' }],
};

function setUp() {
  const stateStore = new StateStore();
  const apply = (command: Command) => {
    const result = stateStore.apply(encodeCommand(command), 0);
    return result.ok || result.code;
  };
  apply({ type: 'feature-level', level: 4, members: [] });
  const add = (id: string, state?: LambdaVersion['state'], changes: Partial<Task> = {}) => {
    const lambda = state && { lambda: { state, role: 'r', description: '', variables: [] } };
    return apply({
      type: 'task-create',
      task: { ...TASK, id, name: 'f', deployment, ...lambda, ...changes },
    });
  };
  const put = (resource: LambdaResource) => apply({ type: 'lambda-resource-put', resource, revision: 'r2' });
  const remove = (taskId: string) => apply({ type: 'task-delete', taskId, keepsVersions: true });
  const lookUp = (qualifier: string | null, name = 'f') => {
    const found = find(stateStore, { tenant: 'default', name, qualifier });
    return found.ok ? found.value : null;
  };
  return { stateStore, apply, add, put, remove, lookUp };
}
const versions = (stateStore: StateStore) =>
  stateStore.versionsOf('f').map(({ id, version }) => `${id}@${version}`);

test('a function update reuses a version number only if that version is unpublished', () => {
  const { stateStore, apply, add, lookUp } = setUp();
  add('a', 'unpublished');
  add('b', 'unpublished');
  assert.deepEqual([versions(stateStore), lookUp('1'), lookUp('$LATEST')?.task.id], [['b@1'], null, 'b']);
  assert.equal(apply({ type: 'task-publish', taskId: 'a' }), 'NOT_FOUND');
  apply({ type: 'task-publish', taskId: 'b' });
  add('c', 'unpublished');
  add('d', 'published');
  add('e', 'unpublished');
  add('deployed');
  add('g', 'unpublished');
  assert.deepEqual(versions(stateStore), ['b@1', 'd@2', 'e@3', 'deployed@4', 'g@5']);
  assert.deepEqual(
    ['1', '2', '3', '4', '5'].map((each) => lookUp(each)?.task.id),
    ['b', 'd', undefined, 'deployed', undefined],
  );
});

test('an unpublished version that was replaced never becomes current again, even after a snapshot', () => {
  const { stateStore, apply, add, remove } = setUp();
  add('a', 'published');
  add('b', 'unpublished');
  add('c', 'unpublished');
  assert.equal(apply({ type: 'alias-put', alias: aliasOf('f', 'b'), replaces: null }), 'NOT_FOUND');
  remove('c');
  const copy = restoredFrom(stateStore.snapshot());
  for (const each of [stateStore, copy])
    assert.deepEqual([each.taskNamed('f')?.id, versions(each)], ['a', ['a@1']]);
  apply({ type: 'alias-put', alias: aliasOf('f', null), replaces: null });
  assert.equal(remove('b'), true);
});

test('an alias publishes the version that it points to', () => {
  const { stateStore, apply, add, lookUp } = setUp();
  add('a', 'unpublished');
  apply({ type: 'alias-put', alias: aliasOf('f', 'a'), replaces: null });
  add('b', 'unpublished');
  assert.deepEqual([versions(stateStore), lookUp('1')?.task.id], [['a@1', 'b@2'], 'a']);
});

test('a function URL is deleted with its function or alias, and an alias shows whether its URL is public', () => {
  const { stateStore, apply, add, put, remove } = setUp();
  const ofAlias = { ...PUBLIC, alias: 'live', url: { ...URL, label: 'f--live' } };
  const key = { tenant: 'default', functionName: 'f', name: 'live' };
  const hosts = () => ['f', 'f--live'].filter((label) => stateStore.lambdaResources.at('default', label));
  assert.equal(put(PUBLIC), 'NOT_FOUND');
  add('a');
  assert.deepEqual([put(PUBLIC), put(ofAlias)], [true, 'NOT_FOUND']);
  apply({ type: 'alias-put', alias: aliasOf('f', 'a'), replaces: null });
  assert.equal(put({ ...ofAlias, url: URL }), 'EXISTS');
  const route = { method: 'GET', path: '/', functionName: 'f', payload: '2.0', access: 'public' } as const;
  const routeSet = { name: 'f', tenant: 'default', routes: [route], updatedAtMs: 1 };
  assert.equal(apply({ type: 'routes-put', routeSet }), 'EXISTS');
  put({ ...ofAlias, statements: [] });
  assert.equal(stateStore.aliases.get(key)?.url, 'token');
  put(ofAlias);
  assert.deepEqual([stateStore.aliases.get(key)?.url, hosts()], ['public', ['f', 'f--live']]);
  apply({ type: 'alias-put', alias: aliasOf('f', 'a', { url: 'none' }), replaces: 'r2' });
  assert.deepEqual(hosts(), ['f']);
  put(ofAlias);
  apply({ type: 'alias-delete', key, revision: 'r2' });
  assert.deepEqual(hosts(), ['f']);
  remove('a');
  assert.deepEqual(hosts(), []);
});

test('the revision of $LATEST changes on an update or policy change, but published versions keep theirs', () => {
  const { add, put, lookUp } = setUp();
  const revisions = () => [null, '1'].map((qualifier) => revisionIdOf(lookUp(qualifier) ?? assert.fail()));
  add('a', 'published');
  const seen = revisions();
  put(PUBLIC);
  seen.push(...revisions());
  add('b', 'unpublished');
  seen.push(...revisions());
  assert.deepEqual([new Set(seen).size, seen[3], seen[5]], [4, seen[1], seen[1]]);
});

test("a function URL gets an unused, valid host name, and a URL from fsched's settings is read-only", () => {
  const { add, lookUp } = setUp();
  add('a');
  add('b', undefined, { name: 'My_Shop' });
  add('c', undefined, { name: 'g', settings: { url: 'token' } });
  const labelOf = (name: string, isTaken: boolean) => {
    const created = createUrl('NONE', null)(lookUp(null, name) ?? assert.fail(), {
      nowMs: 1,
      isTaken: () => isTaken,
    });
    return created.ok ? String(created.value.url?.label) : created.error.code;
  };
  assert.deepEqual([labelOf('f', false), labelOf('g', false)], ['f', 'CONFLICT']);
  assert.match(labelOf('f', true), /^f-[0-9a-f]{12}$/);
  assert.match(labelOf('My_Shop', false), /^my-shop-[0-9a-f]{12}$/);
  const deployed = lookUp(null, 'g') ?? assert.fail();
  const deleted = deleteUrl(deployed, { nowMs: 1, isTaken: () => false });
  assert.deepEqual([urlOf(deployed)?.authType, deleted.ok || deleted.error.code], ['AWS_IAM', 'CONFLICT']);
});
