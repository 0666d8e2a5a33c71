import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { FunctionList } from '../../../../../client/index.ts';
import { unwrap } from '../../../../../node/calls/http/errors.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { ofFunction } from '../../../../../protocols/schema/problem.ts';
import type { Run } from '../../../../../protocols/schema/run.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { NO_LIMITS } from '../../../../../protocols/schema/tenant.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { aRoute, aRouteSet } from '../../../../support/builders/routes.ts';
import { aVolume, mounting } from '../../../../support/builders/volumes.ts';
import { spec, TASK } from '../../cluster/state/fixtures.ts';
import { SETTINGS } from '../../master/triggers/queue-fixture.ts';
import { FakeBackend } from './fake-backend.ts';
import { aRun } from './fixtures.ts';
import { startRest } from './harness.ts';

const SIX_CALLS = { calls: 6, errors: 0, badResponses: 0, unserved: 0, judged: 0, missed: 0 };

const server = (name: string, settings: NonNullable<Task['settings']>): Task => ({
  ...handlerTask(name),
  deployment: { handler: { runtime: 'http', file: 'a', name: 'a' }, dependencies: null },
  settings,
});

const finished = (taskId: string, state: Run['state'], purpose: 'run' | 'exec' = 'run'): Run => ({
  ...aRun('r'),
  spec: spec('r', { taskId, purpose }),
  state,
});

test('the list has the newest version, kind, health, URL and calls of each function', async () => {
  const backend = new FakeBackend();
  const tasks: readonly Task[] = [
    { ...handlerTask('busy'), id: 'older', version: 1 },
    { ...handlerTask('busy'), version: 2 },
    server('web', { serve: 'x', url: 'public' }),
    server('jobs', { scale: [{ type: 'mail', value: 1 }] }),
    { ...TASK, id: 'broken', name: 'broken' },
    { ...TASK, id: 'mended', name: 'mended' },
    handlerTask('events'),
    { ...handlerTask('busy'), id: 'foreign', tenant: 'acme' },
  ];
  backend.stateStore.tasks = tasks.map((task, createdAtMs) => ({ ...task, createdAtMs }));
  const byFunction = new Map([['default/busy', { ...SIX_CALLS, errors: 1, badResponses: 2 }]]);
  backend.invoker.activity.tallies = async () => ({ byFunction, unreachable: [] });
  backend.finishedRuns = () => [
    finished('broken', 'failed'),
    finished('broken', 'cancelled'),
    finished('mended', 'failed'),
    finished('mended', 'succeeded'),
    finished('mended', 'failed', 'exec'),
  ];
  const failed = [1, 2].map((count) => ({ tenant: 'default', name: 'events', count }));
  backend.asyncEvents = () => ({ failed, outlets: [] });
  const failure = { id: 'd', failedAtMs: 1, summary: '', output: '', superseded: false, runId: null };
  backend.allProblems = () => [
    ofFunction('workers-starting', { name: 'jobs' }, ''),
    { ...ofFunction('calls-failing', { name: 'busy' }, ''), isOutage: true },
  ];
  backend.failedDeploys = async () =>
    succeed([
      { ...failure, stage: 'verify', tenant: 'acme', functionName: 'busy' },
      { ...failure, stage: 'verify', tenant: 'default', functionName: 'mended', superseded: true },
    ]);
  backend.routeSets = () => [
    aRouteSet({ routes: [aRoute('GET /other'), aRoute('GET /', { functionName: 'busy@live' })] }),
  ];
  await using rest = await startRest(
    { functionUrls: { host: '127.0.0.1', port: 0, domain: 'localhost' } },
    backend,
  );
  const list = async (query = '') => (await rest.call('GET', `/functions${query}`)).json as FunctionList;
  const { functions } = await list();
  assert.deepEqual(
    functions.map(({ task_id, kind, health, problems, url, calls, errors }) =>
      [task_id, kind, health, problems.length, url && new URL(url).hostname, calls, errors].join(' '),
    ),
    [
      'foreign handler degraded 1  0 0',
      'events handler degraded 1  0 0',
      'mended program healthy 0  0 0',
      'broken program degraded 1  0 0',
      'jobs workers degraded 1  0 0',
      'web server idle 0 web.localhost 0 0',
      'busy handler failing 1 shop.localhost 6 3',
    ],
  );
  assert.deepEqual(functions[1]?.problems, ['3 failed events']);
  assert.deepEqual((await list('?name=busy')).functions, functions.slice(-1));
  const { next, total } = await list('?limit=5');
  assert.deepEqual([total, (await list(`?cursor=${next}`)).functions], [7, functions.slice(5)]);
});

test('a deploy that was refused leaves the health of the live version as it is', async () => {
  const backend = new FakeBackend();
  backend.stateStore.tasks = [handlerTask('shop')];
  await using rest = await startRest({}, backend);
  const failure = { id: 'd', failedAtMs: 1, summary: '', output: '', superseded: false, runId: null };
  const healthAfter = async (stage: 'inspect' | 'build' | 'commit') => {
    backend.failedDeploys = async () =>
      succeed([{ ...failure, stage, tenant: 'default', functionName: 'shop' }]);
    return ((await rest.call('GET', '/functions')).json as FunctionList).functions[0]?.health;
  };
  assert.equal(await healthAfter('inspect'), 'idle');
  assert.equal(await healthAfter('commit'), 'idle');
  assert.equal(await healthAfter('build'), 'degraded');
});

