import assert from 'node:assert/strict';
import { test } from 'node:test';
import { labelOf } from '../../../../../node/master/functions/domain-targets.ts';
import type { Command } from '../../../../../protocols/schema/command.ts';
import { MAX_DOMAINS_PER_TENANT, MAX_GRANTS_PER_TENANT } from '../../../../../protocols/schema/domain.ts';
import { aliasOf } from '../../../../support/builders/entities.ts';
import { aRoute, aRouteSet } from '../../../../support/builders/routes.ts';
import { domainState } from './domain-fixtures.ts';
import { restoredFrom } from './fixtures.ts';

test('a grant needs feature level 5 and a tenant, and overlaps no grant of another tenant', () => {
  assert.equal(domainState(4).grant('a.test'), 'STALE');
  const { grant } = domainState();
  assert.deepEqual(
    [grant('*.b.a.test'), grant('x.b.a.test'), grant('c.test', 'nobody')],
    ['OK', 'OK', 'NOT_FOUND'],
  );
  for (const pattern of ['*.b.a.test', 'y.z.b.a.test', '*.y.b.a.test', '*.a.test', '*.test'])
    assert.equal(grant(pattern, 'acme'), 'EXISTS', pattern);
  for (const pattern of ['b.a.test', 'a.test', '*.bb.a.test'])
    assert.equal(grant(pattern, 'acme'), 'OK', pattern);
});

test('a domain needs a grant and a target of its own tenant', () => {
  const { grant, add, addTenant, run, names } = domainState();
  addTenant('acme.web');
  for (const pattern of ['*.a.test', 'b.test']) grant(pattern);
  grant('*.acme.test', 'acme');
  for (const name of ['a.test', 'xa.test', 'x.b.test', 'x.acme.test']) assert.equal(add(name), 'STALE', name);
  assert.deepEqual(
    [add('x.acme.test', 'sort', 'acme'), add('x.acme.test', 'sort', 'acme.web')],
    ['NOT_FOUND', 'STALE'],
  );
  for (const target of ['none', 'sort@live', 'routes:sort']) assert.equal(add('b.test', target), 'NOT_FOUND');
  assert.deepEqual([add('x.y.a.test'), add('b.test')], ['OK', 'OK']);
  const remove = (tenant: string) => run({ type: 'domain-delete', name: 'b.test', tenant });
  assert.deepEqual([remove('acme'), remove('default'), names()], ['NOT_FOUND', 'OK', ['x.y.a.test']]);
});

test('a grant is withdrawn only together with the domains that need it', () => {
  const { grant, add, withdraw, names } = domainState();
  for (const pattern of ['*.a.test', 'x.a.test', 'z.a.test', 'b.test']) grant(pattern);
  for (const name of ['x.a.test', 'y.a.test', 'z.a.test', 'b.test']) add(name);
  assert.deepEqual(
    [withdraw('z.a.test'), withdraw('*.a.test'), withdraw('c.test')],
    ['OK', 'IN_USE', 'NOT_FOUND'],
  );
  assert.equal(names().length, 4);
  assert.deepEqual([withdraw('*.a.test', true), names()], ['OK', ['x.a.test', 'b.test']]);
  assert.deepEqual([add('y.a.test'), grant('y.a.test', 'acme')], ['STALE', 'OK']);
});

test('a later target with the same name does not inherit the domain of a deleted one', () => {
  const key = { tenant: 'default', name: 'shop' };
  const project = (hasRoutes: boolean, replaces: string | null): Command => ({
    type: 'project-put',
    project: { ...key, revision: 'r1', functions: [], schedules: [], hasRoutes, deployedAtMs: 1 },
    replaces,
    tasks: [],
    schedules: [],
    aliases: [],
    routeSet: hasRoutes ? aRouteSet({ ...key, routes: [aRoute('GET /', { functionName: 'sort' })] }) : null,
  });
  const alias: Command = { type: 'alias-put', alias: aliasOf('sort', null), replaces: null };
  const { stateStore } = domainState();
  const task = { ...(stateStore.task('task-1') ?? assert.fail()), id: 'f', name: 'f' };
  const routes: Command = {
    type: 'routes-put',
    routeSet: aRouteSet({ ...key, routes: [aRoute('GET /', { functionName: 'sort' })] }),
  };
  const aliasKey = { tenant: 'default', functionName: 'sort', name: 'live' };
  const cases: readonly (readonly [target: string, create: Command, remove: Command, again?: Command])[] = [
    ['f', { type: 'task-create', task }, { type: 'task-delete', taskId: 'f' }],
    ['sort@live', alias, { type: 'alias-delete', key: aliasKey, revision: 'r1' }],
    ['routes:shop', routes, { type: 'routes-delete', ...key }],
    ['routes:shop', project(true, null), { type: 'project-delete', ...key }],
    ['routes:shop', project(true, null), project(false, 'r1'), project(true, 'r1')],
  ];
  for (const [target, create, remove, again = create] of cases) {
    const { run, grant, add, names } = domainState();
    const steps = [
      grant('*.test'),
      run(create),
      add('a.test', target),
      add('b.test'),
      run(remove),
      run(again),
    ];
    assert.deepEqual(
      [new Set(steps), names()],
      [new Set(['OK']), ['a.test detached', 'b.test']],
      remove.type,
    );
    assert.deepEqual([add('a.test', target), names()], ['OK', ['a.test', 'b.test']]);
  }
});

