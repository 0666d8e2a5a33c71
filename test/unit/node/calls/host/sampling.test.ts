import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CallSampler } from '../../../../../node/calls/host/sampling/call-sampler.ts';
import { type Observation, splitHandlerTime } from '../../../../../node/calls/host/sampling/handler-time.ts';
import { Measurement } from '../../../../../node/calls/host/sampling/measurement.ts';
import { threadTimes } from '../../../../support/builders/thread-times.ts';

/** Draws calls after the given gaps, and returns the weights: 0 for a call that is not sampled. */
function draws(calls: number, gapMs: (at: number) => number, taskOf = (_at: number) => 'f', threads = 1) {
  let nowMs = 0;
  const sampler = new CallSampler({ monotonicMs: () => nowMs });
  return Array.from({ length: calls }, (_, at) => {
    nowMs += gapMs(at);
    sampler.noteCost(taskOf(at), threads);
    return sampler.draw(taskOf(at)) ?? 0;
  });
}
const sum = (weights: number[]) => weights.reduce((a, b) => a + b);
const count = (weights: number[]) => weights.filter(Boolean).length;
const near = (actual: number, expected: number) =>
  assert.ok(Math.abs(actual / expected - 1) < 0.15, `${actual} is not about ${expected}`);

test('weights stand for all calls, and the first call after a pause for no more than its share', () => {
  const weights = draws(20_000, (at) => (at % 10 === 0 ? 1000 : 1));
  near(sum(weights), 20_000);
  near(sum(weights.filter((_, at) => at % 10 === 0)), 2000);
});

test('the first calls are all sampled, later one in twelve, and at most three a second', () => {
  const slow = draws(2400, () => 250);
  assert.deepEqual(slow.slice(0, 16), Array(16).fill(1));
  near(count(slow.slice(1200)), 100);
  near(count(draws(20_000, () => 2).slice(10_000)), 60);
});

test('many functions and many threads share one budget, and a busy function leaves samples to a quiet one', () => {
  near(
    count(
      draws(
        20_000,
        () => 4,
        (at) => `f${at % 400}`,
      ).slice(10_000),
    ),
    8 * 40,
  );
  near(count(draws(20_000, () => 10, undefined, 11).slice(10_000)), 100);
  const mixed = draws(
    10_000,
    () => 1,
    (at) => (at % 1000 === 0 ? 'quiet' : 'busy'),
  );
  assert.equal(count(mixed.filter((_, at) => at % 1000 === 0)), 10);
});

test('threads count as unseen after a child, a truncated reading, or CPU time that no live thread has', () => {
  const sampler = new CallSampler({ monotonicMs: () => 0 });
  const at = (endedCpuMs: number, rest = {}) => threadTimes([[1, 0]], { endedCpuMs, ...rest });
  const unseen = (after = at(521)) => sampler.hasUnseen(1, at(500), after);
  assert.deepEqual(
    [at(520), at(500, { childFaults: 1 }), at(500, { isComplete: false }), at(500), at(521)].map(unseen),
    [false, true, true, false, true],
  );
  assert.equal(unseen(threadTimes(Array(2).fill([1, 0]))), false, 'the new thread was read');
  assert.equal(Array.from({ length: 99 }, () => unseen()).indexOf(false), 62);
});

const one = (cpuMs: number, queuedMs: number, rest = {}) =>
  threadTimes([[cpuMs, queuedMs]], { sleeps: 2, ...rest });
const many = (threads: number, cpuMs: number, queuedMs: number) =>
  threadTimes(Array(threads).fill([cpuMs, queuedMs]));
/** Computing, waiting for a CPU, own waiting, unknown, and the most waiting for a CPU, of 100 ms. */
const CASES: [string, Partial<Observation>, number[]][] = [
  ['one thread', { before: one(5, 7, { sleeps: 0 }), after: one(25, 37) }, [20, 30, 50, 0, 30]],
  ['a pause', { after: one(20, 5), pausedMs: 40 }, [20, 45, 35, 0, 45]],
  ['a response that the node read late', { after: one(20, 0, { sleeps: 1 }) }, [20, 0, 0, 0, 0]],
  ['a thread that still runs', { after: one(97, 0, { sleeps: 0, isAsleep: false }) }, [100, 0, 0, 0, 0]],
  ['a wait from before the call', { after: one(20, 500) }, [20, 80, 0, 0, 80]],
  [
    'a helper thread',
    {
      after: threadTimes([
        [2, 10],
        [20, 5],
      ]),
    },
    [22, 15, 63, 0, 15],
  ],
  ['more threads than CPUs', { after: many(8, 25, 75) }, [100, 0, 0, 0, 0]],
  ['those beside a neighbour', { after: many(8, 10, 90) }, [40, 60, 0, 0, 60]],
  ['threads in parallel or in turn', { after: many(2, 20, 1) }, [20, 1, 58, 21, 2]],
  ['overlapping calls', { after: many(2, 20, 10), calls: 4 }, [10, 5, 85, 0, 20]],
  ['an ended thread', { after: one(1, 2, { endedCpuMs: 30 }), hasUnseen: true }, [31, 2, 0, 67, 79]],
  [
    'too many threads',
    { before: one(0, 0, { isComplete: false }), after: many(9, 5, 0), hasUnseen: true },
    [5, 0, 0, 95, 95],
  ],
];

for (const [name, observed, expected] of CASES)
  test(`time in the handler with ${name}`, () => {
    const before = threadTimes([]);
    const usual = {
      durationMs: 100,
      pausedMs: 0,
      before,
      after: before,
      hasUnseen: false,
      calls: 1,
      cpus: 2,
    };
    const time = splitHandlerTime({ ...usual, ...observed });
    assert.deepEqual(
      [time.computeMs, time.cpuWaitMs, time.ownWaitMs, time.unknownMs, time.mostCpuWaitMs],
      expected,
    );
  });

test('a stream is measured until its head, without the readings, and a lost process is unknown', () => {
  function measure(bodyMs: number, readings = [threadTimes([]), one(4, 0), one(6, 0)]) {
    let nowMs = 50;
    const clock = { monotonicMs: () => nowMs };
    const read = () => {
      nowMs += 1;
      const threads = readings.shift();
      const sample = threads ? { cpuMs: 0, queuedMs: 0, memoryBytes: 0, isRunnable: false, threads } : null;
      return { sample, callMs: 0, otherCalls: 0, pausedMs: 9 - readings.length };
    };
    const process = { taskId: 'f', pid: 1, cpus: 1, concurrency: 1, weight: 1 };
    const measurement = new Measurement(process, { read, clock, sampler: new CallSampler(clock) });
    nowMs += 10;
    measurement.noteHead();
    nowMs += bodyMs;
    measurement.stop();
    const timing = measurement.timing(11 + bodyMs);
    return [timing.computeMs, timing.cpuWaitMs, timing.ownWaitMs, timing.unknownMs, timing.overheadMs];
  }
  assert.deepEqual(measure(5000), [4, 1, 5, 0, 2]);
  assert.deepEqual(measure(0), [6, 1, 3, 0, 2]);
  assert.deepEqual(measure(0, [one(0, 0)]), [0, 0, 0, 10, 2]);
});
