import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { DEFAULT_POOL_LIMITS } from '../../../../node/llc/allocation/types.ts';
import type { PartitionLease } from '../../../../node/llc/partitions/types.ts';
import { ResctrlError } from '../../../../node/llc/resctrl/port.ts';
import { freeWaysOf, inGroupOf, Rig, type RigOptions, redetect, take } from './partitions-rig.ts';

describe('a dedicated partition', () => {
  test("a partition's group is narrowed in all domains before a thread enters, and removed on release", async () => {
    await using rig = new Rig();
    const node = await rig.node();
    const lease = await take(rig, node, { runId: 'r1', attempt: 3, ways: 3 });
    assert.match(lease.group ?? '', /^fsched-[0-9a-f]{8}-r1-3$/);
    assert.deepEqual([lease.enforcement, lease.reason, lease.ways, lease.mask], ['enforced', null, 3, 0x7]);
    assert.equal(await rig.mask(lease.group ?? '', 0), 0x7);
    assert.equal(await rig.mask(lease.group ?? '', 8), 0xc00, 'the reserve elsewhere');
    assert.equal(await rig.mask('', 0), 0xff8, 'root gives up only the ways that are owned');
    assert.equal(await rig.mask('', 8), 0xfff, 'root keeps domains that nothing is lent of');
    const pid = rig.processes.fork();
    assert.deepEqual(await node.enter(lease, pid), { enforcement: 'enforced', reason: null });
    assert.ok((await inGroupOf(rig, lease)).includes(pid));
    await node.release(lease);
    assert.deepEqual(await rig.groups(), []);
    assert.equal(await rig.mask('', 0), 0xfff);
    assert.equal(lease.recorded.enforcement, 'enforced');
    await node.release(lease);
  });

  test('a partition includes every thread of a process, and children forked later', async () => {
    await using rig = new Rig();
    const node = await rig.node();
    const lease = await take(rig, node);
    const pid = rig.processes.fork();
    const thread = rig.processes.clone(pid);
    assert.equal((await node.enter(lease, pid)).enforcement, 'enforced');
    const child = rig.processes.fork(thread);
    const inside = await inGroupOf(rig, lease);
    for (const tid of [pid, thread, child]) assert.ok(inside.includes(tid), `${tid} is in`);
    assert.equal((await redetect(node, lease)).enforcement, 'enforced');
  });

  test('partition verification reports no misplaced threads if threads start and exit during the check', async () => {
    await using rig = new Rig();
    const node = await rig.node();
    const lease = await take(rig, node);
    const pid = rig.processes.fork();
    let thread = rig.processes.clone(pid);
    const read = rig.fs.read.bind(rig.fs);
    rig.fs.read = async (path) => {
      if (path !== `${lease.group}/tasks`) return read(path);
      rig.processes.exit(thread);
      const tasks = await read(path);
      thread = rig.processes.clone(pid);
      return tasks;
    };
    assert.deepEqual(await node.enter(lease, pid), { enforcement: 'enforced', reason: null });
    assert.deepEqual(await redetect(node, lease), { enforcement: 'enforced', reason: null });
  });

  test('partition verification skips a process that has not entered its partition yet', async () => {
    await using rig = new Rig();
    const node = await rig.node();
    const lease = await take(rig, node);
    const round = node.maintain();
    const entered = node.enter(lease, rig.processes.fork());
    await round;
    await entered;
    assert.deepEqual(lease.recorded, { enforcement: 'enforced', reason: null });
  });

  test('a partition is moved to make room, and its processes never share a cache way during the move', async () => {
    await using rig = new Rig();
    const node = await rig.node();
    const leases = [];
    for (const ways of [3, 2, 3, 2]) {
      const lease = await take(rig, node, { ways });
      await node.enter(lease, rig.processes.fork());
      leases.push(lease);
    }
    const [first, , third] = leases;
    if (!first || !third) throw new Error('four leases');
    await node.release(first);
    await node.release(third);
    const before = leases[1]?.mask;
    const large = await take(rig, node, { ways: 6 });
    assert.equal(large.enforcement, 'enforced');
    assert.notEqual(leases[1]?.mask, before, 'one was moved');
    for (const lease of [leases[1], leases[3], large]) {
      assert.equal(await rig.mask(lease?.group ?? ''), lease?.mask);
    }
    assert.equal((await redetect(node, leases[1] ?? large)).enforcement, 'enforced');
  });

  test('with CDP, a partition has the same cache ways for data and code, and no bandwidth limit is set', async () => {
    await using rig = new Rig({
      cdp: true,
      machine: { mba: { closids: 8, minBandwidth: 10, granularity: 10 } },
    });
    const node = await rig.node();
    const lease = await take(rig, node, { ways: 4 });
    const schemata = await rig.fs.read(`${lease.group}/schemata`);
    assert.match(schemata, /L3DATA:0=00f;8=c00/);
    assert.match(schemata, /L3CODE:0=00f;8=c00/);
    assert.match(schemata, /MB:0=\s*100;8=\s*100/);
  });

  test('a partition respects the minimum mask length and avoids cache ways shared with I/O', async () => {
    await using rig = new Rig({ machine: { minCbmBits: 2, shareableBits: 0xc00 } });
    const node = await rig.node();
    const lease = await take(rig, node, { ways: 1 });
    assert.deepEqual([lease.ways, lease.mask, lease.enforcement], [2, 0x3, 'enforced']);
    assert.equal(await rig.mask(''), 0xffc);
  });

  test('a partition is refused when no cache ways are free', async () => {
    await using rig = new Rig();
    const node = await rig.node();
    await take(rig, node, { ways: 7 });
    const answer = await node.acquire({ runId: 'x', attempt: 1, domain: 0, ways: 4, sensitive: true });
    assert.deepEqual(answer.ok ? null : answer.error.code, 'FULL');
    assert.equal(freeWaysOf(node, 0), 3);
    assert.equal(freeWaysOf(node, 8), 10);
    assert.equal(freeWaysOf(node, 5), 0);
    assert.equal((await rig.groups()).length, 1);
  });
});

