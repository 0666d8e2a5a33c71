import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { watchCompositeSignals } from '../../../support/composite-signals.ts';
import { LaunchBench } from './launch-bench.ts';

const RUNS = 10;

describe("a worker's memory", () => {
  for (const [kind, warm] of [
    ['new', 0],
    ['pre-warmed', 1],
  ] as const)
    test(`finished runs on ${kind} processes leave no abort signal behind`, async (t) => {
      const count = watchCompositeSignals(t);
      {
        await using bench = await LaunchBench.create();
        for (let i = 0; i < RUNS; i++)
          assert.equal((await bench.run('', { fileName: 'a.js', warm })).state, 'succeeded');
      }
      const { made, retained } = await count();
      assert.ok(made >= RUNS);
      // The engine may still refer to the last run.
      assert.ok(retained < RUNS / 2, `${retained} of ${made} signals are retained`);
    });
});
