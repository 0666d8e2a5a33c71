/** How a gateway spreads calls over its borrowed processes, and what it reports of them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CallGroups, reportPeriodMs } from '../../../../../node/calls/gateway/call-groups.ts';
import type { Borrowed } from '../../../../../node/calls/gateway/loans/borrowed.ts';
import { LONG_REPORT, LoanTally } from '../../../../../node/calls/gateway/loans/loan-tally.ts';
import {
  BORROW_BACKOFF,
  LocalRoute,
  type Slot,
} from '../../../../../node/calls/gateway/loans/local-route.ts';
import { WAIT_MS } from '../../../../../node/calls/gateway/short-queue.ts';
import { LOAN_IDLE_MS } from '../../../../../node/calls/host/types.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';

const cache = { class: 'shared', ways: 16, mask: null, enforcement: 'unenforced' } as const;
const CALL = { requestId: 'r', event: Buffer.from('1') };

function routeOf() {
  const clock = new FakeClock();
  const requests: ((slot: Slot | null) => void)[] = [];
  const seen = { forwarded: 0, ran: [] as string[] };
  const running: ((durationMs: number) => void)[] = [];
  const route = new LocalRoute({
    clock,
    borrow: () => new Promise((resolve) => requests.push(resolve)),
  });
  void route.invoke(CALL, false);
  function processOf(name: string, slots = 1, usedAtMs = 0) {
    const process = {
      slots,
      freeSlots: slots,
      usedAtMs,
      isReturned: false,
      onChange: new Set<() => void>(),
      idleMs: LOAN_IDLE_MS.bestEffort,
      execute,
    };
    function execute() {
      process.freeSlots -= 1;
      seen.ran.push(name);
      return new Promise((resolve) =>
        running.push((durationMs) => {
          process.freeSlots += 1;
          resolve({ durationMs });
        }),
      );
    }
    return process;
  }
  const lend = (process: object | null, isOnlyForPeers = false) => {
    (requests.shift() ?? assert.fail('nothing is being borrowed'))(
      process && { process: process as Borrowed, isOnlyForPeers },
    );
    return settled();
  };
  const invoke = (count = 1, isForPeers = false) => {
    for (let call = 0; call < count; call++)
      void route.invoke(CALL, isForPeers).then((result) => result ?? seen.forwarded++);
    return settled();
  };
  const finish = (durationMs = 0) => {
    for (const end of running.splice(0)) end(durationMs);
    return settled();
  };
  return { clock, route, requests, seen, processOf, lend, invoke, finish };
}

test('processes are borrowed one at a time while calls wait, and a call goes to the least busy, then the warmest', async () => {
  const { requests, seen, processOf, lend, invoke, finish } = routeOf();
  await invoke(5);
  for (const process of [
    processOf('old', 1, 1),
    processOf('warm', 1, 9),
    processOf('cool', 1, 5),
    processOf('wide', 2),
  ]) {
    assert.equal(requests.length, 1);
    await lend(process);
  }
  await finish();
  seen.ran.length = 0;
  await invoke(5);
  assert.deepEqual([seen.ran, requests.length], [['wide', 'warm', 'cool', 'old', 'wide'], 0]);
});

test('a recall that leaves other slots keeps the queue, and stops borrowing for a while', async () => {
  const { clock, requests, seen, processOf, lend, invoke } = routeOf();
  await invoke(3);
  const recalled = processOf('a');
  await lend(recalled);
  for (const listener of recalled.onChange) listener();
  await lend(processOf('b'));
  assert.deepEqual([seen.forwarded, requests.length], [0, 0]);
  clock.advance(WAIT_MS - 1);
  await settled();
  assert.equal(seen.forwarded, 0);
  clock.advance(1);
  await invoke();
  assert.deepEqual([seen.forwarded, requests.length], [1, 0]);
  clock.advance(BORROW_BACKOFF.firstMs - WAIT_MS);
  await invoke();
  assert.equal(requests.length, 1);
});

test('the queue shrinks with the mean duration of calls, which one long stream does not distort for long', async () => {
  const { seen, processOf, lend, invoke, finish } = routeOf();
  await invoke();
  await lend(processOf('a', 8));
  await finish(60_000);
  await invoke(8 + 5);
  // The mean is 250 ms, so eight slots serve one waiting call in time.
  assert.equal(seen.forwarded, 4);
  await finish();
  await finish();
  await invoke(8 + 17);
  // After nine calls that took no time, the mean is 25 ms.
  assert.equal(seen.forwarded, 5);
});

test('a route ends once it has no process, no request for one and no recent call', async () => {
  const { clock, route, processOf, lend, invoke, finish } = routeOf();
  const remainsAfter = (ms: number) => {
    clock.advance(ms);
    return route.review(clock.monotonicMs());
  };
  await invoke();
  assert.equal(remainsAfter(2000), true);
  const process = processOf('a');
  await lend(process);
  await finish();
  assert.equal(remainsAfter(2000), true);
  process.isReturned = true;
  assert.equal(remainsAfter(0), false);
  await invoke();
  assert.deepEqual([remainsAfter(LOAN_IDLE_MS.bestEffort - 1), remainsAfter(1)], [true, false]);
});

test('a route that has a process asks ever less often for another, until it gets one', async () => {
  const { clock, requests, processOf, lend, invoke } = routeOf();
  await invoke(2);
  await lend(processOf('a'));
  const pauseAfterRefusal = async () => {
    await lend(null);
    const sinceMs = clock.monotonicMs();
    while (requests.length === 0) {
      clock.advance(50);
      await invoke();
    }
    return clock.monotonicMs() - sinceMs;
  };
  const pauses = [];
  while (pauses.length < 5) pauses.push(await pauseAfterRefusal());
  await invoke();
  await lend(processOf('b'));
  assert.deepEqual([...pauses, await pauseAfterRefusal()], [250, 500, 1000, 2000, 2000, 250]);
});

test('a guaranteed function borrows again only for calls that its short loans would span', async () => {
  const { clock, requests, processOf, lend, invoke, finish } = routeOf();
  const process = { ...processOf('a'), idleMs: LOAN_IDLE_MS.guaranteed };
  await invoke();
  await lend(process);
  await finish();
  Object.assign(process, { slots: 0, freeSlots: 0 });
  const borrowsAfter = async (ms: number) => {
    clock.advance(ms);
    await invoke();
    return requests.length;
  };
  assert.deepEqual([await borrowsAfter(50), await borrowsAfter(50), await borrowsAfter(49)], [0, 0, 1]);
});

test('many loans report less often than a few, but at least twice a second', () => {
  assert.deepEqual([1, 4, 5, 30, 300].map(reportPeriodMs), [50, 50, 100, 400, 500]);
});

test('a report groups calls by outcome and latency, counts overlapping time once, and starts afresh', () => {
  const tally = new LoanTally(100);
  const calls = new CallGroups();
  tally.account(3, 110);
  tally.account(0, 150);
  for (const [type, latencyMs, durationMs] of [
    ['value', 100, 1],
    ['value', 100.5, 3],
    ['error', 100, 5],
    ['value', 110, 7],
    ['value', 0, 9],
  ] as const) {
    calls.add({ type, durationMs, cache }, latencyMs);
    tally.addCall({ type });
  }
  const log = { requestId: null, stream: 'stdout', text: 'abc' } as const;
  assert.deepEqual([tally.addLog(log), tally.addLog(log)], [3, 6]);
  tally.addFailure({ requestId: 'r', sentAtMs: 0, endedAtMs: 1 });
  tally.sample = { inputSize: 1, cpuMs: 1, cache };
  const use = tally.take();
  const groups = calls.take();
  assert.deepEqual(
    groups.map(({ type, count, latencyMs, durationMs }) => [type, count, latencyMs, durationMs].join()),
    ['value,2,100.25,2', 'error,1,100,5', 'value,1,110,7', 'value,1,0,9'],
  );
  assert.deepEqual(
    [use.calls, use.failedCalls, use.periodMs, use.busyMs, use.callMs, use.failures.length],
    [5, 1, 50, 10, 30, 1],
  );
  const nothing = {
    periodMs: 0,
    calls: 0,
    failedCalls: 0,
    neutralCalls: 0,
    busyMs: 0,
    callMs: 0,
    inputSize: 0,
    logs: [],
    failures: [],
    sample: null,
  };
  assert.deepEqual([tally.take(), calls.take(), tally.addLog(log)], [nothing, [], 3]);
});

test('a report is due after its period, later with many calls, and at once after a failure', () => {
  const tally = new LoanTally(0);
  tally.account(0, 1000);
  tally.take();
  const isDueAfter = (...delays: number[]) => delays.map((ms) => tally.isDue(1000 + ms, 50));
  assert.equal(tally.isEmpty, true);
  const add = () => tally.addCall({ type: 'value' });
  for (let call = 1; call < LONG_REPORT.calls; call++) add();
  assert.deepEqual(isDueAfter(49, 50), [false, true]);
  add();
  assert.deepEqual(isDueAfter(LONG_REPORT.periodMs - 1, LONG_REPORT.periodMs), [false, true]);
  tally.addFailure({ requestId: 'r', sentAtMs: 0, endedAtMs: 1 });
  assert.deepEqual(isDueAfter(0), [true]);
  tally.take();
  tally.addLog({ requestId: null, stream: 'stdout', text: 'abc' });
  assert.deepEqual([isDueAfter(50), tally.isEmpty], [[true], false]);
});

test('calls are reported together only if their latency, their cache and their start are alike', () => {
  const groups = new CallGroups();
  const result = { type: 'value', durationMs: 1 } as const;
  groups.add(result, 100);
  for (const extra of [{}, { cache }, { coldStartMs: 7 }]) groups.add({ ...result, ...extra }, 100.5);
  assert.deepEqual(groups.take(), [
    { ...result, latencyMs: 100.25, count: 2 },
    { ...result, cache, latencyMs: 100.5, count: 1 },
    { ...result, coldStartMs: 7, latencyMs: 100.5, count: 1 },
  ]);
});

test("clients and other nodes share slots, unless the daemon has lent them only for other nodes' calls", async () => {
  for (const [isOnlyForPeers, ran] of [
    [false, 3],
    [true, 2],
  ] as const) {
    const { seen, processOf, lend, invoke } = routeOf();
    await invoke(1, true);
    await lend(processOf('p', 9), isOnlyForPeers);
    await invoke(1, false);
    await invoke(1, true);
    assert.deepEqual([seen.ran.length, seen.forwarded], [ran, 3 - ran]);
  }
});

test("a refusal for clients does not stop other nodes' calls, and their slots serve clients again later", async () => {
  const { clock, seen, processOf, lend, invoke } = routeOf();
  await invoke(1, false);
  await lend(null);
  await invoke(1, true);
  await lend(processOf('p', 9), true);
  clock.advance(BORROW_BACKOFF.longestMs);
  await invoke(1, false);
  assert.deepEqual([seen.ran, seen.forwarded], [['p', 'p'], 1]);
});
