/** What a project's deployment checks, and what it tells the user. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CLUSTER_LIMITS } from '../../../../../node/master/access/cluster-limits.ts';
import { checkProject } from '../../../../../node/master/projects/check-project.ts';
import type { ProjectRequest } from '../../../../../node/master/projects/types.ts';
import { MAX_ALIASES_PER_FUNCTION } from '../../../../../protocols/schema/alias.ts';
import type { Command } from '../../../../../protocols/schema/command.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { MAX_PROJECTS_PER_TENANT } from '../../../../../protocols/schema/project.ts';
import { MAX_ROUTE_SETS_PER_TENANT } from '../../../../../protocols/schema/route-set.ts';
import { aliasOf, scheduleOf } from '../../../../support/builders/entities.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { aRoute, aRouteSet } from '../../../../support/builders/routes.ts';
import { putTenant } from '../../../../support/builders/tenants.ts';
import { settled } from '../../../../support/fake-clock.ts';
import { SQS, settingsOf } from '../../calls/sources/fixtures.ts';
import { allowAll, OWNER, ROUTE, requestOf, setUp, TICK } from './fixtures.ts';

const PUBLIC = { url: 'public' } as const;
const named = (name: string, config = {}) => ({
  name,
  config,
  alias: null,
  sha256: '',
  fileName: '1',
  secrets: [],
});
const only = (...functions: ProjectRequest['functions']) => ({ functions, schedules: [], http: null });
const routed = (...others: ProjectRequest['functions']) => ({
  functions: [...requestOf('1').functions, ...others],
});
const withUrl = (name: string): Command => ({
  type: 'task-create',
  task: { ...handlerTask(name), settings: PUBLIC },
});
const routesNamed = (name: string): Command => ({
  type: 'routes-put',
  routeSet: aRouteSet({ name, routes: [aRoute('GET /', { functionName: 'sort' })] }),
});
const queue = (name: string) => ({
  settings: settingsOf({ sqs: SQS }, { name, functionName: 'b' }),
  paused: false,
});
const numbered = (length: number) => Array.from({ length }, (_, at) => `n${at}`);

test('a project needs free host names and room for its routes, and a refusal names the remedy', () => {
  const closedAlias: Command[] = [
    withUrl('a'),
    { type: 'alias-put', alias: aliasOf('a', handlerTask('a').id, { url: 'none' }), replaces: null },
  ];
  const url = { label: 'shop', authType: 'AWS_IAM', createdAtMs: 1, updatedAtMs: 1 } as const;
  const resource = { tenant: 'default', functionName: 'shop', alias: null, tags: [], statements: [], url };
  const lambdaUrl: Command = { type: 'lambda-resource-put', resource, revision: 'r' };
  for (const [existing, changes, expected] of [
    [[withUrl('shop')], {}, /belongs to the function shop; give the project another --name$/],
    [[withUrl('shop')], { http: null }, /^ok$/],
    [[withUrl('shop')], routed(named('shop')), /^ok$/],
    [[withUrl('shop'), lambdaUrl], routed(named('shop')), /belongs to the function shop/],
    [[], routed(named('shop', PUBLIC)), /route set shop and the function shop need the same host name/],
    [[routesNamed('c')], only(named('c', PUBLIC)), /belongs to the route set c; rename c$/],
    [[routesNamed('c')], only(named('c')), /^ok$/],
    [[...closedAlias, routesNamed('a--live')], {}, /^ok$/],
    [[routesNamed('shop')], {}, /"fsched routes delete shop"/],
    [numbered(MAX_ROUTE_SETS_PER_TENANT).map(routesNamed), {}, /route sets/],
    [[], { schedules: [{ ...TICK, functionName: 'b@null' }] }, /not a function or alias/],
  ] as const) {
    const { stateStore, apply } = setUp(5);
    for (const command of existing) assert.ok(apply(command).ok);
    const answer = checkProject(requestOf('1', changes), stateStore, 0);
    assert.match(answer.ok ? 'ok' : answer.error.message, expected);
  }
});

test("another tenant's project has its own functions and schedules", async () => {
  const { stateStore, apply, deploy } = setUp();
  await deploy('1');
  apply(putTenant('acme'));
  apply({ type: 'task-create', task: { ...handlerTask('b'), tenant: 'acme' } });
  assert.equal(await deploy('2', { tenant: 'acme', http: null }), 'ok');
  assert.deepEqual(
    stateStore.schedules.all().map(({ schedule }) => schedule.tenant),
    [undefined, 'acme'],
  );
});

test('at the limit of schedules and triggers, a project can replace its own but add none', async () => {
  const { apply, deploy, said } = setUp(5);
  const eventSources = numbered(CLUSTER_LIMITS['event sources']).map(queue);
  for (const name of numbered(CLUSTER_LIMITS.schedules - 1))
    apply({ type: 'schedule-put', schedule: scheduleOf(name) });
  assert.deepEqual([await deploy('1', { eventSources }), await deploy('2', { eventSources })], ['ok', 'ok']);
  assert.match(await said('3', { schedules: [TICK, { ...TICK, name: 'more' }] }), /limit of \d+ schedules/);
  assert.match(
    await said('3', { eventSources: [...eventSources, queue('more')] }),
    /limit of \d+ event sources/,
  );
});

test('at the limit of aliases or projects, the refusal says what to delete', async () => {
  const { apply, deploy, said } = setUp();
  await deploy('1', only(named('a')));
  for (const name of numbered(MAX_ALIASES_PER_FUNCTION))
    apply({ type: 'alias-put', alias: aliasOf('a', 'a-1', { name }), replaces: null });
  assert.match(await said('1'), /too many aliases/);
  for (const name of numbered(MAX_PROJECTS_PER_TENANT - 1)) await deploy('1', { name, ...only(named(name)) });
  assert.match(await said('1', { name: 'more', ...only(named('more')) }), /"fsched project delete"/);
});

test('an invalid project is refused before any build', async () => {
  const deploys = { prepare: () => assert.fail(), commit: () => assert.fail() };
  assert.match(await setUp(undefined, { deploys }).said('1', { schedules: [TICK, TICK] }), /twice/);
});

test('a host name that is taken after the first check stops the deploy', async () => {
  const { apply, said } = setUp();
  let checks = 0;
  const authorize = async () => succeed(void (++checks === 2 && apply(withUrl('shop'))));
  assert.match(await said('1', { authorize }), /belongs to the function shop/);
});

test('four functions are prepared at once, or all without verification, and none starts after a failure', async () => {
  for (const [changes, expected] of [
    [{}, 4],
    [{ verify: true }, 4],
    [{ verify: false }, 6],
  ] as const) {
    let started = 0;
    const prepare = async () => {
      started++;
      await settled();
      return fail({ code: 'UNPROCESSABLE', message: 'no' } as const);
    };
    const { deploy } = setUp(4, { deploys: { prepare, commit: () => assert.fail() } });
    await deploy('1', { ...only(...numbered(6).map((name) => named(name))), ...changes });
    assert.equal(started, expected);
  }
});

test('a plain program is refused only if a route calls it', async () => {
  const routeTo = (functionName: string) =>
    setUp().said('program', { http: { routes: [{ ...ROUTE, functionName }] } });
  assert.match(await routeTo('a'), /^a is a plain program/);
  assert.equal(await routeTo('b'), '');
});

test('a schedule with too large an event is refused by name', async () => {
  const schedules = [{ ...TICK, parameters: `"${'x'.repeat(60_000)}"` }];
  assert.match(await setUp().said('1', { schedules }), /^tick: parameters of a schedule are at most/);
});

test("a broker's check knows which triggers are new, and only a problem becomes a warning", async () => {
  const { said } = setUp(5, { sources: { problemOf: async (_, isNew) => (isNew ? 'new' : null) } });
  assert.equal(await said('1', { eventSources: [queue('x')] }), 'trigger x: new');
  assert.equal(await said('1', { eventSources: [queue('x'), queue('y')] }), 'trigger y: new');
});

test('a first deploy names changed URLs of existing functions, and a later one also those of new functions', async () => {
  const { apply, said } = setUp();
  apply(withUrl('old'));
  apply(routesNamed('shop'));
  const first = [named('old'), named('a', PUBLIC)];
  assert.equal(await said('1', only(...first)), 'the URL of old was removed');
  assert.equal(await said('1', only(...first, named('b', PUBLIC))), 'the URL of b is now public');
});

test('a deploy or a deletion fails if the master has lost its role', async () => {
  const { stateStore, deploy } = setUp();
  await deploy('1');
  const deposed = setUp(4, { stateStore, propose: async () => fail({ code: 'NOT_LEADER', leader: null }) });
  assert.equal(await deposed.deploy('2'), 'NO_MASTER');
  assert.partialDeepStrictEqual(await deposed.service.delete(OWNER, allowAll), {
    error: { code: 'NO_MASTER' },
  });
});

test("only a new schedule starts paused, so an operator's resume outlasts a redeploy", async () => {
  const { stateStore, apply, deploy } = setUp();
  const schedules = [TICK, { ...TICK, name: 'off', paused: true }];
  const paused = () => stateStore.schedules.all().map((each) => each.paused);
  await deploy('1', { schedules });
  assert.deepEqual(paused(), [false, true]);
  const { id } = stateStore.schedules.named('off', 'default')?.schedule ?? assert.fail();
  apply({ type: 'schedule-pause', id, paused: false, atMs: 1 });
  await deploy('2', { schedules });
  assert.deepEqual(paused(), [false, false]);
});
