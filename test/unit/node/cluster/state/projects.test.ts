/** What the state machine itself refuses, if another entry commits after the master's checks. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { CommandOf } from '../../../../../node/cluster/state/apply/handler.ts';
import { MAX_ALIASES_PER_FUNCTION } from '../../../../../protocols/schema/alias.ts';
import type { EventSource } from '../../../../../protocols/schema/event-source.ts';
import { MAX_PROJECTS_PER_TENANT, type Project } from '../../../../../protocols/schema/project.ts';
import { aliasOf, scheduleOf } from '../../../../support/builders/entities.ts';
import { aRoute, aRouteSet } from '../../../../support/builders/routes.ts';
import { aSource, SQS, settingsOf } from '../../calls/sources/fixtures.ts';
import { domainState } from './domain-fixtures.ts';
import { restoredFrom, TASK } from './fixtures.ts';

const sourceOf = (id: string, tenant = 'default', name = id, project = 'shop') =>
  aSource({
    id,
    settings: settingsOf({ sqs: SQS }, { tenant, name }),
    project: { name: project, paused: false },
  });
const routesTo = (...names: string[]) =>
  aRouteSet({ routes: names.map((functionName, at) => aRoute(`GET /${at}`, { functionName })) });

function setUp(level?: number) {
  const state = domainState(level);
  const { run, stateStore } = state;
  function put(more: Partial<CommandOf<'project-put'>> = {}, changes: Partial<Project> = {}) {
    const schedules = (more.schedules ?? []).map(({ id }) => ({ id, paused: false }));
    const project = {
      tenant: 'default',
      name: 'shop',
      revision: 'r',
      functions: [],
      schedules,
      hasRoutes: Boolean(more.routeSet),
      deployedAtMs: 1,
      ...changes,
    };
    const replaces = stateStore.projects.named(project)?.revision ?? null;
    return run({
      type: 'project-put',
      project,
      replaces,
      tasks: [],
      schedules: [],
      aliases: [],
      routeSet: null,
      ...more,
    });
  }
  const putSource = (source: EventSource, replaces: number | null = null) =>
    run({ type: 'event-source-put', source, replaces });
  return { ...state, put, putSource, sources: () => stateStore.eventSources.all().map(({ id }) => id) };
}

test('a new event source needs a function and a free name in its own tenant, and outlives that function', () => {
  const { deploy, putSource, run } = setUp();
  deploy('work');
  assert.deepEqual(
    [sourceOf('a'), sourceOf('b'), sourceOf('c', 'default', 'a'), sourceOf('d', 'acme', 'a')].map((each) =>
      putSource(each),
    ),
    ['OK', 'OK', 'EXISTS', 'NOT_FOUND'],
  );
  deploy('work#acme', {}, { tenant: 'acme' });
  assert.equal(putSource(sourceOf('d', 'acme', 'a')), 'OK');
  assert.equal(run({ type: 'task-delete', taskId: 'work' }), 'OK');
  assert.deepEqual([putSource(sourceOf('a'), 2), putSource(sourceOf('a'), 1)], ['STALE', 'OK']);
});

test('a project replaces and deletes only its own event sources', () => {
  const { put, run, sources } = setUp();
  put({ eventSources: [sourceOf('a'), sourceOf('b')] });
  put({ eventSources: [sourceOf('of-acme', 'acme', 'a')] }, { tenant: 'acme' });
  put({ eventSources: [sourceOf('of-blog', 'default', 'c', 'blog')] }, { name: 'blog' });
  assert.equal(put({ eventSources: [sourceOf('b'), sourceOf('c')] }), 'EXISTS');
  assert.equal(put({ eventSources: [sourceOf('b'), sourceOf('d')] }), 'OK');
  assert.deepEqual(sources(), ['b', 'of-acme', 'of-blog', 'd']);
  run({ type: 'project-delete', tenant: 'default', name: 'shop' });
  assert.deepEqual(sources(), ['of-acme', 'of-blog']);
  assert.equal(setUp(4).put({ eventSources: [sourceOf('a')] }), 'STALE');
});

test("a project needs its unchanged functions at their versions, and its schedules' names, in its own tenant", () => {
  const { put, deploy, run } = setUp();
  const tasks = ['a', 'b'].map((name) => ({ ...TASK, id: name, name }));
  const functions = [...tasks, TASK].map(({ name, id }) => ({ name, taskId: id }));
  assert.deepEqual(
    [put({ tasks }, { functions }), put({}, { functions }), put({}, { functions, tenant: 'acme' })],
    ['OK', 'OK', 'STALE'],
  );
  deploy('sort#2');
  assert.equal(put({ tasks: [{ ...TASK, id: 'c', name: 'c' }] }, { functions }), 'STALE');
  run({ type: 'schedule-put', schedule: scheduleOf('tick') });
  const ticking = (id: string, tenant: string) =>
    put({ schedules: [scheduleOf('tick', { id, tenant, tenantScoped: true })] }, { tenant });
  assert.deepEqual(
    [ticking('1', 'default'), ticking('2', 'acme'), ticking('3', 'acme')],
    ['EXISTS', 'OK', 'OK'],
  );
});

test("a project's routes may call the functions that it adds, and its domain is detached with them", () => {
  const { put, grant, add, names, putRoutes } = setUp();
  const tasks = [{ ...TASK, id: 'new', name: 'new' }];
  assert.equal(put({ tasks, routeSet: routesTo('new', 'none') }), 'NOT_FOUND');
  assert.equal(put({ tasks, routeSet: routesTo('new@live', 'sort') }), 'OK');
  grant('a.test');
  add('a.test', 'routes:shop');
  put();
  assert.deepEqual(names(), ['a.test detached']);
  putRoutes('shop');
  assert.equal(put({ routeSet: routesTo('sort') }), 'EXISTS');
});

test('a project is refused whole at the limit of aliases or of projects', () => {
  const { put, stateStore } = setUp();
  const aliases = Array.from({ length: MAX_ALIASES_PER_FUNCTION + 1 }, (_, at) =>
    aliasOf('sort', TASK.id, { name: `a${at}` }),
  );
  assert.equal(put({ aliases: aliases.slice(1) }), 'OK');
  assert.equal(put({ aliases: aliases.slice(0, 2), tasks: [{ ...TASK, id: 'new' }] }), 'FULL');
  assert.equal(stateStore.task('new'), undefined);
  for (let count = 1; count < MAX_PROJECTS_PER_TENANT; count++) put({}, { name: `p${count}` });
  assert.deepEqual([put({}, { name: 'more' }), put()], ['FULL', 'OK']);
});

test('a project needs feature level 4, and versions that do not exist yet', () => {
  assert.deepEqual([setUp(3).put(), setUp().put({ tasks: [TASK] })], ['STALE', 'EXISTS']);
});

test('deleting a project detaches the domain of its routes', () => {
  const { put, grant, add, names, run } = setUp();
  put({ routeSet: routesTo('sort') });
  grant('a.test');
  add('a.test', 'routes:shop');
  run({ type: 'project-delete', tenant: 'default', name: 'shop' });
  assert.deepEqual(names(), ['a.test detached']);
});

test('a snapshot restores projects', () => {
  const { put, stateStore } = setUp();
  put();
  const copy = setUp();
  restoredFrom(stateStore.snapshot(), copy.stateStore);
  assert.partialDeepStrictEqual(copy.stateStore.projects.all(), [{ name: 'shop', revision: 'r' }]);
});
