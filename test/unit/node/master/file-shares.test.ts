/** Tenants' shares of the disks, of the transfers of files, and of the run archive. */
import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { test } from 'node:test';
import { DiskReserve } from '../../../../node/base/os/disk-reserve.ts';
import { NodeStatusCache } from '../../../../node/cluster/membership/node-status-cache.ts';
import { resultBlobs } from '../../../../node/cluster/state/blobs.ts';
import { UNREFERENCED_MS } from '../../../../node/cluster/store/blobs/backend.ts';
import { BlobSync } from '../../../../node/cluster/store/blobs/blob-sync.ts';
import { ownerOfBlob, TENANT_FETCHES } from '../../../../node/cluster/store/blobs/fetch-shares.ts';
import { PushIntake } from '../../../../node/cluster/store/blobs/push-intake.ts';
import { DiskShares, REPORT_VALID_MS } from '../../../../node/master/files/disk-shares.ts';
import { FileService } from '../../../../node/master/files/file-service.ts';
import { OutputIntake } from '../../../../node/master/files/output-intake.ts';
import { PushShares, TENANT_PUSHES } from '../../../../node/master/files/push-shares.ts';
import { fail, succeed } from '../../../../protocols/schema/outcome.ts';
import { unexpected } from '../../../support/builders/calls.ts';
import { noticeOf } from '../../../support/builders/entities.ts';
import { putTenant } from '../../../support/builders/tenants.ts';
import { FakeClock, settled } from '../../../support/fake-clock.ts';
import { memoryArchive } from '../../../support/memory-archive.ts';
import { silentLogger } from '../../../support/silent-logger.ts';
import { assignment, finish, spec, stateAtLevel, TASK } from '../cluster/state/fixtures.ts';

const hashOf = (id: number): string => String(id).padStart(64, '0');
const fileOf = (tenant: string, id: number, size = 1) => ({
  tenant,
  sha256: hashOf(id),
  size,
  uploadedAtMs: 0,
});

function aCluster(tenants: readonly string[]) {
  const { stateStore, apply } = stateAtLevel(7);
  for (const name of tenants) apply(putTenant(name));
  return { stateStore, apply, clock: new FakeClock() };
}

/** A disk with 100 bytes above its reserve, which is measured before each byte if `isPolled`. */
function aDisk(isPolled: boolean, tenants = ['a', 'a.x', 'b']) {
  const cluster = aCluster(tenants);
  const disk = { directory: '/', freeBytes: 110, reserveBytes: 10, isLow: false };
  const first = { ...disk };
  const statusCache = new NodeStatusCache({ ...cluster, logger: silentLogger });
  let ids = 0;
  const writers: unknown[] = [];
  const blobStore = {
    open: async () => null,
    async ingest(content: AsyncIterable<Uint8Array>, _limit: number, options?: { readonly tenant?: string }) {
      writers.push(options?.tenant);
      let size = 0;
      try {
        for await (const { length } of content) {
          size += length;
          disk.freeBytes -= length;
        }
        return succeed({ sha256: hashOf(++ids), size });
      } catch {
        disk.freeBytes += size;
        return fail({ code: 'INTERRUPTED', message: '' } as const);
      }
    },
  };
  const files = new FileService(
    { maxFileBytes: 1000 },
    {
      ...memoryArchive(cluster.stateStore),
      ...cluster,
      blobStore,
      diskShares: new DiskShares({
        ...cluster,
        blobStore,
        statusCache,
        otherVoters: () => ['small', 'older', 'silent'],
        diskStatus: () => (isPolled ? { ...disk } : first),
      }),
      statusCache: { get: () => undefined },
      replicate: async () => succeed(undefined),
      propose: async (command) => succeed(cluster.apply(command)),
    },
  );
  const upload = async (tenant: string, size: number) =>
    (await files.upload(tenant, Readable.from(Array(size).fill(Buffer.alloc(1))))).ok;
  return { ...cluster, disk, files, upload, statusCache, writers };
}

test('uploads and outputs of a tenant leave disk space to the next, also between measurements', async () => {
  for (const isPolled of [true, false]) {
    const { upload, files, disk } = aDisk(isPolled);
    assert.deepEqual([await upload('a', 76), disk.freeBytes], [false, 110]);
    assert.deepEqual([await upload('a', 75), await upload('a.x', 1)], [true, false]);
    assert.partialDeepStrictEqual(files.reserve('a', [fileOf('a', 9)]), fail({ code: 'DISK_FULL' }));
    assert.ok(await upload('b', 19));
  }
  assert.ok(await aDisk(true, ['default']).upload('default', 100));
});

