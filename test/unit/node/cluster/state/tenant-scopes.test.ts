/** Names, keys and limits of one tenant never affect another. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { hasRoomForAlias } from '../../../../../node/cluster/state/apply/aliases.ts';
import { hasRoomForProject } from '../../../../../node/cluster/state/apply/projects.ts';
import { hasRoomForRouteSet } from '../../../../../node/cluster/state/apply/route-sets.ts';
import { ArrayTable } from '../../../../../node/cluster/state/arrays.ts';
import { type Alias, MAX_ALIASES_PER_FUNCTION } from '../../../../../protocols/schema/alias.ts';
import type { Command } from '../../../../../protocols/schema/command.ts';
import { MAX_PROJECTS_PER_TENANT } from '../../../../../protocols/schema/project.ts';
import { MAX_ROUTE_SETS_PER_TENANT } from '../../../../../protocols/schema/route-set.ts';
import { NO_LIMITS } from '../../../../../protocols/schema/tenant.ts';
import { aliasOf, scheduleOf, webhookOf } from '../../../../support/builders/entities.ts';
import { SETTINGS } from '../../master/triggers/queue-fixture.ts';
import { arraySpec, assignment, codeOf, finish, spec, stateAtLevel, TASK } from './fixtures.ts';

/** The tenants red, red.web and blue each have a function `sort`, whose id is the tenant's name. */
function setUp() {
  const { stateStore, apply } = stateAtLevel(4);
  for (const name of ['red.web', 'blue', 'red']) {
    apply({ type: 'tenant-put', tenant: { name, weight: 1, limits: NO_LIMITS, createdAtMs: 0 } });
    apply({ type: 'task-create', task: { ...TASK, id: name.replace('.', '-'), tenant: name } });
  }
  const code = (command: Command) => codeOf(apply(command));
  return { stateStore, code };
}

test('projects and route sets are limited per tenant, and a tenant at the limit can still replace them', () => {
  for (const [hasRoom, limit] of [
    [hasRoomForProject, MAX_PROJECTS_PER_TENANT],
    [hasRoomForRouteSet, MAX_ROUTE_SETS_PER_TENANT],
  ] as const) {
    const table = {
      all: () => Array.from({ length: limit }, (_, at) => ({ tenant: 'red', name: `n${at}` })),
    };
    const ask = (tenant: string, name: string) =>
      hasRoom({ projects: table, routeSets: table }, { tenant, name });
    assert.deepEqual([ask('red', 'new'), ask('red', 'n0'), ask('blue', 'new')], [false, true, true]);
  }
  const ask = (count: number, existing?: Alias) =>
    hasRoomForAlias({ aliases: { get: () => existing, ofFunction: () => Array(count) } }, aliasOf('f', null));
  const most = MAX_ALIASES_PER_FUNCTION;
  assert.deepEqual([ask(most - 1), ask(most), ask(most, aliasOf('f', null))], [true, false, true]);
});

test('a schedule, webhook or trigger name is unique only within its tenant', () => {
  const { code, stateStore } = setUp();
  const commands: ((id: string, tenant: string, name: string) => Command)[] = [
    (id, tenant, name) => ({
      type: 'schedule-put',
      schedule: scheduleOf(name, { id, tenant, tenantScoped: true }),
    }),
    (id, tenant, name) => ({ type: 'webhook-put', webhook: webhookOf(name, { id, tenant }) }),
    (id, tenant, name) => ({
      type: 'trigger-put',
      trigger: {
        id,
        settings: { ...SETTINGS, tenant, name },
        secrets: [],
        revision: 1,
        createdAtMs: 1,
        createdBy: 'me',
      },
    }),
  ];
  for (const put of commands)
    assert.deepEqual(
      [
        put('1', 'red', 'a'),
        put('2', 'blue', 'a'),
        put('3', 'red', 'b'),
        put('4', 'red', 'a'),
        put('1', 'red', 'c'),
      ].map(code),
      ['OK', 'OK', 'OK', 'EXISTS', 'EXISTS'],
    );
  assert.equal(code(commands[2]?.('5', 'green', 'a') ?? assert.fail()), 'NOT_FOUND');
  assert.deepEqual(
    stateStore.tenants.all().map(({ name }) => name),
    ['blue', 'red', 'red.web'],
  );
});

