/** The daemon's books of its loans: in the lender of a gateway, and in the site of a function. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PausedTime } from '../../../../../node/base/lib/paused-time.ts';
import { Lender } from '../../../../../node/calls/gateway/loans/lender.ts';
import type { ToBorrower } from '../../../../../node/calls/gateway/loans/messages.ts';
import { ServerLog } from '../../../../../node/calls/host/server-log.ts';
import {
  CEILING_MS,
  LOAN_WAIT_MS,
  SiteLoans,
  STEADY_DEMAND,
} from '../../../../../node/calls/host/site-loans.ts';
import {
  type Loan,
  type LoanListener,
  type LoanUse,
  NO_BUDGET,
} from '../../../../../node/calls/host/types.ts';
import { A_FAULT, unexpected } from '../../../../support/builders/calls.ts';
import { aLoan, NO_USE } from '../../../../support/builders/calls-gateway.ts';
import { aClassMember, aSiteDomain, UnlaunchedProcess } from '../../../../support/builders/calls-host.ts';
import { aLaunch, anInstance } from '../../../../support/builders/workloads.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { FakeResident } from '../../../../support/fake-resident.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';

const cache = { class: 'shared', ways: 16, mask: null, enforcement: 'unenforced' } as const;
const USE: LoanUse = { ...NO_USE, callMs: 9 };
const GATEWAY = { address: 'g' };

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
  const sent: ToBorrower[] = [];
  const world = { isFailing: false, borrowers: [] as LoanListener[] };
  const loan = aLoan({ close: note('close'), kill: note('kill'), report: note('report') });
  const lender = new Lender({
    gateway: GATEWAY,
    send: (message: ToBorrower) => sent.push(message),
    logger: { ...silentLogger, warn: note('warn'), error: note('error') },
    gatewayCalls: {
      async lend(_taskId, borrower) {
        world.borrowers.push(borrower);
        return world.isFailing ? assert.fail() : loan;
      },
      isBetterElsewhere: () => true,
      addLentWork: note('work'),
    },
  });
  const borrow = async (id = 1, isForPeers = false) => {
    lender.receive({ type: 'borrow', loan: id, taskId: 'f', kind: 'pipes', isForPeers });
    await settled();
    return sent.splice(0);
  };
  return { lender, loan, world, sent, taken, borrow };
}

test("a lender passes a gateway's messages to the loan, until the loan is returned", async () => {
  const { lender, sent, taken, borrow } = lenderOf();
  await borrow();
  const tellAll = () => {
    for (const use of [USE, NO_USE]) lender.receive({ type: 'report', loan: 1, use });
    lender.receive({ type: 'fault', loan: 1, fault: A_FAULT });
    lender.receive({ type: 'check', loan: 1 });
  };
  tellAll();
  assert.deepEqual(taken(), ['report', 'work f 9', 'report', 'kill']);
  assert.deepEqual(sent.splice(0), [{ type: 'checked', isStopped: false }]);
  lender.receive({ type: 'returned', loan: 1, state: 'unusable', unusedMs: 7 });
  tellAll();
  lender.close();
  assert.deepEqual([taken(), sent], [['close unusable 7'], [{ type: 'checked', isStopped: true }]]);
});

test('a slot that is lent after its gateway has ended goes back unharmed', async () => {
  const { lender, sent, taken, borrow } = lenderOf();
  const borrowing = borrow();
  lender.close();
  assert.deepEqual([await borrowing, sent, taken()], [[], [], ['close usable']]);
});

test('a gateway learns of a standing or granted loan before it learns of its earlier events', async () => {
  const { lender, loan, world, sent, borrow } = lenderOf();
  const borrowing = borrow();
  world.borrowers[0]?.onRecall();
  assert.partialDeepStrictEqual(await borrowing, [{ type: 'lent' }, { type: 'recalled' }]);
  const { borrower, open } = lender.prepare(2, { taskId: 'f', kind: 'pipes' });
  borrower.onPause(true);
  sent.push({ type: 'lent', loan: 2, terms: loan.terms });
  open(loan);
  assert.deepEqual(sent, [
    { type: 'lent', loan: 2, terms: loan.terms },
    { type: 'paused', loan: 2, isPaused: true },
  ]);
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
    taken().map((event) => event.replace(/^(warn|error) .*/, '$1')),
    ['warn', 'close usable', 'close usable', 'error', 'close unusable'],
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
    hasGuaranteedWays: false,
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
    readCpuMs: unexpected,
    isComputing: unexpected,
    watchTimeSharing: unexpected,
  });
  const user = { user: { name: 'run', uid: 1, gid: 1 }, own: false, release: unexpected };
  const spec = { ...aLaunch(), user };
  const listener = { onResponse: unexpected, onOutput: unexpected };
  const resident = Object.assign(new FakeResident(spec, listener, new AbortController().signal), {
    priority,
  });
  class RecordedProcess extends UnlaunchedProcess {
    override acquire = () => world.uses++;
    override release = () => world.uses--;
    override claimPipes = () => ({ references: [], release: note('release pipes') });
    override addBorrower = () => note('unborrow');
    override addActivity = note('activity');
    override retire = note('retire');
    override kill = note('kill');
    override get server() {
      return 's';
    }
    override get resident() {
      return resident;
    }
  }
  const process = new RecordedProcess();
  const serverLog = new ServerLog(unexpected, clock);
  serverLog.begin = () => note('end log');
  serverLog.link = note('link');
  const runner = {
    executing: 0,
    samplingTerms: () => undefined,
    addSample: note('sample'),
    occupy: () => () => {},
    takeSlot() {
      runner.executing += 1;
      return () => runner.executing--;
    },
  };
  const loans = new SiteLoans({
    clock,
    runner,
    onLog: note('log'),
    onReturn: note('return'),
    health: { record: (...values) => world.outcomes.push(values) },
    domains: {
      get hasGuaranteedWays() {
        return world.hasGuaranteedWays;
      },
      get sleepsOnWays() {
        return world.sleepsOnWays;
      },
      at: () => aSiteDomain(member),
      workload: anInstance({ timeLimitMs: 5 }),
      enterCall: unexpected,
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
    loans.grant({ ...NO_BUDGET, busy, concurrency }, beforeMs);
    return settled();
  };
  /** The result's `loan` is undefined while the request waits. */
  function request(kind: LoanListener['kind'], name = '') {
    const result: { loan?: Loan | null } = {};
    const borrower = {
      kind,
      gateway: GATEWAY,
      onRecall: () => world.recalled.push(name),
      onPause: (isPaused: boolean) => world.pauses.push(isPaused),
      onCache: note('cache'),
    };
    void loans
      .request({ ...borrower, onFrozen() {}, onUse() {}, onEnd() {} })
      .then((loan) => (result.loan = loan));
    return result;
  }
  async function borrow(kind: LoanListener['kind'], name = '') {
    const result = request(kind, name);
    await grant();
    return result.loan;
  }
  return { clock, loans, priority, world, member, runner, taken, grant, request, borrow };
}

for (const kind of ['pipes', 'server'] as const)
  test(`the slots of a site are lent one by one, up to its budget: ${kind}`, async () => {
    const { borrow, loans, world } = siteOf(2, 3);
    for (let slot = 0; slot < 6; slot++) assert.ok(kind in ((await borrow(kind))?.terms ?? {}));
    assert.deepEqual([await borrow(kind), loans.slots, world.freeSlots], [null, 6, 3]);
  });

test("a request for a loan waits behind the site's own calls, until its time is up or the site recalls all", async () => {
  const { clock, loans, runner, grant, request } = siteOf(2, 3);
  const sinceMs = clock.monotonicMs();
  const first = request('pipes');
  await grant(sinceMs);
  runner.executing = 6;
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
  const loan = await borrow('server', 'a');
  priority.pausesNeighbours = true;
  loan?.report(NO_USE);
  assert.deepEqual([world.recalled, await borrow('server')], [['a'], null]);
});

test('recalls take the oldest loans, double while a call waits, and cap the lent slots for a while', async () => {
  const { clock, loans, world, borrow } = siteOf(1, 20);
  loans.recallFor(1, 0);
  for (const name of 'abcdefghijkl') await borrow('server', name);
  const recalled = (afterMs: number, queued: number, waitedMs: number) => {
    clock.advance(afterMs);
    loans.recallFor(queued, waitedMs);
    return world.recalled.splice(0).join('');
  };
  assert.deepEqual([recalled(0, 1, 9), recalled(9, 1, 9), recalled(1, 2, 25)], ['a', '', 'bcdefghi']);
  clock.advance(CEILING_MS - 1);
  assert.equal(await borrow('server'), null);
  clock.advance(1);
  assert.ok(await borrow('server'));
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
    process: 'p',
    timeLimitMs: 5,
    limitsInactivity: undefined,
    idleMs: 1000,
    cache,
    sampling: undefined,
    mayPark: true,
  });
  loan.report({
    ...USE,
    calls: 1,
    logs: [{ requestId: 'r', stream: 'stdout', text: 'a' }],
    failures: [{ requestId: 'r', sentAtMs: 0, endedAtMs: 1 }],
    sample: { inputSize: 1, cpuMs: 1, cache },
  });
  world.watcher();
  assert.deepEqual(taken(), ['log', 'activity', 'link', 'sample false', 'cache', 'beginCall']);
  member.current = cache;
  world.watcher();
  loan.kill(A_FAULT);
  assert.deepEqual(taken(), ['cache', 'kill']);
});

