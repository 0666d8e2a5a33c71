import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { type TestContext, test } from 'node:test';
import { readProcFile } from '../../../../node/base/os/procfs.ts';
import { Freezer } from '../../../../node/worker/exec/resident/freezer.ts';
import { readCpuUsage } from '../../../../node/worker/exec/resident/usage.ts';
import { readProportionalMemory, readTreeMemory } from '../../../../node/worker/quota/memory-usage.ts';
import { eventually } from '../../../support/eventually.ts';
import { FakeClock, settled } from '../../../support/fake-clock.ts';

test('a stopped process is rarely searched for children, but is caught at the next check once it runs', async (t) => {
  const child = spawn('sh', ['-c', 'echo; read line; while :; do :; done']);
  t.after(() => child.kill('SIGKILL'));
  await once(child.stdout, 'data');
  const pid = child.pid ?? assert.fail();
  const isIn = (state: string) => () => readProcFile(`/proc/${pid}/stat`).includes(`) ${state} `);
  await eventually('the shell to wait', isIn('S'));
  const clock = new FakeClock();
  const seen = { walks: 0, escapes: 0 };
  const members = async (): Promise<number[]> => (++seen.walks > 0 ? [pid] : []);
  const freezer = new Freezer({ clock, members, setFrozen: () => false, onEscape: () => seen.escapes++ });
  freezer.freeze();
  await eventually('the shell to stop', isIn('T'));
  seen.walks = 0;
  await clock.pass(100_000);
  assert.deepEqual([freezer.isIdle, seen], [true, { walks: 1, escapes: 0 }]);
  child.stdin.write('\n');
  child.kill('SIGCONT');
  await eventually('the shell to compute', () => (readCpuUsage(pid)?.userNs ?? 0) > 200e6);
  clock.advance(16_000);
  // It first gives a gateway's message one turn to arrive.
  for (let turn = 0; turn < 2; turn++) await settled();
  assert.equal(seen.escapes, 1);
});

test('the checks of frozen processes share their wake-ups, and a thaw is announced only if they had stopped', async () => {
  const clock = new FakeClock(0);
  const freezers: Freezer[] = [];
  let wakes = 0;
  for (let count = 0; count < 3; count++) {
    const freezer = new Freezer({
      clock,
      members: async () => [],
      setFrozen: () => false,
      onEscape: assert.fail,
    });
    freezer.woken.on(() => wakes++);
    freezer.freeze();
    freezer.thaw();
    freezer.freeze();
    freezers.push(freezer);
    await clock.pass(300);
  }
  await clock.pass(2100);
  assert.deepEqual([clock.pending(), wakes], [[3000, 3000, 3000], 0]);
  for (const freezer of freezers) freezer.thaw();
  assert.deepEqual([clock.pending(), wakes], [[], 3]);
});

const PART_BYTES = 64 * 2 ** 20;

/** Starts two processes that share one part each of anonymous memory, shared memory and a file. */
async function forkedPair(t: TestContext): Promise<number[]> {
  const script = `import mmap, os, sys, tempfile
data = b"a" * ${PART_BYTES}
shared = mmap.mmap(-1, len(data))
shared.write(data)
# /tmp may be a tmpfs, whose pages count as shared memory.
stored = tempfile.TemporaryFile(dir="/var/tmp")
stored.truncate(len(data))
file = mmap.mmap(stored.fileno(), len(data), prot=mmap.PROT_READ)
file[::4096]
if os.fork() == 0:
    shared[::4096]
    print(os.getpid(), flush=True)
sys.stdin.read()`;
  const parent = spawn('python3', ['-c', script]);
  t.after(() => parent.stdin.end());
  return [parent.pid ?? assert.fail(), Number(await once(parent.stdout, 'data'))];
}

for (const hasCgroup of [true, false])
  test(`an idle instance is charged for no mapped file, and once for shared pages (cgroup: ${hasCgroup})`, async (t) => {
    const pids = await forkedPair(t);
    const clock = new FakeClock();
    const dependencies = {
      clock,
      members: async () => pids,
      setFrozen: () => hasCgroup,
      onEscape: assert.fail,
    };
    const freezer = new Freezer(dependencies);
    t.after(() => freezer.thaw());
    const parts = () => Math.floor(freezer.memoryBytes / PART_BYTES);
    freezer.freeze();
    await settled();
    assert.equal(parts(), 4);
    await clock.pass(2000);
    await eventually('the proportional size', () => parts() !== 4);
    assert.equal(parts(), 2);
  });

test('a measurement that a call has interrupted does not change the charge', async (t) => {
  const pids = await forkedPair(t);
  const clock = new FakeClock();
  const freezer = new Freezer({
    clock,
    members: async () => pids,
    setFrozen: () => true,
    onEscape: assert.fail,
  });
  freezer.freeze();
  await settled();
  const charged = freezer.memoryBytes;
  clock.advance(2000);
  await settled();
  assert.equal(freezer.isIdle, true);
  freezer.thaw();
  // This measurement starts later, and reads twice as much.
  const processes = await readTreeMemory(pids);
  await readProportionalMemory([...processes, ...processes]);
  assert.equal(freezer.memoryBytes, charged);
});

test('a process counts as frozen at once, but as idle only after its memory has had time to be checked', async () => {
  const clock = new FakeClock();
  const freezer = new Freezer({
    clock,
    members: async () => [],
    setFrozen: () => true,
    onEscape: assert.fail,
  });
  let wakes = 0;
  freezer.woken.on(() => wakes++);
  freezer.freeze();
  await settled();
  assert.deepEqual({ isFrozen: freezer.isFrozen, isIdle: freezer.isIdle }, { isFrozen: true, isIdle: false });
  freezer.thaw();
  assert.deepEqual({ isFrozen: freezer.isFrozen, wakes }, { isFrozen: false, wakes: 1 });
});
