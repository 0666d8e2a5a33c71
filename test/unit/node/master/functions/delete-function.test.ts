import assert from 'node:assert/strict';
import { test } from 'node:test';
import { deleteFunction, type ResourceOwners } from '../../../../../node/master/functions/delete-function.ts';
import { deleteTask } from '../../../../../node/master/functions/delete-task.ts';
import { resourcesOf } from '../../../../../node/master/functions/function-resources.ts';
import type { Command } from '../../../../../protocols/schema/command.ts';
import { isSuperseded } from '../../../../../protocols/schema/lambda.ts';
import { type Answer, fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { aliasOf, scheduleOf } from '../../../../support/builders/entities.ts';
import { aRoute } from '../../../../support/builders/routes.ts';
import { eventually } from '../../../../support/eventually.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { aSource, settingsOf } from '../../calls/sources/fixtures.ts';
import { domainState } from '../../cluster/state/domain-fixtures.ts';
import { spec } from '../../cluster/state/fixtures.ts';
import { SETTINGS } from '../triggers/queue-fixture.ts';
import { setUp as setUpDeploys } from './deploy-fixture.ts';

const SHOP = { tenant: 'default', name: 'shop' };
/** The next version from Lambda's API supersedes such a version. */
const UNPUBLISHED = { state: 'unpublished', role: 'r', description: '', variables: [] } as const;
const codeOf = (answer: Answer<unknown>): string => (answer.ok ? 'OK' : answer.error.code);

/** The function shop has one of everything. So has its namesake in the tenant acme, and `shop@old` is a function. */
function setUp() {
  const { stateStore, apply, run, deploy, putRoutes, grant, add } = domainState(6);
  const trigger = (name: string, tenant: string): Command => ({
    type: 'trigger-put',
    trigger: {
      id: name,
      settings: { ...SETTINGS, tenant, name, functionName: 'shop' },
      secrets: [],
      revision: 1,
      createdAtMs: 1,
      createdBy: 'me',
    },
  });
  const source = aSource({ settings: settingsOf(undefined, { functionName: 'shop@live' }) });
  const project = { ...SHOP, name: 'mall', revision: 'r', schedules: [], hasRoutes: false, deployedAtMs: 1 };
  const results = [
    deploy('shop#0', {}, { lambda: UNPUBLISHED }),
    deploy(
      'shop#1',
      { scale: [{ type: 'mail', value: 7 }] },
      { lambda: { ...UNPUBLISHED, state: 'published' } },
    ),
    deploy('shop#2', {
      onFailure: 'shop@1',
      scale: [
        { type: 'mail', value: 2 },
        { type: 'pdf', value: 1 },
      ],
    }),
    deploy('shop#acme', {}, { tenant: 'acme' }),
    deploy('shop@old', {}, { id: 'other' }),
    deploy('sender', { onFailure: 'shop@live' }),
    deploy('bystander', { onFailure: 'sender' }),
    run({ type: 'alias-put', alias: aliasOf('shop', 'shop-1'), replaces: null }),
    run({ type: 'schedule-put', schedule: scheduleOf('own', { functionName: 'shop@1' }) }),
    run({ type: 'schedule-put', schedule: scheduleOf('other', { functionName: 'shop@old' }) }),
    run({ type: 'schedule-put', schedule: scheduleOf('acme', { functionName: 'shop', tenant: 'acme' }) }),
    run(trigger('orders', 'default')),
    run(trigger('foreign', 'acme')),
    run({ type: 'event-source-put', source, replaces: null }),
    putRoutes('api', [aRoute('GET /', { functionName: 'shop@live' })]),
    putRoutes('shop'),
    grant('*.test'),
    add('live.test', 'shop@live'),
    add('routes.test', 'routes:shop'),
    add('sort.test'),
    run({ type: 'run-create', spec: spec('queued', { taskId: 'shop-1' }), assignment: null }),
    run({ type: 'run-create', spec: spec('foreign', { taskId: 'shop-acme' }), assignment: null }),
    run({
      type: 'project-put',
      project: { ...project, functions: [{ name: 'shop', taskId: 'shop-2' }] },
      replaces: null,
      tasks: [],
      schedules: [],
      aliases: [],
      routeSet: null,
    }),
  ];
  assert.deepEqual(
    results,
    results.map(() => 'OK'),
  );
  const log = { commands: [] as string[], failsAt: -1, code: 'NO_MASTER' as 'NO_MASTER' | 'NOT_FOUND' };
  const commit = async (command: Command): Promise<Answer<unknown>> => {
    const fails = log.commands.push(command.type) - 1 === log.failsAt;
    if (!fails || log.code === 'NOT_FOUND') assert.ok(apply(command).ok);
    return fails ? fail({ code: log.code, message: 'no' }) : succeed(undefined);
  };
  const deps = {
    stateStore,
    clock: new FakeClock(),
    propose: async (command: Command) => succeed(apply(command)),
    cancel: async (runId: string) => {
      apply({ type: 'run-cancel', runId, atMs: 5 });
      return succeed(stateStore.run(runId) ?? assert.fail());
    },
  };
  const state = { isDeploying: false };
  const owners: ResourceOwners = {
    functions: { service: { isDeploying: () => state.isDeploying } },
    schedules: { delete: ({ name }) => commit({ type: 'schedule-delete', id: `id-of-${name}` }) },
    triggers: { remove: ({ name }) => commit({ type: 'trigger-delete', id: name }) },
    sources: { remove: ({ name }) => commit({ type: 'event-source-delete', id: name }) },
    domains: {
      delete(name, isVisible) {
        const domain = stateStore.domains.named(name) ?? assert.fail();
        assert.deepEqual([isVisible(domain), isVisible({ ...domain, tenant: 'acme' })], [true, false]);
        return commit({ type: 'domain-delete', name, tenant: domain.tenant });
      },
    },
    aliases: { delete: (key) => commit({ type: 'alias-delete', key, revision: 'r1' }) },
    deleteTask: async (id, force) =>
      log.commands.push(id) - 1 === log.failsAt && log.code === 'NO_MASTER'
        ? fail({ code: log.code, message: 'no' })
        : deleteTask({ id, force }, deps),
  };
  const left = () => [
    ...stateStore.tasks().map(({ id }) => id),
    ...stateStore.schedules.all().map(({ schedule }) => schedule.name),
    ...[...stateStore.triggers.all(), ...stateStore.eventSources.all()].map(({ id }) => id),
    ...stateStore.domains.all().map(({ name }) => name),
    ...stateStore.activeRuns().map(({ spec }) => spec.id),
  ];
  const remove = (name = 'shop') => deleteFunction({ ...SHOP, name }, stateStore, owners);
  return { stateStore, run, log, state, left, remove, deploy };
}

const OTHERS = 'task-1 shop-acme other sender bystander other acme foreign routes.test sort.test foreign';
const STEPS =
  'schedule-delete trigger-delete event-source-delete domain-delete alias-delete shop-0 shop-1 shop-2'.split(
    ' ',
  );

test('the resources of a function exclude those of other tenants and of similar names', () => {
  assert.deepEqual(
    resourcesOf(setUp().stateStore, SHOP),
    succeed({
      ...SHOP,
      versions: [1, 2],
      aliases: ['live'],
      workers: 3,
      unfinishedRuns: 1,
      schedules: ['own'],
      triggers: ['orders', 'jobs'],
      domains: ['live.test'],
      namedBy: { routeSets: ['api'], functions: ['sender'], projects: ['mall'] },
    }),
  );
});

test('a function does not list the domains and projects of its namesake in another tenant', () => {
  const resources = resourcesOf(setUp().stateStore, { ...SHOP, tenant: 'acme' });
  assert.ok(resources.ok);
  assert.deepEqual(resources.value.domains, []);
  assert.deepEqual(resources.value.namedBy, { routeSets: [], functions: [], projects: [] });
});

test("a destination from Lambda's API names a function, for any qualifier that exists", () => {
  const sendersWith = (alias: string | null, version: number | null, functionName = 'sort') => {
    const { stateStore, run } = setUp();
    run({ type: 'alias-put', alias: aliasOf('sort', 'task-1'), replaces: null });
    const empty = stateStore.lambdaResources.get({ tenant: 'default', functionName, alias });
    const eventConfigs = [{ version, config: { onFailure: 'shop' }, updatedAtMs: 1 }];
    assert.equal(
      run({ type: 'lambda-resource-put', resource: { ...empty, eventConfigs }, revision: 'r' }),
      'OK',
    );
    const resources = resourcesOf(stateStore, SHOP);
    return resources.ok ? resources.value.namedBy.functions.join() : assert.fail();
  };
  assert.equal(sendersWith(null, null), 'sender,sort');
  assert.equal(sendersWith('live', null), 'sender,sort');
  assert.equal(sendersWith(null, 1), 'sender,sort');
  assert.equal(sendersWith(null, 9), 'sender');
  assert.equal(sendersWith(null, null, 'bystander'), 'sender', 'its own setting takes precedence');
});

test('a deletion removes the callers first and the newest version last, and nothing else', async () => {
  const { stateStore, remove, left, log } = setUp();
  const before = resourcesOf(stateStore, SHOP);
  assert.deepEqual(await remove(), before);
  assert.deepEqual(log.commands, STEPS);
  assert.equal(left().join(' '), OTHERS);
  assert.equal(stateStore.routeSets.all().length, 2);
  assert.equal(codeOf(await remove()), 'NOT_FOUND');
});

test('a deletion keeps the superseded versions of other functions and tenants', async () => {
  const { stateStore, remove, deploy } = setUp();
  for (const [name, tenant] of [
    ['shop', 'acme'],
    ['sender', 'default'],
  ] as const)
    for (const suffix of ['superseded', 'latest'])
      assert.equal(deploy(`${name}#${suffix}`, {}, { tenant, lambda: UNPUBLISHED }), 'OK');
  const superseded = () => stateStore.tasks().flatMap((task) => (isSuperseded(task) ? task.id : []));
  assert.deepEqual(superseded(), ['shop-0', 'shop-superseded', 'sender-superseded']);
  assert.equal(codeOf(await remove()), 'OK');
  assert.deepEqual(superseded(), ['shop-superseded', 'sender-superseded']);
});

test('after a failover at any step, the newest version still serves and a repetition finishes', async () => {
  for (const step of STEPS.keys()) {
    const { stateStore, remove, left, log } = setUp();
    log.failsAt = step;
    assert.equal(codeOf(await remove()), 'NO_MASTER');
    assert.equal(stateStore.taskNamed('shop')?.id, 'shop-2');
    assert.equal(codeOf(await remove()), 'OK');
    assert.equal(left().join(' '), OTHERS);
  }
});

test('an object that another request deleted meanwhile does not stop the deletion', async () => {
  for (const step of STEPS.keys()) {
    const { remove, left, log } = setUp();
    Object.assign(log, { failsAt: step, code: 'NOT_FOUND' });
    assert.equal(codeOf(await remove()), 'OK');
    assert.equal(left().join(' '), OTHERS);
  }
});

test('a version, an alias and a function that is being deployed are refused before any change', async () => {
  const { remove, log, state } = setUp();
  assert.equal(codeOf(await remove('shop@1')), 'BAD_REQUEST');
  assert.equal(codeOf(await remove('shop@live')), 'BAD_REQUEST');
  state.isDeploying = true;
  assert.equal(codeOf(await remove()), 'CONFLICT');
  assert.deepEqual(log.commands, []);
});

test('an unknown name gets the reason: its tenant, or its version or alias', () => {
  const { stateStore } = setUp();
  const refusalOf = (name: string, tenant = 'default') => {
    const answer = resourcesOf(stateStore, { tenant, name });
    return answer.ok ? assert.fail() : `${answer.error.code} ${answer.error.message}`;
  };
  for (const name of ['shop@99', 'shop@nosuch'])
    assert.match(refusalOf(name), /^NOT_FOUND .*"shop" is the function with all its versions/);
  assert.match(refusalOf('nosuch@1'), /^NOT_FOUND .*"fsched function list"/);
  assert.match(refusalOf('shop', 'typo'), /^NOT_FOUND there is no tenant typo/);
});

test('a function counts as being deployed from its build until its commit or failure', async (t) => {
  const { functions, stateStore, apply, deploy, build, complete } = setUpDeploys(t);
  const isDeploying = (tenant = 'default') => functions.service.isDeploying({ tenant, name: 'f' });
  const failing = deploy('six');
  await eventually('a build', () => stateStore.activeRuns()[0]);
  assert.deepEqual([isDeploying(), isDeploying('acme')], [true, false]);
  await build(null);
  await failing;
  assert.equal(isDeploying(), false);
  await complete('six');
  assert.equal(isDeploying(), false);
  const live = stateStore.taskNamed('f') ?? assert.fail();
  apply({ type: 'task-create', task: { ...live, id: 'of-an-earlier-master', staged: true } });
  assert.equal(isDeploying(), true);
});

test('a schedule that is created during the deletion goes too, unless the function was deployed again', async () => {
  for (const isDeployed of [false, true]) {
    const { run, left, remove, deploy } = setUp();
    const deletion = remove();
    while (left().includes('shop-0')) await Promise.resolve();
    if (isDeployed) deploy('shop#3');
    run({ type: 'schedule-put', schedule: scheduleOf('late', { functionName: 'shop' }) });
    assert.equal(codeOf(await deletion), 'OK');
    assert.equal(left().includes('late'), isDeployed);
  }
});
