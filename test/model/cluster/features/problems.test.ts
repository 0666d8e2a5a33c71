/** Each outage has one start and one end at a webhook, and nothing else has any. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Caller } from '../caller.ts';
import { SimulatedCluster } from '../cluster.ts';
import { addTenant, WAIT } from './steps.ts';

const MINUTE = 60_000;
const HOOK = 'https://ops.test/hook';
const JOB = 'exports.handler = (event) => { if (event.fail) throw new Error("no such row"); };';
const SITE = `exports.handler = ({ rawPath }) => ({ statusCode: Number(rawPath.slice(1)) || 200, body: '' });`;

const SERVER = `exports.handler = ({ target }) => ({ status: Number(target.slice(1)) || 200, body: '' });`;

async function watch(cluster: SimulatedCluster) {
  const { first, time, world } = cluster;
  await first.api.ok('POST', '/webhooks', { name: 'ops', url: HOOK, events: 'problems' });
  let read = 0;
  const bodies = () =>
    world.outside.posts.map(({ body }) => JSON.parse(body)).filter(({ data }) => data.code);
  return {
    bodies,
    /** Returns the messages of a time in which `work` is repeated. */
    async during(
      minutes: number,
      work?: (round: number) => Promise<unknown>,
      everyMs = 5000,
    ): Promise<string[]> {
      for (let round = 0; round < (minutes * MINUTE) / everyMs; round++) {
        await work?.(round);
        await time.pass(everyMs);
      }
      const news = bodies().slice(read);
      read += news.length;
      return news.map(({ type, data }) =>
        [type.replace('problem.', ''), data.code, data.name].join(' ').trim(),
      );
    },
  };
}

const healthOf = async (api: Caller): Promise<string> =>
  (await api.ok('GET', '/functions')).functions[0].health;
const invoke = (api: Caller, fail: boolean) => api.request('POST', '/functions/job/invoke', { fail });

for (const [kind, code, settings] of [
  ['handler', SITE, {}],
  ['server', SERVER, { serve: 'node main.js' }],
] as const)
  test(`an outage of a ${kind} with visitors starts and ends within two minutes, and a scanner is none`, async () => {
    using cluster = await SimulatedCluster.of(1);
    const { api } = cluster.first;
    await api.deploy('site', code, { url: 'public', ...settings });
    const [{ url }] = (await api.ok('GET', '/functions')).functions;
    const visit = (status: number) => () => api.request('GET', new URL(`/${status}`, url).href);
    const { during } = await watch(cluster);
    for (const status of [501, 501, 501]) await visit(status)();
    assert.deepEqual(await during(1), []);
    assert.equal(await healthOf(api), 'idle');
    for (const status of [500, 500, 500, 500]) await visit(status)();
    assert.deepEqual(await during(1), []);
    assert.deepEqual(await during(3, visit(200)), []);
    assert.deepEqual(await during(2, visit(500)), ['started calls-failing site']);
    assert.deepEqual(await during(2, visit(404)), []);
    assert.equal(await healthOf(api), 'failing');
    assert.deepEqual(await during(2, visit(200)), ['ended calls-failing site']);
  });

for (const [kind, code, settings] of [
  ['handler', SITE, {}],
  ['server', SERVER, { serve: 'node main.js' }],
] as const)
  test(`a scanner's 404s neither hide nor end the outage of a ${kind} that fails its monitor`, async () => {
    using cluster = await SimulatedCluster.of(1);
    const { api } = cluster.first;
    const broken = code.replace('|| 200', '|| 500');
    await api.deploy('site', code, { url: 'public', ...settings });
    const [{ url }] = (await api.ok('GET', '/functions')).functions;
    const round = async (count: number) => {
      if (count % 4 === 0) await api.request('GET', url);
      for (let scan = 0; scan < 20; scan++) await api.request('GET', new URL('/404', url).href);
    };
    const { during } = await watch(cluster);
    assert.deepEqual(await during(1, round), []);
    await api.deploy('site', broken, { url: 'public', ...settings });
    assert.deepEqual(await during(2, round), ['started calls-failing site']);
    assert.equal(await healthOf(api), 'failing');
    await api.ok('POST', '/functions/site/rollback', { version: 1 });
    assert.deepEqual(await during(2, round), ['ended calls-failing site']);
  });

