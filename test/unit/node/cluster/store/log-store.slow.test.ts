/** The contract of every `LogStore`, and the failures that only the on-disk store can have. */
import assert from 'node:assert/strict';
import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { Level } from 'level';
import { ORIGIN } from '../../../../../node/cluster/consensus/configuration.ts';
import { INITIAL_HARD_STATE, type LogStore } from '../../../../../node/cluster/consensus/log-store.ts';
import type { Checkpoint, Entry } from '../../../../../node/cluster/consensus/types.ts';
import { openLevelLogStore } from '../../../../../node/cluster/store/level-log-store.ts';
import { MemoryDisk, MemoryLogStore } from '../../../../support/memory-log-store.ts';

const command = (term: number, index: number): Entry => ({
  kind: 'command',
  term,
  index,
  data: Uint8Array.of(term, index),
});
const run = (term: number, from: number, to: number): Entry[] =>
  Array.from({ length: to - from + 1 }, (_, offset) => command(term, from + offset));
const EMPTY = { hardState: INITIAL_HARD_STATE, base: ORIGIN, entries: [], image: null };
const hard = (term: number) => ({ term, votedFor: 'a', commitIndex: 0 });

const checkpoint = (index: number, term: number): Checkpoint => ({
  index,
  term,
  configuration: {
    kind: 'configuration',
    index: 1,
    term: 1,
    configuration: { voters: ['a'], learners: [] },
  },
});

interface Home extends AsyncDisposable {
  /** Opens the same store on every call. */
  open(): Promise<LogStore>;
}

async function memoryHome(): Promise<Home> {
  const disk = new MemoryDisk();
  return { open: async () => new MemoryLogStore(disk), [Symbol.asyncDispose]: async () => {} };
}

async function levelHome(): Promise<Home & { readonly directory: string }> {
  const directory = await mkdtemp(join(tmpdir(), 'fsched-log-'));
  return {
    directory,
    open: () => openLevelLogStore({ directory: join(directory, 'log') }),
    [Symbol.asyncDispose]: () => rm(directory, { recursive: true, force: true }),
  };
}

for (const [name, newHome] of [
  ['memory', memoryHome],
  ['level', levelHome],
] as const) {
  describe(`the log store contract: ${name}`, () => {
    test('a new log store is empty', async () => {
      await using home = await newHome();
      await using store = await home.open();
      assert.deepEqual(await store.load(), EMPTY);
      assert.equal(await store.get('cluster'), null);
    });

    test("a log store's data survives closing and reopening", async () => {
      await using home = await newHome();
      const configuration = { voters: ['a', 'b'], learners: ['c'] };
      const entries: Entry[] = [
        { kind: 'configuration', term: 1, index: 1, configuration },
        { kind: 'noop', term: 2, index: 2 },
        ...run(2, 3, 120),
      ];
      {
        await using store = await home.open();
        await store.write({ hardState: hard(2), entries: entries.slice(0, 2) });
        await store.write({
          hardState: { term: 2, votedFor: null, commitIndex: 2 },
          entries: entries.slice(2),
        });
      }
      await using store = await home.open();
      const loaded = await store.load();
      assert.deepEqual(loaded.hardState, { term: 2, votedFor: null, commitIndex: 2 });
      assert.equal(loaded.entries.length, 120);
      assert.deepEqual(
        loaded.entries.map(({ index, term, kind }) => [index, term, kind]),
        entries.map(({ index, term, kind }) => [index, term, kind]),
      );
      const [first, , third] = loaded.entries;
      assert.deepEqual(first?.kind === 'configuration' && first.configuration, configuration);
      assert.deepEqual(third?.kind === 'command' && [...third.data], [2, 3]);
    });

    test('written entries replace the log from their first index onwards, even after a reopen', async () => {
      await using home = await newHome();
      {
        await using store = await home.open();
        await store.write({ hardState: hard(1), entries: run(1, 1, 30) });
      }
      await using store = await home.open();
      await store.write({ hardState: hard(2), entries: run(2, 11, 12) });
      const terms = (await store.load()).entries.map(({ term }) => term);
      assert.deepEqual(terms, [...Array<number>(10).fill(1), 2, 2]);
      await store.write({ hardState: hard(3), entries: [] });
      assert.equal((await store.load()).entries.length, 12, 'no entries: the log stays');
      await store.write({ hardState: hard(3), entries: run(3, 1, 1) });
      assert.equal((await store.load()).entries.length, 1);
    });

    test('node-local values can be set, replaced and deleted, and survive clear()', async () => {
      await using home = await newHome();
      {
        await using store = await home.open();
        await store.put('cluster', Uint8Array.of(1));
        await store.put('cluster', Uint8Array.of(2));
        await store.put('other', Uint8Array.of(3));
        await store.put('other', null);
        await store.write({ hardState: hard(5), entries: run(5, 1, 40) });
        await store.clear();
      }
      await using store = await home.open();
      assert.deepEqual(await store.load(), EMPTY);
      assert.deepEqual([...((await store.get('cluster')) ?? [])], [2]);
      assert.equal(await store.get('other'), null);
      await store.write({ hardState: hard(1), entries: run(1, 1, 2) });
      assert.equal((await store.load()).entries.length, 2);
    });

    test('a snapshot replaces the start of the log, keeping the tail and later appends', async () => {
      await using home = await newHome();
      const at = checkpoint(90, 1);
      const image = { at, chunks: 2, bytes: 3 };
      {
        await using store = await home.open();
        await store.write({ hardState: hard(1), entries: run(1, 1, 100) });
        await store.writeChunk(90, 0, Uint8Array.of(1, 2));
        await store.writeChunk(90, 1, Uint8Array.of(3));
        assert.deepEqual((await store.load()).image, null, 'it stands for nothing yet');
        await store.begin({ image, base: checkpoint(80, 1), hardState: null });
        await store.write({ hardState: hard(2), entries: run(2, 96, 101) });
      }
      await using store = await home.open();
      const loaded = await store.load();
      assert.deepEqual([loaded.base, loaded.image, loaded.hardState.term], [checkpoint(80, 1), image, 2]);
      assert.deepEqual(
        loaded.entries.map(({ index, term }) => `${index}@${term}`),
        [...run(1, 81, 95), ...run(2, 96, 101)].map(({ index, term }) => `${index}@${term}`),
      );
      assert.deepEqual([...((await store.readChunk(90, 1)) ?? [])], [3]);
      assert.equal(await store.readChunk(90, 2), null);
      await store.begin({
        image: { ...image, at: checkpoint(100, 2) },
        base: checkpoint(100, 2),
        hardState: null,
      });
      assert.deepEqual(
        (await store.load()).entries.map(({ index }) => index),
        [101],
      );
      assert.equal(await store.readChunk(90, 0), null, 'the one before is gone');
      await store.clear();
      assert.deepEqual(await store.load(), EMPTY);
    });

    test('a snapshot from another node replaces a shorter or conflicting log', async () => {
      for (const [at, left] of [
        [checkpoint(50, 3), 0],
        [checkpoint(20, 3), 0],
        [checkpoint(20, 1), 10],
      ] as const) {
        await using home = await newHome();
        {
          await using store = await home.open();
          await store.write({ hardState: hard(1), entries: run(1, 1, 30) });
          await store.writeChunk(at.index, 0, Uint8Array.of(7));
          const hardState = { term: 4, votedFor: null, commitIndex: at.index };
          await store.begin({ image: { at, chunks: 1, bytes: 1 }, base: at, hardState });
        }
        await using store = await home.open();
        const loaded = await store.load();
        assert.deepEqual([loaded.entries.length, loaded.hardState.term, loaded.base], [left, 4, at]);
        await store.write({ hardState: hard(4), entries: run(4, at.index + 1, at.index + 2) });
        assert.equal((await store.load()).entries.length, 2);
      }
    });

    test('log store writes that are not awaited are applied in order', async () => {
      await using home = await newHome();
      await using store = await home.open();
      // Repeat, because a multi-threaded store can get the order right by chance.
      for (let term = 1; term < 300; term += 3) {
        await Promise.all([
          store.write({ hardState: hard(term), entries: run(term, 1, 50) }),
          store.write({ hardState: hard(term + 1), entries: run(term + 1, 20, 60) }),
          store.write({ hardState: hard(term + 2), entries: run(term + 2, 40, 41) }),
        ]);
        const { entries, hardState } = await store.load();
        assert.equal(hardState.term, term + 2);
        assert.deepEqual(
          [entries.length, entries[18]?.term, entries[38]?.term, entries[40]?.term],
          [41, term, term + 1, term + 2],
        );
      }
    });

    test('a closed log store fails with CLOSED, and closing it twice is harmless', async () => {
      await using home = await newHome();
      const store = await home.open();
      await store.close();
      await store.close();
      await assert.rejects(store.load(), { code: 'CLOSED' });
      await assert.rejects(store.write({ hardState: hard(1), entries: [] }), { code: 'CLOSED' });
    });
  });
}

