import assert from 'node:assert/strict';
import { test } from 'node:test';
import { formatIso } from '../../../../../node/base/lib/format.ts';
import { backupCluster } from '../../master/backups/fixture.ts';
import { nobodyTrusted, startRest } from './harness.ts';
import { StubNode } from './stub-node.ts';

const SETTINGS = { repository: '/backups', password: 'hunter2' };

async function setUp() {
  const cluster = backupCluster();
  cluster.addVolume();
  const rest = await startRest();
  Object.assign(rest.stub.master, { backups: cluster.backups, restores: cluster.restores });
  const call = (...request: Parameters<typeof rest.call>) => rest.call(...request).finally(cluster.idle);
  return { ...cluster, call, [Symbol.asyncDispose]: () => rest[Symbol.asyncDispose]() };
}

test('a plan has defaults, keeps what is given, and never shows its credentials', async () => {
  await using cluster = await setUp();
  const { call, plan } = cluster;
  assert.equal((await call('GET', '/backups/plan')).status, 404);
  assert.partialDeepStrictEqual((await call('PUT', '/backups/plan', SETTINGS)).json, {
    cron: '0 3 * * *',
    timezone: 'UTC',
    keep_seconds: 30 * 86_400,
    state: 'running',
  });
  const given = { repository: '/other', cron: '0 4 * * *', timezone: 'Europe/Berlin', keep_seconds: 7200 };
  await call('PUT', '/backups/plan', { ...SETTINGS, ...given });
  const { json, text } = await call('GET', '/backups/plan');
  assert.partialDeepStrictEqual(json, { ...given, state: 'waiting' });
  assert.doesNotMatch(text, /hunter2/);
  assert.deepEqual(
    plan().secrets.map(({ name }) => name),
    ['password'],
  );
});

test('the plan shows the failure of a requested backup, and can be turned off', async () => {
  await using cluster = await setUp();
  const { call, repository, clock } = cluster;
  await call('PUT', '/backups/plan', SETTINGS);
  const complete_at = formatIso(clock.nowMs());
  clock.advance(1000);
  repository.before.saveFile = () => Promise.reject(new Error('access denied'));
  assert.equal((await call('POST', '/backups')).status, 202);
  const { json } = await call('GET', '/backups/plan');
  assert.partialDeepStrictEqual(json, { complete_at, problem: 'access denied' });
  assert.partialDeepStrictEqual((await call('DELETE', '/backups/plan')).json, {
    state: 'off',
    next_at: null,
  });
});

test('a restore replaces a volume only by force, and takes the backup of the given time', async () => {
  await using cluster = await setUp();
  const { call, clock, backUp, world } = cluster;
  const restore = (body: object) => call('POST', '/volumes/data/restore', body);
  await call('PUT', '/backups/plan', SETTINGS);
  const at = formatIso(clock.nowMs());
  await backUp('v2');
  assert.equal((await restore({})).status, 409);
  for (const bad of ['yesterday', '2016-12-31T23:59:60Z'])
    assert.equal((await restore({ at: bad, force: true })).status, 400, bad);
  assert.equal((await restore({ at, force: true })).json.backup_finished_at, at);
  assert.deepEqual(world.imported, ['default/data: data v1']);
});

test("restic's errors are hidden from a tenant's token", async () => {
  const cluster = backupCluster();
  await cluster.setUp();
  cluster.repository.before.catalog = () => Promise.reject(new Error('no bucket at s3.internal'));
  const stub = new StubNode();
  Object.assign(stub.master, { restores: cluster.restores });
  await using rest = await startRest({}, stub, { trusts: nobodyTrusted });
  const error = async () =>
    (await rest.call('GET', '/backups', undefined, stub.addToken('a'.repeat(32), 'read'))).text;
  assert.match(await error(), /s3\.internal/);
  stub.bound = 'acme';
  assert.match(await error(), /operator/);
});

test('omitted settings stay, and a preview names the backups that a shorter retention deletes', async () => {
  await using cluster = await setUp();
  const { call, clock, backUp } = cluster;
  const given = { cron: '0 4 * * *', timezone: 'Europe/Berlin', keep_seconds: 400 * 86_400 };
  await call('PUT', '/backups/plan', { ...SETTINGS, ...given });
  const first = formatIso(clock.nowMs());
  await backUp();
  await backUp();
  clock.advance(7_200_000);
  const preview = await call('POST', '/backups/plan/preview', { ...SETTINGS, keep_seconds: 3600 });
  assert.deepEqual(preview.json, { deleted: [first] });
  assert.partialDeepStrictEqual((await call('PUT', '/backups/plan', SETTINGS)).json, given);
  assert.partialDeepStrictEqual((await call('GET', '/backups')).json, { backups: [{ complete: true }] });
});

test('a promotion says whether it has resumed backups', async () => {
  await using cluster = await setUp();
  const { call, world } = cluster;
  await call('PUT', '/backups/plan', SETTINGS);
  world.clusterId = 'restored';
  assert.deepEqual((await call('POST', '/cluster/promote')).json, { backups_resumed: true });
  assert.deepEqual((await call('POST', '/cluster/promote')).json, { backups_resumed: false });
});