test('a loan counts as one call, and its end releases everything', async () => {
  const { loans, world, runner, taken, borrow } = siteOf(1, 4);
  const loan = (await borrow('pipes', 'a')) ?? assert.fail();
  taken();
  assert.deepEqual([world.uses, runner.executing], [1, 1]);
  loan.close('usable');
  const cleanups = ['unwatch', 'unborrow', 'end span', 'leave', 'end log', 'end priority'];
  assert.deepEqual([taken(), world.uses, runner.executing], [[...cleanups, 'release pipes', 'return'], 0, 0]);
  const slot = (await borrow('server')) ?? assert.fail();
  taken();
  slot.close('unusable');
  assert.deepEqual([[...new Set(taken())], loans.slots], [['retire', ...cleanups, 'return'], 0]);
});

test('a site whose calls sleep on guaranteed ways recalls its loans, and lends no more', async () => {
  const { world, borrow } = siteOf(2, 1);
  const loan = await borrow('pipes', 'a');
  world.sleepsOnWays = true;
  loan?.report(USE);
  assert.deepEqual([world.recalled, await borrow('pipes')], [['a'], null]);
});

test('a site with guaranteed ways begins to lend only under steady demand', async () => {
  const { clock, world, borrow } = siteOf(1, 2);
  const { forMs, gapMs } = STEADY_DEMAND;
  world.hasGuaranteedWays = true;
  const lent = [];
  for (const afterMs of [0, gapMs, gapMs + 1, gapMs, forMs - gapMs - 1, 1, 10 * gapMs]) {
    clock.advance(afterMs);
    lent.push((await borrow('server')) !== null);
  }
  assert.deepEqual(lent, [false, false, false, false, false, true, true]);
});

test("the loans of a process count in its domain's load by their reported use, and its failures in its health", async () => {
  const { world, borrow } = siteOf(1, 4);
  const loan = await borrow('server');
  await borrow('server');
  loan?.report({ ...NO_USE, periodMs: 100, calls: 5, failedCalls: 2, callMs: 50 });
  loan?.report({ ...NO_USE, periodMs: 100, callMs: 300 });
  assert.deepEqual(world.weights, [0.25, 0.25, 1, 1]);
  assert.deepEqual(world.outcomes[0], [5, 2, 10]);
});

test("a slot is lent only for other nodes' calls if this node's clients are better served elsewhere", async () => {
  const { borrow } = lenderOf();
  assert.partialDeepStrictEqual(await borrow(1, true), [{ type: 'lent', isOnlyForPeers: true }]);
});