test('after a rollback, the failures of the replaced version count only while an alias points to it', async () => {
  using cluster = await SimulatedCluster.of(3);
  const { api } = cluster.first;
  await api.deploy('job', JOB);
  await api.deploy('job', `${JOB}\n`);
  await invoke((await cluster.follower()).api, true);
  const { json } = await api.request('POST', WAIT, { function_name: 'job', parameters: { fail: true } });
  await api.ok('POST', '/failed-events/discard', { run_ids: [json.run_id] });
  await api.ok('POST', '/functions/job/rollback', { version: 1 });
  for (let count = 0; count < 41; count++) await invoke(api, false);
  const summary = async () => (await api.ok('GET', '/functions')).functions[0];
  assert.partialDeepStrictEqual(await summary(), { health: 'healthy', calls: 42, errors: 1 });
  await api.ok('PUT', '/functions/job/aliases/old', { version: 2 });
  assert.deepEqual((await summary()).problem_codes, ['calls-failed', 'run-failed']);
});

test("a site that loses its domains is one message, and hides no other tenant's outage", async () => {
  using cluster = await SimulatedCluster.of(1);
  const { api } = cluster.first;
  const beta = await addTenant(cluster.first, 'beta');
  await beta.deploy('job', JOB);
  await api.deploy('site', SITE, { url: 'public' });
  await api.ok('PUT', '/domain-grants/*.example.com', { tenant: 'default' });
  for (let at = 0; at < 950; at++) await api.ok('PUT', `/domains/d${at}.example.com`, { target: 'site' });
  const { during, bodies } = await watch(cluster);
  await api.ok('PATCH', '/functions/site', { url: null });
  assert.deepEqual(await during(1), ['started domain-without-site d0.example.com']);
  assert.equal(bodies()[0].data.others.length, 949);
  assert.deepEqual(await during(1, () => invoke(beta, true)), ['started calls-failing job']);
  const { health } = await api.ok('GET', '/cluster');
  assert.partialDeepStrictEqual(health.problems, [{ tenant: 'beta', name: 'job' }]);
  assert.equal(health.omitted_problems, 851);
});

test('silence, a restart and a deploy cure nothing, but a success does', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { first } = cluster;
  await first.api.deploy('job', JOB);
  for (let count = 0; count < 3; count++) await invoke(first.api, true);
  await first.stop();
  await first.start();
  const { during, bodies } = await watch(cluster);
  assert.deepEqual(await during(16), ['started calls-failing job']);
  assert.match(bodies()[0].data.message, /Error: no such row; "fsched logs job" shows more$/);
  assert.equal(await healthOf(first.api), 'failing');
  await first.api.deploy('job', `${JOB}\n`);
  assert.deepEqual(await during(2), []);
  assert.equal(await healthOf(first.api), 'degraded');
  assert.partialDeepStrictEqual((await first.api.ok('GET', '/cluster')).health.problems, [{ name: 'job' }]);
  await invoke(first.api, false);
  assert.deepEqual(await during(2), ['ended calls-failing job']);
});

test('an old failure does not return when the node that saw the recovery is lost', async () => {
  using cluster = await SimulatedCluster.of(3);
  const { first, time } = cluster;
  const other = await cluster.follower();
  await first.api.deploy('job', JOB);
  for (let count = 0; count < 3; count++) await invoke(first.api, true);
  await time.pass(10_000);
  await invoke(other.api, false);
  await time.pass(15_000);
  other.crash();
  assert.equal(await healthOf(first.api), 'degraded');
});

test('an older success ends nothing while the node that saw the failures is away', async () => {
  using cluster = await SimulatedCluster.of(3);
  const { api } = cluster.first;
  const other = await cluster.follower();
  await api.deploy('job', JOB);
  await invoke(api, false);
  const { during } = await watch(cluster);
  await during(0.5);
  assert.deepEqual(await during(1, () => invoke(other.api, true)), ['started calls-failing job']);
  other.crash();
  assert.ok(!(await during(2)).includes('ended calls-failing job'));
});

test('a run that succeeds ends the problem of a function that gets no calls', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { api } = cluster.first;
  await api.deploy('job', `throw new Error("no module"); ${JOB}`);
  const { during } = await watch(cluster);
  assert.deepEqual(await during(1), ['started calls-failing job']);
  await api.deploy('job', JOB);
  await api.ok('POST', '/functions/job/invoke?durable=true', {});
  assert.deepEqual(await during(2), ['ended calls-failing job']);
});

