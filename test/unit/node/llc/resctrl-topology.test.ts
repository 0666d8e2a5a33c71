/** Tests the reading of schemata, topology and counters from a mounted resctrl. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import * as fc from 'fast-check';
import { readOccupancy } from '../../../../node/llc/resctrl/occupancy.ts';
import { readResctrlTopology } from '../../../../node/llc/resctrl/resctrl-topology.ts';
import { formatSchemata, parseSchemata, parseSizes } from '../../../../node/llc/resctrl/schemata.ts';
import { refusal } from '../../../external/resctrl/fixture.ts';
import { emulate } from '../../../external/resctrl/simulated-machine.ts';

const MIB = 1024 * 1024;
const amd = {
  vendor: 'amd',
  domains: [
    { id: 7, cpus: [0, 1] },
    { id: 16, cpus: [2, 3] },
  ],
  ways: 16,
  wayBytes: 2 * MIB,
} as const;

describe('schemata', () => {
  test('the schemata parser reads padded lines, with bandwidths in decimal', () => {
    const lines = parseSchemata('    MB:0= 100;16=  50\n    L3:0=00ff;16=ffff\n');
    assert.deepEqual(lines, [
      {
        resource: 'MB',
        values: new Map([
          [0, 100],
          [16, 50],
        ]),
      },
      {
        resource: 'L3',
        values: new Map([
          [0, 0xff],
          [16, 0xffff],
        ]),
      },
    ]);
    assert.equal(formatSchemata(lines), 'MB:0=100;16=50\nL3:0=ff;16=ffff\n');
    assert.equal(parseSizes('L3:0=10\n')[0]?.values.get(0), 10);
  });

  test('the schemata parser skips non-numeric values', () => {
    assert.deepEqual(parseSchemata('L3:uninitialized\nnonsense\n'), [{ resource: 'L3', values: new Map() }]);
  });

  test('schemata are unchanged after formatting and parsing', async () => {
    const values = fc.uniqueArray(fc.tuple(fc.nat(300), fc.integer({ min: 0, max: 0xffff_ffff })), {
      selector: ([id]) => id,
      minLength: 1,
    });
    const line = fc.record({ resource: fc.constantFrom('L3', 'L3CODE', 'L3DATA', 'MB'), values });
    await fc.assert(
      fc.property(fc.array(line), (lines) => {
        const given = lines.map(({ resource, values: entries }) => ({ resource, values: new Map(entries) }));
        assert.deepEqual(parseSchemata(formatSchemata(given)), given);
      }),
    );
  });
});

describe('the topology of a mounted resctrl', () => {
  test('the resctrl topology supports gaps in domain ids and AMD masks, and takes CPUs from sysfs', async () => {
    const fs = emulate({ machine: amd });
    const sysfs = { domains: [{ id: 16, cpus: [3], ways: 16, wayBytes: 2 * MIB }] };
    const read = await readResctrlTopology(fs, sysfs);
    assert.ok(read.ok);
    assert.deepEqual(read.value, {
      caches: ['L3'],
      domains: [
        { id: 7, cpus: [], wayBytes: 2 * MIB },
        { id: 16, cpus: [3], wayBytes: 2 * MIB },
      ],
      ways: 16,
      minWays: 1,
      shareableBits: 0,
      closids: 16,
      mba: null,
    });
  });

  test('the resctrl topology uses the smallest CLOSID count, and CDP halves that count', async () => {
    const mba = { closids: 6, minBandwidth: 10, granularity: 10 };
    const machine = { ...amd, vendor: 'intel', minCbmBits: 2, shareableBits: 0xc000, mba } as const;
    const whole = await readResctrlTopology(emulate({ machine }), { domains: [] });
    assert.ok(whole.ok);
    assert.deepEqual([whole.value.closids, whole.value.minWays, whole.value.shareableBits], [6, 2, 0xc000]);
    assert.deepEqual(whole.value.mba, { minBandwidth: 10, granularity: 10, throttlesSiblings: false });
    const split = emulate({ machine: { ...machine, mba: null }, cdp: true });
    const read = await readResctrlTopology(split, { domains: [] });
    assert.ok(read.ok);
    assert.deepEqual([read.value.closids, read.value.caches], [8, ['L3DATA', 'L3CODE']]);
  });

  test('io_alloc takes a CLOSID, and its ways count as those of devices', async () => {
    for (const [state, masks, expected] of [
      ['enabled', '7=0003;16=0006', [15, 7]],
      ['enabled', '7=ffff;16=c000', [15, 0xc000]],
      ['enabled', '7=00ff;16=ff00', [15, 0]],
      ['disabled', '7=0003;16=0003', [16, 0]],
    ] as const) {
      const fs = emulate({ machine: amd });
      const files: Record<string, string> = { 'info/L3/io_alloc': state, 'info/L3/io_alloc_cbm': masks };
      const emulated = fs.read.bind(fs);
      fs.read = async (path) => (path in files ? `${files[path]}\n` : emulated(path));
      const read = await readResctrlTopology(fs, { domains: [] });
      assert.deepEqual(read.ok && [read.value.closids, read.value.shareableBits], expected, masks);
    }
  });

  test('the way size is derived correctly even from a narrowed or empty root group mask', async () => {
    const fs = emulate({ machine: amd });
    await fs.write('schemata', 'L3:7=f;16=0\n');
    const sysfs = { domains: [{ id: 16, cpus: [2, 3], ways: 8, wayBytes: 4 * MIB }] };
    const read = await readResctrlTopology(fs, sysfs);
    assert.ok(read.ok);
    assert.deepEqual(
      read.value.domains.map(({ wayBytes }) => wayBytes),
      [2 * MIB, 2 * MIB],
    );
  });

  test('reading the resctrl topology fails if resctrl is not mounted', async () => {
    const fs = emulate({ machine: amd });
    fs.unmount();
    assert.equal((await refusal(readResctrlTopology(fs, { domains: [] })))?.code, 'ENOENT');
  });
});

describe('occupancy', () => {
  test('occupancy is read by domain, and is null if the counter is unavailable', async () => {
    const fs = emulate(
      { machine: amd },
      {
        counters: ({ group, domain, counter }) => {
          if (group !== 'g' || (domain === 16 && counter === 'mbm_local_bytes')) return null;
          return counter === 'llc_occupancy' ? domain * MIB : 5;
        },
      },
    );
    await fs.mkdir('g');
    assert.deepEqual(await readOccupancy(fs, 'g'), [
      { domain: 7, llcOccupancy: 7 * MIB, mbmTotal: 5, mbmLocal: 5 },
      { domain: 16, llcOccupancy: 16 * MIB, mbmTotal: 5, mbmLocal: null },
    ]);
    const unavailable = { llcOccupancy: null, mbmTotal: null, mbmLocal: null };
    assert.deepEqual(await readOccupancy(fs, ''), [
      { domain: 7, ...unavailable },
      { domain: 16, ...unavailable },
    ]);
  });

  test('reading occupancy returns nothing without monitoring, and fails for a missing group', async () => {
    const fs = emulate({ machine: { ...amd, rmids: null } });
    await fs.mkdir('g');
    assert.deepEqual(await readOccupancy(fs, 'g'), []);
    assert.equal((await refusal(readOccupancy(fs, 'nobody')))?.code, 'ENOENT');
  });
});
