import assert from 'node:assert/strict';
import { test } from 'node:test';
import { failureToError } from '../../../../../node/calls/http/errors.ts';
import { CLUSTER_LIMITS } from '../../../../../node/master/access/cluster-limits.ts';
import { RouteService } from '../../../../../node/master/functions/route-service.ts';
import type { ProjectRequest } from '../../../../../node/master/projects/types.ts';
import type { Command } from '../../../../../protocols/schema/command.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { MAX_PROJECTS_PER_TENANT } from '../../../../../protocols/schema/project.ts';
import { MAX_ROUTE_SETS_PER_TENANT } from '../../../../../protocols/schema/route-set.ts';
import { aliasOf, scheduleOf } from '../../../../support/builders/entities.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { aRoute, aRouteSet } from '../../../../support/builders/routes.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { SQS, settingsOf } from '../../calls/sources/fixtures.ts';
import { allowAll, OWNER, ROUTE, requestOf, setUp, TICK } from './fixtures.ts';

test('a project deployment commits versions, aliases, schedules and routes in one log entry, and removes omitted ones', async () => {
  const { stateStore, deploy, live, proposed } = setUp();
  assert.equal(await deploy('1'), 'ok');
  assert.deepEqual(
    proposed.map(({ type }) => type),
    ['project-put'],
  );
  assert.deepEqual(live(), ['a-1', 'b-1', 'a-1']);
  assert.deepEqual(stateStore.routeSets.named(OWNER)?.routes, [ROUTE]);
  assert.equal(stateStore.schedules.all().length, 1);
  assert.equal(await deploy('2', { schedules: [], http: null }), 'ok');
  assert.deepEqual(
    [live(), stateStore.routeSets.all(), stateStore.schedules.all()],
    [['a-2', 'b-2', 'a-2'], [], []],
  );
});

test("redeploying a project keeps an unchanged schedule's id and paused state, and updates a changed schedule", async () => {
  const { stateStore, apply, deploy } = setUp();
  await deploy('1');
  const stored = () => stateStore.schedules.named('tick', 'default');
  const id = stored()?.schedule.id ?? '';
  apply({ type: 'schedule-pause', id, paused: true, atMs: 1 });
  await deploy('2');
  assert.deepEqual([stored()?.schedule.id, stored()?.paused], [id, true]);
  await deploy('2', { schedules: [{ ...TICK, cron: '@daily' }] });
  assert.deepEqual([stored()?.schedule.cron, stored()?.paused], ['@daily', false]);
  await deploy('2', { schedules: [{ ...TICK, cron: '@daily', paused: true }] });
  assert.deepEqual([stateStore.schedules.all().length, stored()?.paused], [1, true]);
});

test('a change to any one setting of a schedule is deployed', async () => {
  for (const change of [{ timezone: 'Europe/Berlin' }, { functionName: 'a' }, { parameters: '{"n":1}' }]) {
    const { stateStore, deploy } = setUp();
    await deploy('1');
    assert.equal(await deploy('1', { schedules: [{ ...TICK, ...change }] }), 'ok');
    assert.partialDeepStrictEqual(stateStore.schedules.named('tick', 'default')?.schedule, change);
  }
});

test("redeploying an unchanged project ends an alias's canary release", async () => {
  const { stateStore, apply, deploy } = setUp();
  await deploy('1');
  await deploy('2');
  const replaces = stateStore.aliases.all()[0]?.revision ?? null;
  const alias = aliasOf('a', 'a-2', { canary: { taskId: 'a-1', weight: 0.5 } });
  assert.ok(apply({ type: 'alias-put', alias, replaces }).ok);
  assert.equal(await deploy('2'), 'ok');
  const [after] = stateStore.aliases.all();
  assert.deepEqual([after?.taskId, after?.canary], ['a-2', undefined]);
});

