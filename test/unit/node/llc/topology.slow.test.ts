import assert from 'node:assert/strict';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { availableParallelism, tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import * as fc from 'fast-check';
import { hasInclusiveL3, parseCpuInfo } from '../../../../node/llc/cpu-info.ts';
import { formatCpuList, parseCpuList } from '../../../../node/llc/cpu-list.ts';
import { parseGeometry } from '../../../../node/llc/geometry.ts';
import { detectResctrl } from '../../../../node/llc/resctrl/detect.ts';
import { RealResctrl } from '../../../../node/llc/resctrl/real.ts';
import { allocatableTopology, readResctrlTopology } from '../../../../node/llc/resctrl/resctrl-topology.ts';
import { discoverTopology } from '../../../../node/llc/topology.ts';

interface FakeCache {
  readonly level: number;
  readonly type?: string;
  readonly id?: number;
  readonly size?: string;
  readonly ways?: number;
  readonly line?: number;
  readonly sets?: number;
  readonly shared: string;
}

/** A throw-away machine: `sys` and `proc` trees with the given caches by CPU. */
class FakeMachine implements AsyncDisposable {
  readonly root: string;

  private constructor(root: string) {
    this.root = root;
  }

  static async create(files: { allowed?: string; cpuinfo?: string } = {}): Promise<FakeMachine> {
    const machine = new FakeMachine(await mkdtemp(join(tmpdir(), 'fsched-topology-')));
    if (files.allowed !== undefined) {
      await machine.write('proc/self/status', `Name:\tnode\nCpus_allowed_list:\t${files.allowed}\n`);
    }
    if (files.cpuinfo !== undefined) await machine.write('proc/cpuinfo', files.cpuinfo);
    return machine;
  }

  async cpu(cpu: number, caches: readonly FakeCache[], online: boolean | null = true): Promise<this> {
    const root = `sys/devices/system/cpu/cpu${cpu}`;
    await mkdir(join(this.root, root), { recursive: true });
    if (online !== null) await this.write(`${root}/online`, online ? '1\n' : '0\n');
    for (const [index, cache] of caches.entries()) {
      const files: Record<string, string | number | undefined> = {
        level: cache.level,
        type: cache.type ?? 'Unified',
        id: cache.id,
        size: cache.size,
        ways_of_associativity: cache.ways,
        coherency_line_size: cache.line,
        number_of_sets: cache.sets,
        shared_cpu_list: cache.shared,
      };
      for (const [name, value] of Object.entries(files)) {
        if (value !== undefined) await this.write(`${root}/cache/index${index}/${name}`, `${value}\n`);
      }
    }
    return this;
  }

  discover(geometry: { ways: number; wayBytes: number } | null = null) {
    const sysfsRoot = join(this.root, 'sys');
    return discoverTopology({ geometry, sysfsRoot, procRoot: join(this.root, 'proc') });
  }

  async write(path: string, text: string): Promise<void> {
    await mkdir(join(this.root, path, '..'), { recursive: true });
    await writeFile(join(this.root, path), text);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await rm(this.root, { recursive: true, force: true });
  }
}

const l1 = (cpu: number): FakeCache[] => [
  { level: 1, type: 'Data', id: cpu, size: '48K', ways: 12, shared: `${cpu}` },
  { level: 1, type: 'Instruction', id: cpu, size: '32K', ways: 8, shared: `${cpu}` },
];
const MiB = 1024 * 1024;

describe('discoverTopology', () => {
  test('topology discovery finds one domain per socket', async () => {
    await using machine = await FakeMachine.create({
      allowed: '0-3',
      cpuinfo: 'processor\t: 0\nmodel name\t: Example 9000 @ 2 GHz\n',
    });
    for (let cpu = 0; cpu < 4; cpu++) {
      const socket = cpu >> 1;
      const shared = socket === 0 ? '0-1' : '2-3';
      await machine.cpu(cpu, [...l1(cpu), { level: 3, id: socket, size: '22528K', ways: 11, shared }]);
    }
    assert.deepEqual(await machine.discover(), {
      domains: [
        { id: 0, cpus: [0, 1], ways: 11, wayBytes: 2 * MiB },
        { id: 1, cpus: [2, 3], ways: 11, wayBytes: 2 * MiB },
      ],
      source: 'sysfs',
      cpuModel: 'Example 9000 @ 2 GHz',
    });
  });

  test('topology discovery keeps gaps in AMD core complex ids, with SMT siblings numbered far apart', async () => {
    await using machine = await FakeMachine.create({ allowed: '0-7' });
    for (let cpu = 0; cpu < 8; cpu++) {
      const ccx = cpu % 4 < 2 ? 0 : 1;
      const shared = ccx === 0 ? '0-1,4-5' : '2-3,6-7';
      await machine.cpu(cpu, [...l1(cpu), { level: 3, id: ccx * 16, size: '32768K', ways: 16, shared }]);
    }
    const { domains } = await machine.discover();
    assert.deepEqual(
      domains.map(({ id, cpus }) => ({ id, cpus })),
      [
        { id: 0, cpus: [0, 1, 4, 5] },
        { id: 16, cpus: [2, 3, 6, 7] },
      ],
    );
  });

  test('topology discovery omits offline or disallowed CPUs, and domains that have no usable CPU', async () => {
    await using machine = await FakeMachine.create({ allowed: '0-2' });
    const l3 = (id: number, shared: string): FakeCache => ({ level: 3, id, size: '16M', ways: 16, shared });
    await machine.cpu(0, [l3(0, '0-2')], null);
    await machine.cpu(1, [l3(0, '0-2')], false);
    await machine.cpu(2, [l3(0, '0-2')]);
    await machine.cpu(3, [l3(1, '3')]);
    assert.deepEqual((await machine.discover()).domains, [{ id: 0, cpus: [0, 2], ways: 16, wayBytes: MiB }]);
  });

  test('without kernel cache ids, a domain is named after its lowest CPU, even a disallowed CPU', async () => {
    await using machine = await FakeMachine.create({ allowed: '1,3' });
    for (let cpu = 0; cpu < 4; cpu++) {
      await machine.cpu(cpu, [{ level: 3, size: '8192K', ways: 16, shared: cpu < 2 ? '0-1' : '2-3' }]);
    }
    const { domains } = await machine.discover();
    assert.deepEqual(
      domains.map(({ id, cpus }) => ({ id, cpus })),
      [
        { id: 0, cpus: [1] },
        { id: 2, cpus: [3] },
      ],
    );
  });

  test('topology discovery does not merge caches to which a hypervisor gave the same id', async () => {
    await using machine = await FakeMachine.create({ allowed: '0-1' });
    for (const cpu of [0, 1])
      await machine.cpu(cpu, [{ level: 3, id: 0, size: '1M', ways: 4, shared: `${cpu}` }]);
    assert.deepEqual(
      (await machine.discover()).domains.map((domain) => domain.id),
      [0, 1],
    );
  });

  test('without an L3, topology discovery uses the highest data cache and never an instruction cache', async () => {
    await using machine = await FakeMachine.create({ allowed: '0-1' });
    for (const cpu of [0, 1]) {
      await machine.cpu(cpu, [
        ...l1(cpu),
        { level: 2, id: 0, size: '1024K', ways: 16, shared: '0-1' },
        { level: 4, type: 'Instruction', id: 9, size: '64M', ways: 16, shared: '0-1' },
      ]);
    }
    assert.deepEqual((await machine.discover()).domains, [
      { id: 0, cpus: [0, 1], ways: 16, wayBytes: 64 * 1024 },
    ]);
  });

  test('a cache that reports more ways than fit in a mask is divided into the assumed number of ways', async () => {
    await using machine = await FakeMachine.create({ allowed: '0' });
    await machine.cpu(0, [{ level: 3, id: 0, size: '16384K', ways: 128, shared: '0' }]);
    assert.deepEqual((await machine.discover()).domains, [{ id: 0, cpus: [0], ways: 16, wayBytes: MiB }]);
  });

  test('topology discovery derives the way size from lines and sets if the kernel gives no size', async () => {
    await using machine = await FakeMachine.create({ allowed: '0' });
    await machine.cpu(0, [{ level: 3, id: 0, ways: 12, line: 64, sets: 2048, shared: '0' }]);
    assert.deepEqual((await machine.discover()).domains, [{ id: 0, cpus: [0], ways: 12, wayBytes: 131072 }]);
  });

  test('topology discovery keeps the CPU grouping and assumes a geometry if the kernel gives none', async () => {
    await using machine = await FakeMachine.create({ allowed: '0' });
    await machine.cpu(0, [{ level: 3, id: 7, shared: '0' }]);
    const topology = await machine.discover();
    assert.equal(topology.source, 'assumed');
    assert.deepEqual(topology.domains, [{ id: 7, cpus: [0], ways: 16, wayBytes: MiB }]);
  });

  test('topology discovery assumes one domain with all CPUs if the machine reports nothing', async () => {
    await using machine = await FakeMachine.create();
    const topology = await machine.discover();
    assert.equal(topology.source, 'assumed');
    const cpus = Array.from({ length: availableParallelism() }, (_, index) => index);
    assert.deepEqual(topology.domains, [{ id: 0, cpus, ways: 16, wayBytes: MiB }]);
    assert.notEqual(topology.cpuModel, '');
  });

  test('a geometry override replaces the geometry of every domain', async () => {
    await using machine = await FakeMachine.create({ allowed: '0-1' });
    for (const cpu of [0, 1])
      await machine.cpu(cpu, [{ level: 3, id: cpu, size: '1M', ways: 4, shared: `${cpu}` }]);
    const topology = await machine.discover({ ways: 12, wayBytes: 256 * 1024 });
    assert.equal(topology.source, 'override');
    assert.deepEqual(
      topology.domains.map(({ ways, wayBytes }) => [ways, wayBytes]),
      [
        [12, 262144],
        [12, 262144],
      ],
    );
  });

  test('topology discovery finds at least one domain with CPUs on the real machine', async () => {
    const { domains } = await discoverTopology();
    assert.ok(domains.length > 0);
    for (const domain of domains) assert.ok(domain.cpus.length > 0 && domain.ways > 0 && domain.wayBytes > 0);
  });
});

describe('server topologies', () => {
  const x86 = (vendor: string, family: number, model: number): string =>
    `vendor_id\t: ${vendor}\ncpu family\t: ${family}\nmodel\t\t: ${model}\nmodel name\t: Example\n`;

  /** Four cores with two threads each, on one L3 of 15 ways of 7 MiB. */
  async function server(cpuinfo: string, numa: readonly string[], allowed = '0-7'): Promise<FakeMachine> {
    const machine = await FakeMachine.create({ allowed, cpuinfo });
    for (let cpu = 0; cpu < 8; cpu++) {
      const core = `${cpu % 4},${(cpu % 4) + 4}`;
      await machine.cpu(cpu, [
        { level: 2, size: '2048K', ways: 16, shared: core },
        { level: 3, id: 0, size: '105M', ways: 15, shared: '0-7' },
      ]);
      await machine.write(`sys/devices/system/cpu/cpu${cpu}/topology/thread_siblings_list`, core);
    }
    for (const [node, cpus] of numa.entries())
      await machine.write(`sys/devices/system/node/node${node}/cpulist`, cpus);
    return machine;
  }

  test('topology discovery reports L2, inclusiveness and cores, and ignores CPU-less or fake NUMA nodes', async () => {
    await using machine = await server(x86('GenuineIntel', 6, 143), ['0-7', '0-7', ''], '0-4');
    const domain = { id: 0, cpus: [0, 1, 2, 3, 4], cores: 4 };
    assert.deepEqual((await machine.discover()).domains, [
      { ...domain, ways: 15, wayBytes: 7 * MiB, l2Bytes: 2 * MiB, inclusive: false },
    ]);
    const override = { ways: 4, wayBytes: 65536 };
    assert.deepEqual((await machine.discover(override)).domains, [{ ...domain, ...override }]);
  });

  test('two-way sub-NUMA clustering halves the way size, even if only one NUMA node is allowed', async () => {
    await using machine = await server(x86('GenuineIntel', 6, 143), ['0-1,4-5', '2-3,6-7'], '0-1');
    const [domain] = (await machine.discover()).domains;
    assert.deepEqual([domain?.ways, domain?.wayBytes, domain?.subNumaNodes], [15, 3.5 * MiB, 2]);
  });

  test('L3 inclusiveness is derived from the CPU model', () => {
    const intel = [79, 85, 158, 207].map((model) => x86('GenuineIntel', 6, model));
    assert.deepEqual(
      [...intel, x86('AuthenticAMD', 25, 1), 'CPU implementer\t: 0x41\n'].map((text) =>
        hasInclusiveL3(parseCpuInfo(text)),
      ),
      [true, false, true, false, false, undefined],
    );
  });

  test('an Arm server without an L3 gets one domain per NUMA node', async () => {
    await using machine = await FakeMachine.create({ allowed: '0-79' });
    const cpus = Array.from({ length: 80 }, (_, cpu) => cpu);
    await Promise.all(
      cpus.map((cpu) => machine.cpu(cpu, [{ level: 2, size: '1M', shared: `${cpu}` }], null)),
    );
    const { domains, source } = await machine.discover();
    assert.deepEqual(domains, [{ id: 0, cpus, ways: 16, wayBytes: MiB, l2Bytes: MiB }]);
    assert.equal(source, 'assumed');
    await machine.write('sys/devices/system/node/node0/cpulist', '0-39');
    await machine.write('sys/devices/system/node/node1/cpulist', '40-79');
    assert.deepEqual(
      (await machine.discover()).domains.map((domain) => domain.cpus),
      [cpus.slice(0, 40), cpus.slice(40)],
    );
  });

  test('topology discovery reads CPU masks if sysfs has no CPU lists', async () => {
    await using machine = await FakeMachine.create({ allowed: '0-33' });
    for (const cpu of [0, 1, 32, 33]) await machine.cpu(cpu, [], null);
    await machine.write('sys/devices/system/node/node0/cpumap', '00000002,00000001');
    await machine.write('sys/devices/system/node/node1/cpumap', '00000001,00000002');
    assert.deepEqual(
      (await machine.discover()).domains.map(({ cpus }) => cpus.join()),
      ['0,33', '1,32'],
    );
  });

  test('MPAM is detected from the firmware table and from resctrl', async () => {
    await using machine = await FakeMachine.create({ cpuinfo: 'CPU implementer\t: 0x41\n' });
    const roots = { procRoot: join(machine.root, 'proc'), sysfsRoot: join(machine.root, 'sys') };
    assert.equal((await detectResctrl(roots)).kind, 'cpu-lacks-cat');
    await machine.write('sys/firmware/acpi/tables/MPAM', '');
    assert.equal((await detectResctrl(roots)).kind, 'kernel-lacks-resctrl');
    await machine.write('proc/filesystems', 'nodev\tresctrl\n');
    assert.equal((await detectResctrl(roots)).kind, 'not-mounted');
  });

  test('the resctrl topology keeps the halved sub-NUMA way size, and omits domains with no allowed CPU', async () => {
    await using machine = await server(x86('GenuineIntel', 6, 143), ['0-1,4-5', '2-3,6-7']);
    const files = {
      'info/L3/cbm_mask': '7fff',
      'info/L3/min_cbm_bits': '1',
      'info/L3/num_closids': '15',
      schemata: 'L3:0=7fff;1=7fff',
      size: `L3:0=${105 * MiB};1=${105 * MiB}`,
    };
    for (const [path, text] of Object.entries(files)) await machine.write(`resctrl/${path}`, `${text}\n`);
    await using fs = new RealResctrl({ root: join(machine.root, 'resctrl') });
    const sysfs = await machine.discover();
    const read = await readResctrlTopology(fs, sysfs);
    assert.ok(read.ok);
    assert.deepEqual(allocatableTopology(sysfs, read.value), { ok: true, value: sysfs });
    const other = allocatableTopology(sysfs, { ...read.value, domains: read.value.domains.slice(1) });
    assert.equal(other.ok || other.error.code, 'NO_CPUS');
  });
});

describe('parseGeometry', () => {
  test('parseGeometry reads the number of ways and the way size', () => {
    const cases: [string, number, number][] = [
      ['16x2MiB', 16, 2 * MiB],
      ['12x256KiB', 12, 262144],
      ['1x1GiB', 1, 1024 ** 3],
      [' 8X512k ', 8, 524288],
      ['4x65536', 4, 65536],
    ];
    for (const [text, ways, wayBytes] of cases) {
      assert.deepEqual(parseGeometry(text), { ok: true, value: { ways, wayBytes } });
    }
  });

  test('parseGeometry rejects invalid input with a message that gives an example', () => {
    for (const text of [
      '',
      '16',
      'x',
      '16x',
      'x2MiB',
      '0x1MiB',
      '33x1MiB',
      '16x1',
      '16x2TiB',
      '-1x2MiB',
      '1x2GiB',
    ]) {
      const outcome = parseGeometry(text);
      assert.ok(!outcome.ok, text);
      assert.match(outcome.error.message, /Write for example 16x2MiB/);
    }
  });
});

describe('CPU lists', () => {
  test('CPU lists are unchanged after formatting and parsing', async () => {
    await fc.assert(
      fc.property(fc.uniqueArray(fc.nat(300)), (cpus) => {
        const sorted = cpus.sort((a, b) => a - b);
        assert.deepEqual(parseCpuList(formatCpuList(sorted)), sorted);
      }),
    );
    assert.equal(formatCpuList([0, 1, 2, 5, 8, 9]), '0-2,5,8-9');
  });
});

test('a domain has the socket of its CPUs', async () => {
  await using machine = await FakeMachine.create();
  for (const [cpu, socket] of [-1, 0, 1, 1].entries()) {
    await machine.cpu(cpu, [{ level: 3, shared: `${cpu}` }]);
    await machine.write(`sys/devices/system/cpu/cpu${cpu}/topology/physical_package_id`, `${socket}\n`);
  }
  const { domains } = await machine.discover();
  assert.deepEqual(
    domains.map(({ socket = 0 }) => socket),
    [0, 0, 1, 1],
  );
});
