import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TenantTable } from '../../../../../node/cluster/state/tenants.ts';
import type { Command } from '../../../../../protocols/schema/command.ts';
import { NO_LIMITS } from '../../../../../protocols/schema/tenant.ts';
import { apiTokenOf, scheduleOf, webhookOf } from '../../../../support/builders/entities.ts';
import { aRouteSet } from '../../../../support/builders/routes.ts';
import {
  arraySpec,
  assignment,
  EXPIRE,
  earliestState,
  finish,
  restoredFrom,
  spec,
  stateAtLevel,
  TASK,
} from './fixtures.ts';

const DAY_MS = 86_400_000;
const put = (name: string): Command => ({
  type: 'tenant-put',
  tenant: { name, weight: 2, limits: NO_LIMITS, createdAtMs: 1 },
});

/** Adds a run that is placed at `fromMs` with four cache ways, and finishes `forMs` later. */
function ran(
  apply: (command: Command) => unknown,
  id: string,
  tenant: string,
  fromMs: number,
  forMs: number,
) {
  const assigned = assignment({ ways: 4, atMs: fromMs });
  apply({ type: 'run-create', spec: spec(id, { tenant }), assignment: assigned });
  apply({ ...finish(id), atMs: fromMs + forMs });
}

test("a run's usage is charged to its tenant and the tenant's parents, on the day that it ends", () => {
  const { stateStore, apply } = earliestState();
  ran(apply, 'before', 'a', 0, 1000);
  assert.equal(stateStore.tenants.account('a'), undefined, 'nothing is counted while there are no tenants');
  for (const name of ['a', 'a.b']) apply(put(name));
  ran(apply, 'r1', 'a.b', 1000, 500);
  ran(apply, 'r2', 'a', DAY_MS - 100, 200);
  ran(apply, 'r3', 'a', DAY_MS, 300);
  assert.deepEqual(stateStore.tenants.account('a'), {
    name: 'a',
    runs: 3,
    wayMs: 4 * 1000,
    day: 1,
    wayMsOfDay: 4 * 500,
  });
  assert.deepEqual([stateStore.tenants.wayMsOn('a', 1), stateStore.tenants.wayMsOn('a', 2)], [2000, 0]);
  assert.equal(stateStore.tenants.account('a.b')?.wayMs, 2000);
});

test('tenants change the fingerprint, and a snapshot restores them with their accounts', () => {
  const one = earliestState();
  const other = earliestState();
  const before = one.stateStore.fingerprint();
  one.apply(put('a'));
  assert.notEqual(one.stateStore.fingerprint(), before);
  one.apply({ type: 'tenant-delete', name: 'a' });
  for (let index = 0; index < 2; index += 1)
    other.apply({ type: 'member-drain', id: 'nobody', drained: true, atMs: 1 });
  assert.deepEqual(one.stateStore.tenants.all(), []);
  ran(one.apply, 'r', 'a', 0, 10);
  one.apply(put('a'));
  ran(one.apply, 'r2', 'a', 0, 10);
  const copy = restoredFrom(one.stateStore.snapshot());
  assert.equal(copy.fingerprint(), one.stateStore.fingerprint());
  assert.deepEqual(copy.tenants.account('a'), one.stateStore.tenants.account('a'));
});

test('a tenant with sub-tenants, tasks or runs cannot be deleted', () => {
  const { stateStore, apply } = earliestState();
  for (const name of ['a', 'a.b', 'ab']) apply(put(name));
  const remove = (name: string) => apply({ type: 'tenant-delete', name });
  assert.deepEqual(remove('a'), { ok: false, code: 'IN_USE' });
  apply({ type: 'task-create', task: { ...TASK, id: 't', tenant: 'a.b' } });
  assert.deepEqual(remove('a.b'), { ok: false, code: 'IN_USE' });
  apply({ type: 'task-delete', taskId: 't' });
  apply({ type: 'run-create', spec: spec('r', { tenant: 'a.b' }), assignment: null });
  assert.deepEqual(remove('a.b'), { ok: false, code: 'IN_USE' });
  apply({ ...EXPIRE, runId: 'r', atMs: 9 });
  assert.deepEqual(
    [remove('a.b').ok, remove('a').ok, remove('a')],
    [true, true, { ok: false, code: 'NOT_FOUND' }],
  );
  assert.deepEqual(
    stateStore.tenants.all().map(({ name }) => name),
    ['ab'],
  );
});

test('tenants can have functions with the same name', () => {
  const { stateStore, apply } = earliestState();
  apply({ type: 'task-create', task: { ...TASK, id: 't', tenant: 'a' } });
  assert.deepEqual(
    [stateStore.taskNamed(TASK.name)?.id, stateStore.taskNamed(TASK.name, 'a')?.id],
    [TASK.id, 't'],
  );
  apply({ type: 'task-delete', taskId: 't' });
  assert.equal(stateStore.taskNamed(TASK.name, 'a'), undefined);
});

test('a queued run can expire, but a placed or finished run cannot', () => {
  const { stateStore, apply } = earliestState();
  apply({ type: 'run-create', spec: spec('waits'), assignment: null });
  apply({ type: 'run-create', spec: spec('placed'), assignment: assignment() });
  assert.equal(apply({ ...EXPIRE, runId: 'waits', atMs: 9 }).ok, true);
  assert.deepEqual(
    [stateStore.run('waits')?.state, stateStore.run('waits')?.finishedAtMs, stateStore.queueLength],
    ['timed_out', 9, 0],
  );
  for (const runId of ['placed', 'waits'])
    assert.deepEqual(apply({ ...EXPIRE, runId, atMs: 9 }), { ok: false, code: 'STALE' });
});