describe('the pool', () => {
  test('all cache-insensitive runs share one resctrl group, the pool', async () => {
    await using rig = new Rig();
    const node = await rig.node();
    const a = await take(rig, node, { sensitive: false });
    const b = await take(rig, node, { sensitive: false, domain: 8 });
    assert.equal(a.enforcement, 'shared');
    assert.match(a.reason ?? '', /does not benefit/);
    assert.equal(a.group, b.group);
    assert.equal((await rig.groups()).length, 1);
    assert.equal(await rig.mask(a.group ?? '', 0), a.mask);
    const pid = rig.processes.fork();
    assert.equal((await node.enter(a, pid)).enforcement, 'shared');
    await node.release(a);
    assert.equal(await rig.mask(b.group ?? '', 0), 0xc00, 'nothing of a domain without members');
    await node.release(b);
    assert.deepEqual(await rig.groups(), []);
  });

  test("the pool's bandwidth limit is rounded to a supported value, and ends with the pool's group", async () => {
    const mba = { closids: 8, minBandwidth: 20, granularity: 10 };
    for (const [wanted, held] of [
      [33, 40],
      [5, 20],
      [100, 100],
    ] as const) {
      await using rig = new Rig({
        machine: { mba },
        manager: { pool: { ...DEFAULT_POOL_LIMITS, bandwidthPercent: wanted } },
      });
      const bandwidth = async (group: string) =>
        /MB:0=\s*(\d+);8=\s*(\d+)/.exec(await rig.fs.read(`${group}schemata`))?.slice(1);
      const node = await rig.node();
      const own = await take(rig, node);
      const shares = await take(rig, node, { sensitive: false });
      assert.deepEqual(await bandwidth(`${shares.group}/`), [String(held), String(held)]);
      assert.deepEqual(await bandwidth(`${own.group}/`), ['100', '100'], 'partitions have no limit');
      assert.deepEqual(await bandwidth(''), ['100', '100']);
      assert.equal(node.view().domains[0]?.poolBandwidthPercent, held);
      await node.release(shares);
      await rig.fs.mkdir('after');
      assert.deepEqual(await bandwidth('after/'), ['100', '100'], 'its class of service is as new');
    }
  });

  test('the pool works without a bandwidth limit on unsupported hardware, and a warning is logged', async () => {
    await using rig = new Rig({ manager: { pool: { ...DEFAULT_POOL_LIMITS, bandwidthPercent: 50 } } });
    const node = await rig.node();
    const shares = await take(rig, node, { sensitive: false });
    assert.equal(shares.enforcement, 'shared');
    assert.equal(node.view().domains[0]?.poolBandwidthPercent, null);
    const warnings = rig.log.filter(({ level }) => level === 'warn').map(({ message }) => message);
    assert.deepEqual(warnings, [
      'the shared pool has no bandwidth limit: this machine has no memory bandwidth allocation',
    ]);
  });

  test('a run waits in the shared pool for a CLOSID, then moves to a partition with its descendants', async () => {
    await using rig = new Rig({ machine: { closids: 4 } });
    const node = await rig.node();
    const a = await take(rig, node);
    await take(rig, node);
    const waits = await take(rig, node, { ways: 3 });
    const other = await take(rig, node, { sensitive: false });
    assert.deepEqual([waits.enforcement, other.enforcement], ['shared', 'shared']);
    assert.match(waits.reason ?? '', /CLOSID/);
    const pid = rig.processes.fork();
    const stranger = rig.processes.fork();
    await node.enter(waits, pid);
    await node.enter(other, stranger);
    const child = rig.processes.fork(pid);
    await node.release(a);
    assert.deepEqual([waits.enforcement, waits.reason], ['enforced', null]);
    const inside = await inGroupOf(rig, waits);
    assert.deepEqual(
      [inside.includes(pid), inside.includes(child), inside.includes(stranger)],
      [true, true, false],
    );
    assert.equal(waits.recorded.enforcement, 'shared', 'its first part was shared');
    assert.equal((await redetect(node, other)).enforcement, 'shared');
  });

  test('the shared pool is removed when its last run moves to a partition', async () => {
    await using rig = new Rig({ machine: { closids: 3 } });
    const node = await rig.node();
    const a = await take(rig, node, { ways: 5 });
    const waits = await take(rig, node, { ways: 5 });
    await node.enter(waits, rig.processes.fork());
    await node.release(a);
    assert.equal(waits.enforcement, 'enforced');
    assert.equal((await rig.groups()).length, 1);
  });
});

