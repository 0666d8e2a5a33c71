import assert from 'node:assert/strict';
import { PassThrough } from 'node:stream';
import { test } from 'node:test';
import {
  Account,
  CREDIT_MS,
  LONG_TURN,
  MAX_HURRIED_TURNS,
  MeteredPace,
  TURN_MS,
  Turns,
} from '../../../../../node/base/lib/turns.ts';
import { settled } from '../../../../support/fake-clock.ts';

/** An event loop whose time and turns the test controls. */
function newLoop() {
  const time = { nowMs: 0, idleMs: 0 };
  const due: (() => void)[] = [];
  const clock = { monotonicMs: () => time.nowMs, soon: (task: () => void) => void due.push(task) };
  const turns = new Turns({ clock, idleMs: () => time.idleMs });
  const ran: string[] = [];
  const work = (ms: number): void => {
    time.nowMs += ms;
  };
  return {
    turns,
    time,
    due,
    work,
    account: (parent = turns.root, isUrgent = false) => new Account(parent, isUrgent),
    paceOf: (account: Account) => new MeteredPace(account, turns, clock),
    queue(account: Account, name: string, count: number, costMs = 1) {
      const job = () => ran.push(name) && work(costMs);
      for (let index = 0; index < count; index++) turns.later(account, job);
    },
    /** Ends this many turns, and returns the names of the jobs that have run. */
    async run(count = 1) {
      for (let turn = 0; turn < count; turn++) {
        for (const task of due.splice(0)) task();
        await settled();
      }
      return ran.splice(0).join('');
    },
  };
}

const countOf = (name: string, ran: string) => ran.split(name).length - 1;

test('events run as they arrive until the turn is used up, and an idle loop schedules nothing', async () => {
  const { turns, account, work, run, due } = newLoop();
  const a = account();
  assert.equal(turns.mayRun(a), true);
  work(TURN_MS / 2);
  assert.equal(turns.mayRun(a), true);
  work(TURN_MS / 2);
  assert.deepEqual([turns.mayRun(a), turns.mayRun(account())], [false, false]);
  await run();
  assert.equal(due.length, 0);
  assert.equal(turns.mayRun(a), true);
});

test('a turn runs jobs until it is used up, and at least one', async () => {
  const { account, queue, work, run } = newLoop();
  queue(account(), 'a', 6, 0.4 * TURN_MS);
  work(1);
  assert.deepEqual([await run(), await run(), await run(), await run()], ['a', 'aaa', 'aa', '']);
});

test("an account's jobs run in order, and its events do not overtake them", async () => {
  const { turns, account, queue, run } = newLoop();
  const urgent = account(turns.root, true);
  for (const name of 'abc') queue(urgent, name, 1, 0);
  assert.deepEqual([turns.mayRun(urgent), await run()], [false, 'abc']);
});

test('accounts share time, not jobs, by their weights', async () => {
  const { account, queue, run } = newLoop();
  queue(account(), 'a', 100);
  queue(Object.assign(account(), { weight: 3 }), 'b', 100);
  queue(account(), 'c', 100, 5);
  const ran = await run(84);
  assert.deepEqual(
    [...'abc'].map((name) => countOf(name, ran)),
    [20, 60, 4],
  );
});

test('a parent gets one share, however many children it has', async () => {
  const { account, queue, run } = newLoop();
  const parent = account();
  for (const name of 'abcd') queue(account(parent), name, 40);
  queue(account(), 'z', 40);
  const ran = await run(40);
  assert.deepEqual(
    [...'abcdz'].map((name) => countOf(name, ran)),
    [5, 5, 5, 5, 20],
  );
});

test('an account that was idle goes first, but has only a small credit', async () => {
  const { account, queue, run } = newLoop();
  queue(account(), 'a', 100);
  await run(50);
  queue(account(), 'b', 100);
  assert.match(await run(10), new RegExp(`^b{${CREDIT_MS},${CREDIT_MS + 2}}(ab)+a?$`));
});

test('time that no other account wanted is no debt', async () => {
  const { turns, account, queue, work, run } = newLoop();
  const a = account();
  turns.mayRun(a);
  work(1000);
  await run();
  queue(account(), 'b', 20);
  queue(a, 'a', 20);
  assert.ok(countOf('a', await run(20)) >= 10 - CREDIT_MS);
});

test('an urgent account need not wait, until it has overdrawn its share', async () => {
  const { turns, account, queue, work } = newLoop();
  const urgent = account(account(), true);
  queue(account(), 'a', 1);
  assert.deepEqual([turns.mayRun(account()), turns.mayRun(urgent)], [false, true]);
  work(CREDIT_MS);
  assert.equal(turns.mayRun(urgent), true);
  work(1);
  assert.equal(turns.mayRun(urgent), false);
});

