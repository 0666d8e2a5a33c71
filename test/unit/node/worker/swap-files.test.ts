/** The kernel's files about swap, as plain files. `test:vm` has the real ones. */
import assert from 'node:assert/strict';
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

function swapWith(changes: Record<string, string | null>) {
  const files = {
    'proc/meminfo': 'SwapCached: 1 kB\nSwapTotal:   8 kB\nSwapFree:   6 kB\n',
    'proc/sys/vm/swappiness': '60\n',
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
  return readSwap(root.at('service/runs'), root.at('proc'));
}

test("the swap is the least of the machine's and of each enclosing cgroup's", () => {
  assert.deepEqual(swapWith({}), { ok: true, value: { totalBytes: 8192, freeBytes: 6144 } });
  assert.deepEqual(swapWith({ 'service/memory.swap.max': '4000\n' }), {
    ok: true,
    value: { totalBytes: 4000, freeBytes: 3000 },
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
  assert.match(said({ 'proc/meminfo': 'SwapTotal: 0 kB' }), /^missing: .*stay ready.* no swap: .*swapon/);
  assert.match(said({ 'proc/sys/vm/swappiness': '0\n' }), /vm\.swappiness is 0/);
  assert.match(said({ 'service/runs/memory.reclaim': null }), /Linux 5\.19/);
  assert.match(said({ 'service/memory.swap.max': '0\n' }), /service may not use swap/);
  assert.deepEqual(describePaging({}), []);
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
