import assert from 'node:assert/strict';
import { test } from 'node:test';
import { accessChangeOf, openedBy } from '../../../../../node/master/functions/public-ways.ts';
import type { Alias } from '../../../../../protocols/schema/alias.ts';
import type { Command } from '../../../../../protocols/schema/command.ts';
import type { DomainTarget } from '../../../../../protocols/schema/domain.ts';
import type { Route } from '../../../../../protocols/schema/route-set.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { aliasOf } from '../../../../support/builders/entities.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { stateAtLevel } from '../../cluster/state/fixtures.ts';

const create = (id: string, settings: Task['settings'] = {}, more: Partial<Task> = {}): Command => ({
  type: 'task-create',
  task: { ...handlerTask('shop'), id, settings, ...more },
});
const alias = (taskId: string | null, changes: Partial<Alias> = {}): Command => ({
  type: 'alias-put',
  alias: aliasOf('shop', taskId, changes),
  replaces: null,
});
const routes = (...changes: Partial<Route>[]): Command => ({
  type: 'routes-put',
  routeSet: {
    tenant: 'default',
    name: 'web',
    updatedAtMs: 1,
    routes: changes.map((each) => ({
      method: 'GET',
      path: '/',
      functionName: 'shop',
      payload: '2.0',
      access: 'public',
      ...each,
    })),
  },
});
const domain = (target: DomainTarget): Command => ({
  type: 'domain-put',
  domain: { name: 'example.com', tenant: 'default', target, updatedAtMs: 1 },
});
const lambdaUrl = (name: string | null, authType: 'NONE' | 'AWS_IAM' = 'NONE'): Command => ({
  type: 'lambda-resource-put',
  revision: 'r2',
  resource: {
    tenant: 'default',
    functionName: 'shop',
    alias: name,
    tags: [],
    url: { label: 'label', authType, createdAtMs: 1, updatedAtMs: 1 },
    statements: [{ id: 'anyone', action: 'lambda:InvokeFunctionUrl' }],
  },
});
const remove = (taskId: string): Command => ({ type: 'task-delete', taskId });
const PUBLIC = { url: 'public' } as const;

/** Applies all commands but the last, and returns what the last one opens. */
function opened(...commands: Command[]): string[] {
  const { stateStore, apply } = stateAtLevel(10);
  for (const command of commands.slice(0, -1)) assert.ok(apply(command).ok, command.type);
  const change = accessChangeOf(commands.at(-1) ?? assert.fail(), stateStore);
  return change ? openedBy(change, stateStore).map(({ title, task }) => `${task.id}: ${title}`) : [];
}

test("a function's URL leads to the newest version, or to its alias's versions", () => {
  assert.deepEqual(opened(create('a', PUBLIC)), ['a: the URL of shop']);
  assert.deepEqual(opened(create('a', { url: 'token' })), []);
  assert.deepEqual(opened(create('a', PUBLIC, { staged: true })), []);
  const following = create('b', { ...PUBLIC, urlAlias: 'live' });
  assert.deepEqual(opened(create('a'), alias('a'), following), ['a: the URL of shop']);
  assert.deepEqual(opened(create('a'), following, alias('a')), ['a: the URL of shop']);
});

test("an alias's URL has its own access or its main version's, and leads to a canary with a share", () => {
  const versions = [create('a', PUBLIC), create('b')];
  assert.deepEqual(opened(...versions, alias('a')), ['a: the URL of shop@live']);
  assert.deepEqual(opened(...versions, alias('a', { url: 'token' })), []);
  assert.deepEqual(opened(...versions, alias('b')), []);
  const canary = (weight: number) => alias('a', { canary: { taskId: 'b', weight } });
  assert.deepEqual(opened(...versions, alias('a'), canary(0)), []);
  assert.deepEqual(opened(...versions, canary(0), canary(0.1)), ['b: the URL of shop@live']);
  assert.deepEqual(opened(...versions, alias(null, PUBLIC), create('c')), ['c: the URL of shop@live']);
});

test("a public route leads to what its name resolves to, and only in the route's tenant", () => {
  const versions = [create('a'), create('b'), alias('a')];
  const targets = { shop: 'b', 'shop@1': 'a', 'shop@live': 'a' };
  for (const [functionName, id] of Object.entries(targets))
    assert.deepEqual(opened(...versions, routes({ functionName })), [`${id}: the route GET / of web`]);
  assert.deepEqual(opened(...versions, routes({ access: 'token', authorizer: 'staff' })), []);
  assert.deepEqual(opened(...versions, routes({}), create('c')), ['c: the route GET / of web']);
  assert.deepEqual(opened(...versions, routes({}), create('c', {}, { tenant: 'acme' })), []);
  assert.deepEqual(opened(...versions, routes({ functionName: 'shop@2' }), create('c')), []);
});

test('a version that takes over a number takes over its routes', () => {
  const pinned = routes({ functionName: 'shop@2' });
  const expected = ['c: the route GET / of web'];
  assert.deepEqual(opened(create('a'), create('b'), pinned, remove('b'), create('c')), expected);
  const lambda = { state: 'unpublished', role: 'role', description: '', variables: [] } as const;
  const versions = [create('a'), create('b', {}, { lambda })];
  assert.deepEqual(opened(...versions, pinned, create('c', {}, { lambda })), expected);
  assert.deepEqual(opened(...versions, pinned, create('c')), []);
});

test('only the deletion of the newest version opens anything', () => {
  const versions = [create('a', PUBLIC), create('b')];
  assert.deepEqual(opened(...versions, remove('b')), ['a: the URL of shop']);
  assert.deepEqual(opened(...versions, remove('a')), []);
  assert.deepEqual(opened(create('a', PUBLIC), remove('a')), []);
});

test("a URL of Lambda's API is public unless it or the function demands a token", () => {
  assert.deepEqual(opened(create('a'), lambdaUrl(null)), ['a: the URL of shop']);
  assert.deepEqual(opened(create('a'), lambdaUrl(null), create('b')), ['b: the URL of shop']);
  assert.deepEqual(opened(create('a'), lambdaUrl(null), create('b', { url: 'token' })), []);
  assert.deepEqual(opened(create('a'), alias('a'), lambdaUrl('live')), ['a: the URL of shop@live']);
  for (const name of [null, 'live'])
    assert.deepEqual(opened(create('a'), alias('a'), lambdaUrl(name, 'AWS_IAM')), []);
});

test('a way that is open blocks no other change, but a further route or a domain is a new way', () => {
  const site = [create('a', PUBLIC), routes({})];
  assert.deepEqual(opened(...site, routes({}, { path: '/staff', access: 'token' })), []);
  assert.deepEqual(opened(...site, routes({}, { path: '/more' })), ['a: the route GET /more of web']);
  const own = domain({ type: 'function', name: 'shop', alias: null });
  assert.deepEqual(opened(...site, own), ['a: the URL of shop']);
  assert.deepEqual(opened(...site, domain({ type: 'routes', name: 'web' })), ['a: the route GET / of web']);
});

test('a deploy that changes nothing is judged like a new one', () => {
  assert.deepEqual(opened(create('a', PUBLIC), create('a', PUBLIC)), ['a: the URL of shop']);
});