const CALLS: Command = {
  type: 'call-usage',
  usage: [{ tenant: 'default', calls: 3, callMs: 40, wayMs: 80 }],
  atMs: 5,
};

function atLevel(level: number) {
  const state = earliestState();
  assert.ok(state.apply({ type: 'feature-level', level, members: [] }).ok);
  return state;
}

test('from feature level 4, calls and runs are counted in a cluster without tenants', () => {
  const accounts = [3, 4].map((level) => {
    const { stateStore, apply } = atLevel(level);
    apply(CALLS);
    ran(apply, 'r', 'default', 0, 10);
    return stateStore.tenants.account('default');
  });
  assert.deepEqual(accounts, [
    undefined,
    { name: 'default', runs: 1, calls: 3, callMs: 40, wayMs: 120, day: 0, wayMsOfDay: 120 },
  ]);
});

test("from feature level 4, the default tenant's usage survives the deletion of the last tenant", () => {
  const calls = [3, 4].map((level) => {
    const { stateStore, apply } = atLevel(level);
    for (const command of [put('a'), CALLS, { type: 'tenant-delete', name: 'a' } as const]) apply(command);
    return stateStore.tenants.account('default')?.calls;
  });
  assert.deepEqual(calls, [undefined, 3]);
});

test("from feature level 4, usage reported after a tenant's deletion is charged only to its parent", () => {
  const calls = [3, 4].map((level) => {
    const { stateStore, apply } = atLevel(level);
    apply(put('a'));
    apply({ type: 'call-usage', usage: [{ tenant: 'a.gone', calls: 1, callMs: 1 }], atMs: 5 });
    return ['a', 'a.gone'].map((name) => stateStore.tenants.account(name)?.calls);
  });
  assert.deepEqual(calls, [
    [1, 1],
    [1, undefined],
  ]);
});

test("reported cache usage is capped so that a tenant's account can still be written to a snapshot", () => {
  const { stateStore, apply } = atLevel(4);
  const usage = Array.from({ length: 100 }, () => ({ tenant: 'default', calls: 1, callMs: 1, wayMs: 1e14 }));
  apply({ type: 'call-usage', usage, atMs: 5 });
  const { wayMs, wayMsOfDay } = stateStore.tenants.account('default') ?? assert.fail();
  assert.deepEqual([wayMs, wayMsOfDay], [Number.MAX_SAFE_INTEGER, Number.MAX_SAFE_INTEGER]);
});

test('a tenant is bound by the network rules of its lineage, outermost first, even by empty ones', () => {
  const tenants = new TenantTable({ supports: () => true });
  for (const [name, network] of Object.entries({ 'a.b.c': [], 'a.b': null, a: ['public'], ab: null }))
    tenants.put({ name, weight: 1, limits: NO_LIMITS, createdAtMs: 1, ...(network && { network }) });
  assert.deepEqual(tenants.networkRulesOf('a.b.c'), [
    { tenant: 'a', rules: ['public'] },
    { tenant: 'a.b.c', rules: [] },
  ]);
  assert.equal(tenants.hasNetworkRules({ tenant: 'a.b' }), true);
  assert.equal(tenants.hasNetworkRules({ tenant: 'ab' }), false);
  assert.equal(tenants.hasNetworkRules({}), false);
});

test('from feature level 10, a write that follows the deletion of its tenant creates nothing', () => {
  const tenant = 'a.b';
  const task = { ...TASK, id: 'late', tenant };
  const contents = { functions: [], schedules: [], hasRoutes: false };
  const project = { tenant, name: 'mall', revision: 'r', deployedAtMs: 1, ...contents };
  const writes: Command[] = [
    { type: 'task-create', task },
    {
      type: 'project-put',
      project,
      replaces: null,
      tasks: [task],
      schedules: [],
      aliases: [],
      routeSet: null,
    },
    { type: 'routes-put', routeSet: aRouteSet({ tenant }) },
    { type: 'schedule-put', schedule: { ...scheduleOf('nightly'), tenant } },
    { type: 'webhook-put', webhook: { ...webhookOf('hook', { secrets: [] }), tenant } },
    { type: 'api-token-put', token: { ...apiTokenOf('t'), tenant }, replaces: null },
    { type: 'file-put', file: { tenant, sha256: 'c'.repeat(64), size: 1, uploadedAtMs: 4 } },
    { type: 'run-create', spec: spec('r', { tenant }), assignment: null },
    { type: 'array-create', array: { ...arraySpec(), tenant } },
    put('a.b.c'),
  ];
  const afterDeletion = (level: number) => {
    const { apply } = stateAtLevel(level);
    for (const command of [put('a'), put(tenant), { type: 'tenant-delete', name: tenant } as const])
      assert.ok(apply(command).ok);
    return apply;
  };
  for (const write of writes)
    assert.deepEqual(afterDeletion(10)(write), { ok: false, code: 'NO_TENANT', tenant }, write.type);
  assert.ok(afterDeletion(10)(put(tenant)).ok, 'the name can be used again');
  assert.ok(afterDeletion(9)({ type: 'task-create', task }).ok, 'an older log replays as it was applied');
});
