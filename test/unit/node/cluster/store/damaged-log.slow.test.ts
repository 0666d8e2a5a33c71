/** After any damage to its files, a log is either intact or rejected. It is never silently truncated or altered. */
import assert from 'node:assert/strict';
import { cp, mkdtemp, readdir, readFile, rm, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { Level } from 'level';
import { encodeEntry, encodeHardState } from '../../../../../node/cluster/consensus/codec.ts';
import type { StoredLog } from '../../../../../node/cluster/consensus/log-store.ts';
import type { Entry } from '../../../../../node/cluster/consensus/types.ts';
import { openLevelLogStore } from '../../../../../node/cluster/store/level-log-store.ts';
import { salvageLog } from '../../../../../node/cluster/store/log-salvage.ts';
import { prng } from '../../../../model/simulation/prng.ts';

const entry = (index: number): Entry => ({
  kind: 'command',
  term: 3,
  index,
  data: new TextEncoder().encode(`command ${index} `.repeat(10)),
});
const HARD_STATE = { term: 3, votedFor: 'a', commitIndex: 0 };
const ENTRIES = 300;

class Home implements AsyncDisposable {
  readonly root: string;
  private constructor(root: string) {
    this.root = root;
  }
  static async create(): Promise<Home> {
    return new Home(await mkdtemp(join(tmpdir(), 'fsched-damage-')));
  }
  get log(): string {
    return join(this.root, 'log');
  }
  async fill(): Promise<void> {
    await using store = await openLevelLogStore({ directory: this.log });
    for (let index = 1; index <= ENTRIES; index += 3) {
      const entries = [entry(index), entry(index + 1), entry(index + 2)];
      await store.write({ hardState: HARD_STATE, entries });
    }
    await store.put('cluster', Uint8Array.of(1, 2, 3));
  }
  /** Loads the log as a starting node would. Returns the log or the error code. */
  async load(): Promise<StoredLog | string> {
    try {
      await using store = await openLevelLogStore({ directory: this.log });
      await store.get('cluster');
      return await store.load();
    } catch (error) {
      const { code, message } = error as Error & { code: string };
      if (code === 'DAMAGED') assert.match(message, /remove this node there .*move the whole data directory/);
      return code;
    }
  }
  [Symbol.asyncDispose](): Promise<void> {
    return rm(this.root, { recursive: true, force: true });
  }
}

test('a flipped bit anywhere in the log is detected or harmless', async () => {
  await using original = await Home.create();
  await original.fill();
  const whole = await original.load();
  assert.ok(typeof whole !== 'string' && whole.entries.length === ENTRIES);
  const random = prng(5);
  let noticed = 0;
  for (let round = 0; round < 60; round += 1) {
    await using copy = await Home.create();
    await cp(original.root, copy.root, { recursive: true });
    const files = (await readdir(copy.log)).filter((name) => /\.(log|ldb)$/.test(name));
    const path = join(copy.log, random.pick(files));
    const bytes = await readFile(path);
    if (bytes.length === 0) continue;
    const at = random.between(0, bytes.length - 1);
    bytes[at] = (bytes[at] ?? 0) ^ (1 << random.between(0, 7));
    await writeFile(path, bytes);
    const loaded = await copy.load();
    if (loaded === 'DAMAGED') noticed += 1;
    else assert.deepEqual(loaded, whole, `byte ${at} of ${path}`);
  }
  assert.ok(noticed > 5, `${noticed} were noticed`);
});

test('a log is rejected if it was truncated, deleted or rolled back, or has no valid high-water mark', async () => {
  const harm: Readonly<Record<string, (home: Home, older: string) => Promise<unknown>>> = {
    'the end is cut off': async ({ log }) => {
      for (const name of await readdir(log))
        if (name.endsWith('.log')) await truncate(join(log, name), 4_000);
    },
    'its directory is gone': ({ log }) => rm(log, { recursive: true }),
    'an older copy is put back': async ({ log }, older) => {
      await rm(log, { recursive: true });
      await cp(older, log, { recursive: true });
    },
    'the mark is gone': ({ log }) => rm(`${log}.mark`),
    'the mark is nonsense': ({ log }) => writeFile(`${log}.mark`, 'x'.repeat(2000)),
  };
  for (const [what, doHarm] of Object.entries(harm)) {
    await using home = await Home.create();
    const older = join(home.root, 'older');
    {
      await using store = await openLevelLogStore({ directory: home.log });
      await store.write({ hardState: HARD_STATE, entries: [] });
    }
    await cp(home.log, older, { recursive: true });
    await home.fill();
    await doHarm(home, older);
    assert.equal(await home.load(), 'DAMAGED', what);
  }
});

test("a torn write of the log's high-water mark does not prevent startup", async () => {
  await using home = await Home.create();
  await home.fill();
  const mark = await readFile(`${home.log}.mark`);
  for (const place of [0, 512]) {
    const torn = Buffer.from(mark);
    torn.fill(0, place + 20, place + 512);
    await writeFile(`${home.log}.mark`, torn);
    assert.notEqual(await home.load(), 'DAMAGED');
  }
});

test('a format 2 log is migrated with all its contents', async () => {
  await using home = await Home.create();
  const database = new Level<string, Uint8Array>(home.log, { valueEncoding: 'view' });
  const entries = Array.from({ length: 20 }, (_, at) => entry(at + 1));
  await database.batch([
    { type: 'put', key: 'format', value: new TextEncoder().encode('fsched-log-2') },
    { type: 'put', key: 'hard', value: encodeHardState({ ...HARD_STATE, commitIndex: 18 }) },
    { type: 'put', key: 'value/cluster', value: Uint8Array.of(1, 2, 3) },
    ...entries.map((each) => ({
      type: 'put' as const,
      key: `log/${String(each.index).padStart(16, '0')}`,
      value: encodeEntry(each),
    })),
  ]);
  await database.close();
  for (const start of ['first', 'second']) {
    await using store = await openLevelLogStore({ directory: home.log });
    const loaded = await store.load();
    assert.deepEqual([loaded.entries, loaded.hardState.commitIndex], [entries, 18], `${start} start`);
    assert.deepEqual([...((await store.get('cluster')) ?? [])], [1, 2, 3]);
  }
  await using broken = await Home.create();
  const gap = new Level<string, Uint8Array>(broken.log, { valueEncoding: 'view' });
  await gap.put('format', new TextEncoder().encode('fsched-log-2'));
  await gap.put(`log/${'2'.padStart(16, '0')}`, encodeEntry(entry(2)));
  await gap.close();
  assert.equal(await broken.load(), 'DAMAGED');
});

test('salvage keeps the intact prefix of a damaged log, and leaves an intact log unchanged', async () => {
  const harm: Readonly<Record<string, (home: Home) => Promise<unknown>>> = {
    'one entry is another': async ({ log }) => {
      const database = new Level<string, Uint8Array>(log, { valueEncoding: 'view' });
      await database.put(`log/${'200'.padStart(16, '0')}`, Uint8Array.of(1, 2, 3, 4, 5, 6));
      await database.close();
    },
    'the database has lost its own files': ({ log }) => writeFile(join(log, 'CURRENT'), ''),
    'the mark is nonsense': ({ log }) => writeFile(`${log}.mark`, 'x'.repeat(2000)),
  };
  for (const [what, doHarm] of Object.entries(harm)) {
    await using home = await Home.create();
    await home.fill();
    assert.equal(await salvageLog(home.log), null);
    await doHarm(home);
    assert.equal(await home.load(), 'DAMAGED', what);
    const salvage = await salvageLog(home.log);
    const left = what === 'one entry is another' ? 199 : ENTRIES;
    assert.equal(salvage?.lastIndex, left, what);
    const loaded = await home.load();
    assert.ok(typeof loaded !== 'string', what);
    assert.deepEqual([loaded.entries.length, loaded.hardState.term], [left, 3], what);
  }
});

test('log salvage uses the snapshot if earlier entries are damaged, and discards a bad snapshot', async () => {
  const configuration = { voters: ['a', 'b', 'c'], learners: [] };
  const checkpoint = (index: number) => ({
    index,
    term: 3,
    configuration: { kind: 'configuration' as const, term: 1, index: 1, configuration },
  });
  for (const [what, key, left] of [
    ['an entry before the image', `log/${'150'.padStart(16, '0')}`, 200],
    ['a chunk of the image', `image/${'200'.padStart(16, '0')}/${'0'.padStart(8, '0')}`, 0],
  ] as const) {
    await using home = await Home.create();
    await home.fill();
    {
      await using store = await openLevelLogStore({ directory: home.log });
      await store.writeChunk(200, 0, Uint8Array.of(1, 2, 3));
      const image = { at: checkpoint(200), chunks: 1, bytes: 3 };
      await store.begin({ image, base: checkpoint(100), hardState: null });
    }
    const database = new Level<string, Uint8Array>(home.log, { valueEncoding: 'view' });
    await database.put(key, Uint8Array.of(1, 2, 3, 4, 5, 6));
    await database.close();
    const salvage = await salvageLog(home.log);
    assert.deepEqual(
      [salvage?.lastIndex, salvage?.hadIndex, salvage?.voters],
      [left, ENTRIES, configuration.voters],
      what,
    );
    const loaded = await home.load();
    assert.ok(typeof loaded !== 'string', what);
    assert.deepEqual(
      [loaded.entries.length, loaded.base.index, loaded.image?.at.index ?? 0],
      [0, left, left],
      what,
    );
    await using store = await openLevelLogStore({ directory: home.log });
    await store.write({ hardState: HARD_STATE, entries: [entry(left + 1)] });
    assert.equal((await store.load()).entries.length, 1, what);
  }
});
