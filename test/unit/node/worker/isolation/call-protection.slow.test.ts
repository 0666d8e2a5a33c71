import assert from 'node:assert/strict';
import { test } from 'node:test';
import { afterUnpaused, PausedTime } from '../../../../../node/base/lib/paused-time.ts';
import { LONGEST_PAUSE_MS } from '../../../../../node/worker/isolation/priority/call-protection.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { assertNear, modelNode, tenant } from './model-kernel.ts';

const SENSITIVE = { ...tenant('victim'), maxSlowdown: 1.1, sensitivity: 1.5 };

for (const [title, victim, neighbour, isPaused] of [
  ['a heavy neighbour', SENSITIVE, { pressure: 0.2 }, true],
  ['a neighbour without a benchmark', SENSITIVE, {}, true],
  ['a neighbour of the same tenant', SENSITIVE, tenant('victim'), true],
  ['a light neighbour', SENSITIVE, { pressure: 0.05 }, false],
  ['the neighbour of an insensitive call', { ...SENSITIVE, sensitivity: 1.04 }, {}, false],
  ['the neighbour of a call with a loose target', { ...SENSITIVE, maxSlowdown: 2 }, {}, false],
  ['the neighbour of a call without a benchmark', { maxSlowdown: 1.1 }, {}, false],
  ['the neighbour of a call without a target', { sensitivity: 3 }, {}, false],
  ['a call with a target within its share', SENSITIVE, { maxSlowdown: 1.1 }, false],
] as const)
  test(`${title} is ${isPaused ? '' : 'not '}paused`, async () => {
    const { start, pass } = modelNode();
    const other = start('call', 1, neighbour);
    const { process } = start(null, 1, victim);
    const wasTimeShared = process.watchTimeSharing();
    const end = process.begin('call');
    assert.equal(other.isPaused, isPaused);
    await pass(30);
    end();
    assert.deepEqual(
      [other.isPaused, wasTimeShared(), process.pausesNeighbours],
      [isPaused, isPaused, isPaused],
    );
    await pass(10);
    assert.deepEqual([other.isPaused, other.process.pausedMs], [false, isPaused ? 31 : 0]);
    await pass(2000);
    assert.equal(process.pausesNeighbours, false);
  });

test('neighbours run while the call waits, which is checked ever more rarely', async () => {
  const { start, pass } = modelNode();
  const other = start('best-effort', 1);
  const call = start('call', 0, SENSITIVE);
  await pass(10);
  assert.equal(other.isPaused, false);
  await pass(5000);
  assertNear(call.polls, 120, 20);
  call.demand = 1;
  await pass(50);
  assert.deepEqual([other.isPaused, other.process.isComputing()], [true, true]);
});

test('a call without neighbours is not polled, and work that begins during it is paused at once', async () => {
  const { start, pass } = modelNode();
  const call = start('call', 1, SENSITIVE);
  await pass(100);
  assert.deepEqual([call.polls, call.process.pausesNeighbours], [0, false]);
  assert.equal(start('reserved', 1).isPaused, true);
});

test('a pause ends when the neighbour is idle or stopped, the call dies, or the operator turns it off', async () => {
  const { start, pass, node } = modelNode();
  const idle = start('call', 1);
  const stopped = start('call', 1);
  const other = start('call', 1);
  const call = start('call', 1, SENSITIVE);
  idle.end();
  stopped.process.markStopping();
  assert.deepEqual([idle.isPaused, stopped.isPaused, other.isPaused], [false, false, true]);
  for (const isOn of [false, true]) {
    node.sharesCache = isOn;
    await pass(10);
    assert.deepEqual([idle.isPaused, stopped.isPaused, other.isPaused], [false, false, isOn]);
  }
  call.exit();
  await pass(10);
  assert.equal(other.isPaused, false);
});

test('a neighbour that hardly computes is not paused, but one that computes in rare bursts is', async () => {
  const { start, pass } = modelNode();
  const call = start('call', 0, SENSITIVE);
  const waiting = start('call', 0.004);
  const bursty = start('call', 0.08);
  await pass(500);
  call.process.begin('call');
  assert.deepEqual([waiting.isPaused, bursty.isPaused], [false, true]);
});

test('a neighbour cannot escape pauses by setting a target while it fills the CPUs', async () => {
  const { start, many, pass } = modelNode();
  const others = many(2, 'call', 1, { ...SENSITIVE, ...tenant('other') });
  await pass(1000);
  const call = start('call', 1, SENSITIVE);
  assert.deepEqual([call.isPaused, ...others.map(({ isPaused }) => isPaused)], [false, true, true]);
});

