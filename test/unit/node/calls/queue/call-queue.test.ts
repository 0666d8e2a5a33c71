import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CallQueue, type DropCause, MAX_QUEUED_BYTES } from '../../../../../node/calls/queue/call-queue.ts';
import type { ExecutedCall } from '../../../../../protocols/schema/invocation.ts';
import { prng } from '../../../../model/simulation/prng.ts';
import { aStream, returning, TIMING } from '../../../../support/builders/calls.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';

type Refusal = { readonly cause: DropCause };

/** A queue with one target, whose calls the test ends. */
function setUp() {
  const clock = new FakeClock();
  const running: { id: string; end: (result: ExecutedCall | null) => void; fail: (error: Error) => void }[] =
    [];
  const outcomes: Record<string, string> = {};
  const gone = new Set<string>();
  const queue: CallQueue<Refusal> = new CallQueue({
    acquire: () =>
      running.length > 0
        ? null
        : {
            execute: ({ call }) =>
              new Promise((end, fail) => running.push({ id: call.requestId, end, fail })),
          },
    onEnd: () => queue.dispatch(),
    refusalFor: (cause) => ({ cause }),
    clock,
  });
  const submit = (ids: string, more = {}) => {
    for (const id of ids) {
      queue
        .submit({ requestId: id, event: Buffer.of(), ...more }, 9, () => gone.has(id))
        .then(
          (result) => (outcomes[id] = 'cause' in result ? result.cause : result.type),
          (error: Error) => (outcomes[id] = error.message),
        );
      queue.dispatch();
    }
    return settled();
  };
  /** Ends the running call, and returns the id of the next one. */
  const end = async (result: ExecutedCall | null = returning('1')) => {
    running.shift()?.end(result);
    await settled();
    return running[0]?.id;
  };
  return { clock, queue, running, outcomes, gone, submit, end };
}

test('a queue is bounded by its calls, and by the bytes of those that still wait', async () => {
  const { outcomes, submit, end } = setUp();
  await submit('abcd', { event: new Uint8Array(MAX_QUEUED_BYTES / 2) });
  assert.deepEqual(outcomes, { d: 'full' });
  await end();
  await submit('123456789');
  assert.deepEqual(outcomes, { a: 'value', d: 'full', 9: 'full' });
});

test('a returned call counts against the bytes again, and a refused call no longer does', async () => {
  const { queue, outcomes, submit, end } = setUp();
  const half = { event: new Uint8Array(MAX_QUEUED_BYTES / 2) };
  await submit('abc', half);
  await end(null);
  await submit('d');
  queue.refuse(() => ({ cause: 'overload' }));
  await submit('efg', half);
  assert.deepEqual(outcomes, { b: 'overload', c: 'overload', d: 'full', g: 'full' });
});

test('a returned call keeps its place, and a target that throws fails only its own call', async () => {
  const { clock, running, outcomes, submit, end } = setUp();
  for (const id of 'abc') {
    await submit(id);
    clock.advance(1);
  }
  assert.deepEqual([await end(null), await end()], ['a', 'b']);
  running.shift()?.fail(new Error('broken'));
  await settled();
  assert.deepEqual([outcomes.b, running[0]?.id], ['broken', 'c']);
});

test('after three clients have given up, the newest call goes first, until the overload has passed', async () => {
  for (const [leaving, next] of [
    ['bc', 'd'],
    ['bcdg', 'f'],
  ] as const) {
    const { clock, queue, outcomes, gone, submit, end } = setUp();
    await submit('abcdefg');
    clock.advance(1000);
    for (const id of leaving) gone.add(id);
    assert.deepEqual([await end(), outcomes.b], [next, 'abandoned']);
    clock.advance(1999);
    assert.equal(queue.isOverloaded, leaving.length > 2);
    clock.advance(1);
    assert.equal(queue.isOverloaded, false);
  }
});

test('clients that leave at once, during a long call or during a stream are no sign of overload', async () => {
  for (const [waitMs, durationMs, more, isOverloaded] of [
    [100, 50, {}, true],
    [99, 1, {}, false],
    [100, 51, {}, false],
    [100, 1, { stream: aStream({ beganAtMs: 1 }) }, false],
  ] as const) {
    const { clock, queue, gone, submit, end } = setUp();
    for (const id of 'abc') {
      await submit(id, more);
      gone.add(id);
      clock.advance(waitMs);
      await end({ ...returning('1'), durationMs });
    }
    assert.equal(queue.isOverloaded, isOverloaded);
  }
});

