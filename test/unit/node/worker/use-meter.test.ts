import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { test } from 'node:test';
import { LoopDelay } from '../../../../node/base/os/loop-delay.ts';
import { nodeMemoryReader } from '../../../../node/base/os/node-memory.ts';
import { sampleTree } from '../../../../node/worker/exec/resident/sample.ts';
import { LOADING, type ProcessEvent, transition } from '../../../../node/worker/handlers/process-state.ts';
import { type Metered, UseMeter } from '../../../../node/worker/handlers/use-meter.ts';
import { EVICTED, INSTANCE_STOPPED } from '../../../../node/worker/process/faults.ts';
import { scratch } from '../../../support/builders/directories.ts';
import { FakeClock } from '../../../support/fake-clock.ts';

const MIB = 1024 ** 2;

function metered(loopDelayMs = 0) {
  const loop = { delayMs: loopDelayMs };
  const meter = new UseMeter(() => loop.delayMs);
  const sample = { cpuMs: 40, queuedMs: 10, memoryBytes: MIB, isRunnable: false };
  const activity = { busyMs: 0, callMs: 0, calls: 0 };
  const priority = { pausedMs: 0 };
  const process = {
    launchedAtMs: 0,
    owner: {},
    resident: { priority, sample: () => ({ ...sample }) },
    get activity() {
      return { ...activity };
    },
  } as Metered;
  meter.add(process, 100);
  const work = (busyMs: number, calls: number, cpuMs: number, queuedMs = 0, isRead = true) => {
    Object.assign(activity, {
      busyMs: activity.busyMs + busyMs,
      callMs: activity.callMs + busyMs,
      calls: activity.calls + calls,
    });
    Object.assign(sample, { cpuMs: sample.cpuMs + cpuMs, queuedMs: sample.queuedMs + queuedMs });
    if (isRead) meter.sample();
    return meter.estimate.cpuShare;
  };
  return { meter, process, loop, sample, priority, work };
}

test('the usage meter counts a pause as a wait for a CPU', () => {
  const { priority, work } = metered();
  priority.pausedMs = 900;
  assert.equal(work(1000, 1, 100), 1);
});

test('the usage meter does not count run queue time as waiting, or load time as call time', () => {
  const { meter, work } = metered();
  assert.equal(work(1000, 1, 100, 400), 0.5);
  assert.deepEqual(meter.estimate, {
    cpuShare: 0.5,
    callMs: 1000,
    startMs: 100,
    startShare: 0.5,
    memoryBytes: MIB,
  });
  assert.deepEqual([meter.takeCpuMs(), meter.takeCpuMs()], [100, null]);
});

test('only calls that compute for microseconds are brief', () => {
  const isBrief = (calls: number) => {
    const { meter, work } = metered();
    work(100, calls, 20);
    return meter.estimate.isBrief;
  };
  assert.deepEqual([isBrief(500), isBrief(100), isBrief(0)], [true, undefined, undefined]);
});

test('the uncontended CPU share is the same however long calls wait for a CPU', () => {
  const shareOf = (cpuMs: number, queuedMs: number, sleptMs: number) => {
    const { meter, work } = metered();
    work(cpuMs + queuedMs + sleptMs, 10, cpuMs, queuedMs);
    return meter.uncontended.cpuShare;
  };
  assert.deepEqual([shareOf(200, 0, 600), shareOf(200, 3000, 600)], [0.25, 0.25]);
  assert.deepEqual([shareOf(200, 3000, 10), shareOf(5, 0, 5)], [1, null]);
});

test('a function that hardly computes is read for every eighth report, and one that computes for each', () => {
  const reportsUntilRead = (cpuMs: number): number => {
    const { meter, sample, work } = metered();
    work(400, 1, cpuMs);
    sample.memoryBytes = 2 * MIB;
    let reports = 0;
    for (; meter.estimate.memoryBytes === MIB; reports++) {
      work(400, 1, cpuMs, 0, false);
      assert.equal(Math.round(meter.takeCpuMs() ?? 0), reports === 0 ? 2 * cpuMs : cpuMs);
    }
    return reports;
  };
  assert.deepEqual([reportsUntilRead(1), reportsUntilRead(100)], [8, 1]);
});

test('a very short handler counts as CPU-bound, and a very short measurement gives no estimate', () => {
  assert.deepEqual([metered().work(1000, 2000, 100), metered().work(20, 0, 0)], [1, null]);
});

