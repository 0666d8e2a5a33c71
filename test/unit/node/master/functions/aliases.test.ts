/** The alias service over a real state store. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { type AliasChange, AliasService } from '../../../../../node/master/functions/alias-service.ts';
import { deleteTask } from '../../../../../node/master/functions/delete-task.ts';
import type { Propose } from '../../../../../node/master/propose.ts';
import { MAX_ALIASES_PER_FUNCTION } from '../../../../../protocols/schema/alias.ts';
import { type Answer, succeed } from '../../../../../protocols/schema/outcome.ts';
import { NO_LIMITS } from '../../../../../protocols/schema/tenant.ts';
import { aliasOf } from '../../../../support/builders/entities.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { aRouteSet } from '../../../../support/builders/routes.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { restoredFrom, spec, stateAtLevel, TASK } from '../../cluster/state/fixtures.ts';

const LIVE = { tenant: 'default', functionName: 'f', name: 'live' };
const codeOf = (answer: Answer<unknown>): string => (answer.ok ? 'ok' : answer.error.code);

function setUp(level = 4) {
  const { stateStore, apply } = stateAtLevel(level);
  const create = (id: string, changes = {}) =>
    apply({ type: 'task-create', task: { ...TASK, id, name: 'f', ...changes } });
  for (const id of ['f1', 'f2', 'f3']) create(id);
  const propose: Propose = async (command) => {
    await settled();
    return succeed(apply(command));
  };
  let ids = 0;
  const clock = new FakeClock();
  const loads: string[] = [];
  const service = new AliasService({
    load: async (taskId, { replaces = '-', signal }) => {
      loads.push(`${taskId} ${replaces}`);
      if (taskId === 'slow') await once(signal, 'abort');
    },
    stateStore,
    propose,
    clock,
    random: { id: () => `r${++ids}` },
  });
  const put = async (change: AliasChange, key = LIVE) => codeOf(await service.put(key, change));
  const remove = async (id: string) =>
    codeOf(
      await deleteTask(
        { id, force: true },
        { stateStore, propose, clock, cancel: () => assert.fail('cancelled a run') },
      ),
    );
  return { stateStore, apply, create, service, put, remove, loads, clock };
}

test('an alias change keeps the fields that it omits, and always creates a new revision', async () => {
  const { stateStore, put } = setUp();
  await put({ version: 1, description: 'prod', url: 'public' });
  await put({ canary: { version: 3, weight: 0.1 } });
  const { createdAtMs = 0, updatedAtMs = 0 } = stateStore.aliases.get(LIVE) ?? {};
  const kept = { description: 'prod', createdAtMs, updatedAtMs };
  assert.deepEqual(
    stateStore.aliases.get(LIVE),
    aliasOf('f', 'f1', { ...kept, url: 'public', canary: { taskId: 'f3', weight: 0.1 }, revision: 'r2' }),
  );
  await put({ version: 2, canary: null, url: null });
  assert.deepEqual(stateStore.aliases.get(LIVE), aliasOf('f', 'f2', { ...kept, revision: 'r3' }));
  assert.deepEqual(
    [stateStore.taskNamed('f@live')?.id, stateStore.taskNamed('f@live', 'acme')],
    ['f2', undefined],
  );
});

test('concurrent alias changes all apply, but only one succeeds if they require the same revision', async () => {
  const { stateStore, put, service } = setUp();
  const race = (ifRevision: string | null) =>
    Promise.all([1, 2].map((version) => put({ version, ifRevision })));
  assert.deepEqual(await race(null), ['ok', 'CONFLICT']);
  assert.deepEqual(await race('r1'), ['ok', 'CONFLICT']);
  assert.deepEqual(await Promise.all([put({ version: 3 }), put({ description: 'x' })]), ['ok', 'ok']);
  const { taskId, description, revision } = stateStore.aliases.get(LIVE) ?? {};
  assert.deepEqual([taskId, description], ['f3', 'x']);
  const deletions = [];
  for (const each of ['r1', revision, revision]) deletions.push(codeOf(await service.delete(LIVE, each)));
  assert.deepEqual(deletions, ['CONFLICT', 'ok', 'NOT_FOUND']);
});

test('invalid aliases are refused and store nothing', async () => {
  const { stateStore, put, create } = setUp();
  create('f4', { deployment: handlerTask('f').deployment });
  create('odd', { name: 'f@taken' });
  create('host', { name: 'f--host', settings: { url: 'token' } });
  const refusals: [AliasChange, Partial<typeof LIVE>, string][] = [
    [{ version: 1 }, { name: '12' }, 'BAD_REQUEST'],
    [{ version: 1 }, { name: 'a.b' }, 'BAD_REQUEST'],
    [{ version: 1 }, { name: 'taken' }, 'CONFLICT'],
    [{ version: 1 }, { tenant: 'acme' }, 'NOT_FOUND'],
    [{ version: 1 }, { functionName: 'f@1' }, 'NOT_FOUND'],
    [{ version: 1, url: 'public' }, { name: 'a'.repeat(61) }, 'BAD_REQUEST'],
    [{ version: 1 }, { name: 'Host' }, 'CONFLICT'],
    [{ version: 9 }, {}, 'NOT_FOUND'],
    [{ description: 'no version' }, {}, 'NOT_FOUND'],
    [{ version: 1, canary: { version: 9, weight: 0.5 } }, {}, 'NOT_FOUND'],
    [{ version: 1, canary: { version: 1, weight: 0.5 } }, {}, 'BAD_REQUEST'],
    [{ version: 1, canary: { version: 2, weight: 1.1 } }, {}, 'BAD_REQUEST'],
    [{ version: 1, canary: { version: 4, weight: 0.5 } }, {}, 'BAD_REQUEST'],
    [{ version: 'latest', canary: { version: 2, weight: 0.5 } }, {}, 'BAD_REQUEST'],
  ];
  for (const [change, key, code] of refusals)
    assert.equal(await put(change, { ...LIVE, ...key }), code, JSON.stringify([change, key]));
  assert.deepEqual(stateStore.aliases.all(), []);
  assert.equal(await setUp(3).put({ version: 1 }), 'CONFLICT');
});

test("the state machine itself checks an alias's feature level, its versions and the alias limit", () => {
  const { apply } = setUp();
  const put = (alias = aliasOf('f', 'f1'), to = apply) => {
    const result = to({ type: 'alias-put', alias, replaces: null });
    return result.ok || result.code;
  };
  assert.equal(put(undefined, setUp(3).apply), 'STALE');
  assert.equal(put(aliasOf('f', TASK.id)), 'NOT_FOUND');
  assert.equal(put(aliasOf('f', 'f1', { canary: { taskId: 'gone', weight: 0 } })), 'NOT_FOUND');
  for (let n = 0; n < MAX_ALIASES_PER_FUNCTION; n++)
    assert.equal(put(aliasOf('f', 'f1', { name: `a${n}` })), true);
  assert.equal(put(), 'FULL');
});

test('a forced deletion refuses a version that an alias points to, and cancels none of its runs', async () => {
  const { apply, put, remove, stateStore } = setUp();
  await put({ version: 1, canary: { version: 2, weight: 0 } });
  apply({ type: 'run-create', spec: spec('r', { taskId: 'f1' }), assignment: null });
  assert.deepEqual([await remove('f1'), await remove('f2')], ['CONFLICT', 'CONFLICT']);
  assert.deepEqual(apply({ type: 'task-delete', taskId: 'f2' }), { ok: false, code: 'IN_USE' });
  apply({ type: 'run-cancel', runId: 'r', atMs: 2 });
  await put({ version: 'latest', canary: null });
  assert.equal(stateStore.taskNamed('f@live')?.id, 'f3');
  assert.deepEqual([await remove('f3'), await remove('f1'), await remove('f2')], ['ok', 'ok', 'CONFLICT']);
  assert.equal(stateStore.taskNamed('f@live')?.id, 'f2');
});

test('a version that is deleted while its alias is being committed gets no alias', async () => {
  const { apply, put, stateStore } = setUp();
  const pending = put({ version: 2 });
  apply({ type: 'task-delete', taskId: 'f2' });
  assert.deepEqual([await pending, stateStore.aliases.all()], ['CONFLICT', []]);
});

test('aliases survive a snapshot, and keep their tenant from being deleted', async () => {
  const { stateStore, apply, create, put } = setUp();
  apply({ type: 'tenant-put', tenant: { name: 'acme', weight: 1, limits: NO_LIMITS, createdAtMs: 1 } });
  create('a1', { tenant: 'acme' });
  await put({ version: 1 }, { ...LIVE, tenant: 'acme' });
  await put({ version: 1, canary: { version: 2, weight: 0.3 } });
  const copy = restoredFrom(stateStore.snapshot());
  assert.deepEqual(
    [copy.aliases.all(), copy.fingerprint()],
    [stateStore.aliases.all(), stateStore.fingerprint()],
  );
  assert.equal(copy.taskNamed('f@live', 'acme')?.id, 'a1');
  assert.deepEqual(apply({ type: 'tenant-delete', name: 'acme' }), { ok: false, code: 'IN_USE' });
});

test('moving an alias preloads its new versions, but waits at most 5 s for a slow version', async () => {
  const { stateStore, put, create, loads, clock } = setUp();
  create('slow');
  await put({ version: 1 });
  await put({ canary: { version: 2, weight: 0.1 } });
  await put({ canary: { version: 2, weight: 0.5 } });
  const move = put({ version: 4, canary: null });
  await clock.pass(4_900);
  assert.equal(stateStore.taskNamed('f@live')?.id, 'f1');
  await clock.pass(100);
  assert.deepEqual([await move, stateStore.taskNamed('f@live')?.id], ['ok', 'slow']);
  assert.deepEqual(loads, ['f1 -', 'f2 -', 'slow f1']);
});

test('an alias cannot take the host name of a route set, a configured URL or another alias', async () => {
  const { apply, create, put } = setUp();
  create('other', { name: 'f--a' });
  apply({ type: 'routes-put', routeSet: aRouteSet({ name: 'f--routes' }) });
  const url = { label: 'f--a', authType: 'NONE', createdAtMs: 1, updatedAtMs: 1 } as const;
  const resource = { tenant: 'default', functionName: 'f--a', alias: null, tags: [], url, statements: [] };
  apply({ type: 'lambda-resource-put', resource, revision: 'r' });
  assert.equal(await put({ version: 1 }, { ...LIVE, functionName: 'f--a', name: 'b' }), 'ok');
  assert.equal(await put({ version: 1 }), 'ok');
  for (const name of ['routes', 'a', 'a--b', 'Live']) {
    const codes = [];
    for (const change of [
      { version: 1 },
      { version: 1, url: 'none' },
      { url: 'public' },
      { version: 2 },
    ] as const)
      codes.push(await put(change, { ...LIVE, name }));
    assert.deepEqual(codes, ['CONFLICT', 'ok', 'CONFLICT', 'ok'], name);
  }
});