test("a job's promise callbacks are charged to it, and the time between turns to no account", async () => {
  const { turns, account, queue, work, run } = newLoop();
  const a = account();
  const b = account();
  turns.later(
    a,
    () =>
      void Promise.resolve()
        .then()
        .then(() => work(3)),
  );
  queue(b, 'b', 1);
  await run(2);
  work(100);
  turns.mayRun(a);
  assert.deepEqual([a.usedMs, b.usedMs], [3, 1]);
});

test('a hurried turn ends after one job, but not every turn is hurried', async () => {
  const { turns, account, queue, run } = newLoop();
  queue(account(), 'a', MAX_HURRIED_TURNS + 3, 0);
  const lengths = [];
  for (let turn = 0; turn <= MAX_HURRIED_TURNS; turn++) {
    turns.hurry();
    lengths.push((await run()).length);
  }
  assert.deepEqual(lengths, [...Array(MAX_HURRIED_TURNS).fill(1), 3]);
});

test('a pace sums its waits for turns, and moves to another account', async () => {
  const { account, paceOf, work, run } = newLoop();
  const pace = paceOf(account());
  const other = account();
  assert.equal(pace.moveTo(account()), undefined);
  work(1);
  const turn = pace.moveTo(other);
  work(2);
  assert.deepEqual([pace.account, other.jobs.length], [other, 1]);
  await Promise.all([turn, run()]);
  assert.equal(pace.waitedMs, 2);
});

test('an event has waited for the events before it, and for half of the previous turn unless the loop has slept', async () => {
  for (const [sleptMs, expected] of [
    [0, 3],
    [50, 1],
  ] as const) {
    const { turns, time, account, paceOf, work, run } = newLoop();
    turns.mayRun(account());
    work(4);
    await run();
    work(sleptMs);
    time.idleMs += sleptMs;
    turns.mayRun(account());
    work(1);
    const pace = paceOf(account());
    pace.mayRun();
    assert.equal(pace.waitedMs, expected);
  }
});

test('a long turn runs jobs in batches before their callbacks', async () => {
  const { turns, account, queue, run } = newLoop();
  turns.hasShortTurns = false;
  queue(account(), 'a', 6, LONG_TURN.ms / 4);
  assert.deepEqual([await run(), await run()], ['aaaa', 'aa']);

  const order: string[] = [];
  const lone = account();
  for (let job = 0; job <= LONG_TURN.jobs; job++)
    turns.later(lone, () => {
      order.push('j');
      queueMicrotask(() => order.push('c'));
    });
  await run();
  assert.equal(order.join(''), `${'j'.repeat(LONG_TURN.jobs)}${'c'.repeat(LONG_TURN.jobs)}jc`);
});

test('writes wait for the end of a turn only while a long one is open', async () => {
  const { turns, account, paceOf, run } = newLoop();
  const socket = new PassThrough();
  const pace = paceOf(account());
  const corkedAfterGather = () => {
    pace.gather(socket);
    return socket.writableCorked;
  };
  turns.hasShortTurns = false;
  assert.equal(corkedAfterGather(), 0);
  pace.mayRun();
  assert.deepEqual([corkedAfterGather(), corkedAfterGather()], [1, 2]);
  await run();
  assert.equal(socket.writableCorked, 0);
  turns.hasShortTurns = true;
  pace.mayRun();
  assert.equal(corkedAfterGather(), 0);
});

test('a job that needs a poll waits for the next turn, also in a turn with time left', async () => {
  const { turns, account, run } = newLoop();
  const ran: string[] = [];
  const a = account();
  turns.afterPoll(a, () => ran.push('polled'));
  turns.later(a, () => ran.push('plain'));
  await run();
  assert.deepEqual(ran, ['plain']);
  await run();
  assert.deepEqual(ran, ['plain', 'polled']);
});

test('a pause stops only pausable accounts, whose jobs then go on in their order', async () => {
  const { turns, account, queue, run, due } = newLoop();
  const tenant = account();
  const heavy = Object.assign(account(tenant), { isPausable: true });
  queue(heavy, 'a', 1);
  turns.pause();
  queue(account(tenant), 'x', 2);
  assert.equal(await run(5), 'xx');
  assert.equal(turns.mayRun(Object.assign(account(), { isPausable: true })), false);
  queue(heavy, 'b', 1);
  assert.deepEqual([await run(5), due], ['', []]);
  turns.resume();
  assert.deepEqual([await run(5), turns.pausableMs], ['ab', 2]);
});

test("another thread's time counts as usage, also if its work fails", async () => {
  const { turns, work, account, paceOf } = newLoop();
  const heavy = Object.assign(account(), { isPausable: true });
  const elsewhere = Promise.withResolvers<void>();
  work(3);
  const charged = paceOf(heavy).chargeFor(elsewhere.promise);
  work(7);
  elsewhere.reject(new Error('out of memory'));
  await assert.rejects(charged, /out of memory/);
  assert.equal(heavy.usedMs, 7);
  assert.equal(turns.pausableMs, 7);
  assert.equal(heavy.virtualMs, 0);
});
