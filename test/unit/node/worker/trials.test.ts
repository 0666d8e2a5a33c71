import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Experiment, TrialError } from '../../../../node/worker/profilers/trials/experiment.ts';
import { divideCores } from '../../../../node/worker/profilers/trials/trials.ts';
import { randomFrom } from '../../../../predictor/random.ts';
import type { Condition } from '../../../../protocols/schema/interference.ts';

const SLOWDOWN = { alone: 1, compute: 1.25, fill: 2.5, stream: 5 };

/** Runs the experiment on a model in which the function halves a neighbour's speed, and a stream quarters it. */
async function experiment(
  maxCalls: number,
  { callMs = 20, failsAt = 0, isBusy = (_atMs: number): boolean => false } = {},
) {
  const calls: Condition[] = [];
  const neighbours: string[] = [];
  const now = { ms: 0, otherMs: 0, steps: 0 };
  const doing: Record<'neighbour' | 'reference', Condition> = { neighbour: 'alone', reference: 'alone' };
  const pass = (ms: number, speed: number): number => {
    now.otherMs += ms * (isBusy(now.ms) ? 0.5 : 0.1);
    now.ms += ms;
    now.steps += ms * speed;
    return ms;
  };
  const result = await new Experiment(maxCalls, {
    clock: { monotonicMs: () => now.ms },
    random: { next: randomFrom(1) },
    otherWorkMs: () => now.otherMs,
    sleep: async (ms) => void pass(ms, doing.reference === 'stream' ? 0.25 : 1),
    async call() {
      assert.equal(doing.reference, 'alone');
      if (calls.push(doing.neighbour) === failsAt) throw new TrialError('call-failed');
      return pass(callMs * SLOWDOWN[doing.neighbour], ['fill', 'stream'].includes(doing.neighbour) ? 0.5 : 1);
    },
    async startNeighbours() {
      neighbours.push('started');
      return {
        count: 1,
        async set(condition) {
          doing.neighbour = condition;
          return { steps: now.steps, cpuMs: now.ms };
        },
        async setReference(condition) {
          doing.reference = condition;
        },
        [Symbol.dispose]() {
          doing.neighbour = 'alone';
          neighbours.push('ended');
        },
      };
    },
  }).run();
  return { ...result, calls, neighbours, ms: now.ms };
}

test('trials compare heavy neighbours with computing ones, in whole rounds of random order', async () => {
  const { measured, calls, aloneSeconds, neighbours } = await experiment(19);
  assert.ok(measured);
  const { compute, fill, stream, pressure } = measured;
  assert.deepEqual(
    [compute, fill, stream, pressure].map((each) => each?.median.toFixed(2)),
    ['1.25', '2.00', '4.00', '0.50'],
  );
  assert.deepEqual(
    [calls.length, aloneSeconds, neighbours],
    [16, [0.02, 0.02, 0.02, 0.02], ['started', 'ended']],
  );
  assert.notDeepEqual(calls.slice(0, 8), calls.slice(8));
  assert.equal((await experiment(16, { callMs: 0.1 })).measured?.pressure, null);
});

test('no neighbour starts with too few calls or on a busy domain, but the function is timed', async () => {
  const all = [await experiment(2), await experiment(15), await experiment(16, { isBusy: () => true })];
  assert.deepEqual(
    all.map(({ obstacle, calls, neighbours }) => [obstacle, calls.length, neighbours]),
    [
      ['few-calls', 2, []],
      ['few-calls', 4, []],
      ['busy', 4, []],
    ],
  );
});

test('a busy domain is reported even if the calls are too few for rounds', async () => {
  assert.equal((await experiment(2, { isBusy: () => true })).obstacle, 'busy');
});

test('neighbours end soon after other work arrives, but tolerate a short burst', async () => {
  const { obstacle, measured, neighbours, ms } = await experiment(800, { isBusy: (atMs) => atMs > 5000 });
  assert.deepEqual([obstacle, measured, neighbours, ms < 7000], ['busy', null, ['started', 'ended'], true]);
  assert.equal((await experiment(16, { isBusy: (atMs) => atMs < 300 })).obstacle, null);
});

test('trials end after a minute, a long call or a failed call', async () => {
  const { measured, ms } = await experiment(800);
  assert.ok(measured && ms > 60_000 && ms < 62_000);
  assert.equal((await experiment(16, { callMs: 1100 })).obstacle, 'long-calls');
  const { obstacle, calls, neighbours } = await experiment(16, { failsAt: 3 });
  assert.deepEqual([obstacle, calls.length, neighbours], ['call-failed', 3, ['started', 'ended']]);
});

test('neighbours take whole cores, at most half of them and at most four', () => {
  const divide = (...cores: number[][]) => divideCores(cores.flat(), cores);
  assert.deepEqual(divide([0, 1]), { own: [0, 1], neighbours: [] });
  assert.deepEqual(divide([0, 3], [1, 4], [2, 5]), { own: [0, 3, 1, 4], neighbours: [2] });
  assert.deepEqual(divide(...Array.from({ length: 12 }, (_, cpu) => [cpu])).neighbours, [8, 9, 10, 11]);
});
