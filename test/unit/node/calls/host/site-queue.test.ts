/** The queue of a site, with fake processes, loans and scaler. */

import assert from 'node:assert/strict';
import { mock, test } from 'node:test';
import { RestartPolicy } from '../../../../../node/calls/host/restart-policy.ts';
import { SiteQueue } from '../../../../../node/calls/host/site-queue.ts';
import { NO_BUDGET } from '../../../../../node/calls/host/types.ts';
import { MAX_QUEUED_CALLS } from '../../../../../node/calls/queue/call-queue.ts';
import { NO_MEMORY } from '../../../../../node/worker/handlers/admission.ts';
import { type CallResult, NO_INSTANCE, notStarted } from '../../../../../protocols/schema/invocation.ts';
import { A_CALL, A_FAULT } from '../../../../support/builders/calls.ts';
import { UnlaunchedProcess } from '../../../../support/builders/calls-host.ts';
import { anInstance } from '../../../../support/builders/workloads.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';

const PROCESS = new UnlaunchedProcess();

function setUp({
  ready = 0,
  loading = 0,
  free = null as UnlaunchedProcess | null,
  isShortOfMemory = false,
  lent = 0,
  restarts = new RestartPolicy(),
  isEjected = false,
} = {}) {
  const clock = new FakeClock();
  const ends: ((result: CallResult) => void)[] = [];
  const runner = {
    get executing() {
      return ends.length;
    },
    run: () => new Promise<CallResult>((resolve) => ends.push(resolve)),
  };
  const processes = {
    all: Array.from({ length: ready + loading }, () => PROCESS),
    restarts,
    count: () => ({ ready, loading }),
    parkedSlots: 0,
    choose: () => free,
  };
  const scaler = { isShortOfMemory, grow: mock.fn(), noteWait: mock.fn(), forgetWaits: mock.fn() };
  const loans = { slots: lent, waitingSinceMs: undefined, grant() {}, recallFor: mock.fn() };
  const running = { workload: anInstance(), runner, processes, scaler, loans };
  const listener = { onUnfit: mock.fn(), onCallEnd: mock.fn() };
  const budget = { ...NO_BUDGET, busy: 2, concurrency: 3 };
  const health = { record: mock.fn(), isEjectedFor: async () => isEjected };
  const queue = new SiteQueue({ running, budget }, { clock, health, ...listener });
  const results: CallResult[] = [];
  const call = (count = 1): void => {
    for (let made = 0; made < count; made++) void queue.call(A_CALL).then((result) => results.push(result));
  };
  const end = (result: CallResult = notStarted('unread')): Promise<void> => {
    ends.shift()?.(result);
    return settled();
  };
  return { clock, health, queue, scaler, loans, results, call, end, ...listener };
}

test('a site runs as many calls as its budget has slots, queues a bounded number, and reports each end', async () => {
  const { queue, results, call, end, onCallEnd } = setUp({ ready: 2, free: PROCESS });
  call(6 + MAX_QUEUED_CALLS + 1);
  await settled();
  assert.deepEqual([queue.executing, queue.length, results.length], [6, MAX_QUEUED_CALLS, 1]);
  await end();
  assert.deepEqual([queue.executing, queue.length, onCallEnd.mock.callCount()], [6, MAX_QUEUED_CALLS - 1, 1]);
});

test('a call is repeated once if its process ended without reading it', async () => {
  const ended = new UnlaunchedProcess('refused');
  await ended.gone;
  const { queue, results, call, end } = setUp({ ready: 1, free: ended });
  call();
  await end();
  assert.deepEqual([results, queue.executing], [[], 1]);
  await end();
  assert.deepEqual([results, queue.executing], [[notStarted('unread')], 0]);
  call();
  await end({ type: 'error', ...A_FAULT, durationMs: 1 });
  assert.equal(queue.executing, 0);
});

test('a call returns to its router after a second, with what it waited for', async () => {
  for (const [site, expected] of [
    [{ ready: 1 }, { waitedFor: 'process' }],
    [{ loading: 1, isShortOfMemory: true }, { waitedFor: 'start' }],
    [{}, NO_INSTANCE],
  ] as const) {
    const { clock, queue, scaler, results, call } = setUp(site);
    for (const _ of [1, 2]) {
      call();
      await clock.block(500);
    }
    assert.partialDeepStrictEqual(results, [expected]);
    assert.deepEqual([queue.length, scaler.noteWait.mock.calls[0]?.arguments], [1, [1000]]);
  }
});

test('a site without memory for its first process is reported as unfit', async () => {
  const { clock, results, call, onUnfit } = setUp({ isShortOfMemory: true });
  call();
  await clock.block(1000);
  assert.deepEqual([results, onUnfit.mock.calls[0]?.arguments], [[notStarted(NO_MEMORY)], [NO_MEMORY]]);
});

