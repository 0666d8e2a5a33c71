/** Differences between the emulated kernel versions. The recorded transcripts cover further differences. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { refusal } from '../../../external/resctrl/fixture.ts';
import { emulate, SimulatedProcesses } from '../../../external/resctrl/simulated-machine.ts';
import { KERNEL_BEHAVIOURS, type KernelVersion } from '../../../support/resctrl/kernel-versions.ts';
import { Rig, take } from './partitions-rig.ts';

const open = (kernel: KernelVersion, processes = new SimulatedProcesses()) =>
  emulate(
    {
      machine: {
        kernel: KERNEL_BEHAVIOURS[kernel],
        domains: [{ id: 0, cpus: [0, 1] }],
        ways: 12,
        wayBytes: 1024 ** 2,
      },
    },
    { processes },
  );

test('kernel versions differ in mask padding, error reporting and support for thread lists', async () => {
  const told: unknown[] = [];
  for (const kernel of ['6.1', '6.12', '7.3'] as const) {
    const processes = new SimulatedProcesses();
    const fs = open(kernel, processes);
    await fs.mkdir('a');
    await fs.write('a/schemata', 'L3:0=f\n');
    const list = await refusal(fs.write('a/tasks', `${processes.fork()},${processes.fork()}\n`));
    const unended = await refusal(fs.write('a/schemata', 'L3:0=f'));
    told.push([
      (await fs.read('a/schemata')).trim(),
      list?.code ?? 'ok',
      unended?.lastCmdStatus ?? null,
      (await refusal(fs.mkdir('info/x')))?.code,
    ]);
  }
  assert.deepEqual(told, [
    ['L3:0=00f', 'EINVAL', null, 'EPERM'],
    ['L3:0=00f', 'ok', null, 'EPERM'],
    ['L3:0=f', 'ok', 'schemata: Invalid input', 'ENODEV'],
  ]);
});

test('newer kernels can rename a monitor group, and move it with its threads to another control group', async () => {
  const processes = new SimulatedProcesses();
  const fs = open('6.12', processes);
  for (const path of ['a', 'b', 'a/mon_groups/m']) await fs.mkdir(path);
  const pid = processes.fork();
  await fs.write('a/tasks', `${pid}\n`);
  await fs.write('a/mon_groups/m/tasks', `${pid}\n`);
  await fs.rename('a/mon_groups/m', 'b/mon_groups/n');
  assert.equal(await fs.read('a/tasks'), '');
  assert.equal(await fs.read('b/tasks'), `${pid}\n`);
  assert.deepEqual(await fs.list('b/mon_groups'), ['n']);
  assert.match((await refusal(fs.rename('b/mon_groups/n', 'c')))?.lastCmdStatus ?? '', /^Destination/);
  assert.equal((await refusal(open('6.1').rename('tasks', 'b')))?.code, 'EPERM');
});

test('partitions are enforced on newer kernels', async () => {
  for (const kernel of ['6.12', '7.3'] as const) {
    await using rig = new Rig({ machine: { kernel: KERNEL_BEHAVIOURS[kernel] } });
    const node = await rig.node();
    const lease = await take(rig, node, { ways: 3 });
    await node.enter(lease, rig.processes.fork());
    await node.maintain();
    assert.deepEqual([lease.recorded.enforcement, await rig.mask(lease.group ?? '')], ['enforced', 0x7]);
  }
});
