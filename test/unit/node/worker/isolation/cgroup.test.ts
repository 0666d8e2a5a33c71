/** Tests cgroups in two ways: the written settings on plain files, and real cgroups with the available controllers. */

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { accessSync, constants, mkdirSync, readdirSync, readFileSync, rmdirSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { systemClock } from '../../../../../node/base/os/adapters.ts';
import { findOwnCgroup } from '../../../../../node/base/os/own-cgroup.ts';
import { CgroupTree } from '../../../../../node/worker/isolation/cgroup-tree.ts';
import { KernelControl } from '../../../../../node/worker/isolation/priority/kernel-control.ts';
import { RunCgroup } from '../../../../../node/worker/isolation/run-cgroup.ts';
import { UNLIMITED } from '../../../../../node/worker/isolation/types.ts';
import { directoryWith } from '../../../../support/builders/directories.ts';
import { eventually } from '../../../../support/eventually.ts';
import { IDLE_LAUNCHER } from '../../../../support/launcher.ts';

const tag = () => `test${randomBytes(4).toString('hex')}`;

describe('cgroup limits', () => {
  test('cgroup limits are written for the available controllers', async (t) => {
    const directory = directoryWith(t);
    await writeFile(join(directory, 'cgroup.controllers'), 'cpu io memory pids\n');
    await writeFile(join(directory, 'cgroup.subtree_control'), 'memory\n');
    const opened = await CgroupTree.open({ tag: 'x', own: directory }, systemClock);
    assert.ok(opened.ok);
    assert.equal(opened.value.limits, true);
    const read = (name: string) => readFileSync(join(directory, name), 'utf8');
    assert.equal(read('cgroup.subtree_control'), '+pids +cpu +io');
    assert.equal(read('fsched-x.runs/cgroup.subtree_control'), '+memory +pids +cpu +io');
    for (const pid of [41, 42]) {
      opened.value.moveToBackground(pid);
      assert.equal(read('fsched-x.runs/background/cgroup.procs'), `${pid}`);
      assert.equal(read('fsched-x.runs/background/cpu.idle'), '1');
    }
    const group = opened.value.create('r-1', { ...UNLIMITED, memoryBytes: 1e9, processes: 7, cpus: 1.5 });
    const written = readdirSync(join(directory, 'fsched-x.runs/r-1')).map((name) => [
      name,
      read(`fsched-x.runs/r-1/${name}`),
    ]);
    assert.deepEqual(Object.fromEntries(written), {
      'cpu.max': '150000 100000',
      'memory.max': '1000000000',
      'memory.oom.group': '1',
      'memory.swap.max': '0',
      'pids.max': '7',
    });
    assert.equal(group.wasOutOfMemory(), false);
    const events = join(directory, 'fsched-x.runs/r-1/memory.events');
    await writeFile(events, 'low 0\noom 1\noom_kill 0\n');
    assert.equal(group.wasOutOfMemory(), false);
    await writeFile(events, 'low 0\noom 3\noom_kill 2\n');
    assert.equal(group.wasOutOfMemory(), true);
    assert.equal(group.readWrittenBytes(), 0);
    // With the device mapper, two stacked devices report the same writes.
    const devices = '254:0 rbytes=1 wbytes=4096 rios=1 wios=1\n253:1 rbytes=1 wbytes=8192 rios=1 wios=1\n';
    await writeFile(join(directory, 'fsched-x.runs/r-1/io.stat'), devices);
    assert.equal(group.readWrittenBytes(), 8192);
  });

  test("cgroup settings include the CPU priority, within the kernel's range of weights", async (t) => {
    const directory = directoryWith(t);
    const group = new RunCgroup(directory, systemClock);
    for (const [nice, policy, expected] of [
      [19, 'idle', ['1', '1']],
      [0, 'normal', ['0', '100']],
      [-20, 'urgent', ['0', '8674']],
    ] as const) {
      group.setPriority({ nice, policy });
      assert.deepEqual(
        ['cpu.idle', 'cpu.weight'].map((file) => readFileSync(join(directory, file), 'utf8')),
        expected,
      );
    }
  });

  test('cgroup limits require the memory and pids controllers', async (t) => {
    const directory = directoryWith(t);
    await writeFile(join(directory, 'cgroup.controllers'), 'cpu pids\n');
    const opened = await CgroupTree.open({ tag: 'x', own: directory }, systemClock);
    assert.ok(!opened.ok && opened.error.includes(directory));
    assert.match(opened.error, /no memory controller:.*Delegate=yes/);
  });
});

const OWN = findOwnCgroup();
const REFUSAL = refusal();

/** Why this process cannot create cgroups, or false if it can. */
function refusal(): string | false {
  if (OWN === null) return 'there is no cgroup v2';
  try {
    accessSync(OWN, constants.W_OK);
    const probe = join(OWN, `fsched-${tag()}`);
    mkdirSync(probe);
    rmdirSync(probe);
    return false;
  } catch {
    return `${OWN} is not delegated to this user`;
  }
}

describe('a real cgroup', { skip: REFUSAL }, () => {
  test('a real cgroup kills all its processes, even detached ones, and can then be removed', async () => {
    const directory = join(OWN ?? '', `fsched-${tag()}`);
    mkdirSync(directory);
    const group = new RunCgroup(directory, systemClock);
    const source =
      'read go; for i in 1 2 3 4 5; do setsid env -i sh -c "cd /; sleep 1000" & done; echo up; wait';
    const child = spawn('sh', ['-c', source], { stdio: ['pipe', 'pipe', 'ignore'] });
    group.enter(child.pid as number);
    child.stdin.end('go\n');
    await once(child.stdout, 'data');
    assert.ok(readFileSync(join(directory, 'cgroup.procs'), 'utf8').trim().split('\n').length >= 6);
    const exited = once(child, 'exit');
    assert.equal(await group.kill(), true);
    assert.deepEqual(await exited, [null, 'SIGKILL']);
    assert.equal(await group.remove(), true);
    assert.equal(await group.kill(), true, 'killing a removed cgroup succeeds');
  });

  test('a real cgroup shows whether a program with many threads computes, and its CPU time', async (t) => {
    const directory = join(OWN ?? '', `fsched-${tag()}`);
    mkdirSync(directory);
    const group = new RunCgroup(directory, systemClock);
    t.after(() => group.kill().then(() => group.remove()));
    const source = `import threading, time
for _ in range(120): threading.Thread(target=time.sleep, args=(600,)).start()
input("up")
threading.Thread(target=exec, args=("while True: pass",)).start()`;
    const child = spawn('python3', ['-uc', source]);
    const pid = child.pid as number;
    group.enter(pid);
    await once(child.stdout, 'data');
    const tools = { launcher: IDLE_LAUNCHER, isPrivileged: false, startNice: 0, hasCgroups: true };
    const control = new KernelControl(
      { pid, group, owner: null },
      { ...tools, guard: null, clock: systemClock },
    );
    await eventually('it waits', () => !control.isRunnable(0));
    child.stdin.write('\n');
    await eventually('one thread computes', async () => {
      const { cpuMs, runnable } = await control.sample('all');
      return cpuMs > 100 && runnable === 1 && control.isRunnable(0);
    });
  });

  test('a cgroup left by a previous daemon process is emptied and removed at the next startup', async () => {
    const name = tag();
    const open = () => CgroupTree.open({ tag: name, required: [], own: OWN ?? '' }, systemClock);
    const first = await open();
    assert.ok(first.ok, first.ok ? '' : first.error);
    const child = spawn('sleep', ['1000'], { stdio: 'ignore' });
    first.value.create('left-1', UNLIMITED).enter(child.pid as number);
    const exited = once(child, 'exit');
    const second = await open();
    assert.ok(second.ok);
    assert.deepEqual(await exited, [null, 'SIGKILL']);
    assert.deepEqual(
      readdirSync(join(OWN ?? '', `fsched-${name}.runs`), { withFileTypes: true }).filter((entry) =>
        entry.isDirectory(),
      ),
      [],
    );
    await second.value.close();
    assert.equal(readdirSync(OWN ?? '').includes(`fsched-${name}.runs`), false);
  });
});