test('a domain outlives a version of its function, and is deleted with its tenant', () => {
  const { deploy, run, grant, add, names, addTenant } = domainState();
  for (const id of ['f#1', 'f#2']) deploy(id, {}, { tenant: 'acme' });
  grant('a.test', 'acme');
  add('a.test', 'f', 'acme');
  assert.deepEqual([run({ type: 'task-delete', taskId: 'f-2' }), names()], ['OK', ['a.test']]);
  run({ type: 'task-delete', taskId: 'f-1' });
  assert.deepEqual([run({ type: 'tenant-delete', name: 'acme' }), names()], ['OK', []]);
  addTenant('acme');
  deploy('f', {}, { tenant: 'acme' });
  assert.equal(add('a.test', 'f', 'acme'), 'STALE');
});

test('domains and grants survive a snapshot, which replaces the earlier ones', () => {
  const { stateStore, grant, add, deploy, run } = domainState();
  grant('*.test');
  deploy('f');
  add('a.test');
  add('b.test', 'f');
  run({ type: 'task-delete', taskId: 'f' });
  const copy = domainState();
  copy.grant('old.example');
  copy.add('old.example');
  restoredFrom(stateStore.snapshot(), copy.stateStore);
  assert.deepEqual(copy.names(), ['a.test', 'b.test detached']);
  assert.equal(copy.stateStore.fingerprint(), stateStore.fingerprint());
  assert.deepEqual(copy.stateStore.domains.grants(), stateStore.domains.grants());
});

test('each tenant has a limited number of domains and grants', () => {
  const { grant, add, deploy } = domainState();
  for (let index = 0; index < MAX_GRANTS_PER_TENANT; index++) assert.equal(grant(`*.g${index}`), 'OK');
  assert.deepEqual([grant('*.more'), grant('*.g0'), grant('*.more', 'acme')], ['FULL', 'OK', 'OK']);
  for (let index = 0; index < MAX_DOMAINS_PER_TENANT; index++) assert.equal(add(`d${index}.g0`), 'OK');
  deploy('f', {}, { tenant: 'acme' });
  assert.deepEqual([add('more.g0'), add('d0.g0'), add('a.more', 'f', 'acme')], ['FULL', 'OK', 'OK']);
});

test("a cookie may carry the parents that a grant covers, unless they reach another tenant's name", () => {
  const { stateStore, grant, add, withdraw } = domainState();
  const allowed = () => stateStore.domains.cookieDomainsOf(stateStore.domains.all()[0] ?? assert.fail());
  grant('x.b.a.test');
  add('x.b.a.test');
  assert.deepEqual(allowed(), ['x.b.a.test']);
  grant('y.x.b.a.test', 'acme');
  assert.deepEqual(allowed(), []);
  withdraw('y.x.b.a.test');
  grant('a.test');
  assert.deepEqual(allowed(), ['x.b.a.test', 'a.test']);
  grant('*.b.a.test');
  assert.deepEqual(allowed(), ['x.b.a.test', 'b.a.test', 'a.test']);
  grant('*.c.a.test', 'acme');
  assert.deepEqual(allowed(), ['x.b.a.test', 'b.a.test']);
  grant('b.a.test', 'acme');
  assert.deepEqual(allowed(), ['x.b.a.test']);
  withdraw('b.a.test');
  assert.deepEqual(allowed(), ['x.b.a.test', 'b.a.test']);
});

test("a target resolves to its own URL's label, and never to a label that something else has taken", () => {
  const { stateStore, deploy, run, putRoutes } = domainState();
  const label = (alias: string | null = null) =>
    labelOf(stateStore, { tenant: 'default', target: { type: 'function', name: 'f', alias } });
  const configure = (functionName: string, name: string) => {
    const url = { label: name, authType: 'AWS_IAM', createdAtMs: 1, updatedAtMs: 1 } as const;
    const resource = { tenant: 'default', functionName, alias: null, tags: [], statements: [], url };
    assert.equal(run({ type: 'lambda-resource-put', resource, revision: 'r2' }), 'OK');
  };
  deploy('f#1', { url: 'token' });
  run({ type: 'alias-put', alias: aliasOf('f', 'f-1', { name: 'Live' }), replaces: null });
  run({ type: 'alias-put', alias: aliasOf('f', 'f-1', { name: 'shut', url: 'none' }), replaces: null });
  assert.deepEqual([label(), label('Live'), label('shut'), label('none')], ['f', 'f--live', null, null]);
  for (const [taker, settings] of [
    ['f--live', { url: 'public' }],
    ['f@Live', { url: 'public' }],
  ] as const) {
    assert.deepEqual([deploy(taker, settings, { id: 'taker' }), label('Live')], ['OK', null], taker);
    run({ type: 'task-delete', taskId: 'taker' });
  }
  assert.deepEqual([label('Live'), putRoutes('f--live'), label('Live')], ['f--live', 'OK', null]);
  configure('sort', 'f');
  assert.equal(label(), null);
  configure('sort', 'sort');
  assert.deepEqual([label(), deploy('f#2'), label()], ['f', 'OK', null]);
  configure('f', 'other');
  assert.equal(label(), 'other');
});
