import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Pausable } from '../../../../../node/base/lib/pacer.ts';
import { MAX_CHARGE_MS, Pacer, SHARE, SLICE_MS } from '../../../../../node/base/lib/pacer.ts';

/** A clock on which work takes time, and a pause passes at once. */
function setUp(burstMs: number) {
  let nowMs = 0;
  const events: string[] = [];
  const pauses: number[] = [];
  const soon = (task: () => void): void => void setImmediate(task);
  const after = (delayMs: number, task: () => void) => {
    pauses.push(delayMs);
    nowMs += delayMs;
    soon(task);
    return () => {};
  };
  function* work(name: string, count: number, stepMs = 1): Pausable<string> {
    for (let step = 0; step < count; step++) {
      if (step > 0) yield;
      nowMs += stepMs;
      events.push(name);
    }
    return name;
  }
  const idle = (ms: number): number => (nowMs += ms);
  return { pacer: new Pacer(burstMs, { monotonicMs: () => nowMs, soon, after }), work, events, pauses, idle };
}

async function countTurns(until: Promise<unknown>, events: string[]): Promise<void> {
  let isDone = false;
  void until.then(() => (isDone = true));
  while (!isDone) {
    await new Promise(setImmediate);
    events.push('|');
  }
}

test('a tenant gets one slice in each turn, and its jobs alternate', async () => {
  const { pacer, work, events } = setUp(100);
  const jobs = Promise.all([pacer.run('t', work('a', 3)), pacer.run('t', work('b', 3))]);
  await countTurns(jobs, events);
  assert.deepEqual(await jobs, ['a', 'b']);
  assert.match(events.join(''), /^ab\|*a\|+b\|+a\|+b\|*$/);
});

test('a slice has as many steps as fit', async () => {
  const { pacer, work, events } = setUp(100);
  await countTurns(pacer.run('t', work('a', 7, 0.4 * SLICE_MS)), events);
  assert.match(events.join(''), /^a\|*aaa\|+aaa\|*$/);
});

test('after its burst a tenant gets its share, which delays neither small work nor other tenants', async () => {
  const { pacer, work, pauses, idle } = setUp(6);
  await pacer.run('t', work('a', 10));
  assert.deepEqual(pauses, []);
  await pacer.run('t', work('a', 10));
  assert.deepEqual(pauses.splice(0).slice(-3), Array(3).fill(1 / SHARE - 1));
  await pacer.run('t', work('small', 1, 0));
  await pacer.run('other', work('b', 10, 0.5));
  assert.deepEqual(pauses, []);
  idle(10_000);
  await pacer.run('t', work('a', 10));
  assert.deepEqual(pauses, []);
  await pacer.run('t', work('a', 10));
  assert.notDeepEqual(pauses, [], 'idle time earns no more than the burst');
});

test('a slice that fails is charged, and a very long one only up to a limit', async () => {
  const { pacer, work, pauses, idle } = setUp(0);
  function* failing(): Pausable<void> {
    yield;
    idle(2 * MAX_CHARGE_MS);
    throw new RangeError('failed');
  }
  await assert.rejects(pacer.run('t', failing()), RangeError);
  assert.equal(await pacer.run('t', work('a', 2, 0)), 'a');
  assert.deepEqual(pauses, [MAX_CHARGE_MS / SHARE - 2 * MAX_CHARGE_MS]);
});

test("the operator's work is sliced, but never paused", async () => {
  const { pacer, work, events, pauses } = setUp(1);
  await countTurns(pacer.run(null, work('a', 20)), events);
  assert.deepEqual(pauses, []);
  assert.doesNotMatch(events.slice(1).join(''), /aa/);
  await pacer.run('t', work('b', 20));
  assert.notDeepEqual(pauses, []);
});

test("a tenant's requests begin in separate turns, and pay for their promise callbacks", async () => {
  const { pacer, events, pauses, idle } = setUp(0);
  const serve = async (name: string) => {
    await pacer.turn('t');
    await Promise.resolve();
    await new Promise((resolve) => process.nextTick(resolve));
    idle(2);
    events.push(name);
  };
  await countTurns(Promise.all([serve('a'), serve('b')]), events);
  assert.match(events.join(''), /^\|*a\|+b\|*$/);
  assert.deepEqual(pauses, [2 / SHARE - 2]);
});

test('sub-tenants use the share of their top-level tenant', async () => {
  const pausesOf = async (...tenants: string[]) => {
    const { pacer, work, pauses } = setUp(10);
    for (const tenant of tenants) await pacer.run(tenant, work('a', 10));
    return pauses.length;
  };
  assert.equal(await pausesOf('t', 'u', 'v'), 0);
  assert.notEqual(await pausesOf('t', 't.u', 't.v'), 0);
});
