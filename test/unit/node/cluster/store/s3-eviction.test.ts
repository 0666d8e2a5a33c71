/** Which local copies of blobs a node evicts, with a store in memory. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { UNREFERENCED_MS } from '../../../../../node/cluster/store/blobs/backend.ts';
import { BlobCache, IN_USE_MS } from '../../../../../node/cluster/store/blobs/blob-cache.ts';
import { PendingOutputs } from '../../../../../node/cluster/store/blobs/pending-outputs.ts';
import { DEFAULT_STORAGE } from '../../../../../protocols/schema/blob-storage.ts';
import { runOf } from '../../../../support/builders/scheduling.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { assignment, finish, spec, stateWithTask, TASK } from '../state/fixtures.ts';

/** The blobs a to j have ten bytes each, and a is the least recently used. */
function setUp(blobCacheBytes: number) {
  const clock = new FakeClock();
  const blobs = [...'abcdefghij'].map((sha256, at) => ({
    sha256,
    size: 10,
    usedAtMs: clock.nowMs() - IN_USE_MS - 9 + at,
  }));
  const world = {
    lists: 0,
    errors: 0,
    removed: '',
    isCaughtUp: true,
    isDiskShort: false,
    isDown: false,
    onRemove() {},
  };
  const task = (sha256: string) => ({ ...TASK, sha256 });
  const current = { url: 's3://b', namespace: 'own', endpoint: null, region: null };
  const runOn = (node: string, taskId: string) =>
    runOf({ assignment: assignment({ node }), spec: spec(node, { taskId }) });
  const cache = new BlobCache(
    { blobCacheBytes },
    {
      clock,
      self: 'self',
      buckets: world,
      held: () => [],
      logger: { ...silentLogger, error: () => world.errors++ },
      caughtUp: () => world.isCaughtUp,
      isDiskShort: () => world.isDiskShort,
      stateStore: {
        task,
        tasks: () => [task('c')],
        blobStorage: { ...DEFAULT_STORAGE, current },
        activeRuns: () => [runOn('self', 'a'), runOn('other', 'b')],
      },
      blobStore: {
        bytes: 100,
        async list() {
          world.lists++;
          return blobs.toReversed();
        },
        async remove(sha256: string) {
          world.onRemove();
          world.removed += sha256;
          return true;
        },
      },
    },
  );
  return { clock, blobs, world, cache };
}

test("eviction goes a tenth below the limit, and spares the code of this node's runs, or all code in an outage", async () => {
  for (const [limit, changes, removed] of [
    [100, {}, ''],
    [99, {}, 'bc'],
    [1, {}, 'bcdefghij'],
    [99, { isDown: true }, 'ab'],
    [100, { isDiskShort: true }, 'bcdefg'],
  ] as const) {
    const { world, cache } = setUp(limit);
    Object.assign(world, changes);
    await cache.trim();
    assert.deepEqual(
      [world.removed, cache.evictions, world.lists],
      [removed, removed.length, Number(removed !== '')],
    );
  }
});

test('eviction stops at a blob in use, or when the node falls behind, and runs once at a time', async () => {
  const used = setUp(1);
  for (const blob of used.blobs.slice(3)) blob.usedAtMs += IN_USE_MS;
  await Promise.all([used.cache.trim(), used.cache.trim()]);
  assert.deepEqual([used.world.removed, used.world.lists], ['bc', 1]);
  const { world, cache } = setUp(1);
  world.onRemove = () => Object.assign(world, { isCaughtUp: false });
  for (let round = 0; round < 2; round++) await cache.trim();
  assert.deepEqual([world.removed, world.lists], ['b', 1]);
});

test('a failed eviction is logged and tried again, until the cache is stopped', async () => {
  const { clock, world, cache } = setUp(1);
  world.onRemove = () => assert.fail();
  cache.start();
  for (let round = 0; round < 2; round++) {
    clock.advance(2000);
    await settled();
  }
  cache.stop();
  assert.deepEqual([world.errors, clock.pending()], [2, []]);
});

test("an output is held until its result is committed, or it is older than all of this node's runs", () => {
  const { stateStore, apply } = stateWithTask();
  const clock = new FakeClock();
  const pending = new PendingOutputs({ self: 'node-a', stateStore, clock });
  const held = () => [...pending.held()].map((sha256) => sha256[0]).join('');
  const a = 'a'.repeat(64);
  const b = 'b'.repeat(64);
  for (const [id, node] of [
    ['own', 'node-a'],
    ['other', 'node-b'],
  ] as const)
    apply({ type: 'run-create', spec: spec(id), assignment: assignment({ node, atMs: clock.nowMs() }) });
  for (const sha256 of [a, b]) pending.add(sha256);
  clock.advance(UNREFERENCED_MS);
  const withOutput = (id: string) => finish(id, 1, 1, { files: [{ name: 'out', sha256: a, size: 1 }] });
  assert.deepEqual([apply(withOutput('unknown')).ok, held()], [false, 'ab']);
  assert.deepEqual([apply(withOutput('own')).ok, held()], [true, 'b']);
  clock.advance(1);
  assert.equal(held(), '');
});
