import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  CATALOG_MS,
  RETRY_MS,
  type RestoreRequest,
} from '../../../../../node/master/backups/volume-restores.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { NO_LIMITS } from '../../../../../protocols/schema/tenant.ts';
import { aPrincipal } from '../../../../support/builders/calls.ts';
import { peerId } from '../../../../support/builders/entities.ts';
import { putTenant } from '../../../../support/builders/tenants.ts';
import { mounting } from '../../../../support/builders/volumes.ts';
import { startRest } from '../../api/rest/harness.ts';
import { NODE_A } from '../runs/scheduling-fixture.ts';
import { codeOf, problemOf } from '../volumes/fixture.ts';
import { backupCluster } from './fixture.ts';

const GONE = peerId('gone');

async function setUp(level?: number) {
  const cluster = backupCluster(level);
  cluster.apply(putTenant('acme'));
  cluster.addVolume();
  cluster.addVolume({ id: 'v2', tenant: 'acme', name: 'books' });
  await cluster.setUp();
  const firstMs = cluster.clock.nowMs();
  await cluster.backUp('v2');
  const { signal } = new AbortController();
  const restore = (changes: Partial<RestoreRequest> = {}) =>
    cluster.restores.restore({
      tenant: 'default',
      name: 'data',
      target: undefined,
      atMs: undefined,
      force: true,
      signal,
      ...changes,
    });
  /** Leaves the cluster as `fsched restore` of a backup does. */
  const loseNodes = async (backup = 'b1') => {
    for (const volume of cluster.stateStore.volumes.ready())
      cluster.apply({ type: 'volume-put', volume: { ...volume, node: GONE }, from: 'ready' });
    await cluster.plans.change((plan) => ({ ...plan, restoring: { backup, nodes: [GONE] } }));
    cluster.restores.start();
  };
  const wait = (ms: number) => Promise.resolve(cluster.clock.advance(ms)).then(cluster.idle);
  return { ...cluster, firstMs, restore, loseNodes, wait };
}

test('a volume is restored as of a time, under its own name only by force', async () => {
  const { restore, firstMs, world } = await setUp();
  assert.equal(codeOf(await restore({ force: false })), 'CONFLICT');
  assert.equal(codeOf(await restore({ atMs: firstMs - 1000 })), 'NOT_FOUND');
  assert.equal(codeOf(await restore()), 'OK');
  const old = await restore({ atMs: firstMs, target: 'old', force: false });
  assert.equal(old.ok && old.value.savedAtMs, firstMs);
  assert.deepEqual(world.imported, ['default/data: data v2', 'default/old: data v1']);
});

test("a tenant sees and restores only its own volumes, and none of a deleted namesake's", async () => {
  const { restores, backups, apply, world, stateStore } = await setUp();
  await using rest = await startRest();
  Object.assign(rest.stub.master, { restores, backups });
  const call = (method: string, path: string, body?: object) =>
    rest.call(method, path, body, { 'fsched-tenant': 'acme' });
  const listed = async () =>
    ((await call('GET', '/backups')).json as { backups: { volumes: unknown }[] }).backups[0]?.volumes;
  assert.deepEqual(await listed(), [{ name: 'books', tenant: 'acme', complete: true }]);
  assert.equal((await call('POST', '/volumes/data/restore', { as: 'copy' })).status, 404);
  assert.equal((await call('POST', '/volumes/books/restore', { as: 'copy' })).status, 200);
  assert.deepEqual(world.imported, ['acme/copy: books v2']);
  const tenant = stateStore.tenants.get('acme') ?? assert.fail();
  apply({ type: 'tenant-put', tenant: { ...tenant, createdAtMs: tenant.createdAtMs + 1 } });
  assert.deepEqual(await listed(), []);
  assert.equal((await call('POST', '/volumes/books/restore', { as: 'other' })).status, 404);
});

test("a backup that cannot be read leaves the volume, and the error is restic's", async () => {
  const { restore, repository, stateStore } = await setUp();
  repository.before.read = () => Promise.reject(new Error('a pack is damaged'));
  assert.match(problemOf(await restore()), /cannot be read: a pack is damaged/);
  assert.equal(stateStore.volumes.named({ tenant: 'default', name: 'data' })?.id, 'v1');
});

test("a tenant's token is not shown restic's error, which names the repository", async () => {
  const { restores, backups, repository } = await setUp();
  repository.before.read = () => Promise.reject(new Error('s3:bucket is damaged'));
  await using rest = await startRest();
  Object.assign(rest.stub.master, { restores, backups });
  rest.stub.authenticator.set('own', succeed(aPrincipal({ scope: 'admin', tenant: 'acme' })));
  const restore = (headers: Record<string, string>) =>
    rest.call('POST', '/volumes/books/restore', { as: 'copy' }, headers);
  const { status, text } = await restore({ authorization: 'Bearer own' });
  assert.equal(status, 409);
  assert.doesNotMatch(text, /s3:bucket/);
  assert.match((await restore({ 'fsched-tenant': 'acme' })).text, /s3:bucket/);
});