test("the blob store learns an upload's tenant, whether or not the disks are shared", async () => {
  for (const tenant of ['a', 'default']) {
    const { upload, writers } = aDisk(true, [tenant]);
    await upload(tenant, 1);
    assert.deepEqual(writers, [tenant]);
  }
});

test('a deleted file counts until it can be collected, and a retained one beyond that', async () => {
  const { upload, files, disk, clock } = aDisk(true);
  for (const size of [50, 25]) await upload('a', size);
  await files.delete('a', hashOf(1));
  clock.advance(UNREFERENCED_MS);
  assert.equal(await upload('a', 1), false);
  clock.advance(1);
  disk.freeBytes += 50;
  assert.deepEqual([await upload('a', 51), await upload('a', 50)], [false, true]);
});

test('shares follow the disk of the data directory, and end below its reserve', async () => {
  const { clock, disk, files } = aDisk(true);
  const reserve = new DiskReserve(
    { directory: '/data', size: { share: 0, bytes: 1 } },
    {
      clock,
      logger: silentLogger,
      ballast: { restore() {}, async stop() {} },
      onChange() {},
      readSpace: async (path) => ({
        sizeBytes: 99,
        freeBytes: path === '/data' ? 90 : 9,
        files: 0,
        freeFiles: 0,
      }),
    },
  );
  reserve.include('/work');
  await reserve.check();
  assert.equal(reserve.statusOf('/data')?.freeBytes, 90);
  Object.assign(disk, { freeBytes: 5, isLow: true });
  assert.ok(files.reserve('a', [fileOf('a', 1)]).ok);
});

test('a reserved output counts once, and still fits when the share has shrunk', () => {
  const { files, disk } = aDisk(true);
  const reserve = (id: number, size: number) => files.reserve('a', [fileOf('a', id, size)]).ok;
  assert.ok(reserve(1, 75));
  disk.freeBytes -= 75;
  assert.equal(reserve(2, 1), false);
  disk.freeBytes -= 20;
  assert.ok(reserve(1, 75));
});

test('an upload beyond the share is refused with that reason', async () => {
  const refused = await aDisk(true).files.upload('a', Readable.from([Buffer.alloc(76)]));
  assert.match(refused.ok ? '' : refused.error.message, /tenant a would exceed its share of the disk/);
});

/** A master that pushes to a voter's real intake. */
function aVoter(tenants = ['a', 'b'], limits = { maxFileBytes: 100, maxUploadBytes: 1 }) {
  const cluster = aCluster(tenants);
  const voter = { exists: true, isUp: true, streams: 0, transfer: Promise.resolve() };
  const intake = new PushIntake(
    { maxBytes: 100 },
    { ...cluster, isMaster: async () => true, blobSync: { named: () => new Set() } },
  );
  cluster.stateStore.onApplied((command) => intake.committed(resultBlobs(command)));
  const sizes = new Map<string, number>();
  const shares = new PushShares(limits, {
    ...cluster,
    hasOtherVoters: () => voter.exists,
    async persist(sha256) {
      voter.streams++;
      await voter.transfer;
      if (!voter.isUp || (await intake.refuse('master', sha256, sizes.get(sha256) ?? 0)))
        return fail({ code: 'UNAVAILABLE', message: '' });
      return succeed(intake.settle(sha256, true));
    },
  });
  shares.start();
  const push = async (tenant: string, size: number, id = sizes.size) => {
    sizes.set(hashOf(id), size);
    return (await shares.replicate(hashOf(id), { tenant, size })).ok;
  };
  const fill = async (tenant: string, size: number) => {
    let count = 0;
    while (await push(tenant, size)) count++;
    return count;
  };
  return { ...cluster, voter, push, fill };
}

test('pushes that a tenant never commits leave bytes and entries to the next, and expire', async () => {
  const { fill, push, clock, voter } = aVoter();
  voter.isUp = false;
  await push('a', 100);
  voter.isUp = true;
  assert.deepEqual([await fill('a', 100), await push('a', 100, 1), await fill('b', 25)], [3, true, 3]);
  clock.advance(UNREFERENCED_MS + 1);
  assert.deepEqual([await fill('a', 0), await push('b', 0)], [3072, true]);
});

