/** How a gateway spreads calls over its borrowed processes, and what it reports of them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Borrowed } from '../../../../../node/calls/gateway/loans/borrowed.ts';
import { Borrower, BUSY } from '../../../../../node/calls/gateway/loans/borrower.ts';
import { LONG_REPORT, LoanTally } from '../../../../../node/calls/gateway/loans/loan-tally.ts';
import {
  BORROW_BACKOFF_MS,
  LocalRoute,
  WAIT_MS,
} from '../../../../../node/calls/gateway/loans/local-route.ts';
import type { ToLender } from '../../../../../node/calls/gateway/loans/messages.ts';
import { orderPipes } from '../../../../../node/calls/gateway/loans/ordered-pipes.ts';
import type { ProcessListener } from '../../../../../node/worker/handlers/process-port.ts';
import { aStream, GET_ROOT, unexpected } from '../../../../support/builders/calls.ts';
import { NO_PORTS } from '../../../../support/builders/calls-gateway.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';

const cache = { class: 'shared', ways: 16, mask: null, enforcement: 'unenforced' } as const;
const CALL = { requestId: 'r', event: Buffer.from('1') };

function routeOf() {
  const clock = new FakeClock();
  const requests: ((process: Borrowed | null) => void)[] = [];
  const seen = { unused: 0, forwarded: 0, ran: [] as string[], onChange() {} };
  const running: ((durationMs: number) => void)[] = [];
  const route = new LocalRoute({
    clock,
    onUnused: () => seen.unused++,
    borrow(onChange) {
      seen.onChange = onChange;
      return new Promise((resolve) => requests.push(resolve));
    },
  });
  function processOf(name: string, slots = 1, usedAtMs = 0) {
    const process = { slots, freeSlots: slots, usedAtMs, isReturned: false, execute };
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
  const lend = (process: object | null) => {
    (requests.shift() ?? assert.fail('nothing is being borrowed'))(process as Borrowed | null);
    return settled();
  };
  const invoke = (count = 1) => {
    for (let call = 0; call < count; call++)
      void route.invoke(CALL).then((result) => result ?? seen.forwarded++);
    return settled();
  };
  const finish = (durationMs = 0) => {
    for (const end of running.splice(0)) end(durationMs);
    return settled();
  };
  return { clock, requests, seen, processOf, lend, invoke, finish };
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
  await lend(processOf('a'));
  seen.onChange();
  await lend(processOf('b'));
  assert.deepEqual([seen.forwarded, requests.length], [0, 0]);
  clock.advance(WAIT_MS.longest - 1);
  await settled();
  assert.equal(seen.forwarded, 0);
  clock.advance(1);
  await invoke();
  assert.deepEqual([seen.forwarded, requests.length], [1, 0]);
  clock.advance(BORROW_BACKOFF_MS - WAIT_MS.longest);
  await invoke();
  assert.equal(requests.length, 1);
});

test('the queue shrinks with the mean duration of calls, which one long stream does not distort for long', async () => {
  const { seen, processOf, lend, invoke, finish } = routeOf();
  await invoke();
  await lend(processOf('a', 8));
  await finish(60_000);
  await invoke(8 + 5);
  // The mean is 250 / 16 ms, so eight slots serve two waiting calls within the expected wait.
  assert.equal(seen.forwarded, 3);
});

test('a route ends once it has no process, no call, no request for a process and no backoff', async () => {
  const { clock, seen, processOf, lend, invoke, finish } = routeOf();
  const endsWithin = (ms: number) => {
    clock.advance(ms);
    return seen.unused;
  };
  await invoke();
  assert.equal(endsWithin(1000), 0);
  const process = processOf('a');
  await lend(process);
  await finish();
  assert.equal(endsWithin(1000), 0);
  process.isReturned = true;
  seen.onChange();
  assert.deepEqual([endsWithin(BORROW_BACKOFF_MS - 1), endsWithin(1), clock.pending()], [0, 1, []]);
});

test('a version stays busy through the period after its last busy one, and then gets a new route', () => {
  const [clock, sent] = [new FakeClock(), [] as ToLender[]];
  const borrower = new Borrower({
    clock,
    ports: NO_PORTS,
    unsentBatches: unexpected,
    send: (message: ToLender) => sent.push(message),
  });
  const borrows = (id: string, calls: number) => {
    for (let call = 0; call < calls; call++) void borrower.invoke({ id }, CALL);
    return sent.splice(0).length;
  };
  assert.equal(borrows('f', BUSY.calls - 1), 0);
  clock.advance(BUSY.periodMs);
  assert.deepEqual([borrows('f', BUSY.calls - 1), borrows('f', 1)], [0, 1]);
  const asServer = () => {
    void borrower.invoke({ id: 'f' }, { ...CALL, stream: aStream({ request: GET_ROOT }) });
    return sent.splice(0);
  };
  clock.advance(2 * BUSY.periodMs);
  assert.deepEqual(asServer(), []);
  borrows('f', BUSY.calls);
  clock.advance(2 * BUSY.periodMs - 1);
  assert.deepEqual(asServer(), [{ type: 'borrow', loan: 1, taskId: 'f', kind: 'slot' }]);
});

test('a report groups calls by outcome and latency, counts overlapping time once, and starts afresh', () => {
  const tally = new LoanTally(100);
  tally.account(3, 110);
  tally.account(0, 150);
  for (const [type, latencyMs, durationMs] of [
    ['value', 100, 1],
    ['value', 100.5, 3],
    ['error', 100, 5],
    ['value', 110, 7],
    ['value', 0, 9],
  ] as const)
    tally.addCall({ type, durationMs, cache }, latencyMs);
  const log = { requestId: null, stream: 'stdout', text: 'abc' } as const;
  assert.deepEqual([tally.addLog(log), tally.addLog(log)], [3, 6]);
  tally.addFailure({ requestId: 'r', sentAtMs: 0, endedAtMs: 1 });
  tally.sample = { event: CALL.event, cpuMs: 1, cache };
  const { groups, use } = tally.take();
  assert.deepEqual(
    groups.map(({ isError, count, latencyMs, durationMs }) => [isError, count, latencyMs, durationMs].join()),
    ['false,2,100.25,2', 'true,1,100,5', 'false,1,110,7', 'false,1,0,9'],
  );
  assert.deepEqual([use.calls, use.busyMs, use.callMs, use.failures.length], [5, 10, 30, 1]);
  const nothing = { calls: 0, busyMs: 0, callMs: 0, logs: [], failures: [], sample: null };
  assert.deepEqual([tally.take(), tally.addLog(log)], [{ groups: [], use: nothing }, 3]);
});

test('a report of many calls is held until it covers a long period, unless a request has failed', () => {
  const tally = new LoanTally(0);
  tally.account(0, 1000);
  tally.take();
  const add = () => tally.addCall({ type: 'value', durationMs: 1, cache }, 1);
  for (let call = 1; call < LONG_REPORT.calls; call++) add();
  assert.equal(tally.shouldHold(1000), false);
  add();
  const dueMs = 1000 + LONG_REPORT.periodMs;
  assert.deepEqual([tally.shouldHold(dueMs - 1), tally.shouldHold(dueMs)], [true, false]);
  tally.addFailure({ requestId: 'r', sentAtMs: 0, endedAtMs: 1 });
  assert.equal(tally.shouldHold(1000), false);
});

test('flushing the pipes delivers the output first, then each held response, and none of them twice', async () => {
  const seen: string[] = [];
  let own = {} as ProcessListener;
  const pipes = orderPipes(
    (listener) => {
      own = listener;
      return {
        drainOutput: () => own.onOutput('stdout', Buffer.from('output')),
        hasUnwritten: unexpected,
        send: unexpected,
        drainThrottledOutput: unexpected,
        detach: unexpected,
        close: unexpected,
      };
    },
    {
      onOutput: (_stream, bytes) => seen.push(String(bytes)),
      onResponse: (bytes) => seen.push(String(bytes)),
    },
    new FakeClock(),
  );
  for (const response of ['a', 'b']) own.onResponse(Buffer.from(response));
  pipes.flush();
  assert.deepEqual(seen.splice(0), ['output', 'a', 'b']);
  for (let turn = 0; turn < 3; turn++) await settled();
  assert.deepEqual(seen, []);
});