test('after a failed restore, no backup succeeds until all data has been read', async () => {
  const { restore, repository, backups, backUp, setUp: setUpAgain } = await setUp();
  repository.before.read = () => Promise.reject(new Error('a pack is damaged'));
  await restore();
  assert.match(backups.healthWarning ?? '', /could not be read/);
  Object.assign(repository, { check: async (turn: unknown) => assert.notEqual(turn, 'all') });
  await setUpAgain();
  assert.match(backups.healthWarning ?? '', /"restic check" fails/);
  repository.check = async () => {};
  await backUp('v3');
  assert.equal(backups.healthWarning, null);
});

test('a restore that its client cancels casts no doubt on the repository', async () => {
  const { restore, repository, backups } = await setUp();
  const client = new AbortController();
  repository.before.read = () => Promise.reject(client.abort() ?? new Error('aborted'));
  await restore({ signal: client.signal });
  assert.equal(backups.healthWarning, null);
});

test('a volume keeps a size that has grown, and gets a larger one if its files do not fit', async () => {
  const { restore, replies, rows } = await setUp();
  replies.unpack = ({ volume }) =>
    volume.sizeBytes > 2 ** 24
      ? { type: 'volume' }
      : { type: 'refused', code: 'VOLUME', message: 'the archive does not fit' };
  assert.equal(codeOf(await restore()), 'OK');
  delete replies.unpack;
  assert.equal(codeOf(await restore()), 'OK');
  assert.match(rows().join(), /data \w 32 ready/);
});

test('the catalog is read once in a while, and after each backup', async () => {
  const { restores, repository, clock, backUp } = await setUp();
  repository.calls.length = 0;
  await Promise.all([restores.list(), restores.list()]);
  assert.deepEqual(repository.calls, ['catalog']);
  clock.advance(CATALOG_MS + 1);
  await restores.list();
  assert.equal(repository.calls.length, 2);
  await backUp();
  const listed = await restores.list();
  assert.equal(listed.ok && listed.value.length, 3);
});

test('pruning and restoring exclude each other', async () => {
  const { restore, repository, backUp, idle, world } = await setUp();
  const reading = Promise.withResolvers<void>();
  repository.before.read = () => reading.promise;
  const first = restore();
  await idle();
  repository.calls.length = 0;
  await backUp();
  assert.equal(repository.calls.includes('remove'), false);
  reading.resolve();
  await first;
  const pruning = Promise.withResolvers<void>();
  repository.before.remove = () => pruning.promise;
  await backUp();
  const second = restore();
  await idle();
  assert.equal(world.imported.length, 1);
  pruning.resolve();
  assert.equal(codeOf(await second), 'OK');
});

test("a restored cluster imports that backup's volumes, and tries until it has all", async () => {
  const { loseNodes, addVolume, restores, replies, wait, world, plan } = await setUp();
  addVolume({ id: 'v3', name: 'unsaved' });
  await loseNodes();
  assert.match(restores.healthWarning ?? '', /data, books of acme, unsaved$/);
  replies.create = ({ volume }) =>
    volume.name === 'data' ? { type: 'refused', code: 'VOLUME', message: 'no space' } : { type: 'volume' };
  await wait(1000);
  assert.match(restores.healthWarning ?? '', /: data, unsaved; .*no space$/);
  delete replies.create;
  await wait(RETRY_MS - 1000);
  assert.deepEqual(world.imported, ['acme/books: books v1']);
  await wait(1000);
  assert.deepEqual(world.imported, ['acme/books: books v1', 'default/data: data v1']);
  assert.deepEqual(
    { restoring: plan().restoring, warning: restores.healthWarning },
    { restoring: null, warning: null },
  );
});

test('a restored cluster does not replace files that the operator has brought back meanwhile', async () => {
  const { loseNodes, repository, restore, wait, world } = await setUp();
  await loseNodes();
  repository.before.read = () => {
    delete repository.before.read;
    return restore({ tenant: 'acme', name: 'books', target: 'books' });
  };
  await wait(1000);
  assert.deepEqual(world.imported, ['acme/books: books v2', 'default/data: data v1']);
});

test('a restored cluster says so if its backup has been removed', async () => {
  const { loseNodes, repository, restores, wait } = await setUp();
  repository.snapshots = repository.snapshots.filter(({ tags }) => !tags.includes('backup=b1'));
  await loseNodes();
  await wait(1000);
  assert.match(restores.healthWarning ?? '', /no longer has that backup/);
});

