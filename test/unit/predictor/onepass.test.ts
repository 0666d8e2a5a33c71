import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import {
  distanceOf,
  expectedMisses,
  missesOfSize,
  type ProcessCounts,
  poissonTail,
  readCounts,
} from '../../../predictor/onepass/counts.ts';
import { growthOf, summarizeProfile } from '../../../predictor/onepass/profile-summary.ts';
import { profileSvg } from '../../../predictor/onepass/profile-svg.ts';
import { curveOf } from '../../bench/research/dataset/curve-of.ts';
import { placedByAddress } from '../../bench/research/eval/by-address.ts';
import { truthOf } from '../../bench/research/eval/truth.ts';
import { simulatedMisses } from '../../bench/research/simulated-misses.ts';

const KIB = 1024;

/** The counts of a program that scans `kib` KiB of memory repeatedly. */
function sweepOf(kib: number, rounds: number, changes: Partial<ProcessCounts> = {}): ProcessCounts {
  const lines = kib * 16;
  const bucket = Array.from({ length: 240 }, (_, i) => i).findLast((i) => distanceOf(i) <= lines) ?? 0;
  const hits = Array.from({ length: bucket + 1 }, (_, i) => (i === bucket ? lines * (rounds - 1) : 0));
  return {
    format: 1,
    pid: 1,
    command: 'sweep',
    instructions: lines * rounds * 5,
    accesses: lines * rounds,
    codeMisses: 0,
    dataMisses: lines * rounds,
    lines,
    stacks: [{ sets: 2048, depth: 4, hits: [7, 5, 3], misses: 2 }],
    streamed: { hits: [], first: 0 },
    scattered: { hits, first: lines },
    ...changes,
  };
}

async function* linesOf(...lines: readonly string[]): AsyncGenerator<string> {
  yield* lines;
}

describe('counts of one pass', () => {
  test('simulatedMisses counts the accesses whose LRU stack depth exceeds the way count', () => {
    const misses = [1, 2, 3, 4, 5].map((ways) =>
      simulatedMisses(sweepOf(8, 2), { ways, wayBytes: 128 * KIB }),
    );
    assert.deepEqual(misses, [10, 5, 2, 2, null]);
    assert.equal(simulatedMisses(sweepOf(8, 2), { ways: 1, wayBytes: 64 * KIB }), null);
  });

  test('a repeated scan misses only in its first round if it fits in the cache, and otherwise in every round', () => {
    const counts = sweepOf(1000, 11);
    assert.equal(missesOfSize(counts, 2000 * KIB), 16_000);
    assert.equal(missesOfSize(counts, 500 * KIB), 11 * 16_000);
    // With random page placement, a cache that just fits the data still misses, and a far larger one rarely does.
    const spread = [8, 10, 16].map((ways) => expectedMisses(counts, { ways, wayBytes: 128 * KIB }) / 16_000);
    assert.ok((spread[0] ?? 0) > 3 && (spread[1] ?? 0) > 1.5 && (spread[2] ?? 9) < 1.2, String(spread));
  });

  test('with random page placement, a repeated scan needs more cache than the size of its data', () => {
    const counts = sweepOf(1000, 11);
    const geometry = { ways: 16, wayBytes: 128 * KIB };
    const program = { name: 'sweep', file: '', interpreter: [], hash: '' };
    const truth = truthOf(curveOf({ program, inputSize: 1000 }, counts, geometry), geometry);
    assert.ok(truth && truth.oracle > 10 && truth.oracle <= 16, String(truth?.oracle));
  });

  test('placedByAddress needs LRU stack depths that were recorded for the way size of the requested cache', () => {
    const stacks = [{ sets: 2048, depth: 128, hits: [7, 5, 3], misses: 2 }];
    const execution = { ...sweepOf(1000, 11, { stacks }), name: 'sweep', inputSize: 1000 };
    const { curves } = placedByAddress([execution], { ways: 4, wayBytes: 128 * KIB });
    const misses = curves[0]?.points.map(({ seconds }) =>
      Math.round((seconds - (curves[0]?.points[3]?.seconds ?? 0)) * 1e7),
    );
    assert.deepEqual(misses, [8, 3, 0, 0]);
    assert.throws(
      () => placedByAddress([execution], { ways: 4, wayBytes: 64 * KIB }),
      /no stacks were counted/,
    );
  });

  test('poissonTail matches the closed form', () => {
    assert.equal(poissonTail(1, 0), 0);
    assert.ok(Math.abs(poissonTail(1, 2) - (1 - Math.exp(-2))) < 1e-12);
    assert.ok(Math.abs(poissonTail(3, 2) - (1 - 5 * Math.exp(-2))) < 1e-12);
    assert.ok(poissonTail(16, 2000) > 1 - 1e-9);
  });

  test('readCounts refuses output that is empty, truncated or in another format', async () => {
    const line = JSON.stringify(sweepOf(8, 2));
    const good = await readCounts(linesOf(line, line));
    assert.deepEqual(good.ok && good.value.length, 2);
    for (const lines of [
      [],
      [line, line.slice(0, 50)],
      ['{}'],
      [line.replace('"format":1', '"format":2')],
      ['x'],
    ])
      assert.equal((await readCounts(linesOf(...lines))).ok, false, lines.join().slice(0, 60));
  });
});

describe('the profile summary of a program', () => {
  const cache = { ways: 16, wayBytes: 128 * KIB };

  test('summarizeProfile finds the cache size at which the data fits, and the number of cache ways needed', () => {
    const summary = summarizeProfile(5, [sweepOf(1000, 11)], cache);
    assert.equal(summary.steps.length, 1);
    const { workingSetBytes, touchedBytes, neededWays, ways } = summary;
    assert.ok(workingSetBytes > 900 * KIB && workingSetBytes < 1200 * KIB, `${workingSetBytes}`);
    assert.equal(touchedBytes, 1000 * KIB);
    assert.ok(neededWays > 8 && neededWays <= 16, `${neededWays}`);
    assert.ok((ways[0] ?? 0) > 1.8 && ways.at(-1) === 1);
  });

  test('summarizeProfile reports a single cache way for a program that does not benefit from cache', () => {
    const { neededWays, steps } = summarizeProfile(5, [sweepOf(8, 2, { instructions: 1e9 })], cache);
    assert.deepEqual([neededWays, steps], [1, []]);
  });

  test('growthOf recovers the exponent with which a value grows with the input size', () => {
    const points = [1000, 2000, 8000].map((inputSize) => ({ inputSize, value: 3 * inputSize ** 1.5 }));
    assert.ok(Math.abs((growthOf(points) ?? 0) - 1.5) < 1e-9);
    assert.equal(growthOf(points.slice(0, 1)), null);
  });

  test('profileSvg draws one line per input size, and escapes the title', () => {
    const summaries = [sweepOf(1000, 11), sweepOf(8, 2)].map((counts, i) =>
      summarizeProfile(i + 1, [counts], cache),
    );
    const svg = profileSvg({ title: '<sweep> & co', cache, summaries });
    assert.match(svg, /&lt;sweep&gt; &amp; co/);
    assert.equal(svg.match(/<path class="size\d" d="M[^h]+"/g)?.length, 2);
    assert.doesNotMatch(svg, /NaN|Infinity|undefined/);
  });
});
