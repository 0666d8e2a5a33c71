/** With `--llc auto`, a running node starts using resctrl once it is mounted, as its log message says. */
import assert from 'node:assert/strict';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { choosePartitions } from '../../../../node/llc/choose-partitions.ts';
import { directoryWith } from '../../../support/builders/directories.ts';
import { eventually } from '../../../support/eventually.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { silentLogger } from '../../../support/silent-logger.ts';

async function mount(root: string, ways: string): Promise<void> {
  await mkdir(join(root, 'info/L3'), { recursive: true });
  const files = {
    'info/L3/cbm_mask': ways,
    'info/L3/min_cbm_bits': '1',
    'info/L3/num_closids': '16',
    size: 'L3:0=12582912',
    schemata: `L3:0=${ways}`,
  };
  for (const [name, text] of Object.entries(files)) await writeFile(join(root, name), `${text}\n`);
}

for (const [ways, state] of [
  ['fff', 'holding'],
  ['ffff', 'lost'],
] as const) {
  test(`a node that detected 12 ways is ${state} after a later mount with ${ways.length * 4} ways`, async (t) => {
    const directory = directoryWith(t);
    const root = join(directory, 'resctrl');
    await mkdir(root);
    const clock = new FakeClock();
    const chosen = await choosePartitions(
      {
        mode: 'auto',
        noteFile: join(directory, 'note'),
        emulatorFile: join(directory, 'emulated'),
        searchPath: process.env.PATH ?? '',
        pool: { minWays: 1, maxWays: 4, membersPerWay: 4, bandwidthPercent: null },
        runBandwidth: false,
      },
      {
        topology: {
          domains: [{ id: 0, cpus: [0], ways: 12, wayBytes: 1024 ** 2 }],
          source: 'sysfs',
          cpuModel: 'x',
        },
        nodeId: 'node',
        clock,
        logger: silentLogger,
        onChange: () => {},
        detect: async () => ({ kind: 'not-mounted', root, message: 'resctrl is not mounted: mount it' }),
      },
    );
    assert.ok(chosen.ok);
    const { partitions, counters } = chosen.value;
    assert.ok(counters);
    await partitions.start();
    assert.equal(partitions.view().state, 'lost');
    await mount(root, ways);
    clock.advance(1000);
    const told = () =>
      partitions.view().state === 'holding' || /restart it/.test(partitions.view().reason ?? '');
    await eventually('a look at the mount', async () => told());
    assert.equal(partitions.view().state, state);
    await partitions.stop();
  });
}
