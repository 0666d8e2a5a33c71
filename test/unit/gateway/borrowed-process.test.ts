import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MAX_LOG_CHARS, REPORT_MS } from '../../../node/gateway/loans/borrowed.ts';
import { BorrowedProcess, HANDOVER_MS } from '../../../node/gateway/loans/borrowed-process.ts';
import { Borrower, BUSY } from '../../../node/gateway/loans/borrower.ts';
import { BORROW_BACKOFF_MS, LocalRoute, mayQueue, WAIT_MS } from '../../../node/gateway/loans/local-route.ts';
import type { ToLender } from '../../../node/gateway/loans/messages.ts';
import { orderPipes } from '../../../node/gateway/loans/ordered-pipes.ts';
import type { ProcessEnd } from '../../../node/worker/exec/executor.ts';
import type { ProcessListener } from '../../../node/worker/handlers/process-port.ts';
import { FakeClock, settled } from '../../support/fake-clock.ts';

const cache = { class: 'shared', ways: 16, mask: null, enforcement: 'unenforced' } as const;
const EXITED = { exitStatus: 3, signal: null, outOfMemoryAtBytes: null, overDisk: null } as ProcessEnd;
const RECALL = { type: 'recalled', loan: 7 } as const;
const callOf = (requestId: string) => ({ requestId, event: Buffer.from('1') });

function borrow({ clock = new FakeClock(), slots = 1, onChange = () => {} } = {}) {
  const notices: ToLender[] = [];
  const pipes = {
    listener: null as ProcessListener | null,
    sent: [] as string[],
    unread: 0,
    backlog: 0,
    isFull: false,
  };
  const process = BorrowedProcess.open(
    7,
    { pipes: [], slots, timeLimitMs: 1000, cache },
    {
      ...{ clock, onChange, onReturned() {}, unsentBatches: () => pipes.backlog },
      send: (notice) => notices.push(notice),
      ports: {
        ...{ openServer: () => assert.fail(), cpuMsOf: () => null },
        openPipes(_references, listener) {
          pipes.listener = listener;
          const send = (frame: Buffer) => void pipes.sent.push(frame.toString().split(' ')[0] ?? '');
          return {
            send,
            drainOutput() {},
            flush() {},
            detach() {},
            hasUnwritten: () => pipes.isFull,
            close: () => pipes.unread,
          };
        },
      },
    },
  ) as BorrowedProcess;
  const write = (text: string) => pipes.listener?.onResponse(Buffer.from(text));
  const reports = () => notices.flatMap((notice) => (notice.type === 'report' ? notice.report : []));
  return {
    ...{ clock, process, pipes, notices, write, reports },
    call: (id: string) => process.execute(callOf(id), clock.monotonicMs()),
    respond: (id: string) => write(`${id} value 1\n2`),
    returned: () => notices.flatMap((notice) => (notice.type === 'returned' ? notice.state : [])),
    logs: () => reports().flatMap(({ use }) => use.logs.map(({ requestId, stream }) => [requestId, stream])),
  };
}

test('a gateway reports calls, their times and their logs, and returns an unused process to the daemon', async () => {
  const { clock, call, respond, pipes, reports, logs, returned } = borrow();
  for (const id of ['a', 'b']) {
    const result = call(id);
    clock.advance(4);
    pipes.listener?.onOutput('stdout', Buffer.from('line'));
    respond(id);
    assert.deepEqual(await result, { type: 'value', value: Buffer.from('2'), durationMs: 4, cache });
  }
  pipes.listener?.onOutput('stderr', Buffer.from('later'));
  clock.advance(2 * REPORT_MS);
  const [{ groups, use } = assert.fail()] = reports();
  assert.deepEqual(groups, [{ isError: false, cache, count: 2, latencyMs: 4, durationMs: 4 }]);
  assert.deepEqual([use.calls, use.busyMs, use.callMs], [2, 8, 8]);
  assert.deepEqual(logs(), [
    ['a', 'stdout'],
    ['b', 'stdout'],
    [null, 'stderr'],
  ]);
  assert.deepEqual(returned(), ['usable']);
});

