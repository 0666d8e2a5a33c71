import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { PriorityPolicy, Work } from '../../../../../node/worker/isolation/priority/types.ts';
import { REPORT_WAIT_MS } from '../../../../../node/worker/observation/call-sizes.ts';
import { correctedPolicy } from '../../../../../node/worker/observation/correction.ts';
import { Observer, ROUND_MS, SAMPLE_MS } from '../../../../../node/worker/observation/observer.ts';
import { BUDGETS } from '../../../../../node/worker/observation/sample-budget.ts';
import { Series } from '../../../../../node/worker/observation/series.ts';
import { programKey, subjectOf } from '../../../../../node/worker/observation/subject.ts';
import type { SampleRequest, SampleResult } from '../../../../../node/worker/observation/types.ts';
import { attemptWorkload, instanceWorkload, workerWorkload } from '../../../../../node/worker/workload.ts';
import { NOTHING_KNOWN } from '../../../../../predictor/types.ts';
import type { Dispatch } from '../../../../../protocols/schema/attempt.ts';
import type { ReportedSample } from '../../../../../protocols/schema/observation.ts';
import { dispatchOf } from '../../../../support/builders/entities.ts';
import { MIB, sampleOf } from '../../../../support/builders/observation.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';

function setUp(costOf: ((pid: number) => number) | null = () => 5) {
  const clock = new FakeClock();
  const state = { isEnabled: true, wakes: 0, finishes: 0, costMs: 0 };
  const requests: SampleRequest[] = [];
  const reports: ReportedSample[] = [];
  const observer = new Observer({
    clock,
    random: { next: () => 0.5 },
    isEnabled: () => state.isEnabled,
    report: (sample) => void reports.push(sample),
    correct: (_, { peakBytes }) => ({ pressure: peakBytes / MIB }),
    countCacheUse: () => async (cpuMs) => ({ occupancyBytes: 1, bytesPerSecond: cpuMs }),
    sampler: {
      // Without `costOf`, a sample stays open until it is finished, and then has no result.
      start(request) {
        requests.push(request);
        const { promise, resolve } = Promise.withResolvers<SampleResult>();
        state.costMs += costOf?.(request.pid) ?? 0;
        if (costOf) resolve({ sample: sampleOf(1), cpuMs: 64, costMs: costOf(request.pid) });
        const finish = () => {
          state.finishes++;
          resolve({ sample: null, cpuMs: 0, costMs: 1 });
        };
        return { result: promise, wake: () => void state.wakes++, finish };
      },
    },
  });
  const launch = (pid: number, work: Work | null = 'call', isOneRun = false) => {
    const followed: PriorityPolicy[] = [];
    const priority = { work, busyCpus: 1, follow: (policy: PriorityPolicy) => void followed.push(policy) };
    return { ...observer.watch({ root: () => pid, priority, isOneRun }), priority, followed };
  };
  const pass = async (ms: number) => {
    for (let left = ms; left > 0; left -= ROUND_MS) {
      clock.advance(Math.min(left, ROUND_MS));
      await settled();
    }
  };
  const count = (pid: number) => requests.filter((each) => each.pid === pid).length;
  return { observer, state, requests, reports, launch, pass, count };
}

const site = (changes: Partial<Dispatch> = {}) =>
  instanceWorkload(dispatchOf({ taskId: 'f', command: 'python3', ...changes }));
const ofTenant = (name: string, taskId = name) => site({ taskId, tenant: { name, weights: [1] } });

test('a new version or input size is sampled often, and a steady one seldom', async () => {
  const { launch, pass, requests, reports } = setUp();
  const process = launch(1);
  process.noteWork(site(), 100);
  await pass(4000);
  assert.equal(reports.length, 8);
  assert.deepEqual(requests.slice(0, 2), [
    { pid: 1, delayMs: 0, expectedBytes: 0, wasSampled: false },
    { pid: 1, delayMs: 0, expectedBytes: MIB, wasSampled: true },
  ]);
  const sample = sampleOf(1, { counted: { occupancyBytes: 1, bytesPerSecond: 64 } });
  assert.deepEqual(reports[0], { taskId: 'f', program: programKey('python3'), inputSize: 100, sample });
  await pass(30_000);
  reports.length = 0;
  process.noteWork(site(), 120);
  await pass(14_000);
  assert.deepEqual(
    reports.splice(0).map(({ inputSize }) => inputSize),
    [120, 120],
  );
  process.noteWork(site(), 1000);
  await pass(4000);
  assert.equal(reports.length, 8);
  assert.deepEqual(process.followed, []);
});