test("a project deployment that moves an alias ends the alias's canary release and keeps its URL setting", async () => {
  const { stateStore, apply, deploy } = setUp();
  await deploy('1');
  const [before] = stateStore.aliases.all();
  await deploy('1');
  assert.deepEqual(stateStore.aliases.all(), [before]);
  const alias = aliasOf('a', 'a-1', { url: 'none', canary: { taskId: 'a-1', weight: 0.5 } });
  apply({ type: 'alias-put', alias, replaces: before?.revision ?? null });
  await deploy('2');
  const [after] = stateStore.aliases.all();
  assert.deepEqual([after?.taskId, after?.canary, after?.url], ['a-2', undefined, 'none']);
});

test("if one function fails to deploy, the project's other functions are discarded without a commit", async () => {
  const { deploy, proposed, disposed } = setUp();
  assert.equal(await deploy('broken'), 'UNPROCESSABLE');
  assert.deepEqual([proposed, disposed], [[], ['a-broken']]);
});

test('the error of a failed project names the function in a field', async () => {
  const failed = await setUp().service.deploy(requestOf('broken'));
  assert.equal(failed.ok || failureToError(failed.error).toJSON().function_name, 'b');
});

test('a project deployment that conflicts with a concurrent change has no effect', async () => {
  const rivals: Command[] = [
    { type: 'schedule-put', schedule: scheduleOf('other') },
    { type: 'project-delete', ...OWNER },
    { type: 'task-create', task: { ...handlerTask('shop'), settings: { url: 'public' } } },
  ];
  for (const rival of rivals) {
    const { stateStore, deploy, live, race } = setUp();
    await deploy('1');
    race.push(rival);
    assert.equal(await deploy('2', { schedules: [{ ...TICK, name: 'other' }] }), 'CONFLICT', rival.type);
    assert.deepEqual(live(), ['a-1', 'b-1', 'a-1']);
    assert.equal(stateStore.schedules.named('other', 'default')?.schedule.createdBy === 'ann', false);
  }
});

test('a project deployment fails if one of its unchanged functions is replaced concurrently', async () => {
  const { deploy, race } = setUp();
  await deploy('1');
  race.push({ type: 'task-create', task: handlerTask('b') });
  assert.equal(await deploy('1'), 'CONFLICT');
});

test('a project cannot take over objects that it does not own, and refers only to its own functions', async () => {
  const { apply, deploy, service } = setUp();
  await deploy('1', { http: null, schedules: [] });
  assert.equal(await deploy('1', { name: 'copy' }), 'CONFLICT');
  assert.equal(await deploy('1', { schedules: [{ ...TICK, functionName: 'b@live' }] }), 'BAD_REQUEST');
  assert.equal(await deploy('1', { schedules: [TICK, TICK] }), 'BAD_REQUEST');
  assert.equal(await deploy('1', { schedules: [{ ...TICK, cron: 'often' }] }), 'BAD_REQUEST');
  apply({ type: 'routes-put', routeSet: { ...OWNER, routes: [ROUTE], updatedAtMs: 0 } });
  assert.equal(await deploy('1'), 'CONFLICT');
  await service.delete(OWNER, allowAll);
  assert.equal(await deploy('1', { name: 'copy' }), 'ok');
  assert.equal(await setUp(3).deploy('1'), 'CONFLICT');
});

test('a project deployment does not change aliases if the change cannot be audited', async () => {
  const { deploy, proposed } = setUp();
  assert.equal(
    await deploy('1', { authorize: async () => fail({ code: 'UNAVAILABLE', message: 'busy' }) }),
    'UNAVAILABLE',
  );
  assert.deepEqual(proposed, []);
});

const setOf = (name: string) => aRouteSet({ name, routes: [aRoute('GET /', { functionName: 'c' })] });

test("a project's alias and a route set cannot have the same host name", async () => {
  const { apply, deploy } = setUp();
  assert.equal(await deploy('1', { name: 'a--live' }), 'BAD_REQUEST');
  apply({ type: 'task-create', task: handlerTask('c') });
  assert.ok(apply({ type: 'routes-put', routeSet: setOf('a--live') }).ok);
  assert.equal(await deploy('1'), 'CONFLICT');
});

