/** The slots of a web server in one gateway, with this test in the place of the daemon and of the server. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { REPORT_MS } from '../../../../../node/calls/gateway/call-groups.ts';
import { DEMAND_MS } from '../../../../../node/calls/gateway/loans/borrowed.ts';
import { BorrowedServer } from '../../../../../node/calls/gateway/loans/borrowed-server.ts';
import type { ToLender } from '../../../../../node/calls/gateway/loans/messages.ts';
import { CallSampler } from '../../../../../node/calls/host/sampling/call-sampler.ts';
import type { LoanUse } from '../../../../../node/calls/host/types.ts';
import type { ResponseListener } from '../../../../../node/worker/process/process-port.ts';
import { A_FAULT, unexpected } from '../../../../support/builders/calls.ts';
import { aPace } from '../../../../support/builders/calls-gateway.ts';
import { aServerConnection, aServerPort } from '../../../../support/builders/calls-host.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { RecordedStream } from '../../../../support/lending-site.ts';
import { reviewUntilReturned } from './borrowed-fixture.ts';

const cache = { class: 'guaranteed', ways: 16, mask: null, enforcement: 'unenforced' } as const;
const sampling = { taskId: 'f', pid: 7, cpus: 1, concurrency: 1, wantsCpuTime: true };
const TERMS = {
  server: 's',
  process: 'p',
  timeLimitMs: 60_000,
  idleMs: REPORT_MS,
  cache,
  sampling,
};

function borrow(slots: number) {
  const clock = new FakeClock();
  const seen = {
    returned: [] as string[],
    reports: [] as { use: LoanUse; loan: number }[],
    changes: 0,
    idle: -1,
  };
  const world = { cpuMs: 0, backlog: 0 };
  const requests: ResponseListener[] = [];
  const connection = aServerConnection({ send: (_head, _trace, to) => requests.push(to) });
  const server = new BorrowedServer(TERMS, {
    clock,
    task: { ...handlerTask('f'), settings: { sizeFrom: 'n' } },
    newPace: () => aPace(clock),
    onReturned() {},
    reviewSoon() {},
    unsentBatches: () => world.backlog,
    check: async (loan: number) => loan === 0,
    sampler: new CallSampler(clock),
    send(message: ToLender) {
      if (message.type === 'returned') seen.returned.push(`${message.loan} ${message.state}`);
      if (message.type === 'report') seen.reports.push(message);
    },
    ports: {
      thaw() {},
      openPipes: unexpected,
      sample: () => ({ cpuMs: world.cpuMs, queuedMs: 0, memoryBytes: 0, isRunnable: false }),
      openServer: () =>
        aServerPort({
          take: () => connection,
          keepIdle: (idle: number) => Object.assign(seen, { idle }),
          close: () => Object.assign(seen, { idle: 0 }),
        }),
    },
  });
  reviewUntilReturned(server, clock);
  server.onChange.add(() => seen.changes++);
  for (let loan = 1; loan <= slots; loan++) server.add(loan, TERMS);
  /** Starts a request, and returns the function that responds to it. */
  function begin(request: object | null = {}) {
    const call = {
      requestId: 'r',
      event: Buffer.from('{"n":4}'),
      stream: new RecordedStream(request, clock),
    };
    const result = server.execute(call, clock.monotonicMs() - 2);
    const listener = requests.pop();
    return (status = 200) => {
      listener?.onHead({ status, headers: [] });
      listener?.onEnd(false);
      return result;
    };
  }
  return { clock, server, seen, world, begin };
}

test('a gateway keeps as many slots as it has recently needed at once, and none when calls stop', async () => {
  const { clock, server, seen, begin } = borrow(4);
  const long = begin();
  const short = [begin(), begin()];
  for (const respond of short) await respond();
  const slots = Array.from({ length: DEMAND_MS / REPORT_MS + 1 }, () => {
    clock.advance(REPORT_MS);
    return server.slots;
  });
  assert.deepEqual([slots, seen.idle], [[...Array(DEMAND_MS / REPORT_MS).fill(3), 1], 0]);
  await long();
  clock.advance(REPORT_MS);
  assert.deepEqual(seen.returned, ['4 usable', '2 usable', '3 usable', '1 usable']);
  assert.deepEqual(
    [seen.changes, server.isReturned, clock.pending(), seen.reports.at(-1)?.loan],
    [0, true, [], 1],
  );
});

test('a recalled slot goes back as soon as any slot is free, and a second recall changes nothing', async () => {
  const { server, seen, begin } = borrow(3);
  const first = begin();
  void begin();
  for (const loan of [2, 2, 1]) server.receive({ type: 'recalled', loan });
  assert.deepEqual([seen.returned, seen.changes, server.slots, seen.idle], [['2 usable'], 2, 1, 0]);
  await first();
  assert.deepEqual(
    [seen.returned, server.isReturned, await server.isStopped()],
    [['2 usable', '1 usable'], false, false],
  );
});

test('a server that has ended takes no request, and a slot that is lent meanwhile goes back too', async () => {
  const { server, seen, begin } = borrow(1);
  assert.equal(await begin(null)(), null);
  server.receive({ type: 'ended', loan: 1, end: { end: null, fault: A_FAULT } });
  server.add(2, TERMS);
  assert.deepEqual([server.slots, server.server, server.fault, server.isStopped()], [0, null, A_FAULT, true]);
  await settled();
  assert.deepEqual(seen.returned, ['1 unusable', '2 unusable']);
  await assert.rejects(begin()(), { code: 'ERR_ASSERTION' });
});

test('a failed request is reported with its times and its error, and only a successful one is a sample', async () => {
  const { clock, seen, world, begin } = borrow(1);
  const report = () => {
    clock.advance(REPORT_MS - 10);
    return seen.reports.at(-1) ?? assert.fail();
  };
  const sampled = async (status: number) => {
    const respond = begin();
    clock.advance(10);
    world.cpuMs += 3;
    await respond(status);
  };
  await sampled(500);
  const endedAtMs = clock.nowMs();
  const { use } = report();
  assert.deepEqual(use.failures, [{ requestId: 'r', sentAtMs: endedAtMs - 13, endedAtMs }]);
  assert.deepEqual([use.sample, use.logs.length], [null, 1]);
  await sampled(200);
  assert.deepEqual(report().use.sample, { inputSize: 4, cpuMs: 3, cache });
});

test('a call reports the fewest ways and the most sharers that it had', async () => {
  const { server, begin } = borrow(1);
  const respond = begin();
  server.add(2, { ...TERMS, cache: { ...cache, ways: 4, sharers: 1 } });
  for (const later of [{ ways: 8, sharers: 3 }, { ways: 12 }])
    server.receive({ type: 'cache', loan: 1, cache: { ...cache, ...later } });
  assert.deepEqual((await respond())?.cache, { ...cache, ways: 4, sharers: 3 });
  assert.deepEqual((await begin()())?.cache, { ...cache, ways: 12 });
});

test('slots are given up once, when more than 16 batches of reports are unread', () => {
  const { clock, seen, world, begin } = borrow(1);
  begin();
  const changes = [16, 17, 17].map((backlog) => {
    world.backlog = backlog;
    clock.advance(REPORT_MS);
    return seen.changes;
  });
  assert.deepEqual([changes, seen.reports.at(-1)?.use.callMs], [[0, 1, 1], REPORT_MS]);
});
