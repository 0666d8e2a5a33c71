/** Tests when world-writable directories are scanned, and which results are retained. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SharedUsageMeter } from '../../../../node/worker/quota/shared-usage.ts';
import { FakeClock } from '../../../support/fake-clock.ts';

const MIB = 1024 ** 2;
const OWNERS = [{ uid: 60_800, name: 'a' }];

class Bench {
  readonly clock = new FakeClock();
  readonly free = new Map([
    ['/large', 1000 * MIB],
    ['/small', 1000 * MIB],
  ]);
  readonly counts: string[] = [];
  notifications = 0;
  isComplete = true;
  readonly meter = new SharedUsageMeter(
    { places: ['/large', '/small'], files: 1000, step: { bytes: MIB, files: 100 } },
    {
      clock: this.clock,
      onCounted: () => {
        this.notifications += 1;
      },
      readSpace: async (path) => ({
        sizeBytes: 2000 * MIB,
        freeBytes: this.free.get(path) ?? 0,
        files: 0,
        freeFiles: 0,
      }),
      measure: async (place, owners) => {
        this.counts.push(place);
        const isLarge = place === '/large';
        // Other users have filled this directory, so the scan is slow.
        if (isLarge) await new Promise<void>((resolve) => this.clock.after(10_000, resolve));
        const isComplete = !isLarge || this.isComplete;
        return new Map(owners.map(({ name }) => [name, { bytes: MIB, files: 1, isComplete }]));
      },
    },
  );

  constructor() {
    this.clock.every(250, () => void this.meter.poll(OWNERS));
  }
}

test('a slow scan of one shared directory delays no other, and its incomplete result is still used', async () => {
  const bench = new Bench();
  bench.isComplete = false;
  await bench.clock.pass(300);
  assert.deepEqual([bench.meter.of('a').bytes, bench.notifications], [MIB, 1]);
  await bench.clock.pass(10_000);
  assert.equal(bench.meter.of('a').bytes, 2 * MIB);
  assert.match(bench.meter.healthWarning ?? '', /in \/large is only partly counted/);
  await bench.meter.poll([]);
  assert.deepEqual([bench.meter.of('a').bytes, bench.meter.healthWarning], [0, null]);
});

test('a shared directory is scanned when its free space drops, and otherwise periodically', async () => {
  const bench = new Bench();
  const small = () => bench.counts.filter((place) => place === '/small').length;
  await bench.clock.pass(5_000);
  assert.equal(small(), 1);
  bench.free.set('/small', 990 * MIB);
  await bench.clock.pass(300);
  assert.equal(small(), 2);
  await bench.clock.pass(9_000);
  assert.equal(small(), 2);
  await bench.clock.pass(1_500);
  assert.equal(small(), 3);
});