test('a tenant at its limit of route sets or projects cannot add more, but can replace existing ones', async () => {
  const { apply, deploy } = setUp();
  apply({ type: 'task-create', task: handlerTask('c') });
  const put = (name: string) => apply({ type: 'routes-put', routeSet: setOf(name) }).ok;
  for (let index = 0; index < MAX_ROUTE_SETS_PER_TENANT; index++) assert.ok(put(`set${index}`));
  assert.deepEqual([put('more'), put('set0'), await deploy('1')], [false, true, 'CONFLICT']);
  const bare = (name: string, release = '1') => {
    const functions = [{ name, alias: null, sha256: '', fileName: release, config: {}, secrets: [] }];
    return deploy(release, { name, functions, schedules: [], http: null });
  };
  for (let index = 0; index < MAX_PROJECTS_PER_TENANT; index++) assert.equal(await bare(`p${index}`), 'ok');
  assert.deepEqual([await bare('more'), await bare('p0', '2')], ['CONFLICT', 'ok']);
});

test('a project stores its stage variables', async () => {
  const request = requestOf('1', { http: { routes: [ROUTE], stageVariables: { a: 'b' } } });
  const { service, stateStore } = setUp(5);
  assert.equal((await service.deploy(request)).ok, true);
  assert.deepEqual(stateStore.routeSets.named(OWNER)?.stageVariables, { a: 'b' });
});

function withRoutes(level: number) {
  const { service, stateStore, apply } = setUp(level);
  const routes = new RouteService({
    stateStore,
    clock: new FakeClock(),
    propose: async (command) => succeed(apply(command)),
  });
  return { service, stateStore, routes };
}

test('a project cannot route to a plain program, or take over a route set that was made by hand', async () => {
  const { service, apply } = setUp();
  const outcomeOf = async (request: ProjectRequest) => {
    const answer = await service.deploy(request);
    return answer.ok ? 'ok' : answer.error.code;
  };
  const other = { ...ROUTE, path: '/b', functionName: 'b' };
  assert.equal(await outcomeOf(requestOf('program', { http: { routes: [other, ROUTE] } })), 'BAD_REQUEST');
  assert.equal(await outcomeOf(requestOf('1', { http: null })), 'ok');
  apply({ type: 'routes-put', routeSet: aRouteSet({ ...OWNER, routes: [{ ...ROUTE, functionName: 'b' }] }) });
  assert.equal(await outcomeOf(requestOf('1')), 'CONFLICT');
  assert.equal(await outcomeOf(requestOf('program', { http: null })), 'ok');
});

test('a function that leaves a project is named in a warning, with its URL if it has one', async () => {
  const { service } = setUp();
  const [a, b] = requestOf('1').functions;
  assert.ok(a && b);
  await service.deploy(requestOf('1', { functions: [a, b, { ...b, name: 'c', config: { url: 'public' } }] }));
  const answer = await service.deploy(requestOf('1', { functions: [a], schedules: [] }));
  assert.deepEqual(answer.ok && answer.value.warnings.map((text) => [text[0], text.includes('public')]), [
    ['b', false],
    ['c', true],
  ]);
  assert.deepEqual(
    [(await service.delete(OWNER, allowAll)).ok, (await service.delete(OWNER, allowAll)).ok],
    [true, false],
  );
});

test('authorizers need a function that exists', async () => {
  const httpOf = (functionName: string) => ({
    routes: [{ ...ROUTE, access: 'token', authorizer: 'own' } as const],
    authorizers: [{ name: 'own', type: 'token', functionName } as const],
  });
  const results = async (level: number, functionName: string) => {
    const { service, stateStore, routes } = withRoutes(level);
    await service.deploy(requestOf('1'));
    const http = httpOf(functionName);
    const answers = [await service.deploy(requestOf('2', { http })), await routes.put({ ...OWNER, ...http })];
    return [...answers.map(({ ok }) => ok), stateStore.routeSets.named(OWNER)?.authorizers?.length];
  };
  assert.deepEqual(await results(5, 'absent'), [false, false, undefined]);
  assert.deepEqual(await results(5, 'b'), [true, true, 1]);
});

