/** What `KernelControl` learns about a modelled program, and from which files. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { LAG_MS } from '../../../../../node/worker/isolation/priority/activity-probe.ts';
import { KernelControl } from '../../../../../node/worker/isolation/priority/kernel-control.ts';
import { NodePriority } from '../../../../../node/worker/isolation/priority/node-priority.ts';
import { IDLE, type Waits } from '../../../../../node/worker/isolation/priority/types.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { IDLE_LAUNCHER } from '../../../../support/launcher.ts';
import { modelFiles } from './model-files.ts';

function controlled(threads: number, hasCgroups = true) {
  const clock = new FakeClock();
  const reads: string[] = [];
  const files = modelFiles((name) => reads.push(name));
  const program = files.add(threads);
  const control = new KernelControl(
    { pid: program.pid, group: hasCgroups ? program.group : null, owner: null },
    { launcher: IDLE_LAUNCHER, isPrivileged: false, startNice: 0, hasCgroups, guard: null, clock },
  );
  function pass(ms: number, cpuMs: number): void {
    clock.advance(ms);
    program.cpuMs += cpuMs;
    reads.length = 0;
  }
  function sample(cpuMs: number, queuedMs: number, waits: Waits = 'all') {
    pass(250, cpuMs);
    program.queuedMs += queuedMs;
    return control.sample(waits);
  }
  function poll(afterMs: number, cpuMs = 0): boolean {
    pass(afterMs, cpuMs);
    return control.isRunnable(0);
  }
  return { ...files, clock, reads, program, control, sample, poll };
}

test('with a cgroup, a sample reads only the busy threads, and only for the waits that are needed', async () => {
  using rig = controlled(128);
  const { program, sample, reads } = rig;
  program.moveTo(100);
  program.demand = 1;
  await sample(200, 50);
  for (const cpuMs of [400, 600, 800, 1000]) {
    assert.deepEqual(await sample(200, 50), { cpuMs, queuedMs: 50, runnable: 1 });
    assert.deepEqual(reads, ['cpu.stat', 'schedstat', 'stat']);
  }
  assert.deepEqual([(await sample(10, 5, 'ended')).queuedMs, reads], [5, ['cpu.stat', 'schedstat']]);
  assert.deepEqual([(await sample(0, 0, 'ended')).cpuMs, reads], [1010, ['cpu.stat']]);
  assert.deepEqual([(await sample(10, 0, 'none')).cpuMs, reads], [1020, ['cpu.stat']]);
  assert.equal((await sample(10, 30)).queuedMs, 10, 'the wait is spread over three intervals');
});

for (const [title, priority, cpuMs, queuedMs] of [
  ['has run', { nice: 0, policy: 'normal' }, 50, 200],
  ['has hardly run at a low weight', { nice: 19, policy: 'normal' }, 2, 248],
  ['starves with the idle policy', IDLE, 0, 0],
] as const)
  test(`a sample finds another thread that ${title}`, async () => {
    using rig = controlled(7);
    await rig.control.setPriority(priority);
    await rig.sample(100, 0);
    rig.program.moveTo(5);
    rig.program.demand = 1;
    assert.deepEqual(await rig.sample(cpuMs, queuedMs), { cpuMs: 100 + cpuMs, queuedMs, runnable: 1 });
  });

for (const hasCgroups of [true, false]) {
  const mode = `${hasCgroups ? 'with' : 'without'} a cgroup`;

  test(`${mode}, a program with many threads computes only after it was woken, or while its CPU time grows`, async () => {
    using rig = controlled(128, hasCgroups);
    const { control, clock, poll, reads } = rig;
    await rig.sample(0, 0);
    assert.deepEqual([poll(4), control.isRunnable(clock.monotonicMs() - LAG_MS)], [false, true]);
    assert.deepEqual([poll(10, 10), poll(LAG_MS), poll(1), poll(4, 0.1)], [true, true, false, false]);
    assert.equal(reads.length, 2);
  });

  test(`${mode}, a poll first reads the thread that was runnable`, () => {
    using rig = controlled(7, hasCgroups);
    rig.program.moveTo(5);
    rig.program.demand = 1;
    assert.deepEqual([rig.poll(4), rig.poll(4), rig.reads], [true, true, ['stat']]);
    rig.program.demand = 0;
    assert.equal(rig.poll(4, 4), false);
  });
}

test('the threads of a sleeping cgroup are read again only when it has run or was woken', () => {
  using rig = controlled(7);
  const { program, control, clock, poll, reads } = rig;
  assert.deepEqual([poll(4), poll(4), reads], [false, false, ['stat', 'cpu.stat']]);
  program.demand = 1;
  program.moveTo(3);
  assert.equal(control.isRunnable(clock.monotonicMs()), true);
  program.moveTo(4);
  assert.equal(poll(4, 0.01), true);
});

function nodeOf(clock: FakeClock): NodePriority {
  const cgroups = { setDaemonPriority() {}, moveToBackground() {} };
  return new NodePriority(
    { launcher: IDLE_LAUNCHER, cgroups, isSandboxed: true, sharesCacheInTime: () => true },
    { clock },
  );
}

test('new work and the end of a pause wake a program', () => {
  using rig = controlled(128);
  const { priority } = nodeOf(rig.clock).add({ policy: {}, cpus: [0] }, { ...rig.program, owner: null });
  priority.begin('call');
  assert.equal(priority.isComputing(), true);
  rig.clock.advance(LAG_MS + 1);
  assert.equal(priority.isComputing(), false);
  for (const isPaused of [true, false]) priority.setPaused('share', isPaused);
  assert.equal(priority.isComputing(), true);
});

test('a lone process costs one reading a second, until another has work', async () => {
  using rig = controlled(1);
  const node = nodeOf(rig.clock);
  const begin = () =>
    node.add({ policy: {}, cpus: [0] }, { ...rig.add(1), owner: null }).priority.begin('call');
  const readsIn = async (ms: number) => {
    rig.reads.length = 0;
    await rig.clock.pass(ms);
    return rig.reads.length;
  };
  begin();
  assert.equal(await readsIn(2300), 3);
  begin();
  assert.equal(await readsIn(1000), 4);
});

test('domains share their readings of /proc/stat', async () => {
  using rig = controlled(1);
  const node = nodeOf(rig.clock);
  for (const cpu of [0, 1, 2])
    node.add({ policy: {}, cpus: [cpu] }, { ...rig.add(1), owner: null }).priority.begin('call');
  await rig.clock.pass(250);
  assert.deepEqual(rig.reads, ['/proc/stat', '/proc/stat']);
});