test('a volume that a restored cluster cannot import yet keeps its own copy, and the rest is pruned', async () => {
  const { loseNodes, replies, wait, backUp, clock, repository, world } = await setUp();
  replies.create = ({ volume }) =>
    volume.name === 'data' ? { type: 'refused', code: 'VOLUME', message: 'no space' } : { type: 'volume' };
  await loseNodes();
  await wait(1000);
  await wait(3_600_000);
  for (let count = 0; count < 3; count++) await backUp();
  const old = (await repository.catalog()).backups.filter(({ atMs }) => clock.nowMs() - atMs > 3_600_000);
  assert.deepEqual(
    old.map(({ id, state, volumes }) => `${id} ${state} ${volumes.map(({ name }) => name)}`),
    ['b2 null data', 'b1 null data'],
  );
  delete replies.create;
  await wait(RETRY_MS);
  assert.equal(world.imported.at(-1), 'default/data: data v1');
});

test('a restored cluster takes a volume that its backup lacks from the one before', async () => {
  const { loseNodes, replies, backUp, wait, world } = await setUp();
  const { snapshot } = replies;
  replies.snapshot = (request) => (request.volume.name === 'data' ? null : (snapshot?.(request) ?? null));
  await backUp('v3');
  await loseNodes('b3');
  await wait(1000);
  assert.deepEqual(world.imported, ['default/data: data v2', 'acme/books: books v3']);
});

test('the original restores nothing that a restored copy of it has backed up', async () => {
  const { world, plan, plans, setUp: takeOver, restore } = await setUp();
  const original = plan();
  Object.assign(world, { clusterId: 'rehearsal', files: 'v3' });
  await takeOver();
  await restore();
  await plans.change(() => original);
  await restore();
  assert.deepEqual(world.imported, ['default/data: data v3', 'default/data: data v2']);
});

test('a second attempt does not replace a volume that was imported during the first', async () => {
  const { restore, replies, apply, stateStore, world } = await setUp();
  replies.unpack = () => {
    const old = stateStore.volumes.named({ tenant: 'default', name: 'data' }) ?? assert.fail();
    apply({ type: 'volume-put', volume: { ...old, id: 'imported' }, from: null, replaces: old.id });
    return { type: 'refused', code: 'VOLUME', message: 'the archive does not fit' };
  };
  assert.match(problemOf(await restore()), /replaced meanwhile/);
  assert.equal(world.imported.length, 1);
});

test('a missing backup is reported with the time that was asked for', async (t) => {
  const { setUp, restores } = backupCluster();
  await setUp();
  const request = { tenant: 'default', name: 'data', target: 'data', force: false, signal: t.signal };
  const errorAt = async (atMs: number | undefined) =>
    JSON.stringify(await restores.restore({ ...request, atMs }));
  assert.match(await errorAt(undefined), /no backup of the volume data; see/);
  assert.match(await errorAt(0), /no backup of the volume data that was finished by 1970-01-01T/);
});

/** The function `f` mounts `data` and `files`. Only the newest backup, which has "v3", has both. */
async function setUpPair(level?: number) {
  const cluster = await setUp(level);
  const { addVolume, apply, replies, stateStore, world } = cluster;
  addVolume({ id: 'v3', name: 'files' });
  apply({ type: 'task-create', task: mounting({}, ['data:/data', 'files:/files']) });
  const sizeOf = ({ name }: { name: string }): number => `${name} ${world.files}`.length;
  replies.snapshot = ({ volume, step }) => ({
    type: 'volume',
    archiveBytes: sizeOf(volume),
    otherArchiveBytes: step.type === 'snapshot' ? (step.others ?? []).map(sizeOf) : [],
  });
  await cluster.backUp('v3');
  const ids = () =>
    ['data', 'files'].map((name) => stateStore.volumes.named({ tenant: 'default', name })?.id);
  /** Makes a backup with "v4" that lacks `files`. */
  const backUpHalf = async () => {
    const { snapshot } = replies;
    replies.snapshot = (request) => {
      const isAlone = request.step.type === 'snapshot' && request.step.others?.length === 0;
      return isAlone && request.volume.name === 'data' ? (snapshot?.(request) ?? null) : null;
    };
    await cluster.backUp('v4');
  };
  return { ...cluster, ids, backUpHalf };
}

test("a function's volumes come from the newest backup that has them all", async () => {
  const { restore, backUpHalf, firstMs, world } = await setUpPair();
  await backUpHalf();
  assert.match(
    problemOf(await restore({ atMs: firstMs })),
    /no backup of the volumes data, files.*--as data/,
  );
  assert.partialDeepStrictEqual(await restore(), { value: { others: ['files'] } });
  assert.equal(codeOf(await restore({ target: 'data' })), 'OK');
  assert.deepEqual(world.imported, [
    'default/data: data v3',
    'default/files: files v3',
    'default/data: data v4',
  ]);
});

