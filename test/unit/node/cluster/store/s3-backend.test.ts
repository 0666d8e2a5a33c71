import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { UNREFERENCED_MS } from '../../../../../node/cluster/store/blobs/backend.ts';
import { IN_USE_MS } from '../../../../../node/cluster/store/blobs/blob-cache.ts';
import type { S3Backend } from '../../../../../node/cluster/store/blobs/s3-backend.ts';
import { assignment, finish, spec, TASK } from '../state/fixtures.ts';
import { bucketNode, URL } from './bucket-node.ts';

async function setUp(t: TestContext) {
  const node = await bucketNode(t);
  await node.useBucket();
  const backend = node.backend(1);
  const sha256 = await node.store('some content');
  assert.ok((await backend.persist(sha256)).ok);
  /** Runs garbage collection `times` times, each after a grace period. */
  const collect = async (master: S3Backend, times: number, live: readonly string[] = []) => {
    for (let round = 0; round < times; round++) {
      node.clock.advance(UNREFERENCED_MS);
      await master.collect(new Set(live));
    }
  };
  return { ...node, backendOf: node.backend, backend, sha256, collect };
}

test('a bucket download that breaks off resumes where it stopped', async (t) => {
  const { blobStore, blobSync, remote, sha256, until } = await setUp(t);
  await blobStore.remove(sha256);
  remote.breaksAfter = 2;
  let result: unknown;
  void blobSync.fetch(sha256).then((fetched) => (result = fetched));
  await until(() => result);
  assert.equal(result, 'fetched');
  assert.equal(remote.requests.filter((each) => each.startsWith('get') && each.includes(sha256)).length, 6);
});

test('an object that does not match its hash is never served, and a new upload repairs it', async (t) => {
  const { blobStore, blobSync, buckets, backend, remote, sha256, store } = await setUp(t);
  await blobStore.remove(sha256);
  remote.objects.set(remote.keysOf(sha256)[0] ?? '', Buffer.from('some CONTENT'));
  assert.equal(await blobSync.fetch(sha256), 'missing');
  assert.ok(buckets.healthWarning?.includes(sha256));
  await backend.persist(await store('some content'));
  await blobStore.remove(sha256);
  assert.deepEqual([await blobSync.fetch(sha256), buckets.healthWarning], ['fetched', null]);
});

test('during a bucket outage, uploads fail, cached blobs are served, and runs wait for uncached blobs', async (t) => {
  const { blobStore, blobSync, buckets, backend, remote, sha256, store, until } = await setUp(t);
  blobSync.start();
  t.after(() => blobSync.stop());
  remote.isDown = true;
  const refused = await backend.persist(sha256);
  assert.equal(refused.ok || refused.error.code, 'UNAVAILABLE');
  assert.ok(buckets.healthWarning?.includes(URL));
  remote.requests.length = 0;
  assert.equal((await backend.persist(await store('more'))).ok, false);
  assert.deepEqual(remote.requests, [], 'a known outage fails at once');
  assert.equal(await blobSync.fetch(sha256), 'fetched');
  await blobStore.remove(sha256);
  assert.equal(await blobSync.fetch(sha256), 'unavailable');
  let result: unknown;
  void blobSync.ensureDespiteOutage(sha256).then((ensured) => (result = { ensured }));
  await until(() => remote.requests.length > 2);
  remote.isDown = false;
  await until(() => result);
  assert.deepEqual([result, buckets.healthWarning], [{ ensured: true }, null]);
});

test('a node whose endpoint leads to the wrong object store acknowledges no blob', async (t) => {
  const { options, backend, store } = await setUp(t);
  Object.assign(options, { blobStore: URL, blobStoreEndpoint: 'http://wrong' });
  assert.equal((await backend.persist(await store('more'))).ok, false);
});

test('the same content is uploaded once, unless its object has disappeared', async (t) => {
  const { backend, remote, sha256 } = await setUp(t);
  await Promise.all([backend.persist(sha256), backend.persist(sha256)]);
  assert.equal(remote.keysOf(sha256).length, 1);
  remote.objects.delete(remote.keysOf(sha256)[0] ?? '');
  await backend.persist(sha256);
  assert.equal(remote.keysOf(sha256).length, 1);
});