test("strangers' tokens are no problem of an authorizer, but its deletion is one of the routes", async () => {
  using cluster = await SimulatedCluster.of(1);
  const { first } = cluster;
  await first.api.deploy('site', SITE);
  await first.api.deploy('check', 'exports.handler = () => { throw new Error("Unauthorized"); };');
  await first.api.ok('PUT', '/routes/shop', {
    authorizers: [{ name: 'key', type: 'token', function_name: 'check' }],
    routes: [{ method: 'ANY', path: '$default', function_name: 'site', authorizer: 'key' }],
  });
  const { during } = await watch(cluster);
  const visit = async () =>
    assert.equal((await first.as({ token: 'junk' }).request('GET', 'http://shop.localhost/')).status, 401);
  assert.deepEqual(await during(1, visit), []);
  await first.api.ok('DELETE', '/functions/check');
  assert.deepEqual(await during(1), ['started route-broken shop']);
  await first.api.ok('DELETE', '/routes/shop');
  assert.deepEqual(await during(2), ['ended route-broken shop']);
});

test('each schedule is judged by its own runs, and the next owner of a name inherits nothing', async () => {
  using cluster = await SimulatedCluster.of(1);
  const acme = await addTenant(cluster.first, 'acme');
  const other = await addTenant(cluster.first, 'other');
  await acme.deploy('job', JOB);
  const add = (name: string, fail: boolean) =>
    acme.ok('POST', '/schedules', { name, function_name: 'job', cron: '* * * * *', parameters: { fail } });
  await add('good', false);
  await add('bad', true);
  const { during } = await watch(cluster);
  assert.deepEqual(await during(5), ['started schedule-failing bad']);
  const problemsOf = async (api: Caller) => (await api.ok('GET', '/cluster')).health.problems;
  assert.partialDeepStrictEqual(await problemsOf(acme), [{ code: 'schedule-failing', name: 'bad' }]);
  assert.deepEqual(await problemsOf(other), []);
  await acme.ok('DELETE', '/schedules/bad');
  await acme.ok('POST', '/schedules', { name: 'bad', function_name: 'job', cron: '@yearly' });
  assert.deepEqual(await problemsOf(acme), []);
  assert.deepEqual(await during(2), ['ended schedule-failing bad']);
});

test('dead letters among successes are one problem while they last', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { api } = cluster.first;
  await api.deploy('job', JOB);
  const send = (fail: boolean) =>
    api.ok('POST', '/functions/job/invoke', { fail }, { prefer: 'respond-async' });
  const { during } = await watch(cluster);
  assert.deepEqual(await during(10, (round) => send(round % 2 === 0), 75_000), [
    'started events-failing job',
  ]);
  assert.deepEqual(await during(3, () => send(false)), ['ended events-failing job']);
});

test('two lost nodes of one name are two problems, and the quorum a third', async () => {
  using cluster = await SimulatedCluster.of(5, { name: 'debian' });
  const { during } = await watch(cluster);
  const lost = cluster.nodes.slice(3);
  for (const node of lost) node.crash();
  const subjects = ['node-down debian', 'node-down debian', 'quorum-at-risk'];
  assert.deepEqual(
    await during(2),
    subjects.map((each) => `started ${each}`),
  );
  for (const node of lost) await node.start();
  assert.deepEqual(
    await during(2),
    subjects.map((each) => `ended ${each}`),
  );
});

test('a domain without a site is a problem', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { api } = cluster.first;
  await api.deploy('site', SITE, { url: 'public' });
  await api.ok('PUT', '/domains/shop.example.com', { target: 'site' });
  const { during } = await watch(cluster);
  await api.deploy('site', SITE, { keep_settings: false });
  assert.deepEqual(await during(1), ['started domain-without-site shop.example.com']);
  assert.equal(await healthOf(api), 'failing');
  await api.deploy('site', SITE, { url: 'public' });
  assert.deepEqual(await during(2), ['ended domain-without-site shop.example.com']);
});

test('a scheduled run that cannot start is a problem', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { api, id } = cluster.first;
  await api.deploy('job', JOB);
  await api.ok('POST', '/schedules', { name: 'often', function_name: 'job', cron: '* * * * *' });
  const { during } = await watch(cluster);
  await api.ok('POST', `/cluster/workers/${id}/drain`, { drained: true });
  assert.deepEqual(await during(3), ['started schedule-failing often']);
  await api.ok('POST', `/cluster/workers/${id}/drain`, { drained: false });
  assert.deepEqual(await during(2), ['ended schedule-failing often']);
});
