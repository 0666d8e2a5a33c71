/** The blob store's calls to the file system: their order, their failures, and what may happen between them. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { fstatSync, promises, readdirSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import type { FileHandle } from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { type TestContext, test } from 'node:test';
import { systemRandom } from '../../../../../node/base/os/adapters.ts';
import { FLUSH_BYTES } from '../../../../../node/cluster/store/blobs/blob-file.ts';
import { BlobStore } from '../../../../../node/cluster/store/blobs/blob-store.ts';
import { directoryWith } from '../../../../support/builders/directories.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';

const NAME = hash('sha256', 'hello');
const MIB = 1024 ** 2;
const failure = (code: string) => Promise.reject(Object.assign(new Error(code), { code }));

/** A store that has the blob `NAME`. */
async function setUp(t: TestContext) {
  const directory = join(directoryWith(t), 'data/blobs');
  const clock = new FakeClock();
  const store = new BlobStore({ directory }, { clock, random: systemRandom, logger: silentLogger });
  t.after(() => store.stop());
  await store.start();
  const put = (text: string) =>
    store.put(hash('sha256', text), text.length, Readable.from([Buffer.from(text)]));
  assert.ok((await put('hello')).ok);
  return { store, directory, put, path: join(directory, NAME) };
}

/** Awaits `hook` before each call of a function of `node:fs/promises`, for `using`. */
function before(method: keyof typeof promises, hook: (path: string) => unknown): Disposable {
  const real = promises[method] as (...args: unknown[]) => unknown;
  const install = (replacement: unknown) => {
    Object.assign(promises, { [method]: replacement });
    syncBuiltinESMExports();
  };
  install(async (path: string, ...rest: unknown[]) => {
    await hook(path);
    return real(path, ...rest);
  });
  return { [Symbol.dispose]: () => install(real) };
}

test('the blob directory is private, and is synced even for a blob that it already has', async (t) => {
  const { directory, put } = await setUp(t);
  const opened: string[] = [];
  using _ = before('open', (path) => opened.push(path));
  await put('hello');
  assert.deepEqual([statSync(directory).mode & 0o777, opened.at(-1)], [0o700, directory]);
});

test('simultaneous lookups of a new blob cost one stat, and a name that is no hash costs none', async (t) => {
  const { store, path } = await setUp(t);
  const seen: string[] = [];
  using _ = before('stat', (each) => seen.push(each));
  assert.deepEqual(await Promise.all([store.has(NAME), store.has(NAME)]), [true, true]);
  await Promise.all([store.has('x'), store.verify('x'), store.looksWhole('x', 1), store.locate('x')]);
  assert.deepEqual(seen, [path]);
});

test('a blob is located only while it is intact', async (t) => {
  const { store, path } = await setUp(t);
  assert.deepEqual(await store.locate(NAME), { path, size: 5 });
  rmSync(path);
  writeFileSync(path, 'damaged');
  assert.equal(await store.locate(NAME), null);
});

test('a blob that is being collected is not reported as present', async (t) => {
  const { store } = await setUp(t);
  let isPresent: Promise<boolean> | undefined;
  using _ = before('unlink', async (path) => {
    isPresent = store.has(NAME);
    // Give a lookup that does not wait for the removal the time to finish.
    for (let turn = 0; turn < 20; turn++) await promises.stat(path);
  });
  assert.deepEqual([await store.remove(NAME), await isPresent], [true, false]);
});

test('a removal forgets the blob, says whether there was one, and passes on a disk error', async (t) => {
  const { store, path } = await setUp(t);
  await store.has(NAME);
  assert.deepEqual([await store.remove(NAME), await store.remove(NAME), store.bytes], [true, false, null]);
  writeFileSync(path, 'hello');
  utimesSync(path, 1, 1);
  assert.equal(await store.looksWhole(NAME, 5), true);
  assert.deepEqual(await store.list(), [{ sha256: NAME, size: 5, usedAtMs: 1000 }]);
  using _ = before('unlink', () => failure('EIO'));
  await assert.rejects(store.remove(NAME), /EIO/);
});

test('a new blob is recent even if the system clock gave its file an old date', async (t) => {
  const { store, directory, put } = await setUp(t);
  await put('new');
  const name = hash('sha256', 'new');
  utimesSync(join(directory, name), 1, 1);
  assert.equal(await store.remove(name, 2000), false);
});

test('a listing counts only blobs, and follows those that are stored or removed meanwhile', async (t) => {
  const { store, directory, put } = await setUp(t);
  writeFileSync(join(directory, 'incoming-1'), 'partial');
  const changes: (() => unknown)[] = [];
  using _ = before('stat', (path) => path.endsWith(NAME) && changes.pop()?.());
  const listWhile = async (change: () => unknown) => {
    changes.push(change);
    return [(await store.list()).map(({ size }) => size), store.bytes];
  };
  assert.deepEqual(await listWhile(() => {}), [[5], 5]);
  assert.deepEqual(await listWhile(() => put('abc')), [[5], 8]);
  assert.deepEqual(await listWhile(() => store.remove(NAME)), [[3], 3]);
});