test('garbage collection deletes no referenced or uncommitted blob, and no object that is not its own', async (t) => {
  const { backend, bucket, remote, sha256, store, collect } = await setUp(t);
  const live = await store('live');
  const again = await store('again');
  for (const each of [live, again]) await backend.persist(each);
  const foreign = [
    `prefix/other/${sha256}.1-1`,
    `${bucket().prefix}notes.txt`,
    `${bucket().prefix}x/${sha256}.1-1`,
  ];
  for (const key of foreign) remote.objects.set(key, Buffer.from('x'));
  const before = [...remote.objects.keys()];
  await backend.collect(new Set([live]));
  await collect(backend, 1, [live]);
  assert.deepEqual([...remote.objects.keys()], before);
  await backend.persist(again);
  await collect(backend, 1, [live]);
  assert.deepEqual(remote.keysOf(sha256), [foreign[0], foreign[2]]);
  assert.deepEqual([remote.keysOf(live).length, remote.keysOf(again).length], [1, 1]);
  assert.ok(remote.objects.has(`${bucket().prefix}fsched-namespace`) && remote.objects.has(foreign[1] ?? ''));
});

test("a deposed master does not delete its successor's objects", async (t) => {
  const { backend, backendOf, remote, sha256, collect } = await setUp(t);
  await backendOf(2).persist(sha256);
  await collect(backend, 3);
  assert.deepEqual(
    remote.keysOf(sha256).map((key) => key.split('.')[1]),
    ['2-1'],
  );
});

test('a delayed delete cannot remove a blob that was uploaded again meanwhile', async (t) => {
  const { backend, blobStore, blobSync, remote, sha256, collect } = await setUp(t);
  remote.before = (request) => request.startsWith('delete') && backend.persist(sha256);
  await collect(backend, 2);
  assert.ok(remote.requests.some((request) => request.startsWith('delete') && request.includes(sha256)));
  await blobStore.remove(sha256);
  assert.equal(await blobSync.fetch(sha256), 'fetched');
});

test('garbage collection keeps the newest copy of a referenced blob, and aborts abandoned uploads', async (t) => {
  const { backendOf, bucket, remote, sha256, collect } = await setUp(t);
  const master = backendOf(10);
  await backendOf(9).persist(sha256);
  remote.uploads = ['9-2', '11-1'].map((id) => ({ id, key: `${bucket().prefix}${sha256}.${id}` }));
  await collect(master, 2, [sha256]);
  assert.deepEqual(remote.keysOf(sha256), [`${bucket().prefix}${sha256}.9-1`]);
  assert.deepEqual(
    remote.uploads.map(({ id }) => id),
    ['11-1'],
  );
});

test('the blob cache evicts the least recently used blobs, and only while a bucket has every blob', async (t) => {
  const { cache, blobStore, clock, flags, store, useBucket } = await bucketNode(t);
  const names: string[] = [];
  for (const letter of 'abcd') {
    names.push(await store(letter.repeat(40)));
    clock.advance(1);
  }
  await blobStore.has(names[0] ?? '');
  const left = async () => {
    await cache.trim();
    return (await blobStore.list()).map(({ sha256 }) => names.indexOf(sha256)).sort();
  };
  clock.advance(IN_USE_MS);
  assert.deepEqual(await left(), [0, 1, 2, 3]);
  await useBucket();
  flags.caughtUp = false;
  assert.deepEqual(await left(), [0, 1, 2, 3]);
  flags.caughtUp = true;
  assert.deepEqual(await left(), [0, 3]);
  await blobStore.has(names[3] ?? '');
  flags.isDiskShort = true;
  assert.deepEqual([await left(), await left(), blobStore.bytes], [[3], [3], 40]);
});

test("a run's code and its uncommitted output stay on the node until the run has finished", async (t) => {
  const { cache, blobStore, blobSync, pending, options, apply, clock, store } = await setUp(t);
  const code = await store('code');
  const output = await store('output');
  apply({ type: 'task-create', task: { ...TASK, sha256: code } });
  apply({ type: 'run-create', spec: spec('r'), assignment: assignment({ atMs: clock.nowMs() }) });
  pending.add(output);
  options.blobCacheBytes = 1;
  clock.advance(10 * UNREFERENCED_MS);
  await cache.trim();
  await blobSync.collect();
  assert.deepEqual(new Set((await blobStore.list()).map(({ sha256 }) => sha256)), new Set([code, output]));
  assert.ok(apply(finish('r')).ok);
  await cache.trim();
  assert.deepEqual(await blobStore.list(), []);
});