test('a function that costs less than its samples is sampled rarely, unless it has a target', async () => {
  const samplesOf = async (costMs: number, changes: Partial<Dispatch> = {}) => {
    // Each sample covers 64 ms of work.
    const { observer, requests, launch, pass } = setUp(() => costMs);
    launch(1).noteWork(site(changes));
    await pass(300_000);
    const before = requests.length;
    await pass(600_000);
    observer.stop();
    return requests.length - before;
  };
  assert.ok((await samplesOf(65)) <= 3);
  assert.ok((await samplesOf(63)) > 15);
  assert.ok((await samplesOf(65, { maxSlowdown: 1.1 })) > 15);
});

test('a surprising sample, or a busier process, brings the next sample forward', () => {
  const series = new Series();
  const add = (mib: number) => series.add(sampleOf(mib), { nowMs: 0, busyCpus: 0.1, draw: 0.5 });
  for (let count = 0; count < 20; count++) add(1);
  assert.deepEqual(
    [series.isLearning, series.isDue(6900, 0.4), series.isDue(7000, 0), series.isDue(0, 0.5)],
    [false, false, true, true],
  );
  add(50);
  assert.deepEqual([series.isLearning, series.isDue(300, 0), series.isDue(400, 0)], [true, false, true]);
});

test('nothing is sampled while observing is off, in a benchmark, after the exit, or after stop', async () => {
  const { observer, state, launch, pass, requests } = setUp();
  launch(1).noteWork(
    attemptWorkload(dispatchOf({ measure: { profiler: 'wallclock' } as Dispatch['measure'] })),
  );
  const ended = launch(2);
  ended.end();
  ended.noteWork(site());
  await pass(1000);
  state.isEnabled = false;
  launch(3).noteWork(site());
  await pass(1000);
  assert.equal(requests.length, 0);
  state.isEnabled = true;
  await pass(ROUND_MS);
  observer.stop();
  await pass(5000);
  assert.deepEqual(
    requests.map(({ pid }) => pid),
    [3],
  );
});

test('the sample of an idle process waits for its next calls, of which few wake the sampler', async () => {
  const { state, launch, pass, requests } = setUp(null);
  const process = launch(1, null);
  const workload = site();
  process.noteWork(workload);
  await pass(20_000);
  assert.deepEqual([requests.length, state.finishes], [1, 0]);
  for (let ms = 0; ms < SAMPLE_MS.learning - 2; ms += 2) {
    process.noteWork(workload);
    await pass(2);
  }
  assert.ok(state.wakes > 5 && state.wakes < 20 && state.finishes === 0);
  await pass(5000);
  assert.deepEqual([requests.length, state.finishes], [1, 1]);
});

test('runs that are shorter than a round are sampled too', async () => {
  const { launch, pass, requests, reports } = setUp(null);
  for (const pid of [1, 2]) {
    const run = launch(pid, 'best-effort', true);
    run.noteWork(attemptWorkload(dispatchOf({ inputSize: 9 })));
    await pass(6);
    run.end({ userNs: 2e6, systemNs: 1e6, minorFaults: 256, peakMemoryBytes: 0 });
    await pass(1000);
  }
  assert.deepEqual(requests, [{ pid: 2, delayMs: 3, expectedBytes: 0, wasSampled: false }]);
  assert.deepEqual(
    reports.map(({ inputSize, sample }) => [inputSize, sample.readings]),
    [[9, [{ cpuMs: 3, bytes: MIB }]]],
  );
});

test('a worker is a program of its own, and a one-off command is only corrected on its node', async () => {
  const { launch, pass, reports } = setUp();
  launch(1).noteWork(workerWorkload(dispatchOf({}), {}, 'mail'));
  const command = launch(2, 'reserved');
  command.noteWork(attemptWorkload(dispatchOf({ argv: ['migrate'] })));
  await pass(3000);
  assert.deepEqual([...new Set(reports.map(({ program }) => program))], [programKey('', 'mail')]);
  assert.notEqual(programKey('', 'mail'), programKey('mail'));
  assert.deepEqual(command.followed[0], { pressure: 1 });
});

test('samples stay within their budget, and many functions delay neither a target nor another tenant', async () => {
  const { state, launch, pass, count } = setUp(() => 10);
  for (let pid = 100; pid < 400; pid++) launch(pid).noteWork(ofTenant(`many.${pid}`));
  await pass(150_000);
  state.costMs = 0;
  await pass(100_000);
  assert.ok(
    Math.abs(state.costMs - (BUDGETS.learning.cpuShare + BUDGETS.routine.cpuShare) * 100_000) <= 20,
    `${state.costMs}`,
  );
  assert.deepEqual([count(100), count(110), count(399)], [3, 3, 0]);
  launch(1).noteWork(site({ tenant: { name: 'many', weights: [1] }, maxSlowdown: 1.1 }));
  launch(2).noteWork(ofTenant('other'));
  await pass(4250);
  assert.equal(count(1), 8);
  await pass(40_000);
  assert.ok(count(2) >= 3);
});