describe('the log store in memory', () => {
  test('the in-memory log store loses unsynced writes in a crash', async () => {
    const store = new MemoryLogStore();
    await store.write({ hardState: hard(1), entries: run(1, 1, 2) });
    store.autoSync = false;
    void store.write({ hardState: hard(2), entries: run(2, 3, 4) });
    assert.equal(store.unsynced, 1);
    const after = await new MemoryLogStore(store.crash()).load();
    assert.deepEqual([after.hardState.term, after.entries.length], [1, 2]);
  });
});

describe('the log store on disk', () => {
  test('opening a log that another daemon uses fails with LOCKED and a remedy', async () => {
    await using home = await levelHome();
    await using _first = await home.open();
    await assert.rejects(home.open(), (error: Error & { code?: string }) => {
      assert.equal(error.code, 'LOCKED');
      assert.match(error.message, /in use by another process; stop the other daemon/);
      return true;
    });
  });

  test('opening a log in a directory with other files fails with FOREIGN and changes nothing', async () => {
    await using home = await levelHome();
    await writeFile(join(home.directory, 'holiday.jpg'), 'x');
    await assert.rejects(openLevelLogStore({ directory: home.directory }), { code: 'FOREIGN' });
    assert.deepEqual(await readdir(home.directory), ['holiday.jpg']);
  });

  test("opening another program's database as a log fails with FOREIGN", async () => {
    await using home = await levelHome();
    const database = new Level(join(home.directory, 'log'));
    await database.put('a', 'b');
    await database.close();
    await assert.rejects(home.open(), { code: 'FOREIGN' });
  });

  test('opening a log whose files are corrupt fails with DAMAGED', async () => {
    await using home = await levelHome();
    await (await home.open()).close();
    await writeFile(join(home.directory, 'log', 'CURRENT'), 'nonsense');
    await assert.rejects(home.open(), { code: 'DAMAGED' });
  });

  test('opening a log whose directory cannot be created fails with DISK', async () => {
    await using home = await levelHome();
    await writeFile(join(home.directory, 'file'), 'x');
    await assert.rejects(openLevelLogStore({ directory: join(home.directory, 'file', 'log') }), {
      code: 'DISK',
    });
  });
});
