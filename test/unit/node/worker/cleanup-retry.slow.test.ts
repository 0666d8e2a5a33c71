import assert from 'node:assert/strict';
import { mkdir, readdir, rm, stat } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { describe, test } from 'node:test';
import { removeTree } from '../../../../node/base/os/remove-tree.ts';
import { findLeftovers } from '../../../../node/worker/isolation/work-directory.ts';
import { CleanupRetry } from '../../../../node/worker/workspace/cleanup-retry.ts';
import { directoryWith } from '../../../support/builders/directories.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { silentLogger } from '../../../support/silent-logger.ts';
import { NO_SMALL_DISK, SmallDisk } from '../../../support/small-disk.ts';

test('a directory that cannot be removed is moved aside, reported, and retried with backoff', async (t) => {
  const root = directoryWith(t);
  const clock = new FakeClock();
  let isStubborn = true;
  let tries = 0;
  const remove = async (path: string): Promise<void> => {
    tries += 1;
    if (isStubborn) throw new Error('removal failed');
    await removeTree(path);
  };
  const leftovers = new CleanupRetry({ clock, logger: silentLogger, remove });
  const directory = join(root, 'r-1');
  await mkdir(directory);
  await leftovers.remove(directory);
  assert.deepEqual(await readdir(root), ['.left-r-1-0'], 'another attempt may take the name');
  assert.equal((await stat(join(root, '.left-r-1-0'))).mode & 0o777, 0o700, 'its user cannot enter it');
  assert.match(leftovers.healthWarning ?? '', /\.left-r-1-0/);
  await clock.until(() => tries === 2, 11_000);
  await clock.pass(15_000);
  assert.equal(tries, 2);
  await clock.until(() => tries === 3, 6_000);
  isStubborn = false;
  await clock.until(() => leftovers.healthWarning === null, 60_000);
  assert.deepEqual(await readdir(root), []);
  assert.deepEqual(clock.pending(), []);
  // The next daemon startup finds what this process could not remove.
  isStubborn = true;
  await mkdir(directory);
  await leftovers.remove(directory);
  leftovers.stop();
  const found = await findLeftovers(root);
  assert.deepEqual(
    found.map((marks) => basename(marks.directory)),
    ['.left-r-1-0'],
  );
  isStubborn = false;
  for (const marks of found) await leftovers.remove(marks.directory);
  assert.deepEqual(await readdir(root), []);
});

describe('a directory that cannot be moved aside because the disk has no free inodes', {
  skip: NO_SMALL_DISK,
}, () => {
  const setUp = async (disk: SmallDisk) => {
    const clock = new FakeClock();
    const state = { isStubborn: true };
    const remove = async (path: string): Promise<void> => {
      if (state.isStubborn) throw new Error('removal failed');
      await removeTree(path);
    };
    const leftovers = new CleanupRetry({ clock, logger: silentLogger, remove });
    const directory = join(disk.path, 'r-1');
    await mkdir(directory);
    disk.fill();
    await leftovers.remove(directory);
    assert.match(leftovers.healthWarning ?? '', /\/r-1\b/);
    await clock.pass(30_000);
    assert.ok((await readdir(disk.path)).includes('r-1'));
    for (const name of await readdir(disk.path))
      if (name.startsWith('filler')) await rm(join(disk.path, name));
    return { clock, state, leftovers, directory };
  };

  test('a directory that cannot be moved aside on a full disk is moved and removed once there is space', async () => {
    using disk = new SmallDisk(1024 ** 2, 20);
    const { clock, state, leftovers } = await setUp(disk);
    state.isStubborn = false;
    await clock.until(() => leftovers.healthWarning === null, 120_000);
    assert.deepEqual(await readdir(disk.path), []);
  });

  test('a delayed cleanup leaves a directory alone if another attempt has reused its name', async () => {
    using disk = new SmallDisk(1024 ** 2, 20);
    const { clock, leftovers, directory } = await setUp(disk);
    await removeTree(directory);
    await mkdir(directory);
    await clock.until(() => leftovers.healthWarning === null, 120_000);
    assert.deepEqual(await readdir(disk.path), ['r-1']);
  });
});
