/** When a blob is hashed, and what counts as damage. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { existsSync, readFileSync, renameSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { INLINE_HASH_BYTES } from '../../../../../node/cluster/store/blobs/blob-file.ts';
import { HashError } from '../../../../../node/cluster/store/blobs/hash-pool.ts';
import { IntactBlobs } from '../../../../../node/cluster/store/blobs/intact-blobs.ts';
import { directoryWith } from '../../../../support/builders/directories.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';

/** One blob of this size. The next of `whileHashing` runs after the pool has read the file. */
function setUp(t: TestContext, size = INLINE_HASH_BYTES + 1) {
  const content = Buffer.alloc(size, 1);
  const name = hash('sha256', content);
  const path = join(directoryWith(t), 'blob');
  const events: string[] = [];
  const whileHashing: (() => void)[] = [];
  const write = (bytes: Buffer, to = path, seconds = 1) => {
    writeFileSync(to, bytes);
    utimesSync(to, seconds, seconds);
  };
  const replace = (bytes: Buffer) => {
    write(bytes, `${path}.new`);
    renameSync(`${path}.new`, path);
  };
  const hashFile = async () => {
    events.push('pool');
    const sha256 = hash('sha256', readFileSync(path));
    whileHashing.shift()?.();
    return { sha256, size };
  };
  const clock = new FakeClock();
  const logger = { ...silentLogger, warn: () => events.push('warn'), error: () => events.push('error') };
  const intact = new IntactBlobs({ pool: { hashFile }, clock, logger });
  write(content);
  return {
    intact,
    name,
    path,
    content,
    clock,
    events,
    whileHashing,
    write,
    replace,
    damaged: Buffer.alloc(size, 2),
    check: () => intact.check(name, path),
    looksWhole: () => intact.looksWhole(name, path, size),
  };
}

test('only a large blob is hashed in the pool, once for all callers, and again after it was forgotten', async (t) => {
  const small = setUp(t, INLINE_HASH_BYTES);
  assert.deepEqual([await small.check(), small.events], [true, []]);
  const { intact, name, path, check, events } = setUp(t);
  assert.deepEqual(await Promise.all([intact.verify(name, path), intact.verify(name, path)]), [true, true]);
  assert.deepEqual([await check(), events], [true, ['pool']]);
  intact.forget(name);
  assert.deepEqual([await check(), events], [true, ['pool', 'pool']]);
});

for (const change of ['size', 'time', 'inode'] as const)
  test(`damage is found and reported for a day if only the file's ${change} shows it`, async (t) => {
    const { intact, path, check, looksWhole, write, replace, content, damaged, events, clock } = setUp(t, 9);
    assert.equal(await check(), true);
    if (change === 'size') write(content.subarray(1));
    if (change === 'time') write(damaged, path, 2);
    if (change === 'inode') replace(damaged);
    assert.deepEqual([await looksWhole(), await check(), existsSync(path)], [false, false, false]);
    clock.advance(24 * 3_600_000);
    assert.deepEqual([intact.healthWarning !== null, events], [true, ['warn']]);
    write(content, path, 3);
    assert.equal(await looksWhole(), true, 'the metadata of the dropped file is forgotten');
  });

test('a verified blob that disappears is absent, and not damaged', async (t) => {
  const { intact, path, check, looksWhole } = setUp(t);
  await check();
  rmSync(path);
  assert.deepEqual([await looksWhole(), await check(), intact.healthWarning], [false, false, null]);
});

test('a file that is replaced or removed while it is hashed is not dropped', async (t) => {
  for (const isReplaced of [true, false]) {
    const { intact, path, check, write, replace, content, damaged, whileHashing } = setUp(t);
    write(damaged);
    whileHashing.push(() => (isReplaced ? replace(content) : rmSync(path)));
    assert.deepEqual([await check(), existsSync(path), intact.healthWarning], [isReplaced, isReplaced, null]);
  }
});

test('a blob that cannot be hashed is neither used nor dropped, and only a shutdown is not logged', async (t) => {
  for (const [error, logged] of [
    [new HashError('STOPPED', ''), []],
    [new HashError('FAILED', ''), ['error']],
    [new Error('other'), ['error']],
  ] as const) {
    const { path, check, events, whileHashing } = setUp(t);
    whileHashing.push(() => assert.fail(error));
    assert.deepEqual([await check(), existsSync(path), events], [false, true, ['pool', ...logged]]);
  }
});