const SERVICE_MS = 100;

/** Plays Poisson arrivals against one target. `patienceOf` gives each client's time until it disconnects. */
async function play(
  seed: number,
  phases: readonly [seconds: number, load: number, patienceOf: () => number][],
) {
  const clock = new FakeClock();
  const random = prng(seed);
  const calls: { patienceMs: number; tookMs: number; outcome: string }[] = [];
  let isBusy = false;
  const execute = () =>
    new Promise<ExecutedCall>((resolve) => {
      isBusy = true;
      clock.after(SERVICE_MS, () => {
        isBusy = false;
        resolve({ ...returning('1'), durationMs: SERVICE_MS });
      });
    });
  const queue: CallQueue<Refusal> = new CallQueue({
    acquire: () => (isBusy ? null : { execute }),
    onEnd: () => queue.dispatch(),
    refusalFor: (cause) => ({ cause }),
    clock,
  });
  clock.every(500, () => queue.sweep());
  const STEP_MS = 10;
  for (const [seconds, load, patienceOf] of [...phases, [40, 0, () => 0] as const])
    for (let step = 0; step < (seconds * 1000) / STEP_MS; step++) {
      if (random.next() < (load * STEP_MS) / SERVICE_MS) {
        const sinceMs = clock.monotonicMs();
        const patienceMs = patienceOf();
        const waitedMs = () => clock.monotonicMs() - sinceMs;
        void queue
          .submit({ requestId: 'r', event: Buffer.of() }, undefined, () => waitedMs() > patienceMs)
          .then((result) => {
            const outcome = 'cause' in result ? result.cause : waitedMs() > patienceMs ? 'late' : 'served';
            calls.push({ patienceMs, tookMs: waitedMs(), outcome });
          });
        queue.dispatch();
      }
      clock.advance(STEP_MS);
      for (let turn = 0; turn < 4; turn++) await null;
    }
  return calls;
}

const PATIENT = Number.POSITIVE_INFINITY;

test('at twice its capacity, a queue answers nearly its capacity in time, and refuses most other calls early', async () => {
  for (const seed of [1, 2, 3]) {
    const calls = await play(seed, [[60, 2, () => 2000]]);
    const count = (outcome: string) => calls.filter((each) => each.outcome === outcome).length;
    assert.ok(count('served') > 0.95 * 600, `seed ${seed}: ${count('served')} served`);
    assert.ok(count('overload') > 3 * count('abandoned'), `seed ${seed}: ${count('overload')} refused`);
    assert.ok(calls.every(({ outcome, tookMs }) => outcome !== 'overload' || tookMs <= 2000));
  }
});

test('a burst from patient clients is served in full, also among impatient clients and just after an overload', async () => {
  let count = 0;
  for (const phases of [
    [[2, 9, () => PATIENT]],
    [[2, 9, () => (count++ % 4 === 0 ? 1000 : PATIENT)]],
    [
      [20, 2, () => 2000],
      [2, 0, () => 0],
      [2, 9, () => PATIENT],
    ],
  ] as Parameters<typeof play>[1][]) {
    const patient = (await play(4, phases)).filter(({ patienceMs }) => patienceMs === PATIENT);
    assert.ok(patient.length > 100);
    assert.deepEqual([...new Set(patient.map(({ outcome }) => outcome))], ['served']);
  }
});

test('a sampled call adds its wait to that in the later queues', async () => {
  const { clock, queue, submit, end } = setUp();
  await submit('a');
  const second = queue.submit({ requestId: 'b', event: Buffer.of() });
  queue.dispatch();
  clock.advance(7);
  await end();
  clock.advance(100);
  await end({ ...returning('1'), timing: { ...TIMING, queuedMs: 2 } });
  assert.partialDeepStrictEqual(await second, { timing: { queuedMs: 9 } });
});

test('a call that finds a target at once has not waited, however slow its dispatch', async () => {
  const { clock, queue, end } = setUp();
  const result = queue.submit({ requestId: 'a', event: Buffer.of() });
  clock.advance(7);
  queue.dispatch();
  await end({ ...returning('1'), timing: TIMING });
  assert.partialDeepStrictEqual(await result, { timing: { queuedMs: 0 } });
});