test("a project owns its event sources, and an operator's pause outlasts a redeploy", async () => {
  const { stateStore, apply, deploy, service } = setUp();
  const wanted = (batch_size: number, paused = false) => ({
    eventSources: [{ settings: settingsOf({ sqs: SQS, batch_size }, { functionName: 'b' }), paused }],
  });
  const stored = () =>
    stateStore.eventSources
      .all()
      .map(({ revision, paused, settings }) => [revision, paused, settings.batchSize]);
  const first = await service.deploy(requestOf('1', wanted(1)));
  assert.deepEqual(first.ok && first.value.warnings, ['trigger jobs: it is down']);
  const [source = assert.fail()] = stateStore.eventSources.all();
  apply({ type: 'event-source-put', source: { ...source, paused: true, revision: 2 }, replaces: 1 });
  const states = [];
  for (const changes of [wanted(1), wanted(2), wanted(2, true), wanted(2), {}, wanted(1)]) {
    assert.equal(await deploy('2', changes), 'ok');
    states.push(stored()[0]);
  }
  assert.deepEqual(states, [
    [2, true, 1],
    [3, true, 2],
    [4, true, 2],
    [5, false, 2],
    undefined,
    [1, false, 1],
  ]);
  await service.delete(OWNER, allowAll);
  assert.deepEqual(stored(), []);
  apply({ type: 'event-source-put', source: { ...source, project: null }, replaces: null });
  assert.equal(await deploy('3', wanted(1)), 'CONFLICT');
});

test('deleting a project removes its routes and schedules, but no route set that it does not own', async () => {
  for (const http of [{ routes: [ROUTE] }, null]) {
    const { stateStore, apply, service, deploy, live } = setUp();
    await deploy('1', { http });
    if (http === null) {
      assert.ok(apply({ type: 'routes-put', routeSet: { ...OWNER, routes: [ROUTE], updatedAtMs: 0 } }).ok);
      assert.equal(await deploy('1', { http }), 'ok');
    }
    assert.partialDeepStrictEqual(await service.delete(OWNER, allowAll), {
      value: {
        functions: [
          { name: 'a', version: 1 },
          { name: 'b', version: 1 },
        ],
        schedules: ['tick'],
      },
    });
    const left = [stateStore.projects, stateStore.schedules, stateStore.routeSets].map(
      (table) => table.all().length,
    );
    assert.deepEqual(
      [left, live()],
      [
        [0, 0, Number(http === null)],
        ['a-1', 'b-1', 'a-1'],
      ],
    );
    assert.partialDeepStrictEqual(await service.delete(OWNER, allowAll), { error: { code: 'NOT_FOUND' } });
    assert.partialDeepStrictEqual(apply({ type: 'project-delete', ...OWNER }), { code: 'NOT_FOUND' });
  }
});

test("a project's schedule belongs to its tenant, and cannot replace one that was made by hand", async () => {
  const { stateStore, apply, deploy, proposed } = setUp();
  await deploy('1');
  const { schedule } = stateStore.schedules.named('tick', 'default') ?? assert.fail();
  assert.deepEqual([schedule.tenantScoped, 'tenant' in schedule], [true, false]);
  apply({ type: 'schedule-put', schedule: scheduleOf('manual') });
  assert.equal(await deploy('1', { schedules: [TICK, { ...TICK, name: 'manual' }] }), 'CONFLICT');
  assert.equal(await deploy('1', { http: { routes: [ROUTE, ROUTE] } }), 'BAD_REQUEST');
  assert.equal(await deploy('1', { http: { routes: [{ ...ROUTE, functionName: 'c' }] } }), 'BAD_REQUEST');
  assert.equal(proposed.length, 1);
});

