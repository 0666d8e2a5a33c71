import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { createRun } from '../../../../../node/cluster/state/run-lifecycle.ts';
import { estimateSlowdown } from '../../../../../node/master/sizing/slowdown-estimate.ts';
import type { Run, RunResult } from '../../../../../protocols/schema/run.ts';
import { resultOf, specOf } from '../../../../support/builders/entities.ts';

const CURVE = {
  slowdown: [4, 2, 1.5, 1],
  quantiles: [
    { level: 0.05, slowdown: [3, 1.5, 1.2, 1] },
    { level: 0.5, slowdown: [4, 2, 1.5, 1] },
    { level: 0.95, slowdown: [6, 3, 2, 1] },
  ],
};

/** A run that took 12 s with two of four cache ways. */
const ran = (changes: Partial<RunResult>): Run => ({
  ...createRun(specOf(), { node: 'a', domain: 0, ways: 2, term: 1, attempt: 1, atMs: 1 }),
  state: 'succeeded',
  result: resultOf({ executionTimeNs: 12e9, llc: { ways: 4, wayBytes: 1, cpuModel: 'any' }, ...changes }),
});

function alone(changes: Partial<RunResult>, isKnown = true) {
  const estimate = estimateSlowdown(ran(changes), () => (isKnown ? CURVE : undefined));
  return (
    estimate &&
    [estimate.leastSeconds, estimate.aloneSeconds, estimate.mostSeconds].map((each) =>
      Number(each.toFixed(9)),
    )
  );
}

describe('the slowdown estimate of a run', () => {
  test('the slowdown estimate for a partitioned run uses the cache ways that it had, including spare ways', () => {
    assert.deepEqual(alone({ enforcement: 'enforced', neighbours: 0 }), [4, 6, 8]);
    assert.deepEqual(alone({ enforcement: 'enforced', usualWays: 3 }), [6, 8, 10]);
    assert.deepEqual(alone({ enforcement: 'enforced', usualWays: 0 }), [4, 6, 12]);
  });

  test('the slowdown estimate for a run that shared the cache covers the range from one way to all ways', () => {
    assert.deepEqual(alone({ enforcement: 'shared' }), [2, 6, 12]);
    assert.deepEqual(alone({ enforcement: 'unenforced', neighbours: 3 }), [2, 3, 12]);
  });

  test('the estimated time alone of a run that had the whole cache is its own duration, even without a curve', () => {
    assert.deepEqual(alone({ enforcement: 'unenforced', neighbours: 0 }, false), [12, 12, 12]);
  });

  test('an estimate from a simulated curve scales only the CPU time of a run', () => {
    const usage = { userNs: 3e9, systemNs: 1e9, minorFaults: 1, peakMemoryBytes: 1 };
    const simulated = { ...CURVE, calibration: { price: 1, aim: 0.5, runs: 0 } };
    assert.equal(
      estimateSlowdown(ran({ enforcement: 'enforced', usage }), () => simulated)?.aloneSeconds,
      10,
    );
  });

  test('an observed curve also applies to a guessed size, and scales only CPU time', () => {
    const run = ran({
      enforcement: 'enforced',
      usage: { userNs: 3e9, systemNs: 1e9, minorFaults: 1, peakMemoryBytes: 1 },
    });
    const choice = {
      needed: 2,
      ways: 2,
      expectedSlowdown: 2,
      atMost: 3,
      maxSlowdown: 3,
      model: 'm',
      modelVersion: 0,
    };
    const spec = specOf({ choice, sizeGuess: { field: null } });
    assert.equal(
      estimateSlowdown({ ...run, spec }, () => ({ ...CURVE, fullCacheSeconds: null }))?.aloneSeconds,
      10,
    );
  });

  test('a slowdown estimate needs a cache curve, the number of concurrent runs, and a successful run', () => {
    assert.equal(alone({ enforcement: 'enforced' }, false), null);
    assert.equal(alone({ enforcement: 'unenforced' }), null, 'its node did not report the neighbours');
    assert.equal(
      estimateSlowdown({ ...ran({ enforcement: 'enforced' }), state: 'timed_out' }, () => CURVE),
      null,
    );
  });
});
