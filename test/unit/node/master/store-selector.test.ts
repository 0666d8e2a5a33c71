import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BucketCounters } from '../../../../node/cluster/store/blobs/statistics.ts';
import { StoreSelector } from '../../../../node/master/files/store-selector.ts';
import { DEFAULT_STORAGE } from '../../../../protocols/schema/blob-storage.ts';
import { fail } from '../../../../protocols/schema/outcome.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { silentLogger } from '../../../support/silent-logger.ts';

test('a blob store that waited for the feature level is tried as soon as the level rises', async (t) => {
  const stateStore = { featureLevel: 1, members: () => [], blobStorage: DEFAULT_STORAGE };
  const create = t.mock.fn(async () => fail('no such bucket'));
  const selector = new StoreSelector(
    { blobStore: 's3://files/a', blobStoreEndpoint: null, blobStoreRegion: null },
    {
      self: 'a',
      stateStore,
      statusCache: { get: () => undefined },
      buckets: { create, get: () => assert.fail(), counters: new BucketCounters() },
      configuration: () => ({ voters: ['a'], learners: [] }),
      propose: () => assert.fail(),
      clock: new FakeClock(),
      logger: silentLogger,
    },
  );
  await selector.review();
  assert.match(selector.obstacle ?? '', /feature level 4/);
  stateStore.featureLevel = 4;
  assert.deepEqual([selector.obstacle], [null]);
  await selector.review();
  assert.match(selector.obstacle ?? '', /no such bucket/);
  await selector.review();
  assert.equal(create.mock.callCount(), 1);
});
