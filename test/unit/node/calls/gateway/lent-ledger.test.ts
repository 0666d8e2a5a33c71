/** The daemon's books of its loans: in the lender of a gateway, and in the site of a function. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PausedTime } from '../../../../../node/base/lib/paused-time.ts';
import { Lender } from '../../../../../node/calls/gateway/loans/lender.ts';
import type { ToBorrower } from '../../../../../node/calls/gateway/loans/messages.ts';
import { ServerLog } from '../../../../../node/calls/host/server-log.ts';
import { CEILING_MS, LOAN_WAIT_MS, SiteLoans } from '../../../../../node/calls/host/site-loans.ts';
import { type Borrower, type Loan, type LoanUse, NO_BUDGET } from '../../../../../node/calls/host/types.ts';
import type { Frame } from '../../../../../node/code/runtimes/protocol.ts';
import { A_FAULT, unexpected } from '../../../../support/builders/calls.ts';
import { aLoan, NO_USE } from '../../../../support/builders/calls-gateway.ts';
import {
  aClassMember,
  aServerPort,
  aSiteDomain,
  UnlaunchedProcess,
} from '../../../../support/builders/calls-host.ts';
import { dispatchOf } from '../../../../support/builders/entities.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { FakeResident } from '../../../../support/fake-resident.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';

const cache = { class: 'shared', ways: 16, mask: null, enforcement: 'unenforced' } as const;
const USE: LoanUse = { ...NO_USE, callMs: 9 };
const TASK = handlerTask('f');

/** Returns functions that record their name, and the arguments that are not objects. */
function recorder() {
  const events: string[] = [];
  const noteAndReturn =
    <Result>(name: string, result: Result) =>
    (...values: unknown[]) => {
      events.push(
        [name, ...values.filter((value) => typeof value !== 'object' && value !== undefined)].join(' '),
      );
      return result;
    };
  const note = (name: string) => noteAndReturn(name, undefined);
  return { note, noteAndReturn, taken: () => events.splice(0) };
}

function lenderOf() {
  const { note, taken } = recorder();
  const [sent, recorded]: [ToBorrower[], unknown[]] = [[], []];
  const world = { shares: 0, isFailing: false, onFrame(_frame: Frame) {} };
  const loan = aLoan(3, {
    close: note('close'),
    shrink: note('shrink'),
    kill: note('kill'),
    send: note('send'),
    report: note('report'),
    handOver: (_ids, onFrame) => Object.assign(world, { onFrame }),
  });
  const lender = new Lender({
    send: (message: ToBorrower) => sent.push(message),
    onCalls: note('calls'),
    logger: { ...silentLogger, warn: note('warn'), error: note('error') },
    shares: {
      takeSpare() {
        world.shares += 1;
        return () => world.shares--;
      },
    },
    gatewayCalls: {
      lend: async () => (world.isFailing ? assert.fail() : { task: TASK, loan }),
      recordLent: (...values: unknown[]) => recorded.push(...values),
    },
  });
  const borrow = async (id = 1) => {
    lender.receive({ type: 'borrow', loan: id, taskId: 'f', kind: 'pipes' });
    await settled();
    return sent.splice(0);
  };
  return { lender, world, sent, recorded, taken, borrow };
}

