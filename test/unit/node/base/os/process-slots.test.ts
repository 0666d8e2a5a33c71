import assert from 'node:assert/strict';
import { test } from 'node:test';
import { openProcessSlots } from '../../../../../node/base/os/process-slots.ts';
import { scratch } from '../../../../support/builders/directories.ts';

function freeSlots(resident: number, changes: Record<string, string>): number {
  using root = scratch({
    'proc/self/limits': 'Max open files            524288               524288               files\n',
    'proc/self/cgroup': '0::/system.slice/fsched.service\n',
    'proc/sys/kernel/pid_max': '4194304\n',
    'proc/sys/kernel/threads-max': '4194304\n',
    'proc/loadavg': '0.10 0.20 0.30 2/200 4242\n',
    'cgroup/system.slice/fsched.service/pids.max': 'max\n',
    ...changes,
  });
  return openProcessSlots(root.at('proc'), root.at('cgroup'))(resident);
}

test('process slots are bounded by descriptors, by process ids and by every enclosing cgroup', () => {
  assert.equal(freeSlots(38, {}), 104_000);
  assert.equal(freeSlots(2, { 'proc/self/limits': 'Max open files 1024 1024 files\n' }), 100);
  assert.equal(freeSlots(2, { 'proc/sys/kernel/pid_max': '2000\n' }), 100);
  const slice = (used: string) => ({
    'cgroup/system.slice/pids.max': '1000\n',
    'cgroup/system.slice/pids.current': used,
  });
  assert.deepEqual([freeSlots(2, slice('100\n')), freeSlots(2, slice('950\n'))], [50, 0]);
});