describe('the memory bandwidth of a run', () => {
  const MBA = { closids: 8, minBandwidth: 10, granularity: 10 };

  const HEAVY = { yields: { wanted: 2, waiting: 0 }, bandwidthBytesPerSecond: 4e9 };

  const rigWith = (options: RigOptions = {}): Rig =>
    new Rig({ manager: { runBandwidth: true }, ...options, machine: { mba: MBA, ...options.machine } });

  const bandwidth = async (rig: Rig, { group }: PartitionLease) =>
    /MB:0=\s*(\d+);8=\s*(\d+)/
      .exec(await rig.fs.read(`${group}/schemata`))
      ?.slice(1)
      .map(Number);

  test('only a heavy best-effort run is limited, and only in its domain and during its lifetime', async () => {
    await using rig = rigWith();
    const node = await rig.node();
    for (const [request, percent] of [
      [HEAVY, 50],
      [{ ...HEAVY, bandwidthBytesPerSecond: 3.9e9 }, 60],
      [{ ...HEAVY, bandwidthBytesPerSecond: 99e9 }, 10],
      [{ ...HEAVY, bandwidthBytesPerSecond: 5e6 }, null],
      [{ ...HEAVY, bandwidthBytesPerSecond: undefined }, null],
      [{ ...HEAVY, sensitive: false }, null],
      [{ bandwidthBytesPerSecond: 5e6 }, null],
      [{ bandwidthBytesPerSecond: 4e9 }, null],
    ] as const) {
      const lease = await take(rig, node, request);
      assert.deepEqual(
        [lease.bandwidthPercent, await bandwidth(rig, lease)],
        [percent, [percent ?? 100, 100]],
      );
      await node.release(lease);
    }
  });

  test("a run's memory bandwidth is limited when the run moves from the shared pool to a partition", async () => {
    await using rig = rigWith({ machine: { closids: 3 } });
    const node = await rig.node();
    const first = await take(rig, node);
    const waits = await take(rig, node, HEAVY);
    assert.deepEqual([waits.enforcement, waits.bandwidthPercent], ['shared', null]);
    await node.enter(waits, rig.processes.fork());
    await node.release(first);
    assert.deepEqual([waits.enforcement, waits.bandwidthPercent], ['enforced', 50]);
    assert.deepEqual(await bandwidth(rig, waits), [50, 100]);
  });

  test('a limit that would throttle the SMT sibling is refused with a warning', async () => {
    for (const [mode, expected] of [
      ['max', [null, true]],
      ['per-thread', [50, false]],
    ] as const) {
      await using rig = rigWith();
      for (const domain of rig.topology.domains) Object.assign(domain, { cores: 1 });
      const read = rig.fs.read.bind(rig.fs);
      rig.fs.read = async (path) => (path === 'info/MB/thread_throttle_mode' ? `${mode}\n` : read(path));
      const lease = await take(rig, await rig.node(), HEAVY);
      const hasWarned = rig.log.some(({ message }) => message.includes('thread_throttle_mode'));
      assert.deepEqual([lease.bandwidthPercent, hasWarned], expected);
    }
  });

  test('a run gets its partition with unlimited bandwidth if limits are disabled or unavailable', async () => {
    const nothing = 'runs have no bandwidth limit: this machine has no memory bandwidth allocation';
    for (const [options, warnings] of [
      [{ manager: {} }, []],
      [{ machine: { mba: null } }, [nothing]],
      [{}, ['a resctrl group has no memory bandwidth limit']],
    ] as const) {
      await using rig = rigWith(options);
      const write = rig.fs.write.bind(rig.fs);
      rig.fs.write = async (path, text) => {
        if (text.startsWith('MB')) throw new ResctrlError('EINVAL', 'write', null);
        return write(path, text);
      };
      const lease = await take(rig, await rig.node(), HEAVY);
      assert.deepEqual([lease.enforcement, lease.bandwidthPercent], ['enforced', null]);
      const warned = rig.log.filter(({ level }) => level === 'warn').map(({ message }) => message);
      assert.deepEqual(warned, warnings);
    }
  });
});

