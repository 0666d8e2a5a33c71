/** Garbage collection of unfinished uploads, with a bucket whose uploads end when the test says so. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BucketHealth } from '../../../../../node/cluster/store/blobs/bucket-health.ts';
import { type BucketAccess, S3Backend } from '../../../../../node/cluster/store/blobs/s3-backend.ts';
import { BucketCounters } from '../../../../../node/cluster/store/blobs/statistics.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { MemoryBucket } from '../../../../support/memory-bucket.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';

const ACTIVE = 'a'.repeat(64);
const ABANDONED = 'b'.repeat(64);

test('only abandoned uploads of blobs in this namespace are aborted, and none while the listing fails', async () => {
  const put = Promise.withResolvers<void>();
  const aborted: string[] = [];
  const counters = new BucketCounters();
  const ports = { clock: new FakeClock(), logger: silentLogger };
  const keys = [
    `p/${ACTIVE}.2-1`,
    `p/${ABANDONED}.2-9`,
    `p/${ABANDONED}.3-1`,
    `q/${ABANDONED}.1-1`,
    'p/notes',
  ];
  const store = new MemoryBucket();
  store.put = () => put.promise;
  store.abortUpload = async ({ key }) => void aborted.push(key);
  // This store ignores the prefix, so it also lists the uploads of another namespace.
  store.unfinishedUploads = async function* () {
    yield* keys.map((key) => ({ key, id: key }));
  };
  const listings = [fail('down'), succeed([])];
  const bucket: BucketAccess = {
    location: { url: 's3://b', namespace: 'p', endpoint: null, region: null },
    prefix: 'p/',
    health: new BucketHealth('s3://b', ports),
    damaged: new Set(),
    list: async () => listings.shift() ?? assert.fail(),
    use: async (_operation, work) => succeed(await work(store)),
    fetch: () => assert.fail(),
  };
  const blobStore = { locate: async (path: string) => ({ path, size: 7 }) };
  const backend = new S3Backend({ term: 2 }, { ...ports, bucket: () => bucket, blobStore, counters });
  const persisted = [backend.persist(ACTIVE), backend.persist(ACTIVE)];
  await backend.collect(new Set());
  assert.equal(aborted.length, 0);
  await backend.collect(new Set());
  assert.deepEqual(aborted, [`p/${ABANDONED}.2-9`]);
  put.resolve();
  await Promise.all(persisted);
  assert.deepEqual([counters.bytes.uploaded, [...backend.recent()]], [7, [ACTIVE]]);
});