test('a project fails if its entry is too large, or the cluster has no room for its schedules', async () => {
  const { deploy, said, proposed } = setUp();
  const many = (count: number, more = {}) =>
    Array.from({ length: count }, (_, at) => ({ ...TICK, name: `s${at}`, ...more }));
  assert.equal(
    await deploy('1', { schedules: many(20, { parameters: `"${'x'.repeat(60_000)}"` }) }),
    'TOO_LARGE',
  );
  const parameters = `"${'x'.repeat(15_000)}"`;
  assert.match(await said('1', { schedules: many(70, { parameters }) }), /exceed 1 MB; split the project/);
  assert.equal(await deploy('1', { schedules: many(CLUSTER_LIMITS.schedules + 1) }), 'CONFLICT');
  assert.deepEqual(proposed, []);
});

test("another project may take a function's name once all its versions are deleted", async () => {
  const { apply, deploy } = setUp();
  const bare = { http: null, schedules: [], functions: requestOf('1').functions.slice(1) };
  await deploy('1', bare);
  assert.equal(await deploy('1', { ...bare, name: 'copy' }), 'CONFLICT');
  assert.ok(apply({ type: 'task-delete', taskId: 'b-1' }).ok);
  assert.equal(await deploy('1', { ...bare, name: 'copy' }), 'ok');
});

for (const [kind, batchSize] of [
  ['keeps', 10],
  ['changes', 5],
] as const)
  test(`a deploy that ${kind} a trigger does not undo a pause that commits just before it`, async () => {
    const { deploy, race, stateStore } = setUp(5);
    const sized = (batch_size: number) => ({
      eventSources: [
        { settings: settingsOf({ sqs: SQS, batch_size }, { functionName: 'b' }), paused: false },
      ],
    });
    await deploy('1', sized(10));
    const [source = assert.fail()] = stateStore.eventSources.all();
    race.push({ type: 'event-source-put', source: { ...source, paused: true, revision: 2 }, replaces: 1 });
    assert.deepEqual(
      [await deploy('2', sized(batchSize)), await deploy('2', sized(batchSize))],
      ['CONFLICT', 'ok'],
    );
    assert.partialDeepStrictEqual(stateStore.eventSources.all(), [{ paused: true, settings: { batchSize } }]);
  });

test("a deploy does not undo a change of an alias's access that commits just before it", async () => {
  const { deploy, race, stateStore } = setUp(5);
  await deploy('1');
  const alias = stateStore.aliases.get(aliasOf('a', null)) ?? assert.fail();
  race.push({
    type: 'alias-put',
    alias: { ...alias, url: 'token', revision: 'own' },
    replaces: alias.revision,
  });
  assert.deepEqual([await deploy('2'), await deploy('2')], ['CONFLICT', 'ok']);
  assert.partialDeepStrictEqual(stateStore.aliases.get(alias), { url: 'token', taskId: 'a-2' });
});

test('a deploy names the routes and URLs that it removes or opens, and a repeated one names none', async () => {
  const { service } = setUp();
  const warnings = async (release: string, changes?: Partial<ProjectRequest>) => {
    const answer = await service.deploy(requestOf(release, changes));
    assert.ok(answer.ok);
    return answer.value.warnings.join('\n');
  };
  assert.deepEqual([await warnings('1'), await warnings('1')], ['', '']);
  const functions = requestOf('2').functions.map((each) => ({ ...each, config: { url: 'public' as const } }));
  assert.match(await warnings('2', { functions, http: null }), /GET \/ was removed\n.*URL of a.*public/);
  assert.match(await warnings('3'), /GET \/ is public\n.*URL of a was removed/);
});

test('a deploy that loses a race says to try again', async () => {
  const { service, deploy, race } = setUp();
  await deploy('1');
  race.push({ type: 'project-delete', ...OWNER });
  const answer = await service.deploy(requestOf('2'));
  assert.match(answer.ok ? '' : answer.error.message, /try again/);
});
