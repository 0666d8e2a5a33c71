import assert from 'node:assert/strict';
import { existsSync, statSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { Ballast } from '../../../../../node/base/os/disk-ballast.ts';
import { DiskReserve, type ReserveSize } from '../../../../../node/base/os/disk-reserve.ts';
import type { DiskSpace, DiskStatus } from '../../../../../node/base/os/disk-space.ts';
import { directoryWith } from '../../../../support/builders/directories.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';

const MIB = 1024 ** 2;
const GIB = 1024 ** 3;

class Fixture {
  readonly clock = new FakeClock();
  readonly disks = new Map<string, DiskSpace>([['/data', spaceOf(100 * GIB)]]);
  changes = 0;
  kept = 0;
  readonly reserve: DiskReserve;

  constructor(size: ReserveSize = { share: 0.05, bytes: 64 * MIB }) {
    this.reserve = new DiskReserve(
      { directory: '/data', size },
      {
        readSpace: async (path) => this.disks.get(path) ?? null,
        ballast: { restore: () => void this.kept++, stop: async () => undefined },
        onChange: () => void this.changes++,
        clock: this.clock,
        logger: silentLogger,
      },
    );
  }
}

function spaceOf(sizeBytes: number, freeBytes = sizeBytes, freeFiles = 1e6): DiskSpace {
  return { sizeBytes, freeBytes, files: 1e6, freeFiles };
}

describe('the disk reserve', () => {
  test("the disk space reserve is a fraction of the disk's size, but never less than a minimum", async () => {
    for (const [size, reserveBytes] of [
      [100 * GIB, 5 * GIB],
      [GIB, 64 * MIB],
    ] as const) {
      const fixture = new Fixture();
      fixture.disks.set('/data', spaceOf(size));
      await fixture.reserve.check();
      assert.equal(fixture.reserve.status?.reserveBytes, reserveBytes);
    }
  });

  test('the disk reserve blocks runs and uploads until free space is well above the reserve again', async () => {
    const fixture = new Fixture();
    await fixture.reserve.start();
    assert.deepEqual([fixture.reserve.shortage, fixture.changes], [null, 0]);
    fixture.disks.set('/data', spaceOf(100 * GIB, 5 * GIB - 1));
    await fixture.clock.pass(1_000);
    assert.match(
      fixture.reserve.shortage ?? '',
      /^the disk of \/data is full: 5119 MiB are free, .* 5120 MiB/,
    );
    assert.equal(fixture.changes, 1);
    fixture.disks.set('/data', spaceOf(100 * GIB, 5 * GIB + MIB));
    await fixture.clock.pass(5_000);
    assert.notEqual(fixture.reserve.shortage, null);
    fixture.disks.set('/data', spaceOf(100 * GIB, 6 * GIB));
    await fixture.clock.pass(1_000);
    assert.deepEqual([fixture.reserve.shortage, fixture.changes], [null, 2]);
    await fixture.reserve.stop();
    assert.deepEqual(fixture.clock.pending(), []);
  });

  test('the disk reserve also covers inodes, and every disk that the node uses', async () => {
    const fixture = new Fixture();
    fixture.disks.set('/data', spaceOf(100 * GIB, 100 * GIB, 1000));
    await fixture.reserve.check();
    assert.match(fixture.reserve.shortage ?? '', /inodes/);
    fixture.disks.set('/data', spaceOf(100 * GIB));
    fixture.reserve.include('/work');
    fixture.disks.set('/work', spaceOf(GIB, 0));
    await fixture.reserve.check();
    assert.match(fixture.reserve.shortage ?? '', /the disk of \/work is full/);
  });

  test('the disk reserve blocks nothing if the free space is unknown', async () => {
    const fixture = new Fixture();
    fixture.disks.clear();
    await fixture.reserve.check();
    assert.deepEqual([fixture.reserve.shortage, fixture.reserve.status], [null, null]);
  });
});

describe('the ballast', () => {
  const roomy: DiskStatus = { directory: '/', freeBytes: GIB, reserveBytes: MIB, isLow: false };

  const open = (path: string, free = GIB): Ballast =>
    new Ballast(
      { path, bytes: 3 * MIB + 5 },
      { readSpace: async () => spaceOf(GIB, free), logger: silentLogger },
    );

  test('the placeholder (ballast) file is created only if free space exceeds the reserve, and is released only once', async (t) => {
    const path = join(directoryWith(t), 'ballast');
    const ballast = open(path);
    await ballast.start();
    ballast.restore({ ...roomy, isLow: true });
    ballast.restore({ ...roomy, freeBytes: 2 * MIB });
    ballast.restore(null);
    assert.equal(await ballast.release(), false);
    ballast.restore(roomy);
    assert.equal(await ballast.release(), true, 'it is released even while it is being created');
    assert.equal(await ballast.release(), false);
    ballast.restore(roomy);
    await ballast.stop();
    assert.ok(statSync(path).blocks * 512 >= 3 * MIB);
    assert.equal(statSync(path).size, 3 * MIB + 5);
  });

  test('the placeholder (ballast) file survives a restart, is recreated if truncated, and is deleted on a full disk', async (t) => {
    const path = join(directoryWith(t), 'ballast');
    await writeFile(path, 'half');
    const first = open(path);
    await first.start();
    first.restore(roomy);
    await first.stop();
    assert.equal(statSync(path).size, 3 * MIB + 5);
    const second = open(path);
    await second.start();
    assert.ok(existsSync(path));
    await open(path, MIB).start();
    assert.ok(!existsSync(path));
  });
});
