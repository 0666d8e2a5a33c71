import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SimulatedCluster } from '../cluster.ts';
import type { SimulatedNode } from '../node.ts';
import { underLoad } from './load.ts';

const LIVE = '/functions/web/aliases/live';

/** Deploys two versions of `web`, and returns the follower that was used. */
async function deployTwice(cluster: SimulatedCluster): Promise<SimulatedNode> {
  const node = await cluster.follower();
  for (const code of [1, 2]) {
    const handler = `exports.handler = async ({ fail }, { functionVersion }) => {
      console.log('code ${code}');
      await new Promise((resolve) => setTimeout(resolve, 10));
      if (fail === ${code}) throw new Error('bad canary');
      return 'v' + functionVersion + ' code ${code}' + (process.env.NOTE ?? '');
    };`;
    await node.api.deploy('web', handler, { max_instances: 3 });
  }
  return node;
}

test('a canary gets its share of calls, and has its own statistics and logs', async () => {
  using cluster = await SimulatedCluster.of(2);
  const { api } = await deployTwice(cluster);
  await api.ok('PUT', LIVE, { version: 1, canary: { version: 2, weight: 0.5 } });
  const served = { 1: 0, 2: 0 };
  while (served[1] < 3 || served[2] < 3) {
    const { status, headers } = await api.request('POST', '/functions/web@live/invoke', { fail: 2 });
    const version = headers['fsched-version'] as '1' | '2';
    assert.equal(status, version === '1' ? 200 : 422);
    served[version] += 1;
  }
  assert.partialDeepStrictEqual((await api.ok('GET', '/functions/web@live/stats')).versions, [
    { version: 2, calls: served[2], errors: served[2] },
    { version: 1, calls: served[1], errors: 0 },
  ]);
  const { entries } = await api.ok('GET', '/functions/web@1/logs');
  assert.deepEqual(new Set(entries.map(({ text }: { text: string }) => text)), new Set(['code 1\n']));
});

test('runs and arrays resolve an alias, and a repeated request keeps its run after the alias moves', async () => {
  using cluster = await SimulatedCluster.of(2);
  const { api } = await deployTwice(cluster);
  const durable = (key: string) =>
    api.ok('POST', '/functions/web@live/invoke', {}, { 'idempotency-key': key });
  await api.ok('PUT', LIVE, { version: 1 });
  assert.equal(await durable('a'), 'v1 code 1');
  const { array_id: id } = await api.ok('POST', '/arrays', { function_name: 'web@live', items: [{}] });
  await api.ok('PUT', LIVE, { canary: { version: 2, weight: 1 } });
  assert.equal(await durable('a'), 'v1 code 1');
  assert.equal(await durable('b'), 'v2 code 2');
  assert.equal((await api.ok('GET', `/arrays/${id}/results`)).results[0].value, 'v1 code 1');
  const { runs } = await api.ok('POST', '/runs/batch', { runs: [{ function_name: 'web@live' }] });
  await cluster.time.pass(1000);
  assert.equal((await api.ok('GET', `/runs/${runs[0].run_id}`)).result.value, 'v2 code 2');
});

test('an alias is private to its tenant, has its own URL, and is named by an update that leaves it behind', async () => {
  using cluster = await SimulatedCluster.of(2);
  const node = await deployTwice(cluster);
  const { api } = node;
  const { address } = await api.ok('PUT', '/functions/web/aliases/Beta', { version: 1, url: 'public' });
  assert.match(address, /^http:\/\/web--beta\./);
  assert.equal((await api.request('GET', address)).text, 'v1 code 1');
  assert.equal((await api.request('GET', address.replace('--beta', ''))).status, 404);
  await assert.rejects(api.deploy('web--beta', 'exports.handler = () => 1', { url: 'public' }), /: 409/);
  await assert.rejects(api.deploy('web@Beta', 'exports.handler = () => 1'), /: 400/);
  for (const [url, status] of [
    ['token', 401],
    [null, 404],
  ] as const) {
    await api.ok('PUT', '/functions/web/aliases/Beta', { url });
    assert.equal((await api.request('GET', address)).status, status);
  }

  await api.ok('PUT', LIVE, { version: 'latest' });
  await api.ok('PUT', '/tenants/other', {});
  const stranger = node.as(
    await api.ok('POST', '/tokens', { kind: 'api', scope: 'operate', tenant: 'other' }),
  );
  assert.deepEqual((await stranger.ok('GET', '/aliases')).aliases, []);
  assert.equal((await stranger.request('DELETE', LIVE)).status, 404);
  const developer = node.as(await api.ok('POST', '/tokens', { kind: 'api', scope: 'submit' }));
  assert.equal((await developer.request('PUT', LIVE, { version: 1 })).status, 403);
  assert.equal((await api.request('PUT', LIVE, { version: 1, if_revision: 'old' })).status, 409);
  assert.partialDeepStrictEqual((await api.ok('GET', '/audit')).entries, [{ subject: 'web@live' }]);
  const { warnings } = await api.ok('PATCH', '/functions/web', { cpus: 1 });
  assert.match(warnings.join(), /web@Beta 3/);
  assert.doesNotMatch(warnings.join(), /web@live/);
});

test('no call fails while an alias is moved and its function is updated and rolled back', async () => {
  using cluster = await SimulatedCluster.of(3);
  const { api } = await deployTwice(cluster);
  const { address } = await api.ok('PUT', LIVE, { version: 1, url: 'public' });
  const answersOf = async (via: SimulatedNode) => {
    const [newest, live] = await Promise.all(
      ['web', 'web@live'].map((name) => via.api.ok('POST', `/functions/${name}/invoke`, {})),
    );
    const { status, text } = await via.api.request('GET', address);
    assert.equal(status, 200, text);
    return { newest, live, url: text };
  };
  const expect = async (newest: string, live: string) => {
    for (const answers of await Promise.all(cluster.nodes.map(answersOf)))
      assert.deepEqual(answers, { newest, live, url: live });
  };
  const remove = async (name: string) =>
    api.ok('DELETE', `/tasks/${(await api.ok('GET', `/functions/${name}`)).task_id}`);
  await underLoad(cluster.nodes, answersOf, async () => {
    await expect('v2 code 2', 'v1 code 1');
    await api.ok('PUT', LIVE, { version: 2 });
    await expect('v2 code 2', 'v2 code 2');
    await api.ok('PATCH', '/functions/web', { environment: { NOTE: '!' } });
    await expect('v3 code 2!', 'v2 code 2');
    await api.ok('PUT', LIVE, { canary: { version: 3, weight: 1 } });
    await expect('v3 code 2!', 'v3 code 2!');
    await api.ok('POST', '/functions/web/rollback', { version: 1 });
    await expect('v4 code 1', 'v3 code 2!');
    await api.ok('PUT', LIVE, { version: 'latest' });
    await remove('web@3');
    await expect('v4 code 1', 'v4 code 1');
    await remove('web@4');
    await expect('v2 code 2', 'v2 code 2');
  });
  await cluster.untilStatesAreEqual();
});
