import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  POLL_MS,
  PolledDirectory,
  RECOUNT_MS,
  SURVEY_REST,
} from '../../../../../node/worker/volumes/polled-directory.ts';
import { BYTES_PER_FILE } from '../../../../../protocols/schema/volume.ts';
import { MIB } from '../../../../support/builders/observation.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';

const SIZE = 16 * MIB;

function setUp(bytes = 0) {
  const clock = new FakeClock();
  const disk = { bytes, files: 0, stamp: 0, tookMs: 0, freed: 0, counts: 0, restarts: 0, isReadable: true };
  const directory = new PolledDirectory(
    { name: 'data', source: '/v' },
    {
      clock,
      count: async () => {
        disk.counts++;
        if (disk.tookMs > 0) clock.advance(disk.tookMs);
        return disk.isReadable ? { ...disk } : null;
      },
      readSpace: async () => ({
        sizeBytes: 1e9,
        files: 1e6,
        freeBytes: 1e9 - disk.bytes + disk.freed,
        freeFiles: 1e6 - disk.files,
      }),
      onRoom: () => disk.restarts++,
    },
  );
  const poll = (changes: Partial<typeof disk>, ms = POLL_MS) => {
    Object.assign(disk, changes);
    return clock.block(ms);
  };
  return { clock, disk, directory, poll };
}

test('files are counted once the disk has lost half of the remaining size, and after a minute', async () => {
  const { disk, directory, poll } = setUp(8 * MIB);
  await directory.watch(SIZE, false);
  await poll({ freed: SIZE });
  await poll({ bytes: 12 * MIB - 1 });
  assert.equal(disk.counts, 1);
  await poll({ bytes: 12 * MIB });
  await poll({});
  assert.equal(disk.counts, 2);
  await poll({ isReadable: false }, RECOUNT_MS);
  assert.deepEqual([disk.counts, disk.restarts], [3, 0]);
  assert.deepEqual(await directory.usage(SIZE), { usedBytes: 12 * MIB, isFull: false, isExact: false });
});

test('a writer is killed beyond the size, in bytes or in files', async () => {
  for (const excess of [{ bytes: SIZE + MIB }, { files: SIZE / BYTES_PER_FILE + 1 }]) {
    const { directory, poll } = setUp(SIZE);
    const { access, overflow } = await directory.watch(SIZE, false);
    assert.deepEqual(
      [(await directory.usage(SIZE)).isFull, access, overflow.aborted],
      [false, 'write', false],
    );
    await poll(excess);
    assert.deepEqual([overflow.aborted, (await directory.usage(SIZE)).isFull], [true, true]);
  }
});

test('a full volume is read-only, until a command has deleted enough', async () => {
  const { disk, directory, poll } = setUp(2 * SIZE);
  const reader = await directory.watch(SIZE, false);
  const command = await directory.watch(SIZE, true);
  await poll({}, RECOUNT_MS);
  assert.deepEqual([reader.access, command.access, command.overflow.aborted], ['read', 'delete', false]);
  await poll({ bytes: 3 * SIZE });
  assert.deepEqual([reader.overflow.aborted, command.overflow.aborted, disk.restarts], [false, true, 0]);
  disk.bytes = SIZE;
  command.release();
  await settled();
  assert.equal(disk.restarts, 1);
});

test('one timer runs, and only while the volume has users', async () => {
  const { clock, disk, directory, poll } = setUp();
  const users = [await directory.watch(SIZE, false), await directory.watch(SIZE, false)];
  assert.equal(clock.pending().length, 1);
  for (const { release } of users) release();
  await poll({});
  assert.deepEqual([clock.pending(), disk.counts], [[], 1]);
  await directory.watch(SIZE, false);
  await directory.close();
  assert.deepEqual(clock.pending(), []);
});

test('a survey counts while the volume has users and once after them, but not when it is idle', async () => {
  const { disk, directory } = setUp();
  await directory.survey(SIZE);
  await directory.survey(SIZE);
  assert.equal(disk.counts, 1);
  const { release } = await directory.watch(SIZE, false);
  Object.assign(disk, { stamp: 1, bytes: SIZE / 2 });
  assert.deepEqual(await directory.survey(SIZE), { usedShare: 0.5, stamp: 1 });
  Object.assign(disk, { stamp: 2, files: SIZE / BYTES_PER_FILE });
  release();
  assert.deepEqual(await directory.survey(SIZE), { usedShare: 1, stamp: 2 });
  await directory.survey(SIZE);
  assert.equal(disk.counts, 3);
});

test('surveys rest in proportion to the time that a count takes', async () => {
  const { clock, disk, directory } = setUp();
  disk.tookMs = 1;
  await directory.watch(SIZE, false);
  clock.advance(SURVEY_REST - 1);
  await directory.survey(SIZE);
  assert.equal(disk.counts, 1);
  clock.advance(1);
  await directory.survey(SIZE);
  assert.equal(disk.counts, 2);
});