test('pushes are not shared without another tenant or another voter', async () => {
  const { fill, voter } = aVoter();
  voter.exists = false;
  assert.deepEqual([await fill('a', 100), await aVoter([]).fill('default', 100)], [4, 4]);
});

test('an upload that was committed and deleted no longer counts as uncommitted', async () => {
  const { push, apply } = aVoter();
  for (let id = 0; id < 10; id++) {
    assert.ok(await push('a', 100, id));
    apply({ type: 'file-put', file: fileOf('a', id, 100) });
    apply({ type: 'file-delete', tenant: 'a', sha256: hashOf(id) });
  }
  const eventBlob = { sha256: hashOf(0), size: 1 };
  assert.deepEqual(resultBlobs({ type: 'run-create', spec: spec('r', { eventBlob }), assignment: null }), [
    eventBlob,
  ]);
  assert.deepEqual(resultBlobs({ type: 'task-create', task: TASK }), [TASK]);
});

test("a tenant's pushes wait for its own slots, and another tenant's start at once", async () => {
  const { push, voter } = aVoter();
  const transfer = Promise.withResolvers<void>();
  voter.transfer = transfer.promise;
  const pushes = [...'a'.repeat(100), 'b'].map((tenant) => push(tenant, 1));
  await settled();
  assert.equal(voter.streams, TENANT_PUSHES + 1);
  transfer.resolve();
  assert.ok((await Promise.all(pushes)).every(Boolean));
});

test('the share of pushes follows the larger of the two size limits', async () => {
  assert.equal(await aVoter(['a'], { maxFileBytes: 1, maxUploadBytes: 100 }).fill('a', 100), 3);
});

test('a push still counts after the log has refused its command', async () => {
  const { fill, push, apply } = aVoter();
  await fill('a', 100);
  const run = spec('r', { taskId: 'unknown', eventBlob: { sha256: hashOf(0), size: 100 } });
  assert.equal(apply({ type: 'run-create', spec: run, assignment: null }).ok, false);
  assert.equal(await push('a', 100), false);
});

test('pushing a file that is already committed takes nothing from the share', async () => {
  const { fill, push, apply } = aVoter();
  apply({ type: 'file-put', file: fileOf('a', 0, 100) });
  assert.ok(await push('a', 100, 0));
  assert.equal(await fill('a', 100), 3);
});

test('the share of the disk follows the fullest voter for as long as it reports', async () => {
  const { upload, statusCache, clock } = aDisk(true);
  statusCache.receive(noticeOf('older'));
  statusCache.receive(noticeOf('learner', { spareDiskBytes: 0 }));
  statusCache.receive(noticeOf('small', { sequence: 1, spareDiskBytes: 40 }));
  assert.deepEqual(
    [await upload('a', 31), await upload('a', 20), await upload('a', 11)],
    [false, true, false],
  );
  clock.advance(1);
  statusCache.receive(noticeOf('small', { sequence: 2, spareDiskBytes: 20 }));
  assert.deepEqual([await upload('a', 10), await upload('b', 7)], [true, true]);
  clock.advance(REPORT_VALID_MS);
  assert.equal(await upload('a', 1), false);
  clock.advance(1);
  assert.ok(await upload('a', 30));
});

/** A node whose fetches never end. */
function aFetcher(tenants: readonly string[], isDown = false) {
  const cluster = aCluster(tenants);
  const started: string[] = [];
  const sync = new BlobSync({
    ...cluster,
    self: 'self',
    blobStore: { has: async () => false, open: unexpected, looksWhole: unexpected },
    quorum: { fetch: (sha256) => new Promise(() => started.push(sha256)), collect: unexpected },
    buckets: { all: () => [], current: () => null, isDown },
    caughtUp: unexpected,
    held: unexpected,
    configuration: unexpected,
    logger: silentLogger,
  });
  let ids = 0;
  /** Returns how many of 100 fetches start. The state lists no blobs of archived runs. */
  return async (tenant: string, isArchived = false) => {
    for (let at = 0; at < 100; at++) {
      const file = fileOf(tenant, ++ids);
      if (!isArchived) cluster.apply({ type: 'file-put', file });
      void sync.ensure(file.sha256, 1, isArchived ? tenant : undefined);
    }
    await settled();
    return started.splice(0).length;
  };
}

