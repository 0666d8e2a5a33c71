import assert from 'node:assert/strict';
import { createHash, randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import { test } from 'node:test';
import type { Clock } from '../../../../../node/base/lib/ports.ts';
import { systemClock } from '../../../../../node/base/os/adapters.ts';
import { type BlobTransferStore, IDLE_LIMIT_MS } from '../../../../../protocols/blob/index.ts';
import { Fleet } from './fleet.ts';

const MEBIBYTE = 1024 * 1024;

test('a 64 MiB blob arrives unchanged after a push and a fetch', async () => {
  await using fleet = await Fleet.of(3);
  await fleet.form();
  const a = fleet.at(0);
  const b = fleet.at(1);
  const c = fleet.at(2);
  const sha256 = a.blobStore.add(randomBytes(64 * MEBIBYTE));
  assert.deepEqual(await a.mesh.pushBlob(b.mesh.id, sha256), { ok: true, value: undefined });
  assert.deepEqual(await c.mesh.fetchBlob(b.mesh.id, sha256, 64 * MEBIBYTE), { ok: true, value: undefined });
  const bytes = c.blobStore.blobs.get(sha256) ?? new Uint8Array();
  assert.equal(createHash('sha256').update(bytes).digest('hex'), sha256);
});

test('a receiver that is slower than the sender receives the whole blob', async () => {
  await using fleet = await Fleet.pair();
  const { a, b } = fleet;
  const sha256 = a.blobStore.add(randomBytes(24 * MEBIBYTE));
  const put = b.blobStore.put.bind(b.blobStore);
  b.blobStore.put = (name, size, content) => put(name, size, slowly(content));
  assert.deepEqual(await a.mesh.pushBlob(b.mesh.id, sha256), { ok: true, value: undefined });
  assert.equal(b.blobStore.blobs.get(sha256)?.length, 24 * MEBIBYTE);
});

/** Waits a few event loop iterations between chunks, like a slow disk. */
async function* slowly(content: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  for await (const chunk of content) {
    for (let i = 0; i < 5; i += 1) await new Promise((resolve) => setImmediate(resolve));
    yield chunk;
  }
}

test('empty and one-byte blobs are transferred, and an existing blob is not sent again', async () => {
  await using fleet = await Fleet.pair();
  const { a, b } = fleet;
  for (const bytes of [new Uint8Array(), new Uint8Array([1])]) {
    const sha256 = a.blobStore.add(bytes);
    assert.equal((await a.mesh.pushBlob(b.mesh.id, sha256)).ok, true);
    assert.deepEqual(Buffer.from(b.blobStore.blobs.get(sha256) ?? 'none'), Buffer.from(bytes));
    b.blobStore.put = () => assert.fail('it was sent again');
    assert.equal((await a.mesh.pushBlob(b.mesh.id, sha256)).ok, true);
    delete (b.blobStore as { put?: unknown }).put;
  }
});

test('content with the wrong hash is rejected on push and fetch, and is not stored', async () => {
  await using fleet = await Fleet.pair();
  const { a, b } = fleet;
  const claimed = createHash('sha256').update('what it claims to be').digest('hex');
  a.blobStore.blobs.set(claimed, randomBytes(3 * MEBIBYTE));
  for (const outcome of [
    await a.mesh.pushBlob(b.mesh.id, claimed),
    await b.mesh.fetchBlob(a.mesh.id, claimed, 64 * MEBIBYTE),
  ]) {
    assert.equal(outcome.ok ? '' : outcome.error.code, 'PROTOCOL');
  }
  assert.equal(b.blobStore.blobs.size, 0);
});

test('a blob whose content is shorter or longer than its declared size is refused', async () => {
  await using fleet = await Fleet.pair();
  const { a, b } = fleet;
  const bytes = randomBytes(100_000);
  const sha256 = a.blobStore.add(bytes);
  for (const size of [99_999, 100_001]) {
    a.blobStore.open = async () => ({ size, content: Readable.from([bytes]) });
    assert.equal((await a.mesh.pushBlob(b.mesh.id, sha256)).ok, false, `push of ${size}`);
    assert.equal((await b.mesh.fetchBlob(a.mesh.id, sha256, 64 * MEBIBYTE)).ok, false, `fetch of ${size}`);
  }
  assert.equal(b.blobStore.blobs.size, 0);
});

test('a blob transfer returns a failure for a missing blob, an invalid hash or a full disk', async () => {
  await using fleet = await Fleet.pair();
  const { a, b } = fleet;
  const absent = 'a'.repeat(64);
  for (const [outcome, code] of [
    [await a.mesh.pushBlob(b.mesh.id, absent), 'REFUSED'],
    [await a.mesh.fetchBlob(b.mesh.id, absent, 64 * MEBIBYTE), 'REFUSED'],
    [await a.mesh.fetchBlob(a.mesh.id, absent, 64 * MEBIBYTE), 'REFUSED'],
    [await a.mesh.fetchBlob(b.mesh.id, '../../etc/passwd', 64 * MEBIBYTE), 'PROTOCOL'],
  ] as const) {
    assert.equal(outcome.ok ? '' : outcome.error.code, code);
  }
  const store: BlobTransferStore = b.blobStore;
  store.put = async () => ({ ok: false, error: { code: 'DISK', message: 'no space left' } });
  const sha256 = a.blobStore.add(randomBytes(5 * MEBIBYTE));
  const full = await a.mesh.pushBlob(b.mesh.id, sha256);
  assert.equal(full.ok ? '' : full.error.code, 'REFUSED');
  assert.equal((await a.mesh.pushBlob(a.mesh.id, sha256)).ok, true, 'to oneself: it is here');
});

test('a stalled receiver applies backpressure to the sender', async () => {
  await using fleet = await Fleet.pair();
  const { a, b } = fleet;
  const size = 64 * MEBIBYTE;
  let produced = 0;
  a.blobStore.open = async () => ({
    size,
    content: Readable.from(
      (function* () {
        for (; produced < size; produced += 64 * 1024) yield new Uint8Array(64 * 1024);
      })(),
    ),
  });
  const taking = Promise.withResolvers<void>();
  const resume = Promise.withResolvers<void>();
  b.blobStore.put = async (_sha256, _size, content) => {
    let first = true;
    for await (const _ of content) {
      if (!first) continue;
      first = false;
      taking.resolve();
      await resume.promise;
    }
    return { ok: true, value: undefined };
  };
  const pushed = a.mesh.pushBlob(b.mesh.id, 'b'.repeat(64));
  await taking.promise;
  // During ten RPC round trips, a sender without backpressure would get far ahead of the receiver.
  for (let round = 0; round < 10; round += 1) await a.mesh.call(b.mesh.id, { type: 'held', masterTerm: 1 });
  assert.ok(produced < 8 * MEBIBYTE, `${produced} bytes were sent to nobody`);
  resume.resolve();
  assert.equal((await pushed).ok, true);
});

test('a blob push that the receiver refuses sends no content', async () => {
  await using fleet = await Fleet.pair();
  const { a, b } = fleet;
  const asked: unknown[] = [];
  b.recorder.pushGate = {
    refuse: async (...announced) => {
      asked.push(announced);
      return { code: 'REFUSED', message: 'only the master brings files' };
    },
    settle: () => asked.push('settled'),
  };
  const sha256 = a.blobStore.add(randomBytes(MEBIBYTE));
  const pushed = await a.mesh.pushBlob(b.mesh.id, sha256);
  // Check the message, because a reset stream also gives REFUSED.
  assert.match(pushed.ok ? '' : pushed.error.message, /only the master brings files/);
  assert.deepEqual(asked, [[a.mesh.id, sha256, MEBIBYTE]]);
  assert.equal(b.blobStore.blobs.has(sha256), false);
});

test("the receiver's push gate, which admits blobs, is told whether each blob push succeeded", async () => {
  await using fleet = await Fleet.pair();
  const { a, b } = fleet;
  const settled: [string, boolean][] = [];
  b.recorder.pushGate = { refuse: async () => null, settle: (...end) => settled.push(end) };
  const sha256 = a.blobStore.add(randomBytes(100));
  const wrongSha256 = 'f'.repeat(64);
  a.blobStore.blobs.set(wrongSha256, randomBytes(100));
  for (const each of [sha256, sha256, wrongSha256]) await a.mesh.pushBlob(b.mesh.id, each);
  assert.deepEqual(settled, [
    [sha256, true],
    [sha256, true],
    [wrongSha256, false],
  ]);
});

test('a fetch rejects a blob that is larger than its size limit', async () => {
  await using fleet = await Fleet.pair();
  const { a, b } = fleet;
  const sha256 = a.blobStore.add(randomBytes(101));
  b.blobStore.put = () => assert.fail('it was stored');
  const fetched = await b.mesh.fetchBlob(a.mesh.id, sha256, 100);
  assert.equal(fetched.ok ? '' : fetched.error.code, 'PROTOCOL');
});

test('a blob transfer that is too slow is aborted', async () => {
  const { clock, skip } = expiring();
  await using fleet = await Fleet.of(2, { clock });
  await fleet.form();
  const a = fleet.at(0);
  const b = fleet.at(1);
  const size = 64 * MEBIBYTE;
  const trickle = Promise.withResolvers<void>();
  a.blobStore.open = async () => ({
    size,
    content: Readable.from(
      (async function* () {
        for (let sent = 0; sent < size; sent += 1024) {
          if (sent === 100 * 1024) trickle.resolve();
          if (sent >= 100 * 1024) await new Promise((resolve) => setTimeout(resolve, 1));
          yield new Uint8Array(1024);
        }
      })(),
    ),
  });
  const fetched = b.mesh.fetchBlob(a.mesh.id, 'b'.repeat(64), size);
  await trickle.promise;
  skip();
  assert.equal((await fetched).ok, false);
});

/** A clock whose pending transfer timeouts can be fired on demand. */
function expiring(): { readonly clock: Clock; readonly skip: () => void } {
  const limits = new Set<() => void>();
  const clock: Clock = {
    ...systemClock,
    after(delayMs, task) {
      if (delayMs !== IDLE_LIMIT_MS) return systemClock.after(delayMs, task);
      limits.add(task);
      return () => limits.delete(task);
    },
  };
  const skip = () => {
    for (const task of [...limits]) {
      limits.delete(task);
      task();
    }
  };
  return { clock, skip };
}