test("a lender passes a gateway's messages to the loan, and holds a connection share for each slot", async () => {
  const { lender, world, sent, recorded, taken, borrow } = lenderOf();
  await borrow();
  assert.equal(world.shares, 3);
  const group = { type: 'error', cache, count: 2, latencyMs: 5, durationMs: 4 } as const;
  const frame: Frame = { id: 'r', kind: 'value', body: Buffer.from('x') };
  const tellAll = () => {
    lender.receive({ type: 'report', loan: 1, report: { groups: [group], use: { ...USE, calls: 2 } } });
    lender.receive({ type: 'fault', loan: 1, fault: A_FAULT });
    lender.receive({ type: 'handover', loan: 1, callIds: [] });
    lender.receive({ type: 'write', loan: 1, bytes: frame.body });
    lender.receive({ type: 'shrunk', loan: 1, slots: 1, state: 'usable' });
    lender.receive({ type: 'check', loan: 1 });
    world.onFrame(frame);
  };
  tellAll();
  assert.deepEqual([taken(), world.shares], [['report', 'calls 2', 'kill', 'send', 'shrink 1 usable'], 1]);
  assert.deepEqual(recorded, [TASK, [group], 9]);
  assert.deepEqual(sent.splice(0), [
    { type: 'checked', isStopped: false },
    { type: 'frame', loan: 1, frame },
  ]);
  lender.receive({ type: 'returned', loan: 1, state: 'unusable', unusedMs: 7 });
  tellAll();
  assert.deepEqual(
    [taken(), world.shares, sent],
    [['close unusable 7'], 0, [{ type: 'checked', isStopped: true }]],
  );
});

test('pipes that a gateway cannot open cause one warning, and a failure to lend is a refusal', async () => {
  const { lender, world, taken, borrow } = lenderOf();
  for (const loan of [1, 2]) {
    await borrow(loan);
    lender.receive({ type: 'returned', loan, state: 'unopened' });
  }
  await borrow(3);
  world.isFailing = true;
  assert.deepEqual(await borrow(4), [{ type: 'lent', loan: 4, terms: null }]);
  lender.close();
  assert.deepEqual(
    [taken().map((event) => event.replace(/^(warn|error) .*/, '$1')), lender.count],
    [['warn', 'close usable', 'close usable', 'error', 'close unusable'], 0],
  );
});

function siteOf(busy: number, concurrency: number) {
  const { note, noteAndReturn, taken } = recorder();
  const clock = new FakeClock();
  const world = {
    uses: 0,
    pauses: [] as boolean[],
    weights: [] as number[],
    outcomes: [] as number[][],
    recalled: [] as string[],
    freeSlots: 0,
    sleepsOnWays: false,
    watcher() {},
  };
  const member = {
    ...aClassMember({ current: cache }),
    watch: (watcher: () => void) => Object.assign(world, { watcher }) && note('unwatch'),
  };
  const priority = Object.assign(new PausedTime(clock), {
    begin: noteAndReturn('priority', note('end priority')),
    follow() {},
    pausesNeighbours: false,
    isStuckLow: false,
    mayLower: false,
    isComputing: unexpected,
    watchTimeSharing: unexpected,
  });
  const user = { user: { name: 'run', uid: 1, gid: 1 }, own: false, release: unexpected };
  const spec = { ...dispatchOf(), cpus: [], enter: null, user, filePath: null, outputLimitBytes: 0 };
  const listener = { onResponse: unexpected, onOutput: unexpected };
  const resident = Object.assign(new FakeResident(spec, listener, new AbortController().signal), {
    priority,
  });
  class RecordedProcess extends UnlaunchedProcess {
    override acquire = () => world.uses++;
    override release = () => world.uses--;
    override lendPipes = () => [];
    override addBorrower = () => note('unborrow');
    override addActivity = note('activity');
    override retire = note('retire');
    override kill = note('kill');
    override takePipesBack = note('takePipesBack');
    override get server() {
      return aServerPort({ keepIdle: note('keepIdle') });
    }
    override get resident() {
      return resident;
    }
  }
  const process = new RecordedProcess();
  process.session.write = note('write');
  const serverLog = new ServerLog(unexpected, clock);
  serverLog.begin = () => note('end log');
  serverLog.link = note('link');
  const runner = {
    ...{ executing: 0, samplingTerms: () => undefined, addSample: note('sample') },
    occupy(slots: number) {
      runner.executing += slots;
      return () => (runner.executing -= slots);
    },
  };
  const loans = new SiteLoans({
    ...{ clock, runner, onLog: note('log'), onReturn: note('return') },
    health: { record: (...values) => world.outcomes.push(values) },
    domains: {
      get sleepsOnWays() {
        return world.sleepsOnWays;
      },
      at: () => aSiteDomain(member),
      enter: () => ({
        span: { end: noteAndReturn('end span', cache) },
        leave: note('leave'),
        weigh: (share: number) => world.weights.push(share),
      }),
    },
    processes: {
      choose: (freeSlots: number) => Object.assign(world, { freeSlots }) && process,
      beginCall: noteAndReturn('beginCall', new Uint8Array()),
      serverLogOf: () => serverLog,
    },
  });
  const grant = (beforeMs = Number.POSITIVE_INFINITY) => {
    loans.grant(dispatchOf({ timeLimitMs: 5 }), { ...NO_BUDGET, busy, concurrency }, beforeMs);
    return settled();
  };
  /** The result's `loan` is undefined while the request waits. */
  function request(kind: Borrower['kind'], name = '') {
    const result: { loan?: Loan | null } = {};
    const borrower = {
      kind,
      onRecall: () => world.recalled.push(name),
      onPause: (isPaused: boolean) => world.pauses.push(isPaused),
      onCache: note('cache'),
    };
    void loans.request({ ...borrower, onUse() {}, onEnd() {} }).then((loan) => (result.loan = loan));
    return result;
  }
  async function borrow(kind: Borrower['kind'], name = '') {
    const result = request(kind, name);
    await grant();
    return result.loan;
  }
  return { clock, loans, priority, world, member, runner, taken, grant, request, borrow };
}

