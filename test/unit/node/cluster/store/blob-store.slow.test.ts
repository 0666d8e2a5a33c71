import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { chmod, mkdtemp, readdir, readFile, rm, stat, truncate, utimes, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { describe, test } from 'node:test';
import type { Clock } from '../../../../../node/base/lib/ports.ts';
import { systemClock, systemRandom } from '../../../../../node/base/os/adapters.ts';
import { BlobStore } from '../../../../../node/cluster/store/blobs/blob-store.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';

const sha256 = (bytes: Uint8Array | string) => createHash('sha256').update(bytes).digest('hex');

async function* chunks(...parts: readonly (Uint8Array | string)[]): AsyncGenerator<Uint8Array> {
  for (const part of parts) yield Buffer.from(part);
}

async function* broken(before: Uint8Array): AsyncGenerator<Uint8Array> {
  yield before;
  throw new Error('connection reset');
}

class Shelf implements AsyncDisposable {
  readonly directory: string;
  readonly store: BlobStore;

  shortage: string | null = null;

  private constructor(directory: string, clock: Clock) {
    this.directory = directory;
    this.store = this.restarted(clock);
  }

  static async create(clock: Clock = systemClock): Promise<Shelf> {
    const blobStore = new Shelf(await mkdtemp(join(tmpdir(), 'fsched-blobs-')), clock);
    await blobStore.store.start();
    return blobStore;
  }

  /** A new store on the same directory, as after a restart of the node. */
  restarted(clock: Clock = systemClock): BlobStore {
    const shortage = () => this.shortage;
    const { directory } = this;
    return new BlobStore({ directory }, { clock, random: systemRandom, logger: silentLogger, shortage });
  }

  /** Corrupts a blob by writing to its file directly. */
  async overwrite(name: string, content: Uint8Array): Promise<void> {
    const path = join(this.directory, name);
    const { mtimeMs } = await stat(path);
    await chmod(path, 0o600);
    await writeFile(path, content);
    // File system timestamps are coarse, so an immediate write may leave the modification time unchanged.
    await utimes(path, new Date(), new Date(mtimeMs + 10));
  }

  files(): Promise<string[]> {
    return readdir(this.directory);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.store.stop();
    await rm(this.directory, { recursive: true, force: true });
  }
}

describe('BlobStore', () => {
  test('the blob store refuses large blobs when disk space is low, even in the middle of a write', async () => {
    await using blobStore = await Shelf.create();
    const refused = { ok: false, error: { code: 'DISK', message: 'the disk is full' } };
    blobStore.shortage = 'the disk is full';
    assert.deepEqual(await blobStore.store.ingest(chunks(), 100), refused);
    const large = Buffer.alloc(4 * 1024 ** 2);
    assert.deepEqual(await blobStore.store.put(sha256(large), large.length, chunks(large)), refused);
    blobStore.shortage = null;
    const growing = async function* () {
      yield large;
      blobStore.shortage = 'the disk is full';
      yield large;
    };
    assert.deepEqual(await blobStore.store.ingest(growing(), 100_000_000), refused);
    assert.deepEqual(await blobStore.files(), []);
    // Run outputs may use the reserved space.
    const output = Buffer.from('output');
    assert.ok((await blobStore.store.ingest(chunks(output), 100, { mayUseReserve: true })).ok);
    assert.ok((await blobStore.store.put(sha256(output), output.length, chunks(output))).ok);
  });

  for (const size of [0, 1, 64 * 1024, 64 * 1024 + 1, 3 * 1024 * 1024 + 17]) {
    test(`the blob store saves ${size} bytes as a read-only file named by their hash`, async () => {
      await using blobStore = await Shelf.create();
      const content = Buffer.alloc(size, 'fsched');
      const outcome = await blobStore.store.ingest(Readable.from(chunks(content)), size);
      assert.deepEqual(outcome, { ok: true, value: { sha256: sha256(content), size } });
      assert.deepEqual(await blobStore.files(), [sha256(content)]);
      const opened = await blobStore.store.open(sha256(content));
      assert.equal(opened?.size, size);
      assert.deepEqual(await buffer(opened?.content ?? Readable.from([])), content);
      const { mode } = await stat(blobStore.store.path(sha256(content)) ?? '');
      assert.equal(mode & 0o777, 0o400);
    });
  }

  test('the blob store accepts content that arrives in many tiny chunks', async () => {
    await using blobStore = await Shelf.create();
    const content = Buffer.from(Array.from({ length: 100_000 }, (_, index) => index % 251));
    async function* drops() {
      for (const byte of content) yield Uint8Array.of(byte);
    }
    assert.deepEqual(await blobStore.store.ingest(drops(), 1_000_000), {
      ok: true,
      value: { sha256: sha256(content), size: content.length },
    });
    assert.deepEqual(await readFile(join(blobStore.directory, sha256(content))), content);
  });

  test('the blob store stops reading at the size limit and leaves no file behind', async () => {
    await using blobStore = await Shelf.create();
    let produced = 0;
    async function* endless() {
      for (;;) {
        produced += 1000;
        yield Buffer.alloc(1000);
      }
    }
    const source = Readable.from(endless(), { objectMode: false });
    const outcome = await blobStore.store.ingest(source, 100_000);
    assert.equal(!outcome.ok && outcome.error.code, 'TOO_LARGE');
    assert.deepEqual(await blobStore.files(), []);
    assert.ok(source.destroyed);
    assert.ok(produced < 1_000_000);
  });

  test('the blob store leaves no file behind when the sender stops half-way', async () => {
    await using blobStore = await Shelf.create();
    const outcome = await blobStore.store.ingest(broken(Buffer.alloc(300_000)), 1_000_000);
    assert.equal(!outcome.ok && outcome.error.code, 'INTERRUPTED');
    assert.match(outcome.ok ? '' : outcome.error.message, /connection reset/);
    const put = await blobStore.store.put(sha256('x'), 300_001, broken(Buffer.alloc(300_000)));
    assert.equal(!put.ok && put.error.code, 'MISMATCH');
    assert.deepEqual(await blobStore.files(), []);
  });

  test('the blob store accepts content only if it has the announced hash and size', async () => {
    await using blobStore = await Shelf.create();
    const name = sha256('hello');
    assert.deepEqual(await blobStore.store.put(name, 5, chunks('hel', 'lo')), { ok: true, value: undefined });
    for (const [size, text] of [
      [5, 'hallo'],
      [4, 'hello'],
      [6, 'hello'],
    ] as const) {
      await blobStore.store.remove(name);
      const outcome = await blobStore.store.put(name, size, chunks(text));
      assert.equal(!outcome.ok && outcome.error.code, 'MISMATCH', text);
      assert.equal(await blobStore.store.has(name), false);
      assert.deepEqual(await blobStore.files(), []);
    }
  });

  test('the blob store accepts concurrent writes of the same content', async () => {
    await using blobStore = await Shelf.create();
    const content = Buffer.alloc(200_000, 7);
    const name = sha256(content);
    const puts = Array.from({ length: 8 }, () => blobStore.store.put(name, content.length, chunks(content)));
    for (const outcome of await Promise.all(puts)) assert.ok(outcome.ok);
    assert.deepEqual(await blobStore.files(), [name]);
    assert.equal(await blobStore.store.verify(name), true);
  });

  test('the blob store treats a name that is not a hash, such as a path, as absent', async () => {
    await using blobStore = await Shelf.create();
    for (const name of [
      '',
      '..',
      '../fsched-no-such-blob',
      'A'.repeat(64),
      'a'.repeat(63),
      `${'a'.repeat(64)}\n`,
    ]) {
      assert.equal(blobStore.store.path(name), null);
      assert.equal(await blobStore.store.has(name), false);
      assert.equal(await blobStore.store.open(name), null);
      assert.equal(await blobStore.store.locate(name), null);
      assert.equal(await blobStore.store.verify(name), false);
      assert.equal(await blobStore.store.remove(name), false);
      assert.match(JSON.stringify(await blobStore.store.put(name, 1, chunks('x'))), /64 hexadecimal/);
    }
    assert.deepEqual(await blobStore.files(), []);
  });

  test('the blob store removes a corrupt blob on verification, and then accepts an intact copy', async () => {
    await using blobStore = await Shelf.create();
    const content = Buffer.alloc(100_000, 1);
    const name = sha256(content);
    assert.ok((await blobStore.store.put(name, content.length, chunks(content))).ok);
    assert.equal(await blobStore.store.verify(name), true);
    const damage = async () => {
      await chmod(join(blobStore.directory, name), 0o600);
      await writeFile(join(blobStore.directory, name), Buffer.alloc(100_000, 2));
    };
    await damage();
    assert.equal(await blobStore.store.verify(name), false);
    assert.equal(await blobStore.store.has(name), false);
    assert.ok((await blobStore.store.put(name, content.length, chunks(content))).ok);
    await damage();
    assert.ok((await blobStore.store.put(name, content.length, chunks(content))).ok, 'put mends it, too');
    assert.equal(await blobStore.store.verify(name), true);
  });

  for (const size of [1000, 300_000]) {
    test(`a corrupt blob of ${size} bytes is never served, before or after a restart`, async () => {
      await using blobStore = await Shelf.create();
      const content = Buffer.alloc(size, 1);
      const name = sha256(content);
      const put = async () => assert.ok((await blobStore.store.put(name, size, chunks(content))).ok);
      const uses = [
        (store: BlobStore) => store.has(name),
        async (store: BlobStore) => (await store.open(name)) !== null,
      ];
      for (const isWhole of uses) {
        await put();
        assert.equal(await blobStore.store.looksWhole(name, size), true);
        await blobStore.overwrite(name, Buffer.alloc(size, 2));
        assert.equal(await blobStore.store.looksWhole(name, size), false);
        assert.equal(await isWhole(blobStore.store), false, 'damaged while the node runs');
        assert.deepEqual(await blobStore.files(), []);
        await put();
        await blobStore.overwrite(name, Buffer.alloc(size, 2));
        await using store = blobStore.restarted();
        assert.equal(await store.looksWhole(name, size), true, 'nobody has read it yet');
        assert.equal(await isWhole(store), false, 'damaged while it was stopped');
        assert.deepEqual(await blobStore.files(), []);
      }
      await put();
      await chmod(join(blobStore.directory, name), 0o600);
      await truncate(join(blobStore.directory, name), size - 1);
      await using store = blobStore.restarted();
      assert.equal(await store.looksWhole(name, size), false, 'cut off');
      assert.equal(await store.has(name), false);
    });
  }

  test('the blob store hashes a file once, and again only when its metadata changes', async () => {
    await using blobStore = await Shelf.create();
    const content = Buffer.alloc(1000, 1);
    const name = sha256(content);
    assert.ok((await blobStore.store.put(name, 1000, chunks(content))).ok);
    await using store = blobStore.restarted();
    assert.equal(await store.has(name), true);
    const path = join(blobStore.directory, name);
    const { atime, mtime } = await stat(path);
    // Use timestamps in whole milliseconds, because `utimes` can set those exactly.
    await utimes(path, atime, mtime);
    assert.equal(await store.has(name), true);
    await blobStore.overwrite(name, Buffer.alloc(1000, 2));
    await utimes(path, atime, mtime);
    assert.equal(await store.has(name), true, 'it was not read');
    assert.equal(await store.verify(name), false, 'unless somebody asks for just that');
  });

  test('the blob store reports corrupt blobs as a health warning for a day', async () => {
    const clock = new FakeClock();
    await using blobStore = await Shelf.create(clock);
    const damage = async (text: string) => {
      assert.ok((await blobStore.store.put(sha256(text), text.length, chunks(text))).ok);
      await blobStore.overwrite(sha256(text), Buffer.from('damage'));
      assert.equal(await blobStore.store.has(sha256(text)), false);
    };
    assert.equal(blobStore.store.healthWarning, null);
    await damage('one');
    assert.match(
      blobStore.store.healthWarning ?? '',
      /^a stored file was damaged and dropped, last at 2023-.*Z: check what/,
    );
    await damage('two');
    assert.match(blobStore.store.healthWarning ?? '', /^2 stored files were .* writes to .*fsched-blobs-/);
    clock.advance(24 * 3_600_000 + 1);
    assert.equal(blobStore.store.healthWarning, null);
  });

  test('the blob store reports damage that a transfer in progress repairs', async () => {
    await using shelf = await Shelf.create();
    const name = sha256('hello');
    // A voter can get a blob twice at once: the master pushes it, and the voter fetches it after the commit.
    async function* overtaken() {
      assert.ok((await shelf.store.put(name, 5, chunks('hello'))).ok);
      await shelf.overwrite(name, Buffer.from('wrong'));
      yield Buffer.from('hello');
    }
    assert.ok((await shelf.store.put(name, 5, overtaken())).ok);
    assert.equal(await readFile(join(shelf.directory, name), 'utf8'), 'hello');
    assert.match(shelf.store.healthWarning ?? '', /^a stored file was damaged/);
  });

  test('a blob that is stored again keeps its file, counts once and is protected from removal', async () => {
    const clock = new FakeClock(Date.now() + 3_600_000);
    await using shelf = await Shelf.create(clock);
    const name = sha256('hello');
    const inode = async () => (await stat(join(shelf.directory, name))).ino;
    await shelf.store.list();
    await Promise.all([1, 2, 3].map(() => shelf.store.put(name, 5, chunks('hello'))));
    const first = await inode();
    clock.advance(1000);
    assert.ok((await shelf.store.ingest(chunks('hello'), 5)).ok);
    assert.deepEqual(
      [await inode(), await shelf.files(), shelf.store.bytes, shelf.store.healthWarning],
      [first, [name], 5, null],
    );
    assert.equal(await shelf.store.remove(name, clock.nowMs() - 1), false);
    assert.equal(await shelf.store.remove(name, clock.nowMs()), true);
    assert.equal(shelf.store.bytes, 0);
  });

  test('a recently requested blob is protected from removal, however long ago it was stored', async () => {
    const clock = new FakeClock(Date.now());
    await using blobStore = await Shelf.create(clock);
    const names = [sha256('one'), sha256('two')] as const;
    for (const text of ['one', 'two']) assert.ok((await blobStore.store.ingest(chunks(text), 3)).ok);
    clock.advance(1000);
    const before = clock.nowMs();
    clock.advance(1000);
    assert.equal(await blobStore.store.has(names[0]), true);
    const used = new Map((await blobStore.store.list()).map(({ sha256, usedAtMs }) => [sha256, usedAtMs]));
    assert.equal(used.get(names[0]), clock.nowMs());
    assert.ok((used.get(names[1]) ?? 0) < before);
    assert.equal(await blobStore.store.remove(names[0], before), false);
    assert.equal(await blobStore.store.remove(names[1], before), true);
    assert.deepEqual(await blobStore.files(), [names[0]]);
  });

  test('the blob store removes only partial files at startup', async () => {
    await using blobStore = await Shelf.create();
    assert.ok((await blobStore.store.ingest(chunks('kept'), 10)).ok);
    await writeFile(join(blobStore.directory, 'incoming-0123'), 'half');
    await blobStore.store.start();
    assert.deepEqual(await blobStore.files(), [sha256('kept')]);
  });

  test('the blob store reports an unwritable directory as a disk failure', async () => {
    await using blobStore = await Shelf.create();
    await rm(blobStore.directory, { recursive: true });
    const outcome = await blobStore.store.ingest(chunks('x'), 10);
    assert.equal(!outcome.ok && outcome.error.code, 'DISK');
  });
});