test("many targets of one tenant do not use up another tenant's samples", async () => {
  const { launch, pass, count } = setUp(() => 10);
  for (let pid = 100; pid < 400; pid++) launch(pid).noteWork(site({ taskId: `t${pid}`, maxSlowdown: 1.1 }));
  await pass(150_000);
  launch(2).noteWork(ofTenant('other'));
  await pass(60_000);
  assert.ok(count(2) >= 8, `${count(2)}`);
});

test('a huge process delays only the samples of its own tenant', async () => {
  const { launch, pass, count } = setUp((pid) => (pid === 1 ? 20_000 : 5));
  launch(1).noteWork(ofTenant('huge'));
  launch(2).noteWork(ofTenant('small'));
  await pass(4250);
  assert.deepEqual([count(1), count(2)], [2, 8]);
});

test("a run's pressure is filled in, or raised if its samples refute it", () => {
  const heavy = { curve: NOTHING_KNOWN, traffic: { low: [2e9], median: [3e9], high: [4e9] } };
  const corrected = { pressure: 1, bandwidthBytesPerSecond: 3e9 };
  assert.deepEqual(correctedPolicy({}, {}, heavy), corrected);
  assert.deepEqual(correctedPolicy({ pressure: 0 }, {}, heavy), corrected);
  assert.deepEqual(correctedPolicy({ pressure: 0.4 }, {}, heavy), { pressure: 0.4 });
  assert.deepEqual(correctedPolicy({}, { isPartial: true }, heavy), {});
  assert.equal(correctedPolicy({}, { hasUnseen: true }, heavy).pressure, undefined);
});

test('of two new functions, the busy one is sampled first', async () => {
  const { launch, pass, requests } = setUp();
  launch(1, null).noteWork(site());
  launch(2).noteWork(site({ taskId: 'g' }));
  await pass(ROUND_MS);
  assert.equal(requests[0]?.pid, 2);
});

test("a tenant's many new functions do not stop the samples of its settled one", async () => {
  const { launch, pass, count } = setUp(() => 20);
  launch(1).noteWork(site());
  await pass(10_000);
  for (let pid = 100; pid < 200; pid++) launch(pid).noteWork(site({ taskId: `t${pid}`, maxSlowdown: 1.1 }));
  await pass(80_000);
  const before = count(1);
  await pass(60_000);
  assert.ok(count(1) >= before + 6);
});

test("a run shares its function's program, but a one-off command does not", () => {
  const programOf = (changes: Partial<Dispatch>) =>
    subjectOf(attemptWorkload(dispatchOf({ runId: 'r', command: 'python3', ...changes })), 0).program;
  assert.deepEqual([programOf({}), programOf({ argv: ['migrate'] })], [programKey('python3'), 'r']);
});

test('a sample without a result is not reported', async () => {
  const { state, launch, pass, reports } = setUp(null);
  launch(1).noteWork(site());
  await pass(2 * SAMPLE_MS.learning);
  assert.deepEqual([state.finishes, reports], [1, []]);
});

test('the tenant that has spent less is sampled first', async () => {
  const { launch, pass, requests } = setUp();
  for (const pid of [1, 2]) launch(pid).noteWork(ofTenant('a', `t${pid}`));
  launch(3).noteWork(ofTenant('b'));
  await pass(2 * ROUND_MS);
  assert.equal(requests[1]?.pid, 3);
});

test('a rare large call gets a sample of its own, and a sample counts for the largest call in it', async () => {
  const { launch, pass, reports, state } = setUp();
  const process = launch(1);
  const call = (...sizes: number[]) => {
    for (const size of sizes) process.noteWork(site(), size);
  };
  const reported = () => new Set(reports.splice(0).map(({ inputSize }) => inputSize));
  call(1000, 10);
  await pass(1000);
  assert.deepEqual(reported(), new Set([10]));
  call(1000, 5000, 10);
  await settled();
  assert.deepEqual(reported(), new Set([5000]));
  assert.equal(state.finishes, 0, 'another size ends no sample');
});

test("the sample of a lent process counts for the size in the gateway's next report", async () => {
  for (const [before, after] of [
    [10, 1000],
    [1000, 10],
    [10, undefined],
  ]) {
    const { launch, pass, reports } = setUp();
    const process = launch(1);
    process.noteWork(site(), before, true);
    await pass(ROUND_MS);
    process.noteWork(site(), after, true);
    await pass(after === undefined ? REPORT_WAIT_MS : 1);
    assert.equal(reports[0]?.inputSize, after ?? before);
  }
});