test('pipes are lent with all slots of a process, and a server slot by slot, up to the budget', async () => {
  const [pipes, slots] = [siteOf(2, 3), siteOf(2, 3)];
  const lend = async ({ borrow }: typeof pipes, kind: Borrower['kind'], count: number) => {
    const lent: unknown[] = [];
    while (lent.length < count) lent.push((await borrow(kind))?.terms.slots ?? null);
    return lent;
  };
  assert.deepEqual(
    [await lend(pipes, 'pipes', 3), pipes.world.freeSlots, pipes.loans.slots],
    [[3, 3, null], 1, 6],
  );
  assert.deepEqual([await lend(slots, 'slot', 7), slots.world.freeSlots], [[1, 1, 1, 1, 1, 1, null], 3]);
  assert.equal(slots.taken()[0], 'keepIdle 0');
});

test("a request for a loan waits behind the site's own calls, until its time is up or the site recalls all", async () => {
  const { clock, loans, runner, grant, request } = siteOf(2, 3);
  const [sinceMs, first] = [clock.monotonicMs(), request('pipes')];
  await grant(sinceMs);
  runner.executing = 4;
  clock.advance(LOAN_WAIT_MS - 1);
  const second = request('pipes');
  await grant();
  assert.deepEqual([first, loans.waitingSinceMs], [{}, sinceMs]);
  clock.advance(1);
  await grant();
  assert.deepEqual([first, second], [{ loan: null }, {}]);
  loans.recallAll();
  await settled();
  assert.deepEqual([second, loans.waitingSinceMs], [{ loan: null }, undefined]);
});

test('a borrower learns of the pauses during its loan, including one that has begun before', async () => {
  const { borrow, priority, world } = siteOf(1, 1);
  priority.record(true);
  const loan = await borrow('pipes');
  priority.record(false);
  loan?.close('usable');
  priority.record(true);
  assert.deepEqual(world.pauses, [true, false]);
});

test('a process whose calls pause their neighbours is recalled, and not lent again', async () => {
  const { borrow, priority, world } = siteOf(1, 2);
  const loan = await borrow('slot', 'a');
  priority.pausesNeighbours = true;
  loan?.report(NO_USE);
  assert.deepEqual([world.recalled, await borrow('slot')], [['a'], null]);
});

