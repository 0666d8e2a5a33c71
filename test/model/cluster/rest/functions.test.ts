/** GET /functions, and the deletion of a whole function. Each test has a tenant of its own. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { FunctionList } from '../../../../client/index.ts';
import { ofFunction } from '../../../../protocols/schema/problem.ts';
import type { Caller } from '../caller.ts';
import { addTenant, runOf, untilHas, WAIT } from '../features/steps.ts';
import { askedOf, column, HANDLER, RUN, shareScene } from './scene.ts';

const BROKEN = `${HANDLER} throw new Error();`;
const shared = shareScene();

test('the list has the newest version, kind, health, URL and calls of each function', async (t) => {
  const { node } = await shared();
  const own = await addTenant(node, 'list');
  await own.deploy('busy', HANDLER);
  await own.deploy('busy', `${HANDLER}\n`);
  await own.ok('PUT', '/functions/busy/aliases/live', { version: 2 });
  await own.deploy('web', HANDLER, { serve: 'node main.js', url: 'public' });
  await own.deploy('jobs', `${HANDLER} setTimeout(() => {}, 1e9);`, {
    processes: { mail: 'node main.js' },
    scale: { mail: 1 },
  });
  const exiting = 'process.exit(Number(process.argv[2]))';
  for (const [name, statuses] of Object.entries({ broken: [1], mended: [1, 0] })) {
    const task_id = await own.upload(name, exiting);
    for (const input_size of statuses)
      await own.ok('POST', RUN, { task_id, command: 'node', input_size, unmeasured: true });
  }
  // Neither a cancelled run nor a command says anything about the function.
  await own.ok(
    'DELETE',
    `/runs/${(await own.ok('POST', '/submit', { ...runOf('broken'), requires: ['none'] })).run_id}`,
  );
  await own.deploy(
    'events',
    'exports.handler = ({ fails }) => { if (fails) throw new Error(); }; if (process.argv[2] === "x") process.exit(1);',
  );
  for (const fails of [true, true, true, false])
    await own.ok('POST', WAIT, { function_name: 'events', parameters: { fails }, retries: 0 });
  const { run_id } = await own.ok('POST', '/functions/events/exec', { command: ['node', 'main.js', 'x'] });
  await untilHas(node, `/runs/${run_id}`, { state: 'failed' });
  const routes = [{ method: 'GET', path: '/', function_name: 'busy@live' }];
  await own.ok('PUT', '/routes/shop', { routes });
  const tally = { calls: 6, errors: 1, badResponses: 2, unserved: 0, judged: 0, missed: 0 };
  const tallies = t.mock.method(node.parts.invocations.activity, 'tallies', async () => ({
    byFunction: new Map([['list/busy', tally]]),
    unreachable: ['beta'],
  }));
  t.mock.method(node.parts.services.cluster, 'problemsOfMaster', () => [
    ofFunction('workers-starting', { tenant: 'list', name: 'jobs' }, ''),
    { ...ofFunction('calls-failing', { tenant: 'list', name: 'busy' }, ''), isOutage: true },
  ]);
  const list = (query = ''): Promise<FunctionList> => own.ok('GET', `/functions${query}`);
  const { functions, unreachable } = await list();
  assert.deepEqual(
    functions.map(({ name, version, kind, health, problems, url, calls, errors }) =>
      [`${name}@${version}`, kind, health, problems.length, url && new URL(url).hostname, calls, errors].join(
        ' ',
      ),
    ),
    [
      'events@1 handler degraded 1  0 0',
      'mended@1 program healthy 0  0 0',
      'broken@1 program degraded 1  0 0',
      'jobs@1 workers degraded 1  0 0',
      'web@1 server idle 0 web.list.localhost 0 0',
      'busy@2 handler failing 1 shop.list.localhost 6 3',
    ],
  );
  assert.deepEqual(functions[0]?.problems, ['3 failed events']);
  assert.deepEqual(unreachable, ['beta']);
  assert.deepEqual(askedOf(tallies), ['list']);
  const [{ placement: _, ...busy }, ...others] = (await own.ok('GET', '/functions?name=busy')).functions;
  assert.deepEqual([busy, ...others], functions.slice(-1));
  const { next, total } = await list('?limit=4');
  assert.equal(total, 6);
  assert.deepEqual((await list(`?cursor=${next}`)).functions, functions.slice(4));
});

test('a failed deploy degrades only its own function until the next deploy, and a refused one does not', async (t) => {
  const { node, master } = await shared();
  const own = await addTenant(node, 'deploys');
  const namesake = await addTenant(node, 'namesake');
  const healthOf = async (caller: Caller) => (await caller.ok('GET', '/functions')).functions[0].health;
  for (const caller of [own, namesake]) await caller.deploy('shop', HANDLER);
  await assert.rejects(own.deploy('shop', BROKEN), /422/);
  assert.equal(await healthOf(own), 'degraded');
  assert.equal(await healthOf(namesake), 'idle');
  const { failures } = master.functions.service;
  const [failure] = failures.list();
  await own.deploy('shop', `${HANDLER}\n`);
  assert.equal(await healthOf(own), 'idle');
  for (const [stage, health] of Object.entries({ inspect: 'idle', commit: 'idle', build: 'degraded' })) {
    t.mock.method(failures, 'list', () => [{ ...failure, stage, superseded: false }]);
    assert.equal(await healthOf(own), health, stage);
    t.mock.reset();
  }
  await assert.rejects(own.deploy('shop', BROKEN), /422/);
  await own.ok('DELETE', '/functions/shop');
  const { failed_deployments } = await own.ok('GET', '/deployments/failed');
  assert.deepEqual(column(failed_deployments, 'superseded'), [true, true], 'a deletion supersedes a failure');
});

test("a tenant's token sees and deletes only its own functions, and no RabbitMQ trigger", async () => {
  const { node, api } = await shared();
  const own = await addTenant(node, 'acme');
  const admin = node.as({ actsFor: 'acme' });
  const addTrigger = (caller: Caller, name: string, function_name: string) =>
    caller.ok('POST', '/triggers', { name, queue: name, function_name, url: 'amqp://mq.test' });
  for (const name of ['shop', 'till']) await own.deploy(name, HANDLER);
  assert.deepEqual(column((await own.ok('GET', '/functions')).functions, 'name'), ['till', 'shop']);
  assert.equal((await own.request('DELETE', '/functions/f')).status, 404);
  // Neither another tenant's trigger nor that of another function stands in the way.
  await addTrigger(api, 'jobs', 'f');
  await addTrigger(admin, 'orders', 'till');
  await own.ok('PUT', '/event-sources/jobs', {
    function_name: 'shop',
    rabbitmq: { url: 'amqp://mq.test', queue: 'own' },
  });
  await own.ok('DELETE', '/functions/shop');
  assert.equal((await own.request('DELETE', '/functions/till')).status, 403);
  await admin.ok('DELETE', '/functions/till');
});

test('the list of an unknown tenant is an error, and that of an unused tenant is empty', async () => {
  const { node, api } = await shared();
  await api.ok('PUT', '/tenants/unused', {});
  const list = (actsFor: string) => node.as({ actsFor }).request('GET', '/functions');
  assert.partialDeepStrictEqual(await list('unused'), { status: 200, json: { total: 0 } });
  const { status, text } = await list('typo');
  assert.equal(status, 404);
  assert.match(text, /there is no tenant typo/);
});

test('a function that nobody calls has the health of its own volumes', async (t) => {
  const { node, master } = await shared();
  const own = await addTenant(node, 'disks');
  for (const name of ['well', 'full', 'damaged', 'deleted'])
    await own.deploy(name, HANDLER, { volumes: [`${name}:/data`] });
  const { health } = master.volumes;
  const conditions = health.conditions().filter(({ volume }) => volume.name !== 'deleted');
  t.mock.method(health, 'conditions', () => conditions);
  const ofVolume = (tenant: string, name: string, details: string, isOutage: boolean) =>
    ({ code: 'volume-at-risk', subject: { kind: 'volume', tenant, name }, details, isOutage }) as const;
  t.mock.method(health, 'problems', () => [
    ofVolume('red', 'well', 'foreign', true),
    ofVolume('disks', 'full', 'no room', false),
    ofVolume('disks', 'damaged', 'broken', true),
  ]);
  const { functions }: FunctionList = await own.ok('GET', '/functions');
  assert.deepEqual(Object.fromEntries(functions.map(({ name, health }) => [name, health])), {
    well: 'idle',
    full: 'degraded',
    damaged: 'failing',
    deleted: 'failing',
  });
  assert.deepEqual(functions.find(({ name }) => name === 'damaged')?.problems, ['broken']);
});

test('only the request for one function says why it runs where it does', async (t) => {
  const { node, master } = await shared();
  const own = await addTenant(node, 'places');
  const placed = await own.upload('placed', '//');
  await own.upload('cold', '//');
  t.mock.method(master.budgets, 'placement', (taskId: string) => (taskId === placed ? 'on a' : null));
  const placementsAt = async (path: string) => column((await own.ok('GET', path)).functions, 'placement');
  assert.deepEqual(await placementsAt('/functions?name=placed'), ['on a']);
  assert.deepEqual(await placementsAt('/functions?name=cold'), [undefined]);
  assert.deepEqual(await placementsAt('/functions?name=missing'), []);
  assert.deepEqual(await placementsAt('/functions'), [undefined, undefined]);
});