test("a tenant's token sees and deletes only its own functions, and no RabbitMQ trigger", async () => {
  const backend = new FakeBackend();
  backend.stateStore.tasks = [handlerTask('other'), { ...handlerTask('shop'), tenant: 'acme' }];
  const admin = backend.addToken('admin', 'operate');
  backend.bound = 'acme';
  const own = backend.addToken('own', 'operate');
  await using rest = await startRest({}, backend);
  const listed = (await rest.call('GET', '/functions', undefined, own)).json as FunctionList;
  assert.deepEqual(
    listed.functions.map(({ name }) => name),
    ['shop'],
  );
  const remove = async (name: string, headers: Record<string, string>) =>
    (await rest.call('DELETE', `/functions/${name}`, undefined, headers)).status;
  const addTrigger = (tenant: string, name: string): void => {
    const settings = { ...SETTINGS, tenant, name };
    const trigger = { id: 't', settings, secrets: [], revision: 1, createdAtMs: 1, createdBy: 'me' };
    backend.triggers = () => [{ trigger, status: null }];
  };
  const resources = unwrap(backend.functionResources({ tenant: 'acme', name: 'shop' }));
  assert.equal(await remove('other', own), 404);
  backend.functionResources = () => succeed({ ...resources, triggers: ['orders'] });
  addTrigger('default', 'orders');
  assert.equal(await remove('shop', own), 200);
  addTrigger('acme', 'of-another-function');
  assert.equal(await remove('shop', own), 200);
  addTrigger('acme', 'orders');
  assert.equal(await remove('shop', own), 403);
  assert.equal(await remove('shop', { ...admin, 'fsched-tenant': 'acme' }), 200);
});

test("the list asks the nodes about the caller's tenant, counts its calls, and names silent nodes", async () => {
  const backend = new FakeBackend();
  const shop = { tenant: 'acme', name: 'shop' };
  backend.stateStore.tasks = [{ ...handlerTask('shop'), ...shop }];
  backend.bound = 'acme';
  const own = backend.addToken('own', 'read');
  const asked: (string | null)[] = [];
  backend.invoker.activity.tallies = async (within) => {
    asked.push(within);
    return { byFunction: new Map([['acme/shop', SIX_CALLS]]), unreachable: ['beta'] };
  };
  await using rest = await startRest({}, backend);
  const { functions, unreachable } = (await rest.call('GET', '/functions', undefined, own))
    .json as FunctionList;
  assert.deepEqual(asked, ['acme']);
  assert.deepEqual([functions[0]?.calls, unreachable], [6, ['beta']]);
});

test('the list of an unknown tenant is an error, and that of an unused tenant is empty', async () => {
  const backend = new FakeBackend();
  await backend.putTenant('acme', { weight: 1, limits: NO_LIMITS });
  await using rest = await startRest({}, backend);
  const list = (tenant: string) => rest.call('GET', '/functions', undefined, { 'fsched-tenant': tenant });
  assert.partialDeepStrictEqual(await list('acme'), { status: 200, json: { total: 0 } });
  const { status, json } = await list('typo');
  assert.equal(status, 404);
  assert.match(JSON.stringify(json), /there is no tenant typo/);
});

test('a function that nobody calls has the health of its own volumes', async () => {
  const backend = new FakeBackend();
  backend.stateStore.tasks = ['well', 'full', 'damaged', 'deleted'].map((name) =>
    mounting({ id: name, name }, [`${name}:/data`]),
  );
  backend.volumeConditions = () =>
    ['well', 'full', 'damaged'].map((name) => ({
      volume: aVolume({ name }),
      status: 'ready',
      warning: null,
      usedShare: 0,
    }));
  const ofVolume = (tenant: string, name: string, details: string, isOutage: boolean) =>
    ({ code: 'volume-at-risk', subject: { kind: 'volume', tenant, name }, details, isOutage }) as const;
  backend.allProblems = () => [
    ofVolume('red', 'well', 'foreign', true),
    ofVolume('default', 'full', 'no room', false),
    ofVolume('default', 'damaged', 'broken', true),
  ];
  await using rest = await startRest({}, backend);
  const { functions } = (await rest.call('GET', '/functions')).json as FunctionList;
  assert.deepEqual(Object.fromEntries(functions.map(({ name, health }) => [name, health])), {
    well: 'idle',
    full: 'degraded',
    damaged: 'failing',
    deleted: 'failing',
  });
  assert.deepEqual(functions.find(({ name }) => name === 'damaged')?.problems, ['broken']);
});

test('only the request for one function says why it runs where it does', async () => {
  const backend = new FakeBackend();
  backend.stateStore.tasks = [handlerTask('placed'), handlerTask('cold')];
  backend.placementOf = (taskId) => (taskId === 'placed' ? 'on a' : null);
  await using rest = await startRest({}, backend);
  const placementsAt = async (path: string) => {
    const { functions } = (await rest.call('GET', path)).json as FunctionList;
    return functions.map(({ placement }) => placement);
  };
  assert.deepEqual(await placementsAt('/functions?name=placed'), ['on a']);
  assert.deepEqual(await placementsAt('/functions?name=cold'), [undefined]);
  assert.deepEqual(await placementsAt('/functions?name=missing'), []);
  assert.deepEqual(await placementsAt('/functions'), [undefined, undefined]);
});
