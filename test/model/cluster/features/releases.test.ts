import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Caller, RAW } from '../caller.ts';
import { SimulatedCluster } from '../cluster.ts';

const codeOf = (word: string) => `exports.handler = () => ({ word: '${word}', stage: process.env.STAGE })`;
const call = (api: Caller, name: string) => api.ok('POST', `/functions/${name}/invoke`, {});
const releasesOf = async (api: Caller) => (await api.ok('GET', '/projects/shop/releases')).releases;
const rollBack = (api: Caller, release: number) =>
  api.request('POST', '/projects/shop/rollback', { release });

async function functionOf(api: Caller, name: string, code: string, settings = {}) {
  return {
    name,
    sha256: (await api.ok('POST', '/files', code, RAW)).sha256,
    file_name: 'main.js',
    ...settings,
  };
}

async function deploy(api: Caller, word: string, access: string, more = {}) {
  const functions = [
    await functionOf(api, 'a', codeOf(word), { alias: 'live' }),
    await functionOf(api, 'b', codeOf('same')),
  ];
  const http = { routes: [{ method: 'GET', path: '/', function_name: 'a@live', access }] };
  const schedules = [{ name: word, function_name: 'b', cron: '@daily' }];
  return api.ok('PUT', '/projects/shop', { functions, http, schedules, ...more });
}

test('a rollback brings back the functions, aliases, routes and schedules of a release, as a new one', async () => {
  using cluster = await SimulatedCluster.of(3);
  const { api } = cluster.first;
  assert.equal((await deploy(api, 'one', 'public', { commit: 'abc1234' })).release, 1);
  assert.equal((await deploy(api, 'one', 'public')).release, 1);
  assert.equal((await deploy(api, 'two', 'token')).release, 2);
  assert.deepEqual(
    (await releasesOf(api)).map(({ opens }: { opens: string[] }) => opens),
    [[], ['the route GET / is now public']],
  );
  (await cluster.master()).crash();
  const next = (await cluster.master()).api;
  for (const _repeated of [false, true]) assert.equal((await rollBack(next, 1)).json.release, 3);
  assert.equal((await call(next, 'a@live')).word, 'one');
  assert.equal((await next.ok('GET', '/routes/shop')).routes[0].access, 'public');
  assert.deepEqual((await next.ok('GET', '/projects/shop')).schedules, ['one']);
  const [newest] = await releasesOf(next);
  assert.partialDeepStrictEqual(newest, {
    origin: 'rollback to 1',
    commit: 'abc1234',
    functions: [
      { name: 'a', version: 3 },
      { name: 'b', version: 1 },
    ],
  });
  const [entry] = (await next.ok('GET', '/audit')).entries.filter(({ subject }: { subject: string }) =>
    subject.includes('release'),
  );
  assert.partialDeepStrictEqual(entry, {
    who: newest.by,
    subject: 'shop: release 3, rollback to 1, abc1234',
  });
});

test('a rollback that cannot bring everything back changes nothing', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { api } = cluster.first;
  const { functions } = await deploy(api, 'one', 'token');
  await deploy(api, 'two', 'token');
  const submitter = cluster.first.as(await api.ok('POST', '/tokens', { kind: 'api', scope: 'submit' }));
  assert.equal((await rollBack(submitter, 1)).status, 403);
  assert.equal((await rollBack(api, 7)).status, 404);
  await api.ok('DELETE', `/tasks/${functions[0].task_id}`);
  assert.match((await rollBack(api, 1)).json.message, /version of a in release 1 was deleted/);
  assert.deepEqual((await api.ok('GET', '/projects/shop')).schedules, ['two']);
  await api.ok('DELETE', '/projects/shop');
  assert.equal((await deploy(api, 'three', 'token')).release, 1);
});