test("a tenant's fetches wait for its own slots, unless it is alone or the bucket is down", async () => {
  const flood = aFetcher(['a', 'b']);
  assert.deepEqual(
    [await flood('a'), await flood('a', true), await flood('b')],
    [TENANT_FETCHES, 0, TENANT_FETCHES],
  );
  assert.deepEqual([await aFetcher([])('default'), await aFetcher(['a'], true)('a')], [100, 100]);
});

test('a blob belongs to the tenant of its task or run, and to none if several have it', () => {
  const { stateStore, apply } = aCluster(['a', 'b']);
  const eventBlob = { sha256: hashOf(2), size: 1 };
  apply({ type: 'task-create', task: { ...TASK, id: 't', tenant: 'a', sha256: hashOf(1) } });
  apply({ type: 'run-create', spec: spec('r', { tenant: 'b', eventBlob }), assignment: null });
  for (const tenant of 'ab') apply({ type: 'file-put', file: fileOf(tenant, 3) });
  assert.deepEqual(
    [1, 2, 3, 4].map((id) => ownerOfBlob(stateStore, hashOf(id))),
    ['a', 'b', '', undefined],
  );
});

test("the master fetches a tenant's outputs while another's wait", async () => {
  const cluster = aCluster(['a', 'b']);
  let streams = 0;
  const intake = new OutputIntake(
    { maxFileBytes: 1 },
    {
      ...cluster,
      blobStore: { open: async () => null },
      mesh: { fetchBlob: () => new Promise(() => streams++) },
      files: { reserve: unexpected },
      ensureBlob: unexpected,
      replicate: unexpected,
    },
  );
  for (const [id, tenant] of [...'a'.repeat(100), 'b'].entries()) {
    cluster.apply({ type: 'run-create', spec: spec(`r${id}`, { tenant }), assignment: null });
    void intake.take(cluster.stateStore.run(`r${id}`) ?? assert.fail(), 'node', {
      value: fileOf(tenant, id),
    });
  }
  await settled();
  assert.equal(streams, TENANT_FETCHES + 1);
});

test('tenants and the archiver take turns at the archive, which pushes one segment at a time', async () => {
  const { stateStore, apply } = aCluster(['a', 'b']);
  const { writer, hooks } = memoryArchive(stateStore);
  let pushes = 0;
  hooks.replicate = async () => {
    assert.equal(++pushes, 1);
    await settled();
    return succeed(void pushes--);
  };
  for (const tenant of 'ab') {
    apply({ type: 'run-create', spec: spec(tenant, { tenant }), assignment: assignment() });
    apply(finish(tenant));
    const runs = [stateStore.run(tenant) ?? assert.fail()];
    assert.ok((await writer.edit(async () => ({ tenant, evict: runs, store: runs }))).ok);
  }
  assert.deepEqual(
    stateStore.archive.segments.map(({ sha256 }) => ownerOfBlob(stateStore, sha256)),
    ['a', 'b'],
  );
  const order: string[] = [];
  await Promise.all([
    ...[...'aaab'].map((id) => writer.deleteOutputs(id).then(() => order.push(id))),
    writer.edit(async () => null).then(() => order.push('archiver')),
  ]);
  assert.equal(order.join(' '), 'a b archiver a a');
});

test('a voter that catches up does not search the runs for the owner of each blob', async (t) => {
  const cluster = aCluster(['a', 'b']);
  for (const id of [1, 2, 3]) cluster.apply({ type: 'file-put', file: fileOf('a', id) });
  const fetch = t.mock.fn(async () => 'fetched' as const);
  const runs = t.mock.method(cluster.stateStore, 'runs');
  const sync = new BlobSync({
    ...cluster,
    self: 'self',
    blobStore: { has: async () => false, open: unexpected, looksWhole: async () => false },
    quorum: { fetch, collect: unexpected },
    buckets: { all: () => [], current: () => null, isDown: false },
    caughtUp: unexpected,
    held: unexpected,
    configuration: () => ({ voters: ['self'], learners: [] }),
    logger: silentLogger,
  });
  sync.start();
  await sync.sweep();
  sync.stop();
  assert.deepEqual([fetch.mock.callCount(), runs.mock.callCount()], [4, 0]);
});