test('beside calls that never end, a neighbour runs half of the time, and the calls are not called protected', async () => {
  const { start, pass, cpusOf } = modelNode({ cpus: 16 });
  const other = start('call', 1);
  const wasTimeShared = start('call', 1, SENSITIVE).process.watchTimeSharing();
  await pass(LONGEST_PAUSE_MS + 10);
  assert.deepEqual([other.isPaused, wasTimeShared()], [false, false]);
  assertNear((await cpusOf([other]))[0], 0.5);
});

test('pauses are paid from the share of the protected tenant, so its neighbours keep theirs', async () => {
  const { start, many, cpusOf } = modelNode({ cpus: 16 });
  const others = many(16, 'call', 1, tenant('other', 3));
  const [ofOthers, ofCall] = await cpusOf(others, [start('call', 1, SENSITIVE)]);
  assertNear(ofOthers, 12);
  assertNear(ofCall, 1);
  many(16, 'call', 1, tenant('victim'));
  assertNear((await cpusOf(others))[0], 12);
});

test('where priorities cannot be raised, just enough neighbours are paused to free a CPU', () => {
  const { start, many, node } = modelNode({ cpus: 4, canRaise: false });
  node.sharesCache = false;
  const calls = many(5, 'call', 1);
  const run = start('best-effort', 1);
  const { process } = start(null, 1, SENSITIVE);
  const wasTimeShared = process.watchTimeSharing();
  process.begin('call');
  assert.deepEqual(
    [calls.filter(({ isPaused }) => isPaused).length, run.isPaused, wasTimeShared()],
    [2, false, false],
  );
});

test('a time limit excludes the pauses since it began, and may exceed the range of a timer', () => {
  const clock = new FakeClock();
  const pauses = new PausedTime(clock);
  const fired: number[] = [];
  const startMs = clock.monotonicMs();
  const limit = (ms: number) =>
    afterUnpaused(clock, pauses, ms, () => fired.push(clock.monotonicMs() - startMs));
  pauses.record(true);
  clock.advance(1000);
  limit(100);
  limit(2 ** 32);
  const cancel = limit(50);
  clock.advance(250);
  cancel();
  pauses.record(false);
  clock.advance(2 ** 33);
  assert.deepEqual(fired, [1350, 2 ** 32 + 1250]);
});

test('a benchmark is not paused', () => {
  const { start } = modelNode();
  const benchmark = start('reserved', 1, { isBenchmark: true });
  const build = start('reserved', 1);
  start('call', 1, SENSITIVE);
  assert.deepEqual([benchmark.isPaused, build.isPaused], [false, true]);
});

test('the most sensitive of several calls decides who is paused', () => {
  const { start } = modelNode({ cpus: 4 });
  const other = start('call', 1, { pressure: 0.2 });
  start('call', 1, { ...SENSITIVE, sensitivity: 1.1 });
  assert.equal(other.isPaused, false);
  start('call', 1, SENSITIVE);
  assert.equal(other.isPaused, true);
});

test('a new call that waits frees its neighbours at once, also after a long call that waited', async () => {
  const { start, pass } = modelNode();
  const other = start('call', 1);
  const call = start('call', 0, SENSITIVE);
  await pass(2000);
  call.end();
  await pass(100);
  call.process.begin('call');
  await pass(10);
  assert.equal(other.isPaused, false);
});

test('a neighbour with rare calls counts as a whole CPU only if each call computes for long', async () => {
  for (const [callMs, expected] of [
    [10, 0.5],
    [30, 1],
  ] as const) {
    const { start, pass } = modelNode();
    start('call', 0, SENSITIVE);
    const other = start(null, 0);
    await pass(20);
    for (let calls = 0; calls < 20; calls++) {
      const end = other.process.begin('call');
      other.demand = 1;
      await pass(callMs);
      other.demand = 0;
      end();
      await pass(250 - callMs);
    }
    assertNear(other.process.busyCpus, expected);
  }
});

test('without weights, a process that has served an urgent call is not taken for a lowered one', () => {
  const { start } = modelNode({ canRaise: false });
  const both = [start('call', 1, SENSITIVE), start('best-effort', 1)];
  assert.deepEqual(
    both.map(({ process }) => process.isStuckLow),
    [false, true],
  );
});

test('a neighbour that weighs no more than the protected calls do on each other keeps running', () => {
  const { start } = modelNode({ cpus: 16 });
  const light = start('call', 1, { pressure: 0.3 });
  const heavy = start('call', 1, { pressure: 0.4 });
  start('call', 1, { ...SENSITIVE, pressure: 1 });
  assert.deepEqual([light.isPaused, heavy.isPaused], [true, true]);
  start('call', 1, { ...SENSITIVE, pressure: 0.3 });
  assert.deepEqual([light.isPaused, heavy.isPaused], [false, true]);
});