test('a failed write names a full disk or else its error, and leaves no file', async (t) => {
  const { directory, put } = await setUp(t);
  for (const [code, expected] of [
    ['ENOSPC', /"DISK".*the disk of this node is full/],
    ['EIO', /"DISK".*could not be stored: EIO/],
  ] as const) {
    using _ = before('rename', () => failure(code));
    assert.match(JSON.stringify(await put('abc')), expected);
    assert.deepEqual(readdirSync(directory), [NAME]);
  }
});

test('a listing leaves threads to the Raft log, however many blobs there are', async (t) => {
  const { store, directory } = await setUp(t);
  for (let at = 0; at < 20; at++) writeFileSync(join(directory, hash('sha256', `${at}`)), '');
  const gate = Promise.withResolvers<void>();
  const first = Promise.withResolvers<void>();
  let started = 0;
  using _ = before('stat', () => {
    started += 1;
    first.resolve();
    return gate.promise;
  });
  const listed = store.list();
  await first.promise;
  await settled();
  const atOnce = started;
  gate.resolve();
  assert.equal((await listed).length, 21);
  assert.equal(atOnce, 2);
});

/** A store whose disk completes no sync before `release`. `synced` has the size of the file at the start of each. */
async function withSlowDisk(t: TestContext) {
  const { store, path } = await setUp(t);
  await using handle = await promises.open(path);
  const gate = Promise.withResolvers<void>();
  const synced: number[] = [];
  for (const method of ['sync', 'datasync'])
    t.mock.method(Object.getPrototypeOf(handle), method, function (this: FileHandle) {
      const status = fstatSync(this.fd);
      if (status.isFile()) synced.push(status.size);
      return gate.promise;
    });
  const stored: Promise<{ readonly ok: boolean }>[] = [];
  /** Resolves once the content is written, and the file waits for its sync. */
  async function upload(tenant: string, size: number): Promise<void> {
    const written = Promise.withResolvers<void>();
    async function* content(): AsyncGenerator<Uint8Array> {
      yield Buffer.alloc(size);
      written.resolve();
    }
    stored.push(store.ingest(content(), size, { tenant }));
    await written.promise;
    await settled();
  }
  async function release(): Promise<void> {
    gate.resolve();
    assert.ok((await Promise.all(stored)).every(({ ok }) => ok));
  }
  return { store, synced, upload, release };
}

test('a large blob is synced while it is written, so that no sync takes long', async (t) => {
  const { store, synced, release } = await withSlowDisk(t);
  await release();
  const size = 2 * FLUSH_BYTES + MIB;
  const content = Buffer.alloc(size, 'content');
  const chunks = Array.from({ length: size / MIB }, (_, at) => content.subarray(at * MIB, (at + 1) * MIB));
  assert.ok((await store.put(hash('sha256', content), size, Readable.from(chunks))).ok);
  assert.deepEqual(synced, [FLUSH_BYTES, 2 * FLUSH_BYTES, size]);
});

test('the next piece of a large blob is written during a sync, whose failure fails the upload', async (t) => {
  const { store, path } = await setUp(t);
  await using handle = await promises.open(path);
  const sync = Promise.withResolvers<void>();
  t.mock.method(Object.getPrototypeOf(handle), 'datasync', () => sync.promise);
  async function* content(): AsyncGenerator<Uint8Array> {
    yield Buffer.alloc(FLUSH_BYTES);
    yield Buffer.alloc(MIB);
    sync.resolve(failure('EIO'));
    await settled();
  }
  assert.deepEqual(await store.ingest(content(), 2 * FLUSH_BYTES), {
    ok: false,
    error: { code: 'DISK', message: 'the file could not be stored: EIO' },
  });
  assert.equal((await store.list()).length, 1);
});

test('tenants take turns at one sync of large blobs, and small blobs have two of their own', async (t) => {
  const { synced, upload, release } = await withSlowDisk(t);
  const large = 2 * MIB;
  const other = 3 * MIB;
  const small = MIB / 4;
  for (const tenant of ['a', 'a.x', 'a.y', 'a']) await upload(tenant, large);
  await upload('b', other);
  for (let count = 0; count < 4; count++) await upload('b', small);
  const atOnce = [...synced];
  await release();
  assert.deepEqual(atOnce, [large, small, small]);
  assert.deepEqual(
    synced.filter((size) => size !== small),
    [large, other, large, large, large],
  );
});
