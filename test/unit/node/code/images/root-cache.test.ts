/** How a root is put together from cache entries. No layer is unpacked. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { BundleFailure, CacheRecipe, EntryCache } from '../../../../../node/code/bundle/types.ts';
import { DAMAGED } from '../../../../../node/code/images/layer-sources.ts';
import { RootCache } from '../../../../../node/code/images/root-cache.ts';
import { fail, type Outcome, succeed } from '../../../../../protocols/schema/outcome.ts';
import { cacheJob, pullOfLayers } from '../../../../support/builders/images.ts';
import { settled } from '../../../../support/fake-clock.ts';
import { failure } from './store-fixture.ts';

const SMALL_BYTES = 4 * 1024 ** 2;
const CACHE_BYTES = 10 * SMALL_BYTES;

const unused = () => assert.fail();

function acquire(
  sizes: readonly number[],
  obtain: EntryCache['obtain'],
  archivePath: () => Promise<string> = unused,
) {
  const options = { cacheBytes: CACHE_BYTES, mountPoints: { directories: [], files: [] } };
  const sources = { connect: unused, storedPath: unused, archivePath };
  const roots = new RootCache(options, { cache: { obtain }, sources });
  return roots.acquire(pullOfLayers(sizes), new AbortController().signal);
}

test('only damage makes a root start again, and at most once per layer', async () => {
  for (const [outcome, expected] of [
    [fail(DAMAGED), 3],
    [fail({ ...DAMAGED }), 1],
    [succeed({ directory: 'root', entries: [], release() {} }), 1],
  ] as const) {
    let attempts = 0;
    assert.equal(await acquire([1, 1], async () => (++attempts > 9 ? assert.fail() : outcome)), outcome);
    assert.equal(attempts, expected);
  }
});

test('one small and one large layer unpack at a time, and each looks for its blob again at its turn', async () => {
  for (const [sizes, expected] of [
    [
      [SMALL_BYTES + 1, SMALL_BYTES + 1, SMALL_BYTES],
      ['o layer 0', 'o layer 2'],
    ],
    [[1, 1, 1], ['o layer 0']],
  ] as const) {
    const started: string[] = [];
    let lookups = 0;
    const use = async ({ key, fill }: CacheRecipe): Promise<never> => {
      await fill(cacheJob({ use, reserve: () => new Promise(() => started.push(key)) }));
      assert.fail('no entry is filled without space');
    };
    void acquire(sizes, use, async () => `path ${++lookups}`);
    await settled();
    assert.deepEqual([started, lookups], [expected, sizes.length + expected.length]);
  }
});

test('layers that are already unpacked count towards the size of an image', async () => {
  const reserve = () => Promise.reject(new Error('merging'));
  for (const [bytes, expected] of [
    [CACHE_BYTES / 2, /merging/],
    [CACHE_BYTES / 2 + 1, /--bundle-cache-bytes/],
  ] as const) {
    const job = cacheJob({ reserve, use: async () => succeed({ directory: 'layer', bytes, discard() {} }) });
    const root = await acquire([CACHE_BYTES - 1, 1], async ({ fill }) => fail(failure(await fill(job))));
    assert.match(root.ok ? '' : root.error.message, expected);
  }
});

test('tenants take turns at unpacking layers', async (t) => {
  const order: string[] = [];
  const obtain = async ({ key, fill }: CacheRecipe): Promise<Outcome<never, BundleFailure>> => {
    const reserve = async () => {
      order.push(key.slice(0, 1));
      await settled();
      throw new Error('no space');
    };
    return fail(failure(await fill(cacheJob({ use: obtain, reserve }))));
  };
  const options = { cacheBytes: CACHE_BYTES, mountPoints: { directories: [], files: [] } };
  const sources = { connect: unused, storedPath: unused, archivePath: async () => 'path' };
  const roots = new RootCache(options, { cache: { obtain }, sources });
  await Promise.all(
    ['a.x', 'a.y', 'a.z', 'b'].map((tenant) =>
      roots.acquire({ ...pullOfLayers([1]), owner: tenant, tenant }, t.signal),
    ),
  );
  assert.equal(order.join(''), 'abaa');
});
