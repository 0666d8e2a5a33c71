import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { chooseWays } from '../../../predictor/choose-ways.ts';
import { evidenceOf } from '../../../predictor/evidence.ts';
import { COSTS, scatteredCycles } from '../../../predictor/hierarchy/miss-cost.ts';
import { binOf, MissOdds } from '../../../predictor/hierarchy/miss-odds.ts';
import { projected, Simulation } from '../../../predictor/hierarchy/simulation.ts';
import { NeuralModel } from '../../../predictor/model/neural-model.ts';
import { measuredPart } from '../../../predictor/onepass/calls.ts';
import { distanceOf, type ProcessCounts } from '../../../predictor/onepass/counts.ts';
import { randomFrom } from '../../../predictor/random.ts';
import type { CacheGeometry } from '../../../predictor/types.ts';
import { isValid } from '../../../protocols/schema/check.ts';
import type { Reuse } from '../../../protocols/schema/simulation.ts';
import { Profile } from '../../../protocols/schema/task.ts';
import { readSplit } from '../../bench/research/dataset/corpus.ts';
import { fitCosts, modelledCycles, parseHardware } from '../../bench/research/eval/hardware.ts';
import { PROGRAMS } from '../../bench/research/programs/catalogue.ts';

const KIB = 1024;
const MIB = KIB * KIB;
const NONE = { hits: [], first: 0 };
const ZEN = { ways: 16, wayBytes: 2 * MIB, l2Bytes: 512 * KIB, inclusive: false };
const LARGE = { ways: 20, wayBytes: 15 * MIB, l2Bytes: 2 * MIB, inclusive: false };

function loop(bytes: number, kind: 'streamed' | 'scattered' = 'scattered'): Reuse {
  const lines = bytes / 64;
  const hits: number[] = [];
  while (distanceOf(hits.length) < lines) hits.push(0);
  return {
    instructions: 2000 * lines,
    streamed: NONE,
    scattered: NONE,
    [kind]: { hits: [...hits, 100 * lines], first: lines },
  };
}

function profileOf(reuse: Reuse, inputSize: number, cache = ZEN) {
  const { wayBytes, l2Bytes, inclusive } = cache;
  const { points } = projected({ inputSize, wayBytes, reuse, points: [] }, cache);
  return {
    inputSize,
    wayBytes,
    points,
    reuse,
    hierarchy: { l2Bytes, inclusive },
    profiler: 'cachegrind',
    cpuModel: 'x',
    measuredAtMs: 1,
  };
}

async function predict(profiles: Parameters<typeof evidenceOf>[0], size: number, cache: CacheGeometry) {
  await using model = await NeuralModel.open();
  return model.predict(evidenceOf(profiles, [], 2).curves, size, cache);
}

/** The miss ratio of a loop in an 8-way L2 with a victim LLC, simulated access by access. */
function victimMissRatio(lines: number, { ways, wayBytes, l2Bytes }: typeof ZEN): number {
  const random = randomFrom(1);
  const place = (count: number): number[][] => {
    const sets = Array.from({ length: count }, (): number[] => []);
    return Array.from({ length: lines }, () => sets[Math.floor(random() * count)] ?? []);
  };
  const l2 = place(l2Bytes / 8 / 64);
  const llc = place(wayBytes / 64);
  const take = (set: number[], line: number) => set.includes(line) && set.splice(set.indexOf(line), 1);
  let misses = 0;
  for (let lap = 0; lap < 4; lap++) {
    misses = 0;
    for (const [line, set] of l2.entries()) {
      if (!take(set, line) && !take(llc[line] ?? [], line)) misses += 1;
      if (set.push(line) <= 8) continue;
      const victim = set.shift() ?? 0;
      if ((llc[victim]?.push(victim) ?? 0) > ways) llc[victim]?.shift();
    }
  }
  return misses / lines;
}

