/** Garbage collection of unfinished uploads, with a bucket whose uploads end when the test says so. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { S3Backend } from '../../../../../node/cluster/store/blobs/s3-backend.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

const [ACTIVE, ABANDONED] = ['a'.repeat(64), 'b'.repeat(64)];

test('only abandoned uploads of blobs in this namespace are aborted, and none while the listing fails', async () => {
  const [put, aborted, counters] = [
    Promise.withResolvers<void>(),
    [] as string[],
    { bytes: { uploaded: 0 } },
  ];
  const keys = [
    `p/${ACTIVE}.2-1`,
    `p/${ABANDONED}.2-9`,
    `p/${ABANDONED}.3-1`,
    `q/${ABANDONED}.1-1`,
    'p/notes',
  ];
  const store = {
    put: () => put.promise,
    unfinishedUploads: () => keys.map((key) => ({ key })),
    abortUpload: ({ key }: { key: string }) => aborted.push(key),
  };
  const listings = [fail('down'), succeed([])];
  const bucket = {
    ...{ prefix: 'p/', health: { repaired: () => {} }, list: async () => listings.shift() },
    use: async (_operation: string, work: (given: typeof store) => unknown) => succeed(await work(store)),
  };
  const blobStore = { locate: async () => ({ size: 7 }) };
  const backend = new S3Backend({ term: 2 }, {
    bucket: () => bucket,
    blobStore,
    counters,
    clock: new FakeClock(),
  } as never);
  const persisted = [backend.persist(ACTIVE), backend.persist(ACTIVE)];
  await backend.collect(new Set());
  assert.equal(aborted.length, 0);
  await backend.collect(new Set());
  assert.deepEqual(aborted, [`p/${ABANDONED}.2-9`]);
  put.resolve();
  await Promise.all(persisted);
  assert.deepEqual([counters.bytes.uploaded, [...backend.recent()]], [7, [ACTIVE]]);
});
