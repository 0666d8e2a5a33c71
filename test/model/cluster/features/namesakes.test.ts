/** A function that gets the name of a deleted one inherits nothing, however that was deleted. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Caller } from '../caller.ts';
import { SimulatedCluster } from '../cluster.ts';
import { untilHas, untilWarns } from './steps.ts';

const BROKEN = 'exports.handler = () => { throw new Error("not yet"); };';
const says = (body: string): string => `exports.handler = () => ({ statusCode: 200, body: '${body}' });`;
const ADMITS = 'exports.handler = () => ({ isAuthorized: true });';
const QUEUE = 'https://sqs.eu-west-1.amazonaws.com/123456789012/jobs';
const KEYS = { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'key' };

const send = async (api: Caller, name: string): Promise<string> =>
  (await api.ok('POST', `/functions/${name}/invoke`, {}, { prefer: 'respond-async' })).run_id;
const publicRoute = (path: string, function_name: string) => ({
  method: 'ANY',
  path,
  function_name,
  access: 'public',
});
const summaryOf = async (api: Caller, name: string) =>
  (await api.ok('GET', `/functions?name=${name}`)).functions[0];

test("a deleted function's routes and authorizers fail until the routes are set again", async () => {
  using cluster = await SimulatedCluster.of(2);
  const { api } = await cluster.follower();
  for (const name of ['report', 'site']) await api.deploy(name, says(name));
  await api.deploy('guard', ADMITS);
  const body = {
    routes: [
      publicRoute('/report', 'report'),
      publicRoute('$default', 'site'),
      { method: 'GET', path: '/admin', function_name: 'site', authorizer: 'staff' },
    ],
    authorizers: [{ name: 'staff', type: 'request', function_name: 'guard', simple_responses: true }],
  };
  const { url } = await api.ok('PUT', '/routes/shop', body);
  const statuses = async () => ({
    report: (await api.request('GET', `${url}/report`)).status,
    admin: (await api.request('GET', `${url}/admin`)).status,
    site: (await api.request('GET', `${url}/other`)).status,
  });
  assert.deepEqual(await statuses(), { report: 200, admin: 200, site: 200 });
  for (const name of ['report', 'guard']) await api.ok('DELETE', `/functions/${name}`);
  await api.deploy('report', says('private'));
  await api.deploy('guard', ADMITS);
  assert.deepEqual(await statuses(), { report: 502, admin: 500, site: 200 });
  assert.partialDeepStrictEqual(await summaryOf(api, 'report'), { url: null, problems: [] });
  await cluster.time.until('the problem', async () =>
    /route-broken.*because report is missing or was deleted/.test(
      (await api.request('GET', '/cluster')).text,
    ),
  );
  const { routes, authorizers } = await api.ok('GET', '/routes/shop');
  assert.equal((await api.request('PUT', '/routes/shop', { routes, authorizers })).status, 404);
  await api.ok('PUT', '/routes/shop', body);
  assert.deepEqual(await statuses(), { report: 200, admin: 200, site: 200 });
});

test('a route does not pass to the next alias of its name, or the next version of its number', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { api } = cluster.first;
  await api.deploy('app', says('first'));
  const { task_id } = await api.deploy('app', says('second'));
  await api.ok('PUT', '/functions/app/aliases/demo', { version: 1 });
  const names = ['app@demo', 'app@2', 'app'];
  const routes = names.map((name, at) => publicRoute(`/${at}`, name));
  const { url } = await api.ok('PUT', '/routes/shop', { routes });
  await api.ok('DELETE', '/functions/app/aliases/demo');
  await api.ok('DELETE', `/tasks/${task_id}`);
  await api.deploy('app', says('third'));
  await api.ok('PUT', '/functions/app/aliases/demo', { version: 2 });
  const statusOf = async (at: number) => (await api.request('GET', `${url}/${at}`)).status;
  assert.deepEqual(
    { alias: await statusOf(0), version: await statusOf(1), newest: await statusOf(2) },
    { alias: 502, version: 502, newest: 200 },
  );
});

test('records for a deleted destination wait until the sender names one again', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { first, time } = cluster;
  const { api } = first;
  await api.deploy('audit', says('old'));
  await api.deploy('orders', says('done'), { on_success: 'audit' });
  await api.ok('DELETE', '/functions/audit');
  await api.deploy('audit', says('new'));
  await send(api, 'orders');
  await time.pass(120_000);
  assert.equal((await api.ok('GET', '/runs?function_name=audit')).total, 0);
  await untilWarns(first, /on_success destination fail.*audit~deleted/);
  await api.ok('PATCH', '/functions/orders', { on_success: 'audit' });
  await untilHas(first, '/runs?function_name=audit&state=succeeded', { total: 1 });
});

test("a deleted function's failed events stay apart, also in the archive", async () => {
  using cluster = await SimulatedCluster.of(1, { runsInMemory: '20' });
  const { first, time, world } = cluster;
  const { api } = first;
  const settings = { dead_letter_queue: QUEUE, environment: KEYS };
  await api.deploy('mail', BROKEN, settings);
  world.outside.fault = () => 'the queue is down';
  const ids: string[] = [];
  while (ids.length < 50) ids.push(await send(api, 'mail'));
  await untilHas(first, '/failed-events', { total: 50 });
  await time.pass(30_000);
  assert.ok(first.parts.stateStore.archive.runCount > 0);
  await api.ok('DELETE', '/functions/mail');
  await api.deploy('mail', says('new'), settings);
  world.outside.fault = () => null;
  await time.pass(120_000);

  const listed = (name: string) => api.ok('GET', `/failed-events?function_name=${name}&limit=100`);
  const replay = (body: object) => api.ok('POST', '/failed-events/replay', body);
  assert.partialDeepStrictEqual(await listed('mail'), { total: 0 });
  assert.deepEqual((await summaryOf(api, 'mail')).problems, []);
  assert.equal(world.outside.queued.length, 0);
  assert.deepEqual((await replay({ function_name: 'mail' })).done, []);
  assert.equal((await replay({ run_ids: ids })).refused.length, 50);
  assert.equal((await listed('mail~deleted')).failed_events.length, 50);

  await api.ok('POST', '/failed-events/discard', { run_ids: ids.slice(0, 1) });
  assert.partialDeepStrictEqual(await listed('mail'), { total: 0 }, 'after a segment was written again');
  assert.equal((await replay({ function_name: 'mail~deleted', to: '1' })).done.length, 49);
  await untilHas(first, '/runs?function_name=mail&state=succeeded', { total: 49 });
});

test("schedules, triggers and tokens do not reach a namesake after the last version's deletion", async () => {
  using cluster = await SimulatedCluster.of(1);
  const { first, time } = cluster;
  const { api } = first;
  const { task_id } = await api.deploy('job', says('old'));
  await api.deploy('other', says('other'));
  const function_name = 'job';
  await api.ok('POST', '/schedules', { name: 'often', function_name, cron: '* * * * *' });
  await api.ok('PUT', '/event-sources/jobs', { function_name, sqs: { queue_url: QUEUE }, credentials: KEYS });
  await api.ok('POST', '/triggers', { name: 'q', queue: 'q', function_name, url: 'amqp://mq.test/' });
  const partner = first.as(
    await api.ok('POST', '/tokens', { kind: 'api', calls: ['job', 'job@*', 'other'] }),
  );
  await api.ok('DELETE', `/tasks/${task_id}?force=true`);
  await api.deploy('job', says('new'));
  await time.pass(130_000);
  assert.equal((await api.ok('GET', '/runs?function_name=job')).total, 0);
  for (const path of ['/schedules/often', '/event-sources/jobs', '/triggers/q'])
    assert.equal((await api.ok('GET', path)).function_name, 'job~deleted', path);
  assert.deepEqual((await summaryOf(api, 'job')).problems, []);
  const statusOf = async (name: string) =>
    (await partner.request('POST', `/functions/${name}/invoke`, {})).status;
  assert.deepEqual(
    { newest: await statusOf('job'), version: await statusOf('job@1'), other: await statusOf('other') },
    { newest: 403, version: 403, other: 200 },
  );
});
