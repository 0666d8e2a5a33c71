import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { UNREFERENCED_MS } from '../../../../../node/cluster/store/blobs/backend.ts';
import { afterRecovery, afterRestore, QUORUM } from '../../../../../protocols/schema/blob-storage.ts';
import { bucketNode, URL } from './bucket-node.ts';

/** A cluster on the embedded store with some files. */
async function setUp(t: TestContext, level = 4) {
  const node = await bucketNode(t, { level });
  const names: string[] = [];
  for (const letter of 'abcdef') {
    names.push(await node.store(letter));
    node.refer(names.at(-1) ?? '', 1);
  }
  node.clock.advance(2 * UNREFERENCED_MS);
  const copies = () => names.map((sha256) => node.remote.keysOf(sha256).length);
  const wait = (ms: number) => {
    const untilMs = node.clock.monotonicMs() + ms;
    return node.until(() => node.clock.monotonicMs() > untilMs);
  };
  return { ...node, names, copies, wait };
}

test('blobs migrate to a bucket only once all voters are configured for that bucket', async (t) => {
  const { master, options, others, remote, stateStore, isSettledOn, until, wait, copies } = await setUp(t);
  options.blobStore = URL;
  others.set('b', URL).set('c', undefined);
  master(1);
  await wait(3000);
  assert.deepEqual([stateStore.blobStorage.revision, remote.requests], [0, []]);
  others.set('c', URL);
  await until(() => isSettledOn(URL));
  assert.deepEqual(copies(), [1, 1, 1, 1, 1, 1]);
});

test('blobs stay on the voters, with a warning, if the bucket is unusable', async (t) => {
  const { master, options, remote, isSettledOn, until, store } = await setUp(t);
  options.blobStore = URL;
  remote.isDown = true;
  const service = master(1);
  await until(() => service.healthWarning);
  assert.match(service.healthWarning ?? '', /connection refused/);
  assert.ok(isSettledOn(QUORUM) && (await service.persist(await store('new'))).ok);
});

test('a new master resumes a stalled migration without copying a blob twice', async (t) => {
  const { master, options, remote, names, isSettledOn, until, copies } = await setUp(t);
  options.blobStore = URL;
  remote.before = (request) => assert.ok(!request.includes(names[2] ?? ''), 'refused');
  const first = master(1);
  await until(() => first.progress?.problem);
  const { files, copiedFiles, copiedBytes } = first.progress ?? {};
  assert.deepEqual([files, copiedFiles, copiedBytes, isSettledOn(URL)], [6, 5, 5, false]);
  first.stop();
  remote.before = () => undefined;
  master(2);
  await until(() => isSettledOn(URL));
  assert.deepEqual(copies(), [1, 1, 1, 1, 1, 1]);
});

test('a blob is migrated even if it is stored before the migration and committed afterwards', async (t) => {
  const { master, options, remote, store, isSettledOn, until } = await setUp(t);
  const service = master(1);
  const sha256 = await store('slow deploy');
  assert.ok((await service.persist(sha256)).ok);
  options.blobStore = URL;
  await until(() => isSettledOn(URL));
  assert.equal(remote.keysOf(sha256).length, 1);
});

test('the migration skips a lost blob, but waits while a voter that may have the blob is down', async (t) => {
  const { master, options, others, blobStore, names, isSettledOn, until, wait, copies } = await setUp(t);
  await blobStore.remove(names[0] ?? '');
  options.blobStore = URL;
  others.set('b', URL);
  const service = master(1);
  await until(() => service.progress?.problem);
  await wait(25_000);
  assert.deepEqual([isSettledOn(URL), service.progress?.lostFiles], [false, 0]);
  others.clear();
  await until(() => isSettledOn(URL));
  assert.deepEqual(copies(), [0, 1, 1, 1, 1, 1]);
});

test('migrating back to the voters waits for the bucket, accepts uploads, and deletes no object', async (t) => {
  const { master, options, remote, blobStore, stateStore, names, store, isSettledOn, until, copies } =
    await setUp(t);
  options.blobStore = URL;
  const service = master(1);
  await until(() => isSettledOn(URL));
  const { current } = stateStore.blobStorage;
  for (const sha256 of names) await blobStore.remove(sha256);
  remote.isDown = true;
  options.blobStore = QUORUM;
  await until(() => service.progress?.problem);
  assert.ok((await service.persist(await store('new'))).ok);
  remote.isDown = false;
  await until(() => isSettledOn(QUORUM));
  for (const sha256 of names) assert.ok(await blobStore.has(sha256));
  assert.deepEqual([stateStore.blobStorage.retired, copies()], [[current], [1, 1, 1, 1, 1, 1]]);
});

test("a recovered cluster copies its blobs and never changes the original cluster's objects", async (t) => {
  const {
    master,
    options,
    remote,
    blobStore,
    stateStore,
    apply,
    bucket,
    clock,
    names,
    isSettledOn,
    until,
    copies,
  } = await setUp(t);
  options.blobStore = URL;
  const original = master(1);
  await until(() => isSettledOn(URL));
  original.stop();
  const { prefix } = bucket();
  for (const sha256 of names) await blobStore.remove(sha256);
  assert.deepEqual(afterRestore(stateStore.blobStorage), {
    revision: 3,
    current: QUORUM,
    sources: [],
    retired: [],
  });
  const storage = afterRecovery(stateStore.blobStorage, 'recovered') ?? assert.fail();
  assert.ok(apply({ type: 'blob-storage-set', storage }).ok);
  assert.equal(apply({ type: 'blob-storage-set', storage }).ok, false);
  remote.requests.length = 0;
  master(2);
  await until(() => isSettledOn(URL));
  assert.deepEqual(copies(), [2, 2, 2, 2, 2, 2]);

  apply({ type: 'file-delete', tenant: 'default', sha256: names[0] ?? '' });
  await until(() => {
    clock.advance(10_000);
    return copies()[0] === 1;
  });
  assert.deepEqual(copies(), [1, 2, 2, 2, 2, 2]);
  assert.deepEqual(
    remote.requests.filter((each) => /^(put|delete)/.test(each) && each.includes(prefix)),
    [],
  );
});
