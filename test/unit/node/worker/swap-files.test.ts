/** The kernel's files about swap, as plain files. `test:vm` has the real ones. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { describeState, describeWakes } from '../../../../node/api/ui/shared/call-text.ts';
import { readSwap } from '../../../../node/base/os/swap.ts';
import { describePaging } from '../../../../node/daemon/doctor/check-limits.ts';
import { CgroupMemory } from '../../../../node/worker/isolation/cgroup-memory.ts';
import { CgroupTree } from '../../../../node/worker/isolation/cgroup-tree.ts';
import { pagingStatus } from '../../../../node/worker/isolation/limit-status.ts';
import { MemoryWatch } from '../../../../node/worker/isolation/memory-watch.ts';
import { usedBytesOf } from '../../../../node/worker/quota/memory-usage.ts';
import { scratch } from '../../../support/builders/directories.ts';
import { FakeClock } from '../../../support/fake-clock.ts';

const swaps = (...devices: string[]): string =>
  [
    'Filename Type Size Used Priority',
    ...devices.map((name) => `/dev/${name}\tpartition\t8\t2\t-2`),
    '',
  ].join('\n');

function swapWith(changes: Record<string, string | null>) {
  const files = {
    'proc/meminfo': 'SwapCached: 1 kB\nSwapTotal:   8 kB\nSwapFree:   6 kB\n',
    'proc/sys/vm/swappiness': '60\n',
    'proc/swaps': swaps('zram0'),
    'sys/class/block/zram0/backing_dev': 'none\n',
    'service/memory.swap.max': 'max\n',
    'service/memory.swap.current': '1000\n',
    'service/runs/memory.swap.max': 'max\n',
    'service/runs/memory.reclaim': '',
    ...changes,
  };
  using root = scratch(
    Object.fromEntries(
      Object.entries(files).flatMap(([name, text]) => (text === null ? [] : [[name, text]])),
    ),
  );
  return readSwap(root.at('service/runs'), root.at('proc'), root.at('sys'));
}

test("the swap is the least of the machine's and of each enclosing cgroup's", () => {
  assert.deepEqual(swapWith({}), { ok: true, value: { totalBytes: 8192, freeBytes: 6144, isPlain: false } });
  assert.deepEqual(swapWith({ 'service/memory.swap.max': '4000\n' }), {
    ok: true,
    value: { totalBytes: 4000, freeBytes: 3000, isPlain: false },
  });
});

test("a cgroup's limit above the machine's swap adds none", () => {
  assert.deepEqual(swapWith({ 'service/memory.swap.max': '99000\n' }), swapWith({}));
});

test('doctor names what prevents paging, and its remedy', () => {
  const said = (changes: Record<string, string | null>) =>
    describePaging(pagingStatus(swapWith(changes)))
      .map(({ state, message }) => `${state}: ${message}`)
      .join();
  assert.match(said({}), /^ok: idle instances are paged out to 8.* of swap/);
  assert.doesNotMatch(said({}), /secrets/);
  assert.match(said({ 'proc/swaps': swaps('sda2') }), /those with secrets are stopped/);
  assert.match(said({ 'proc/meminfo': 'SwapTotal: 0 kB' }), /^missing: .*stay ready.* no swap: .*swapon/);
  assert.match(said({ 'proc/sys/vm/swappiness': '0\n' }), /vm\.swappiness is 0/);
  assert.match(said({ 'service/runs/memory.reclaim': null }), /Linux 5\.19/);
  assert.match(said({ 'service/memory.swap.max': '0\n' }), /service may not use swap/);
  assert.deepEqual(describePaging({}), []);
});

test('swap is plain unless each device is zram or lies on dm-crypt', () => {
  const LUKS = 'CRYPT-LUKS2-0123-root\n';
  const devices = {
    'sda/sda2/partition': '2\n',
    'zram1/backing_dev': '/dev/sda3\n',
    'zram2/size': '8\n',
    'dm-0/dm/uuid': LUKS,
    'dm-1/dm/uuid': 'CRYPT-PLAIN-swap\n',
    'dm-2/dm/uuid': 'CRYPT-INTEGRITY-swap\n',
    'dm-3/dm/uuid': 'LVM-0123\n',
    'dm-3/slaves/dm-0/dm/uuid': LUKS,
    'dm-4/slaves/dm-0/dm/uuid': LUKS,
    'dm-4/slaves/sdb/size': '8\n',
  };
  const files = Object.fromEntries(
    Object.entries(devices).map(([name, text]) => [`sys/class/block/${name}`, text]),
  );
  for (const [what, names, isPlain] of [
    ['zram', ['zram0'], false],
    ['zram of a kernel without writeback', ['zram2'], false],
    ['LUKS', ['dm-0'], false],
    ['a random key', ['dm-1'], false],
    ['LVM on LUKS, beside zram', ['zram0', 'dm-3'], false],
    ['zram with a backing device', ['zram1'], true],
    ['a disk', ['sda'], true],
    ['a disk beside zram', ['zram0', 'sda'], true],
    ['integrity without encryption', ['dm-2'], true],
    ['LVM that is only partly on LUKS', ['dm-4'], true],
    ['an unknown device', ['nbd0'], true],
    ['an unreadable list', [], true],
  ] as const)
    assert.partialDeepStrictEqual(
      swapWith({ ...files, 'proc/swaps': swaps(...names) }),
      { value: { isPlain } },
      what,
    );
});

test('a swap file is judged by the device of its file system', () => {
  using root = scratch({ 'swap file': '' });
  const device = execFileSync('stat', ['-c', '%Hd:%Ld', root.path], { encoding: 'utf8' }).trim();
  const listed = { 'proc/swaps': `${swaps()}${root.at('swap\\040file')} file 8 2 -2\n` };
  const on = (uuid: string) => swapWith({ ...listed, [`sys/dev/block/${device}/dm/uuid`]: uuid });
  assert.partialDeepStrictEqual(on('CRYPT-LUKS1-0123-root'), { value: { isPlain: false } });
  assert.partialDeepStrictEqual(on('LVM-0123'), { value: { isPlain: true } });
});

const GROUP = {
  'memory.stat':
    'anon 1\nkernel 7\nkernel_stack 3\nswapcached 20\ninactive_anon 100\nactive_anon 30\nactive_file 900\nunevictable 4\n',
  'memory.swap.current': '500\n',
  'memory.swap.max': '',
  'io.pressure': 'some avg10=0.00 total=9000\nfull avg10=0.00 total=8000\n',
  'memory.pressure': 'some avg10=0.00 total=2000\n',
};

test('a page counts once, whether it is in memory, in swap or in both', () => {
  using root = scratch(GROUP);
  const memory = new CgroupMemory(root.path);
  assert.deepEqual(memory.read(), { residentBytes: 134, swappedBytes: 480, kernelBytes: 7 });
  assert.equal(memory.usedBytes(), 614);
  assert.equal(memory.stalledMs(), 9);
  assert.deepEqual(new CgroupMemory(root.at('gone')).read(), {
    residentBytes: 0,
    swappedBytes: 0,
    kernelBytes: 0,
  });
  assert.equal(usedBytesOf('Name: a\nRssAnon: 1 kB\nVmSwap: 2 kB\n'), 3072);
});

test('a page that moves during a read does not put a cgroup over its limit', (context) => {
  using root = scratch(GROUP);
  const memory = new CgroupMemory(root.path);
  memory.limitBytes = 614;
  const torn = { ...memory.read(), residentBytes: 135 };
  context.mock.method(memory, 'read').mock.mockImplementationOnce(() => torn);
  assert.equal(memory.usedBytes(), 614);
});

test('a cgroup with a limit may swap up to it, and then keeps only the swap that it has', () => {
  using root = scratch(GROUP);
  const memory = new CgroupMemory(root.path);
  const allowed = () => readFileSync(root.at('memory.swap.max'), 'utf8');
  memory.openSwap();
  assert.equal(allowed(), '');
  memory.limitBytes = 999;
  memory.openSwap();
  assert.equal(allowed(), '999');
  memory.closeSwap();
  assert.equal(allowed(), '500');
});

test('a cgroup whose swap is forbidden gets some only for a page-out, even without a limit', () => {
  using root = scratch(GROUP);
  const memory = new CgroupMemory(root.path);
  const allowedAfter = (step: 'forbidSwap' | 'openSwap' | 'closeSwap'): string => {
    writeFileSync(root.at('memory.swap.max'), '');
    memory[step]();
    return readFileSync(root.at('memory.swap.max'), 'utf8') || 'unchanged';
  };
  assert.equal(allowedAfter('forbidSwap'), '0');
  assert.equal(allowedAfter('openSwap'), 'max');
  assert.equal(allowedAfter('closeSwap'), '500');
  assert.equal(allowedAfter('forbidSwap'), '0');
  assert.equal(allowedAfter('closeSwap'), 'unchanged');
});

test('the limit counts the pages in swap', async () => {
  using root = scratch(GROUP);
  const clock = new FakeClock();
  const memory = new CgroupMemory(root.path);
  let kills = 0;
  const readBytes = () => memory.usedBytes();
  const program = { name: 'a', pid: process.pid, uid: null, limitBytes: 614, readBytes };
  const stop = new MemoryWatch(clock).watch({ ...program, onExceeded: () => void kills++ });
  await clock.pass(1000);
  assert.equal(kills, 0);
  writeFileSync(root.at('memory.swap.current'), '501');
  await clock.pass(1000);
  assert.equal(kills, 1);
  stop();
});

test("the daemon's own cgroup may not swap", async () => {
  using root = scratch({ 'cgroup.controllers': 'memory pids', 'fsched-x.node/memory.swap.max': '' });
  assert.ok((await CgroupTree.open({ tag: 'x', own: root.path }, new FakeClock())).ok);
  assert.equal(readFileSync(root.at('fsched-x.node/memory.swap.max'), 'utf8'), '0');
});

test('lists call an instance paged, and give its wakes', () => {
  assert.equal(describeState({ state: 'idle', paged: true }), 'paged');
  assert.equal(describeState({ state: 'active', wakes: 1 }), 'active');
  assert.equal(describeWakes({ state: 'idle' }), '0');
  assert.equal(describeWakes({ state: 'idle', wakes: 3, wake_ms: 12 }), '3, last 12 ms');
});
