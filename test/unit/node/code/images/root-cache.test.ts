/** How a root is put together from cache entries. No layer is unpacked. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DAMAGED } from '../../../../../node/code/images/layer-sources.ts';
import { RootCache } from '../../../../../node/code/images/root-cache.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { settled } from '../../../../support/fake-clock.ts';

const SMALL_BYTES = 4 * 1024 ** 2;
const CACHE_BYTES = 10 * SMALL_BYTES;

interface Recipe {
  readonly key: string;
  fill(job: object): Promise<unknown>;
}

function acquire(sizes: readonly number[], obtain: (recipe: Recipe) => unknown, sources = {}) {
  const options = { cacheBytes: CACHE_BYTES, mountPoints: {} as never };
  const layers = sizes.map((size, index) => ({ size, diffId: `${index}` }));
  const roots = new RootCache(options, { cache: { obtain }, sources } as never);
  return roots.acquire({ owner: 'o', variant: { layers } } as never, new AbortController().signal);
}

test('only damage makes a root start again, and at most once per layer', async () => {
  for (const [outcome, expected] of [
    [fail(DAMAGED), 3],
    [fail({ ...DAMAGED }), 1],
    [succeed({}), 1],
  ] as const) {
    let attempts = 0;
    assert.equal(await acquire([1, 1], () => (++attempts > 9 ? assert.fail() : outcome)), outcome);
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
    const use = ({ key, fill }: Recipe): unknown =>
      fill({ use, reserve: () => new Promise(() => started.push(key)) });
    void acquire(sizes, use, { archivePath: async () => `path ${++lookups}` });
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
    const root = await acquire([CACHE_BYTES - 1, 1], ({ fill }) =>
      fill({ reserve, use: () => succeed({ bytes }) }),
    );
    assert.match(root.ok ? '' : root.error.message, expected);
  }
});