test('so do those of a restored cluster', async () => {
  const { loseNodes, backUpHalf, wait, world } = await setUpPair();
  await backUpHalf();
  await loseNodes('b4');
  await wait(1000);
  assert.deepEqual(world.imported.toSorted(), [
    'acme/books: books v3',
    'default/data: data v3',
    'default/files: files v3',
  ]);
});

test('if the second volume cannot be restored, the first stays too', async () => {
  const { restore, replies, ids, idle, stateStore } = await setUpPair();
  replies.unpack = ({ volume }) =>
    volume.name === 'files' ? { type: 'refused', code: 'VOLUME', message: 'broken' } : { type: 'volume' };
  assert.match(problemOf(await restore()), /files.*broken/);
  await idle();
  assert.deepEqual(ids(), ['v1', 'v3']);
  assert.equal(stateStore.volumes.all().length, 3);
});

test('only the volume whose files do not fit gets a larger size', async () => {
  const { restore, replies, rows, idle } = await setUpPair();
  replies.unpack = ({ volume }) =>
    volume.name === 'data' || volume.sizeBytes > 2 ** 24
      ? { type: 'volume' }
      : { type: 'refused', code: 'VOLUME', message: 'the archive does not fit' };
  assert.equal(codeOf(await restore()), 'OK');
  await idle();
  assert.deepEqual(rows().toSorted(), ['books a 16 ready', 'data a 16 ready', 'files a 32 ready']);
});

test('the volumes of a lost node come back on one node, within a quota that they fill', async () => {
  const { restore, apply, hosts, replies, stateStore } = await setUpPair();
  for (const volume of stateStore.volumes.ready())
    apply({ type: 'volume-put', volume: { ...volume, node: GONE }, from: 'ready' });
  const storedBytes = 2 * 2 ** 24 + 2 ** 20;
  apply({
    type: 'tenant-put',
    tenant: { name: 'default', weight: 1, createdAtMs: 1, limits: { ...NO_LIMITS, storedBytes } },
  });
  replies.unpack = () => {
    Object.assign(hosts[1] ?? assert.fail(), { spareDiskBytes: 2 ** 50 });
    return { type: 'volume' };
  };
  assert.equal(problemOf(await restore()), '');
  assert.ok(stateStore.volumes.areOn(mounting({}, ['data:/data', 'files:/files']), NODE_A));
});

test("the restore of a deleted volume does not replace its function's others", async () => {
  const { restore, apply, ids } = await setUpPair();
  apply({ type: 'task-create', task: mounting({ id: 'next' }, ['gone:/gone', 'files:/files']) });
  assert.match(problemOf(await restore({ name: 'gone' })), /restore files --force.*--as gone/);
  assert.deepEqual(ids(), ['v1', 'v3']);
});

test('until all nodes are upgraded, only a single volume can be restored', async () => {
  const { restore, ids } = await setUpPair(10);
  assert.equal(codeOf(await restore()), 'CONFLICT');
  assert.deepEqual(ids(), ['v1', 'v3']);
  assert.equal(codeOf(await restore({ target: 'data' })), 'OK');
});

test('volumes that were saved as those of one function are not restored apart once it is gone', async () => {
  const { restore, apply, stateStore, backUpHalf, clock, world } = await setUpPair();
  const at = new Date(clock.nowMs()).toISOString();
  await backUpHalf();
  for (const { id } of stateStore.tasks()) apply({ type: 'task-delete', taskId: id });
  const refusal = problemOf(await restore());
  assert.match(refusal, /data, files/);
  assert.ok(refusal.includes(`--at ${at} --as data`), `it names the backup that has both: ${refusal}`);
  assert.deepEqual(world.imported, []);
  assert.equal(codeOf(await restore({ target: 'data' })), 'OK');
});

test('nor once it has detached one, until a backup has them apart', async () => {
  const { restore, apply, backUp } = await setUpPair();
  apply({ type: 'task-create', task: mounting({ id: 'next' }, ['data:/data']) });
  for (const name of ['data', 'files']) assert.match(problemOf(await restore({ name })), /--as/, name);
  await backUp();
  for (const name of ['data', 'files']) assert.equal(codeOf(await restore({ name })), 'OK', name);
});

test('in a backup of release 0.7.0, any volume that has no function now may belong to the wanted one', async () => {
  const { restore, restores, apply, repository } = await setUpPair();
  for (const each of repository.snapshots) each.tags = each.tags.filter((tag) => !tag.startsWith('group='));
  restores.forgetCatalog();
  assert.equal(codeOf(await restore()), 'OK');
  assert.equal(codeOf(await restore({ tenant: 'acme', name: 'books' })), 'OK');
  apply({ type: 'task-create', task: mounting({ id: 'next' }, ['data:/data']) });
  assert.match(problemOf(await restore()), /data, files.*--as data/);
});