test("a promotion runs another stage's code with this stage's settings and release command", async () => {
  using cluster = await SimulatedCluster.of(1);
  const { first, world } = cluster;
  await first.api.ok('PUT', '/stages/default.staging', {});
  const staging = first.as({ actsFor: 'default.staging' });
  const tested = await staging.deploy('a', codeOf('tested'), {
    environment: { STAGE: 'staging' },
    url: 'public',
  });
  const released: unknown[] = [];
  world.onExecution = ({ launch, variables }) =>
    launch.job.kind === 'command' && released.push(variables.STAGE);
  const functions = [
    { name: 'a', promote: tested.task_id, environment: { STAGE: 'live' }, release: 'node main.js' },
  ];
  const submitter = first.as(await first.api.ok('POST', '/tokens', { kind: 'api', scope: 'submit' }));
  assert.equal((await submitter.request('PUT', '/projects/shop', { functions })).status, 403);
  const [promoted] = (await first.api.ok('PUT', '/projects/shop', { functions })).functions;
  assert.equal(promoted.settings.url, undefined);
  assert.deepEqual(released, ['live']);
  await first.api.ok('DELETE', '/stages/default.staging');
  assert.deepEqual(await call(first.api, 'a'), { word: 'tested', stage: 'live' });
  assert.equal((await releasesOf(first.api))[0].origin, 'promoted from default.staging');
});

test('a function with a volume answers while its siblings are released', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { first, time } = cluster;
  const { api } = first;
  const bodyOf = async (word: string, releaseCode: string) => ({
    functions: [
      await functionOf(api, 'db', codeOf(word), { volumes: ['data:/data:16M'] }),
      await functionOf(api, 'slow', `if (process.argv[2]) ${releaseCode}; ${codeOf(word)}`, {
        release: 'node main.js go',
      }),
    ],
  });
  await api.ok('PUT', '/projects/shop', await bodyOf('one', '0'));
  for (const [word, ending, status] of [
    ['two', 'process.exit(1)', 422],
    ['three', '0', 200],
  ] as const) {
    const deploying = api.request(
      'PUT',
      '/projects/shop',
      await bodyOf(word, `setTimeout(() => ${ending}, 25_000)`),
    );
    await time.pass(10_000);
    const sinceMs = time.nowMs();
    assert.equal((await call(api, 'db')).word, 'one');
    assert.ok(time.nowMs() - sinceMs < 1000);
    assert.equal((await deploying).status, status);
  }
  assert.equal((await call(api, 'db')).word, 'three');
});

test('a scheduled command needs the scope operate only when it changes', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { first, time, world } = cluster;
  const ci = first.as(await first.api.ok('POST', '/tokens', { kind: 'api', scope: 'deploy' }));
  const put = async (api: Caller, word: string, more = {}) =>
    api.request('PUT', '/projects/shop', {
      functions: [await functionOf(api, 'a', codeOf('a'))],
      schedules: [
        { name: 'tidy', function_name: 'a', cron: '* * * * *', command: ['node', 'main.js', word], ...more },
      ],
    });
  assert.match((await put(ci, 'old')).json.message, /schedule the command tidy.*"operate"/);
  assert.equal((await put(first.api, 'old', { event: {} })).status, 400);
  assert.equal((await put(first.api, 'old')).status, 200);
  assert.equal((await put(ci, 'old')).status, 200);
  assert.equal((await put(ci, 'new')).status, 403);
  assert.equal((await put(first.api, 'new')).status, 200);
  const inputs: string[] = [];
  world.onExecution = ({ launch, input }) => launch.job.kind === 'command' && inputs.push(input);
  await time.until('the command', () => inputs.length > 0, 90_000);
  assert.match(inputs.join(), /new/);
});

test('a rollback leaves a paused schedule paused', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { api } = cluster.first;
  const schedules = [{ name: 'tidy', function_name: 'b', cron: '@daily', paused: true }];
  await deploy(api, 'one', 'token', { schedules });
  await deploy(api, 'two', 'token');
  assert.equal((await rollBack(api, 1)).status, 200);
  assert.equal((await api.ok('GET', '/schedules/tidy')).paused, true);
});

test("deleting a stage leaves the releases of production's project of the same name", async () => {
  using cluster = await SimulatedCluster.of(1);
  const { first } = cluster;
  await first.api.ok('PUT', '/stages/default.staging', {});
  for (const api of [first.api, first.as({ actsFor: 'default.staging' })]) await deploy(api, 'one', 'token');
  await first.api.ok('DELETE', '/stages/default.staging');
  assert.equal((await releasesOf(first.api)).length, 1);
});