describe('the cache hierarchy', () => {
  test('MissOdds agrees with an access-by-access simulation of a victim cache', () => {
    for (const bytes of [256 * KIB, 512 * KIB, MIB, 2 * MIB]) {
      for (const ways of [1, 3]) {
        const cache = { ...ZEN, wayBytes: 704 * KIB, ways };
        const expected = MissOdds.of(cache).llc(ways)[binOf(bytes)] ?? 9;
        const actual = victimMissRatio(bytes / 64, cache);
        assert.ok(Math.abs(expected - actual) < 0.06, `${bytes} bytes, ${ways} ways: ${expected}, ${actual}`);
      }
    }
  });

  test('a loop that fits the L2 needs only one LLC way, unless the LLC is inclusive', async () => {
    const profiles = [profileOf(loop(400 * KIB), 1)];
    assert.equal(chooseWays(await predict(profiles, 1, ZEN)).ways, 1);
    assert.ok(chooseWays(await predict(profiles, 1, { ...ZEN, inclusive: true })).ways > 1);
  });

  test('profiles taken on a large and on a small cache give the same prediction for the small cache', async () => {
    const [own, foreign] = [ZEN, LARGE].map((cache) => predict([profileOf(loop(6 * MIB), 1, cache)], 1, ZEN));
    assert.deepEqual(await foreign, await own);
    assert.ok(((await own)?.slowdown[1] ?? 0) > 1.3);
  });

  test('the model predicts for a large input on a 300 MiB cache from inputs that fit in one cache way', async () => {
    const profiles = [4, 8].map((mib) => profileOf(loop(mib * MIB), mib * 16_000, LARGE));
    const { ways } = chooseWays(await predict(profiles, 64 * 16_000, LARGE));
    const truth = new Simulation(loop(64 * MIB), LARGE);
    assert.ok(truth.withWays(ways).seconds < 1.05 * truth.withWays(20).seconds && ways <= 15, `${ways} ways`);
  });

  test('predictions from an old-format profile do not change when a profile at a distant size is added', async () => {
    const points = [2, 1.5, 1.25, 1].map((time, i) => ({ ways: i + 1, seconds: [time] }));
    const cache = { ...ZEN, ways: 4 };
    const old = {
      taskId: 'task123',
      node: 'a',
      command: 'sh',
      note: null,
      inputSize: 10,
      ways: 4,
      wayBytes: ZEN.wayBytes,
      profiler: 'cachegrind',
      cpuModel: 'x',
      measuredAtMs: 1,
      points,
    };
    assert.ok(isValid(Profile, old));
    const both = [old, profileOf(loop(MIB), 100)];
    assert.deepEqual((await predict(both, 10, cache)).slowdown, [2, 1.5, 1.25, 1]);
    assert.deepEqual(await predict(both, 20, cache), await predict([old], 20, cache));
  });
});

describe('the cost of a miss', () => {
  test('the cost model charges less for sequential (prefetched) misses and for misses that are close together', () => {
    const [streamed = 0, scattered = 0] = (['streamed', 'scattered'] as const).map((kind) => {
      const simulation = new Simulation(loop(8 * MIB, kind), ZEN);
      return simulation.withWays(1).seconds - simulation.withWays(16).seconds;
    });
    assert.ok(streamed > 0 && scattered > 5 * streamed);
    assert.ok(scatteredCycles(100, 1e7) > 2 * scatteredCycles(100, 1e3));
  });

  test('fitCosts finds the true instruction cost, and half the miss cost, as chooseWays has a 2x margin', () => {
    const curves = [1, 4, 16, 64].map((scale) => {
      const counters = {
        name: 'a',
        accesses: [scale / 500],
        misses: [1, 0.4, 0.1, 0].map((each) => (scale * each) / 1000),
      };
      return { ...counters, cycles: modelledCycles(counters, COSTS) };
    });
    const fitted = fitCosts(curves);
    assert.ok(Math.abs(fitted.instruction / COSTS.instruction - 1) < 0.2, JSON.stringify(fitted));
    assert.ok(
      Math.abs(scatteredCycles(4, 1000, fitted) / scatteredCycles(4, 1000) - 0.5) < 0.12,
      JSON.stringify(fitted),
    );
  });

  test('parseHardware sorts a curve by ways, and refuses a curve with a missing way count', () => {
    const header = 'BENCH,NR_WAYS,ipc,llcrpki,llcmpki\n';
    assert.deepEqual(parseHardware(`${header}a,2,2,5,1\na,1,1,5,4`)[0]?.cycles, [1, 0.5]);
    assert.throws(() => parseHardware(`${header}gap,3,2,5,1\ngap,1,1,5,4`), /gap/);
    assert.throws(() => parseHardware('BENCH,NR_WAYS\n'), /ipc/);
  });
});

test('measuredPart selects the median warm call, with its child processes and any long-lived workers', () => {
  const record = (pid: number, instructions: number, marker?: string) =>
    ({ pid, instructions, marker }) as ProcessCounts;
  const calls = [900, 1, 1, 500, 20, 10].flatMap((work, i) => [
    record(1, 3, 'begin'),
    record(10 + i, i),
    record(1, work, 'end'),
  ]);
  const part = measuredPart([record(2, 7000), ...calls, record(3, 60), record(1, 8000)]);
  assert.deepEqual([part.calls, part.records.map(({ instructions }) => instructions)], [6, [4, 20, 60]]);
  assert.deepEqual(measuredPart([record(1, 5)]), { records: [record(1, 5)], calls: 0 });
});

test('every program in the catalogue has measurements only in its own split (training or held-out)', async () => {
  for (const split of ['training', 'held-out'] as const) {
    const byName = Map.groupBy(await readSplit(split), ({ name }) => name);
    for (const { name, sizes, split: own } of PROGRAMS)
      assert.deepEqual(
        byName.get(name)?.map(({ inputSize }) => inputSize),
        own === split ? sizes : undefined,
        name,
      );
  }
});