test('a borrowed process that the daemon recalls finishes its current call and takes no new call', async () => {
  const { process, call, respond, returned } = borrow({ slots: 2 });
  const result = call('a');
  process.receive(RECALL);
  await settled();
  assert.deepEqual([process.freeSlots > 0, returned()], [false, []]);
  respond('a');
  assert.equal((await result)?.type, 'value');
  assert.deepEqual(returned(), ['usable']);
});

test('a gateway hands pipes over only between frames, and with all its calls written', () => {
  const { clock, process, pipes, call, write, notices } = borrow({ slots: 2 });
  const isHandedOver = () => {
    clock.advance(HANDOVER_MS);
    return notices.some(({ type }) => type === 'handover');
  };
  void call('a');
  process.receive(RECALL);
  write('a stdout 2\nx');
  assert.equal(isHandedOver(), false);
  write('y');
  pipes.isFull = true;
  assert.equal(isHandedOver(), false);
  pipes.isFull = false;
  assert.equal(isHandedOver(), true);
});

test('a call that exceeds its time limit fails, is logged, and makes the process unusable', async () => {
  const { clock, call, logs, returned } = borrow();
  const pending = call('a');
  clock.advance(1000);
  const result = await pending;
  assert.equal(result?.type === 'error' && result.failure, 'timeout');
  assert.deepEqual([logs(), returned()], [[['a', 'error']], ['unusable']]);
});

test('when a borrowed process ends, calls that it has read fail, and unread calls may be forwarded', async () => {
  const { process, pipes, call, returned } = borrow({ slots: 2 });
  const results = Promise.all([call('a'), call('b')]);
  pipes.unread = 1;
  process.receive({ type: 'ended', loan: 7, end: { fault: null, end: EXITED } });
  const [read, unread] = await results;
  assert.deepEqual(
    [read?.type === 'error' && read.failure, unread, returned()],
    ['crash', null, ['unusable']],
  );
});

test("a gateway reports a handler's protocol error to the daemon, which kills the handler process", async () => {
  const { process, call, write, notices } = borrow();
  const pending = call('a');
  write('garbage\n');
  const [notice] = notices;
  assert.ok(notice?.type === 'fault');
  process.receive({ type: 'ended', loan: 7, end: { fault: notice.fault, end: EXITED } });
  const result = await pending;
  assert.equal(result?.type === 'error' && result.failure, 'protocol');
});

test('a borrowed process that has sent only part of a frame is not used again', async () => {
  const { process, write, returned } = borrow();
  write('- std');
  process.receive(RECALL);
  await settled();
  assert.deepEqual(returned(), ['unusable']);
});

test('a gateway returns a borrowed process if it logs too much or the daemon stops reading reports', async () => {
  const chatty = borrow();
  for (let chars = 0; chars <= MAX_LOG_CHARS; chars += 200_000) {
    const result = chatty.call(`c${chars}`);
    chatty.pipes.listener?.onOutput('stdout', Buffer.alloc(200_000, 'x'));
    chatty.respond(`c${chars}`);
    await result;
  }
  assert.deepEqual(chatty.returned(), ['usable']);
  const unread = borrow();
  void unread.call('a');
  unread.pipes.backlog = 100;
  unread.clock.advance(REPORT_MS);
  assert.equal(unread.process.slots, 0);
});

test("a gateway delays a response until the handler's log output is read or its pipes close", () => {
  const [events, turns]: [string[], (() => void)[]] = [[], []];
  const turn = () => turns.splice(0).map((task) => task());
  let own: ProcessListener | undefined;
  const open = (listener: ProcessListener) => {
    own = listener;
    return {
      send() {},
      drainOutput() {},
      drainThrottledOutput() {},
      detach() {},
      hasUnwritten: () => false,
      close: () => 0,
    };
  };
  const record = {
    onResponse: (bytes: Buffer) => events.push(`${bytes}`),
    onOutput: () => events.push('log'),
  };
  const pipes = orderPipes(open, record, { soon: (task) => turns.push(task) });
  const shared = Buffer.from('one');
  own?.onResponse(shared);
  shared.write('two');
  turn();
  own?.onOutput('stdout', shared);
  own?.onResponse(shared);
  turn();
  assert.deepEqual(events, ['log', 'one']);
  pipes.close();
  assert.deepEqual(events, ['log', 'one', 'two']);
});

