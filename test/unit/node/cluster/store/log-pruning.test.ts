import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { Level } from 'level';
import { ORIGIN } from '../../../../../node/cluster/consensus/configuration.ts';
import { openLevelLogStore } from '../../../../../node/cluster/store/level-log-store.ts';
import { eventually } from '../../../../support/eventually.ts';

/**
 * Returns a store that has taken a snapshot of 4,500 entries. The deletion of those entries is paused until `resume`.
 */
async function compacted(t: TestContext) {
  const root = await mkdtemp(join(tmpdir(), 'fsched-pruning-'));
  const directory = join(root, 'log');
  const store = await openLevelLogStore({ directory });
  t.after(() => store.close().then(() => rm(root, { recursive: true })));
  const append = (from: number, length: number) =>
    store.write({
      hardState: { term: 1, votedFor: null, commitIndex: 0 },
      entries: Array.from({ length }, (_, at) => ({ kind: 'noop', term: 1, index: from + at })),
    });
  await append(1, 4500);
  const { promise, resolve: resume } = Promise.withResolvers<void>();
  const { keys } = Level.prototype;
  function listLater(this: Level, range: object) {
    return { all: () => promise.then(() => keys.call(this, range).all()) };
  }
  t.mock.method(Level.prototype, 'keys', listLater, { times: 1 });
  const at = { ...ORIGIN, index: 4500, term: 1 };
  await store.begin({ image: { at, chunks: 0, bytes: 0 }, base: at, hardState: null });
  async function stored() {
    resume();
    await store.close();
    await using database = new Level(directory);
    return (await database.keys({ gte: 'log/', lt: 'log0' }).all()).map((key) => Number(key.slice(4)));
  }
  return { store, append, resume, stored };
}

test('neither a snapshot nor an append waits for old entries to be deleted', async (t) => {
  const { append, stored } = await compacted(t);
  await append(4501, 1);
  assert.deepEqual(await stored(), [4501]);
});

test('pruning does not delete entries that were written after the log was cleared', async (t) => {
  const { store, append, stored } = await compacted(t);
  await store.clear();
  await append(1, 2);
  assert.deepEqual(await stored(), [1, 2]);
});

test('the log store refuses appends after a deletion of old entries has failed', async (t) => {
  const { append, resume } = await compacted(t);
  const full = () => Promise.reject(new Error('IO error: No space left on device'));
  const { mock } = t.mock.method(Level.prototype, 'batch', full, { times: 1 });
  resume();
  await eventually('the deletion', () => mock.callCount() === 1);
  await assert.rejects(append(4501, 1), { code: 'FULL' });
});