test('waits count from the moment that a process became ready, and scaling resumes at once', () => {
  const { clock, queue, scaler, call } = setUp({ ready: 1, free: PROCESS });
  const demand = () => scaler.grow.mock.calls.at(-1)?.arguments.slice(2);
  call(8);
  clock.advance(35);
  assert.deepEqual(demand(), [2, 30]);
  queue.noteReady();
  queue.pump();
  assert.deepEqual([demand(), scaler.forgetWaits.mock.callCount(), clock.pending()], [[2, 0], 1, [10]]);
});

test('a backlog is reviewed on a timer, which is slower while only the first process loads', () => {
  for (const [site, decisions, periodMs] of [
    [{ ready: 1, free: PROCESS }, 1, 10],
    [{ ready: 1, loading: 1, free: PROCESS }, 1, 10],
    [{}, 8, 10],
    [{ loading: 1 }, 8, 250],
  ] as const) {
    const { clock, scaler, call } = setUp(site);
    call(8);
    assert.deepEqual([scaler.grow.mock.callCount(), clock.pending()], [decisions, [periodMs]]);
  }
});

test('loans are recalled after a short wait, or at once if they hold every slot', () => {
  for (const [lent, expected] of [
    [5, [10]],
    [6, [0, 10]],
  ] as const) {
    const { clock, loans, call } = setUp({ ready: 2, free: PROCESS, lent });
    clock.advance(100);
    call(7);
    clock.advance(10);
    assert.deepEqual(
      loans.recallFor.mock.calls.map(({ arguments: [, waitedMs] }) => waitedMs),
      expected,
    );
  }
});

test('the scaler learns how long each call waited, whether it starts or returns to its router', async () => {
  const { clock, queue, scaler, results, call, end } = setUp({ ready: 6, free: PROCESS });
  const waitedMs = () => scaler.noteWait.mock.calls.at(-1)?.arguments[0];
  clock.advance(100);
  call(8);
  clock.advance(20);
  queue.noteReady();
  clock.advance(30);
  await end();
  assert.equal(waitedMs(), 30);
  await clock.block(950);
  assert.partialDeepStrictEqual([waitedMs(), results[1]], [980, { waitedFor: 'process' }]);
});

test('calls get the error of a failed start during its backoff, unless a process exists', async () => {
  const initFault = { ...A_FAULT, failure: 'init' } as const;
  for (const [delayMs, loading, expected] of [
    [1, 0, [{ type: 'error', ...initFault, durationMs: 0 }]],
    [0, 0, []],
    [1, 1, []],
  ] as const) {
    const restarts = new RestartPolicy();
    restarts.initFault = initFault;
    restarts.delayMs = () => delayMs;
    const { results, call } = setUp({ loading, restarts });
    call();
    await settled();
    assert.deepEqual(results, expected);
  }
  const restarts = Object.assign(new RestartPolicy(), { initFault });
  const { queue } = setUp({ restarts });
  const result = queue.call({ ...A_CALL, wantsLogTail: true });
  const output = Buffer.from('x');
  void queue.failStart({ fault: initFault, output });
  assert.partialDeepStrictEqual(await result, { logTail: output });
});

test('calls go back to their router if the master ejects the node, and stay if a process has loaded meanwhile', async () => {
  const fault = { ...A_FAULT, failure: 'init' } as const;
  for (const [initFault, expected] of [
    [fault, ['not-started']],
    [null, []],
  ] as const) {
    const restarts = Object.assign(new RestartPolicy(), { initFault });
    const { queue, results, call } = setUp({ restarts, isEjected: true });
    call();
    await queue.failStart({ fault, output: Buffer.of() });
    assert.deepEqual(
      results.map(({ type }) => type),
      expected,
    );
  }
});

test("only calls that have started count in the site's health", async () => {
  const { health, call, end } = setUp({ ready: 1, free: PROCESS });
  call(3);
  await end();
  await end({ type: 'error', ...A_FAULT, durationMs: 2 });
  await end({ type: 'value', value: Buffer.of(), durationMs: 3 });
  assert.deepEqual(
    health.record.mock.calls.map((each) => each.arguments),
    [
      [1, 1, 2],
      [1, 0, 3],
    ],
  );
});

test('a queued call whose client has disconnected returns to its router, and takes no slot', async () => {
  const { queue, call, end } = setUp({ ready: 2, free: PROCESS });
  const holder = {
    gateway: { address: '' },
    kind: 'pipes' as const,
    eventBytes: 0,
    inputSize: null,
    hasBegun: false,
    isAbandoned: false,
    latencyMs: Promise.resolve(0),
    waitedMs: 0,
    borrow: () => assert.fail(),
    run: () => assert.fail(),
    sendTo: () => assert.fail(),
    passTo: () => assert.fail(),
  };
  call(6);
  const result = queue.call({ ...A_CALL, holder });
  holder.isAbandoned = true;
  await end();
  assert.deepEqual([queue.executing, queue.length], [5, 0]);
  assert.partialDeepStrictEqual(await result, { type: 'not-started', waitedFor: 'process' });
});