test("the usage meter does not count the daemon's event loop delay as the handler's waiting time", () => {
  assert.deepEqual([metered(10).work(1000, 50, 10), metered(1).work(1000, 50, 10)], [1, 0.01]);
  assert.equal(metered(10).work(1000, 1, 10), 0.01);
});

test('the event loop delay counts as it was during the work, even if the process is read much later', () => {
  const { meter, loop, work } = metered(10);
  work(200, 10, 2);
  for (let report = 0; report < 7; report++) {
    work(100, 5, 1, 0, false);
    meter.takeCpuMs();
  }
  loop.delayMs = 0;
  assert.equal(work(20, 1, 0.2), 1);
  assert.equal(work(10_000, 500, 100)?.toFixed(2), '0.01');
});

test('each part of the work is weighed with the event loop delay once', () => {
  const { meter, work } = metered(4);
  work(1000, 50, 10);
  work(1000, 50, 10, 0, false);
  meter.takeCpuMs();
  assert.equal(work(1000, 50, 10)?.toFixed(2), '0.01');
});

test('the count of reports until the next reading starts again at each reading', () => {
  const { meter, sample, work } = metered();
  work(400, 1, 1);
  const memories = Array.from({ length: 16 }, (_, report) => {
    sample.memoryBytes = (report + 2) * MIB;
    work(400, 1, 1, 0, false);
    meter.takeCpuMs();
    return Number(meter.estimate.memoryBytes) / MIB;
  });
  assert.deepEqual([...new Set(memories)], [1, 9, 17]);
});

test('the CPU time of direct calls excludes processes that serve durable runs', () => {
  const { meter, process, work } = metered();
  Object.assign(process, { owner: null });
  work(1000, 1, 100);
  assert.equal(meter.takeCpuMs(), 0);
});

test("many processes may be started at once for durable runs only if the handler's calls take long", () => {
  const runsOnTwoCpus = (callMs: number, concurrency = 1): number => {
    const { meter, work } = metered();
    work(1000, 1000 / callMs, 1);
    return Math.round(2 / meter.minRunCpus(2, concurrency));
  };
  assert.deepEqual(
    [runsOnTwoCpus(5), runsOnTwoCpus(5, 10), runsOnTwoCpus(100), runsOnTwoCpus(1000)],
    [3, 30, 21, 201],
  );
});

test('a call that one stall of the daemon could explain starts few processes, and is soon measured again', () => {
  const { meter, work } = metered(10);
  work(140, 1, 1);
  assert.equal(Math.round(2 / meter.minRunCpus(2, 1)), 3);
  work(100, 20, 5, 0, false);
  meter.takeCpuMs();
  assert.equal(meter.estimate.cpuShare, 1);

  const slow = metered(10);
  slow.work(1000, 1, 1);
  assert.equal(Math.round(2 / slow.meter.minRunCpus(2, 1)), 173);
});

test('the event loop delay weights stalls by their length, decays over time, and is measured only on demand', () => {
  const timers: (() => void)[] = [];
  let nowMs = 0;
  const delay = new LoopDelay({
    monotonicMs: () => nowMs,
    after: (_, task) => {
      timers.push(task);
      return () => undefined;
    },
  });
  const fire = (afterMs: number): void => {
    nowMs += afterMs;
    timers.pop()?.();
  };
  assert.equal(delay.readMs(), 0);
  fire(21);
  assert.equal(delay.readMs(), 0);
  nowMs += 221;
  const duringStall = delay.readMs();
  assert.ok(duringStall > 80 && duringStall < 100, `${duringStall}`);
  for (let probe = 0; probe < 300 && delay.readMs() >= 0; probe++) fire(20);
  assert.ok(delay.readMs() < 1);
  for (let probe = 0; probe < 60; probe++) fire(20);
  assert.equal(timers.length, 0);
});

test('a long stall does not end the measurement of the event loop delay', async () => {
  const clock = new FakeClock();
  const delay = new LoopDelay(clock);
  delay.readMs();
  await clock.block(1500);
  assert.ok(delay.readMs() > 500);
});

test('little work starts no probes of the event loop', () => {
  const clock = new FakeClock();
  const delay = new LoopDelay(clock);
  const meter = new UseMeter((keeps) => delay.readMs(keeps));
  const { process, work } = metered();
  meter.add(process, 0);
  delay.stop();
  const timers = [49, 50].map((busyMs) => {
    work(busyMs, 1, 1);
    meter.takeCpuMs();
    return clock.pending().length;
  });
  assert.deepEqual(timers, [0, 1]);
});