test('recalls take the oldest loans, double while a call waits, and cap the lent slots for a while', async () => {
  const { clock, loans, world, borrow } = siteOf(1, 20);
  loans.recallFor(1, 0);
  for (const name of 'abcdefghijkl') await borrow('slot', name);
  const recalled = (afterMs: number, queued: number, waitedMs: number) => {
    clock.advance(afterMs);
    loans.recallFor(queued, waitedMs);
    return world.recalled.splice(0).join('');
  };
  assert.deepEqual([recalled(0, 1, 9), recalled(9, 1, 9), recalled(1, 2, 25)], ['a', '', 'bcdefghi']);
  clock.advance(CEILING_MS - 1);
  assert.equal(await borrow('slot'), null);
  clock.advance(1);
  assert.ok(await borrow('slot'));
  const handlers = siteOf(2, 3);
  for (const name of 'ab') await handlers.borrow('pipes', name);
  handlers.loans.recallFor(9, 0);
  assert.deepEqual(handlers.world.recalled, ['a']);
});

test("a loan passes the gateway's reports to its site, and tells the gateway of each new cache once", async () => {
  const { world, member, taken, borrow } = siteOf(1, 1);
  const loan = (await borrow('pipes')) ?? assert.fail();
  assert.deepEqual(taken(), ['beginCall', 'priority call']);
  loan.report(USE);
  assert.deepEqual(taken(), ['activity']);
  member.current = { ...cache, ways: 2 };
  assert.deepEqual(loan.terms, {
    pipes: [],
    slots: 1,
    timeLimitMs: 5,
    idleMs: 1000,
    cache,
    sampling: undefined,
  });
  loan.report({
    ...USE,
    calls: 1,
    logs: [{ requestId: 'r', stream: 'stdout', text: 'a' }],
    failures: [{ requestId: 'r', sentAtMs: 0, endedAtMs: 1 }],
    sample: { event: Buffer.from('1'), cpuMs: 1, cache },
  });
  world.watcher();
  assert.deepEqual(taken(), ['activity', 'log', 'link', 'sample', 'cache', 'beginCall']);
  member.current = cache;
  world.watcher();
  loan.send(Buffer.alloc(0));
  loan.kill(A_FAULT);
  assert.deepEqual(taken(), ['cache', 'write', 'kill']);
});

test('after a handover, a loan counts as its remaining calls, and its end releases everything', async () => {
  const { loans, world, runner, taken, borrow } = siteOf(1, 4);
  const loan = (await borrow('pipes', 'a')) ?? assert.fail();
  taken();
  for (let count = 0; count < 2; count++) loan.handOver([], () => {});
  loan.shrink(3, 'unusable');
  assert.deepEqual([world.recalled, world.uses, runner.executing, loan.terms.slots], [['a'], 3, 3, 3]);
  assert.deepEqual(taken(), ['takePipesBack', 'takePipesBack', 'retire', 'return']);
  loan.close('usable');
  const cleanups = ['unwatch', 'end span', 'unborrow', 'leave', 'end log', 'end priority'];
  assert.deepEqual([taken(), world.uses, runner.executing], [[...cleanups, 'takePipesBack', 'return'], 0, 0]);
  const slot = (await borrow('slot')) ?? assert.fail();
  taken();
  slot.close('unusable');
  assert.deepEqual([[...new Set(taken())], loans.slots], [[...cleanups, 'retire', 'return'], 0]);
});

test('a site whose calls sleep on guaranteed ways recalls its loans, and lends no more', async () => {
  const { world, borrow } = siteOf(2, 1);
  const loan = await borrow('pipes', 'a');
  world.sleepsOnWays = true;
  loan?.report(USE);
  assert.deepEqual([world.recalled, await borrow('pipes')], [['a'], null]);
});

test("the loans of a process count in its domain's load by their reported use, and its failures in its health", async () => {
  const { world, borrow } = siteOf(1, 4);
  const [loan] = [await borrow('slot'), await borrow('slot')];
  loan?.report({ ...NO_USE, periodMs: 100, calls: 5, failedCalls: 2, callMs: 50 });
  loan?.report({ ...NO_USE, periodMs: 100, callMs: 300 });
  assert.deepEqual(world.weights, [0.25, 0.25, 1, 1]);
  assert.deepEqual(world.outcomes[0], [5, 2, 10]);
});