describe('counters', () => {
  test('counter samples give a peak and a mean, even if a counter is sometimes unavailable', async () => {
    const readings: (number | null)[] = [4096, null, 8192, 6144];
    let reading: number | null = 0;
    await using rig = new Rig({
      counters: ({ counter }) =>
        counter === 'llc_occupancy' ? reading : reading === null ? null : reading * 1000,
    });
    const node = await rig.node();
    const lease = await take(rig, node);
    for (const next of readings) {
      reading = next;
      await node.maintain();
      rig.clock.advance(500);
    }
    reading = null;
    const { occupancyBytes, bandwidthBytesPerSecond, samples } = await node.observe(lease);
    assert.equal(samples, 5, 'asking is one more look');
    assert.deepEqual(occupancyBytes, { last: 6144, peak: 8192, mean: 6144 });
    // The counter rose from 4,096,000 to 8,192,000 bytes in one second, and then was reset.
    assert.deepEqual(bandwidthBytesPerSecond, { last: 4_096_000, peak: 4_096_000, mean: 4_096_000 });
    assert.equal(node.view().domains[0]?.leases[0]?.occupancyBytes, 6144);
    const member = await take(rig, node, { sensitive: false });
    reading = 6144;
    await node.observe(member);
    assert.equal(node.view().domains[0]?.leases[1]?.occupancyBytes, 6144);
    const before = await node.observe(lease);
    await node.release(lease);
    assert.deepEqual(await node.observe(lease), before, 'what was seen stays');
  });

  test('counters are sampled for a run that ends before the first maintenance round', async () => {
    let moved = 1_000_000;
    await using rig = new Rig({
      counters: ({ counter }) =>
        counter === 'llc_occupancy' ? 2048 : counter === 'mbm_total_bytes' ? moved : null,
    });
    const node = await rig.node();
    const lease = await take(rig, node);
    await node.enter(lease, rig.processes.fork());
    rig.clock.advance(500);
    moved += 3000;
    const use = await node.observe(lease);
    assert.deepEqual(use, {
      samples: 1,
      occupancyBytes: { last: 2048, peak: 2048, mean: 2048 },
      bandwidthBytesPerSecond: { last: 6000, peak: 6000, mean: 6000 },
      localBandwidthBytesPerSecond: null,
    });
  });

  test('partitions work without counters on a machine without monitoring', async () => {
    await using rig = new Rig({ machine: { rmids: null } });
    const node = await rig.node();
    const lease = await take(rig, node);
    await node.maintain();
    assert.equal(lease.enforcement, 'enforced');
    assert.equal((await node.observe(lease)).samples, 0);
  });
});