test('a punctual event loop is probed rarely, and often again after a late probe', async () => {
  const clock = new FakeClock();
  const delay = new LoopDelay(clock);
  for (let reads = 0; reads < 4; reads++) {
    delay.readMs();
    clock.advance(500);
  }
  assert.deepEqual(clock.pending(), [100]);
  await clock.block(105);
  assert.deepEqual(clock.pending(), [20]);
});

test('time that a process spends waiting for its first CPU slice is not counted as waiting for I/O', () => {
  const { sample, work } = metered();
  sample.isRunnable = true;
  assert.deepEqual([work(100, 0, 0), work(100, 0, 20, 180)], [null, 1]);
});

test('the usage estimate adapts when a function changes its behaviour', () => {
  const { work } = metered();
  for (let round = 0; round < 100; round++) work(1000, 10, 1000);
  for (let round = 0; round < 5; round++) work(1000, 1, 0);
  assert.ok(Number(work(1000, 1, 0)) < 0.1);
});

test('a usage sample covers the children of a process, and is null once the process has ended', async () => {
  const code =
    'import sys, time\nx = b"x" * 50_000_000\nwhile time.process_time() < 0.1: pass\nprint(flush=True)\nsys.stdin.read()';
  using child = spawn('sh', ['-c', 'python3 -c "$0"; exit', code], { stdio: ['pipe', 'pipe', 'inherit'] });
  await once(child.stdout, 'data');
  const { cpuMs = 0, memoryBytes = 0 } = sampleTree(child.pid ?? 0) ?? {};
  assert.ok(cpuMs >= 90 && memoryBytes > 50e6, `${cpuMs} ms, ${memoryBytes} bytes`);
  child.stdin.end();
  await once(child, 'exit');
  assert.equal(sampleTree(child.pid ?? 0), null);
});

test("the limit of a parent cgroup bounds the node's memory, and the cgroup's page cache counts as available", () => {
  for (const [membership, mount, limit, usage, prefix] of [
    ['0::/service/daemon', '', 'memory.max', 'memory.current', ''],
    ['4:memory:/service/daemon\n0::/', 'memory', 'memory.limit_in_bytes', 'memory.usage_in_bytes', 'total_'],
  ] as const) {
    using directory = scratch();
    for (const [name, text] of Object.entries({
      cgroup: membership,
      [`${mount}/service/daemon/${limit}`]: 'max',
      [`${mount}/service/${limit}`]: 100 * MIB,
      [`${mount}/service/${usage}`]: 90 * MIB,
      [`${mount}/service/memory.stat`]: `${prefix}inactive_file ${20 * MIB}\n${prefix}active_file ${5 * MIB}`,
    })) {
      mkdirSync(dirname(directory.at(name)), { recursive: true });
      writeFileSync(directory.at(name), `${text}\n`);
    }
    let nowMs = 0;
    const read = nodeMemoryReader({ membership: directory.at('cgroup'), root: directory.path }, () => nowMs);
    assert.deepEqual(read(), { totalBytes: 100 * MIB, availableBytes: 35 * MIB });
    for (const name of [limit, usage]) writeFileSync(directory.at(mount, 'service', name), `${80 * MIB}`);
    assert.deepEqual(read(), { totalBytes: 100 * MIB, availableBytes: 45 * MIB }, 'usage is always fresh');
    nowMs = 1000;
    assert.deepEqual(read(), { totalBytes: 80 * MIB, availableBytes: 25 * MIB });
  }
});

test('a process never returns to an earlier phase, and keeps the first reason for which it was killed', () => {
  const events: ProcessEvent[] = [
    { type: 'retire' },
    { type: 'ready', startupMs: 5 },
    { type: 'kill', fault: EVICTED },
    { type: 'kill', fault: INSTANCE_STOPPED },
    { type: 'retire' },
    { type: 'end', end: null, launchFailure: null },
    { type: 'kill', fault: null },
  ];
  let state = LOADING;
  const phases = events.map((event) => {
    state = transition(state, event);
    return state.phase;
  });
  assert.deepEqual(phases, ['retired', 'retired', 'killed', 'killed', 'killed', 'ended', 'ended']);
  assert.ok(state.fault === EVICTED && state.startupMs === 5);
});
