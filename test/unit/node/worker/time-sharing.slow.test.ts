/** Priorities and pauses of real processes beside a call with a target. */

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { type TestContext, test } from 'node:test';
import { readProcess } from '../../../../node/base/os/procfs.ts';
import { KernelControl } from '../../../../node/worker/isolation/priority/kernel-control.ts';
import { canRaisePriority } from '../../../../node/worker/isolation/priority/thread-priority.ts';
import { eventually } from '../../../support/eventually.ts';
import { IDLE_LAUNCHER } from '../../../support/launcher.ts';
import { residentBench } from './resident-bench.ts';

const SENSITIVE = { maxSlowdown: 1.1, sensitivity: 100 };
const isStopped = (pid: number) => /\) T /.test(readFileSync(`/proc/${pid}/stat`, 'latin1'));

/** Computes, also in a child with a session of its own. */
const NEIGHBOUR = `import os
parent = os.getpid()
if os.fork() == 0:
    os.setsid()
    print(parent, os.getpid(), "up", flush=True)
while True: pass`;

test('all processes of a run are stopped while a sensitive call computes, and continue afterwards', {
  skip: availableParallelism() < 2,
}, async () => {
  await using node = await residentBench({ isolation: { sharesCacheInTime: () => true } });
  await using victim = await node.open(await node.define('python', SENSITIVE));
  const alone = await victim.call('0');
  assert.ok(alone.type === 'value' && alone.cache?.timeShared === undefined);
  const runId = await node.bench.start(NEIGHBOUR, { command: '/usr/bin/python3', timeLimitMs: 600_000 });
  const pids = (await node.bench.written(runId, 'up')).split(' ', 2).map(Number);
  const areStopped = `all(") T " in open(f"/proc/{pid}/stat").read() for pid in [${pids}])`;
  await eventually('a call sees its neighbours stopped', async () => {
    const result = await victim.call(`any(${areStopped} for _ in range(500))`);
    return (
      result.type === 'value' && `${Buffer.from(result.value)} ${result.cache?.timeShared}` === 'true true'
    );
  });
  await eventually('the neighbours continue', () => !pids.some(isStopped));
});

test('the time limits of a call and of a run are extended by their pauses', {
  skip: availableParallelism() < 2,
}, async () => {
  await using node = await residentBench({ isolation: { sharesCacheInTime: () => true } });
  await using victim = await node.open(await node.define('python', SENSITIVE));
  const order = await node.define('python', { timeLimitMs: 1500 });
  await using neighbour = await node.open(order);
  await Promise.all([victim.value('0'), neighbour.value('0')]);
  const spin = 'any(iter(int, 1))';
  let isOver = false;
  const ended = Promise.all([
    neighbour.call(spin),
    node.run({ ...order, taskId: randomUUID(), runId: randomUUID(), parameters: JSON.stringify(spin) }),
  ]).finally(() => {
    isOver = true;
  });
  let pausedMs = 0;
  while (!isOver) {
    const result = await victim.call('sum(range(1_000_000))');
    if (result.type === 'value' && result.cache?.timeShared) pausedMs += result.durationMs;
    await victim.call('time.sleep(0.04)');
  }
  const [call, run] = await ended;
  assert.ok(call.type === 'error' && call.failure === 'timeout' && run.state === 'timed_out' && pausedMs > 0);
  for (const durationMs of [call.durationMs, (run.result?.executionTimeNs ?? 0) / 1e6])
    assert.ok(durationMs > 1500 + pausedMs / 3, `${durationMs} ms with pauses of ${pausedMs} ms`);
});

test('a function with a target gets a higher priority than one without', {
  skip: !canRaisePriority(),
}, async () => {
  await using node = await residentBench({});
  await using urgent = await node.open(await node.define('python', { maxSlowdown: 1.1 }));
  await using other = await node.open(await node.define('python'));
  await eventually('the nice values differ', async () => {
    const [high, low] = await Promise.all([urgent.value('os.nice(0)'), other.value('os.nice(0)')]);
    return Number(low) - Number(high) >= 20;
  });
});

test('a daemon that is killed leaves no paused program stopped, and signals none that has ended', async (t) => {
  const [paused, ended] = [0, 1].map(() => spawn('sleep', ['600'], { detached: true, stdio: 'ignore' }));
  t.after(() => [paused, ended].map((each) => each?.kill('SIGKILL')));
  const folder = new URL('../../../../node/worker/isolation/priority/', import.meta.url);
  const script = `import { KernelControl } from '${folder}kernel-control.ts';
import { ResumeGuard } from '${folder}resume-guard.ts';
const tools = { guard: new ResumeGuard(), launcher: null, clock: { monotonicMs: () => 0 } };
for (const pid of [${ended?.pid}, ${paused?.pid}]) new KernelControl({ pid, group: null }, tools).setPaused(true);
tools.guard.cover(${ended?.pid}, []);
console.log('paused');
process.stdin.resume();`;
  const daemon = spawn(process.execPath, ['--input-type=module', '-e', script]);
  t.after(() => daemon.kill('SIGKILL'));
  await once(daemon.stdout, 'data');
  const states = () => [paused, ended].map((each) => isStopped(each?.pid ?? 0)).join();
  await eventually('both are stopped', () => states() === 'true,true');
  daemon.kill('SIGKILL');
  await eventually('one continues', () => states() === 'false,true');
});

/** Starts a Python program, and waits until it has printed a number. */
async function controlled(t: TestContext, source: string) {
  const program = spawn('/usr/bin/python3', ['-uc', source], { detached: true });
  t.after(() => program.kill('SIGKILL'));
  const printed = Number(String(await once(program.stdout, 'data')));
  assert.ok(program.pid);
  const tools = { launcher: IDLE_LAUNCHER, isPrivileged: false, startNice: 0, hasCgroups: false };
  const control = new KernelControl(
    { pid: program.pid, group: null, owner: null },
    { ...tools, guard: null, clock: { monotonicMs: () => 0 } },
  );
  return { control, input: program.stdin, printed };
}

test('a program is runnable while it computes, and not while it waits', async (t) => {
  const { control, input } = await controlled(t, 'print(0)\ninput()\nwhile True: pass');
  await eventually('it waits', () => !control.isRunnable(0));
  input.write('\n');
  await eventually('it computes', () => control.isRunnable(0));
});

test('a child that left its process group as a pause began continues after the next sample', async (t) => {
  // The child's own signal stands for one that was sent to its old group during setsid(2).
  const source = `import os, signal
if os.fork() == 0:
    print(os.getpid())
    input()
    os.setsid()
    os.kill(os.getpid(), signal.SIGSTOP)
signal.pause()`;
  const { control, input, printed: child } = await controlled(t, source);
  t.after(() => process.kill(child, 'SIGKILL'));
  control.setPaused(true);
  control.setPaused(false);
  input.write('\n');
  await eventually('the child is stopped', () => isStopped(child));
  await control.sample('all');
  assert.equal(isStopped(child), false);
});

test("a shell's job is not stopped, because the shell would go on as if it had failed", async (t) => {
  const source = `import os, signal
if os.fork() == 0:
    os.setpgid(0, 0)
    print(os.getpid())
signal.pause()`;
  const { control, printed: job } = await controlled(t, source);
  t.after(() => process.kill(job, 'SIGKILL'));
  const kill = t.mock.method(process, 'kill');
  control.setPaused(true);
  assert.deepEqual(
    kill.mock.calls.map((call) => call.arguments),
    [[-(readProcess(job)?.parent ?? 0), 'SIGSTOP']],
  );
});