test("a webhook covers sub-tenants unless it names a function, and never covers another tenant's runs", () => {
  const { code, stateStore } = setUp();
  const scopes = [
    {},
    { tenant: 'red' },
    { tenant: 'red', functionName: 'sort' },
    { functionName: 'sort' },
    { functionName: 'other' },
  ];
  for (const [at, scope] of scopes.entries())
    code({ type: 'webhook-put', webhook: webhookOf(`w${at}`, scope) });
  for (const tenant of ['red', 'red.web', 'blue']) {
    const id = tenant.replace('.', '-');
    code({ type: 'run-create', spec: spec(id, { tenant, taskId: id }), assignment: assignment() });
    code(finish(id));
  }
  assert.deepEqual(
    stateStore.webhooks.all().map(({ pending }) => pending.map(({ runId }) => runId).join()),
    ['red,red-web,blue', 'red,red-web', 'red', 'red,red-web,blue', ''],
  );
});

test('versions and aliases resolve within their tenant, and a literal function name takes precedence', () => {
  const { code, stateStore } = setUp();
  const add = (id: string, name: string) =>
    code({ type: 'task-create', task: { ...TASK, id, name, tenant: 'red' } });
  const using = (id: string) =>
    stateStore.aliasesUsing(stateStore.task(id) ?? assert.fail()).map(({ name }) => name);
  const alias = (name: string, taskId: string | null, more = {}) =>
    code({
      type: 'alias-put',
      alias: aliasOf('sort', taskId, { tenant: 'red', name, ...more }),
      replaces: null,
    });
  alias('dev', null);
  assert.deepEqual([using('red'), using('blue')], [['dev'], []]);
  add('second', 'sort');
  alias('live', 'red');
  alias('next', 'red', { canary: { taskId: 'second', weight: 0.5 } });
  assert.deepEqual([using('red'), using('second')], [['live', 'next'], ['next']]);
  const resolve = (tenant: string) =>
    ['sort@1', 'sort@2', 'sort@live', 'other@1'].map((name) => stateStore.taskNamed(name, tenant)?.id);
  assert.deepEqual(resolve('blue'), ['blue', undefined, undefined, undefined]);
  assert.deepEqual(resolve('red'), ['red', 'second', 'red', undefined]);
  add('literal', 'sort@live');
  add('numbered', 'other@1');
  assert.deepEqual(resolve('red'), ['red', 'second', 'literal', 'numbered']);
});

test("an array's idempotency key and input files belong to its tenant", () => {
  const table = new ArrayTable();
  const sha256 = 'a'.repeat(64);
  const create = (id: string, tenant: string, idempotencyKey: string) => {
    const template = { maxSlowdown: null, inputs: [{ name: 'in', sha256, size: 1 }] };
    const array = arraySpec({ id, tenant, idempotencyKey, template });
    return table.apply({ type: 'array-create', array }).ok;
  };
  assert.deepEqual(
    [
      create('1', 'red', 'a'),
      create('2', 'blue', 'a'),
      create('3', 'red', 'b'),
      create('4', 'red', 'a'),
      create('1', 'red', 'c'),
    ],
    [true, true, true, false, false],
  );
  const needs = (tenant: string, digest: string) =>
    table.needsFile({ tenant, sha256: digest, size: 1, uploadedAtMs: 0 });
  assert.deepEqual(
    [needs('red', sha256), needs('green', sha256), needs('red', 'b'.repeat(64))],
    [true, false, false],
  );
});