test('a gateway borrows only for a version that is called often', async () => {
  const [clock, asked] = [new FakeClock(), [] as string[]];
  const borrower: Borrower = new Borrower({
    ...{ clock, ports: {} as never, unsentBatches: () => 0 },
    send(message) {
      if (message.type === 'borrow') asked.push(message.taskId);
      borrower.receive({ type: 'lent', loan: message.loan, terms: null });
    },
  });
  const call = async (id: string, count: number) => {
    for (let each = 0; each < count; each++) assert.equal(await borrower.invoke({ id }, callOf('r')), null);
  };
  await call('a', BUSY.calls - 1);
  await call('b', 1);
  assert.deepEqual(asked, []);
  await call('a', 1);
  clock.advance(BORROW_BACKOFF_MS + 2 * BUSY.periodMs);
  await call('a', 1);
  assert.deepEqual(asked, ['a']);
});

function route() {
  const clock = new FakeClock();
  const requests: ((isGranted: boolean) => ReturnType<typeof borrow> | null)[] = [];
  const [state, outcomes] = [{ isUnused: false }, new Map<string, string>()];
  const local = new LocalRoute({
    clock,
    onUnused: () => Object.assign(state, { isUnused: true }),
    borrow: (onChange) =>
      new Promise((resolve) => {
        requests.push((isGranted) => {
          const lent = isGranted ? borrow({ clock, onChange }) : null;
          resolve(lent?.process ?? null);
          return lent;
        });
      }),
  });
  const call = async (...ids: string[]) => {
    for (const id of ids)
      void local.invoke(callOf(id)).then((result) => outcomes.set(id, result?.type ?? 'forward'));
    await settled();
  };
  const grant = async () => {
    const lent = requests.shift()?.(true) ?? assert.fail();
    await settled();
    return lent;
  };
  return { clock, requests, state, call, grant, outcomes: () => Object.fromEntries(outcomes) };
}

test('calls in a gateway wait for the first borrowed process, and then take turns on that process', async () => {
  const { call, grant, outcomes } = route();
  await call('a', 'b');
  const lent = await grant();
  assert.deepEqual(lent.pipes.sent, ['a']);
  lent.respond('a');
  await settled();
  assert.deepEqual([lent.pipes.sent, outcomes()], [['a', 'b'], { a: 'value' }]);
});

test('after the daemon refuses to lend a process, a gateway forwards calls until the backoff ends', async () => {
  const { clock, call, requests, outcomes, state } = route();
  await call('a');
  requests.shift()?.(false);
  await settled();
  await call('b');
  assert.deepEqual([outcomes(), requests.length], [{ a: 'forward', b: 'forward' }, 0]);
  clock.advance(BORROW_BACKOFF_MS + WAIT_MS.longest);
  assert.equal(state.isUnused, true);
});

test('a gateway forwards a call that waits behind a stuck call, so the daemon can start a process', async () => {
  const { clock, call, grant, outcomes, state } = route();
  await call('stuck', 'nested');
  await grant();
  await clock.pass(2 * WAIT_MS.longest);
  assert.deepEqual([outcomes(), state.isUnused], [{ nested: 'forward' }, false]);
});

test('calls of a slow function do not queue in the gateway', async () => {
  const { clock, call, grant, outcomes } = route();
  await call('a');
  const lent = await grant();
  clock.advance(200);
  lent.respond('a');
  await settled();
  await call('b', 'c');
  assert.deepEqual([lent.pipes.sent, outcomes().c], [['a', 'b'], 'forward']);
});

test('a gateway forwards its queued calls when the daemon takes back the last borrowed process', async () => {
  const { call, grant, outcomes } = route();
  await call('a', 'b');
  (await grant()).process.receive(RECALL);
  await settled();
  assert.deepEqual(outcomes(), { b: 'forward' });
});

test('short calls may queue in a gateway for longer than calls that another process or node would serve sooner', () => {
  assert.deepEqual([mayQueue(50, 2, 2), mayQueue(51, 2, 2)], [true, false]);
  assert.deepEqual([mayQueue(4, 2.5, 2), mayQueue(5, 2.5, 2)], [true, false]);
});

test('a recalled process with one slot is not handed over during its call', () => {
  const { clock, process, call, notices } = borrow();
  void call('a');
  process.receive(RECALL);
  clock.advance(HANDOVER_MS);
  assert.deepEqual(
    notices.filter(({ type }) => type !== 'report'),
    [],
  );
});
