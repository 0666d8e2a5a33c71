/**
 * The cache self-test. It measures the usable cache size, predicts the slowdown of a test program (the victim) in each
 * scenario, and measures the real slowdown.
 */
import { chooseWays, DEFAULT_MAX_SLOWDOWN, quantileCurve } from '../../../predictor/choose-ways.ts';
import { slowdownBesideStreams } from '../../../predictor/interference.ts';
import { slowdownInterval } from '../../../predictor/intervals.ts';
import type { MeasuredCurve, Prediction, Predictor } from '../../../predictor/types.ts';
import type { Interval } from '../../../protocols/schema/interference.ts';
import { median } from '../../../protocols/schema/statistics.ts';
import type { Clock } from '../../base/lib/ports.ts';
import { isWithin, latencyAt, MIN_ROUNDS, usableCache } from './analysis.ts';
import type { CacheReport, LatencyPoint, Machine, Scenario, Testbed, Trial } from './types.ts';

const MAX_ROUNDS = 200;
/** The fractions of the self-test's total time at which the latency phase and the benchmark phase end. */
const LATENCY_UNTIL = 0.35;
const BENCHMARK_UNTIL = 0.5;
const SAMPLE_SHARE = 1 / 600;
const MIN_SAMPLE_MS = 20;

export interface CacheTestDependencies {
  readonly testbed: Testbed;
  readonly predictor: Pick<Predictor, 'predict'>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly onPhase: (phase: string) => void;
}

type Setup = Pick<Scenario, 'name' | 'ways' | 'hasNeighbours'>;
/**
 * Repeats the trials in turn until the share `until` of the total time has passed, and returns each trial's samples.
 */
type Repeat = (
  trials: readonly Omit<Trial, 'ms'>[],
  until: number,
  minRounds?: number,
) => Promise<number[][]>;

export async function testCache(
  durationMs: number,
  dependencies: CacheTestDependencies,
): Promise<CacheReport> {
  const { testbed, predictor, onPhase } = dependencies;
  const { machine } = testbed;
  const { domain } = machine;
  const repeat = repeater(durationMs, dependencies);
  const cacheBytes = domain.ways * domain.wayBytes;
  const l2Bytes = Math.min(domain.l2Bytes ?? cacheBytes / 16, cacheBytes / 4);

  onPhase('measuring the usable cache');
  const { latency, rounds } = await measureLatency(l2Bytes, 4 * cacheBytes, repeat);
  const usableBytes = usableCache(latency, l2Bytes);
  const victimBytes = Math.round(Math.max(2 * l2Bytes, Math.min(usableBytes ?? cacheBytes, cacheBytes) / 2));

  onPhase('benchmarking the victim');
  const isEnforced = machine.enforcement === 'enforced' && hasRoom(machine);
  const evidence = isEnforced
    ? await benchmark(machine, Math.round(victimBytes / 2), repeat)
    : scaleLatency(machine, rounds, victimBytes);
  const prediction = predictor.predict(
    [{ ...evidence, profiler: 'resctrl', wayBytes: domain.wayBytes }],
    victimBytes,
    domain,
  );

  onPhase('measuring interference');
  const { scenarios, evicted } = await measureScenarios(machine, prediction, victimBytes, repeat);
  const verdict = (name: Scenario['name']) =>
    isWithin(scenarios.find((each) => each.name === name)?.measured ?? null, DEFAULT_MAX_SLOWDOWN);
  return {
    machine,
    latency,
    usableBytes,
    victimBytes,
    predictedFrom: isEnforced ? 'partitions' : 'latency',
    evicted,
    maxSlowdown: DEFAULT_MAX_SLOWDOWN,
    scenarios,
    withinTarget: { unpartitioned: verdict('neighbour'), partitioned: verdict('partitioned') },
  };
}

function repeater(durationMs: number, { testbed, clock }: CacheTestDependencies): Repeat {
  const startMs = clock.monotonicMs();
  const ms = Math.max(MIN_SAMPLE_MS, durationMs * SAMPLE_SHARE);
  return async (trials, until, minRounds = 1) => {
    const series = trials.map((trial) => ({ trial: { ...trial, ms }, samples: [] as number[] }));
    const hasTime = (): boolean => clock.monotonicMs() < startMs + until * durationMs;
    for (let round = 0; round < minRounds || (round < MAX_ROUNDS && hasTime()); round++) {
      // Alternating the order keeps drift from favouring one trial.
      for (const { trial, samples } of round % 2 === 0 ? series : series.toReversed())
        samples.push(await testbed.measure(trial));
    }
    return series.map(({ samples }) => samples);
  };
}

async function measureLatency(fromBytes: number, toBytes: number, repeat: Repeat) {
  const steps = Math.floor(2 * Math.log2(toBytes / fromBytes));
  const sizes = Array.from({ length: steps + 1 }, (_, step) => Math.round(fromBytes * 2 ** (step / 2)));
  const samples = await repeat(
    sizes.map((bytes) => ({ bytes, ways: null, hasNeighbours: false })),
    LATENCY_UNTIL,
  );
  const curve = (from: number, to?: number): LatencyPoint[] =>
    sizes.map((bytes, i) => ({ bytes, nanoseconds: median(samples[i]?.slice(from, to) ?? []) }));
  return { latency: curve(0), rounds: (samples[0] ?? []).map((_, round) => curve(round, round + 1)) };
}

type Evidence = Pick<MeasuredCurve, 'inputSize' | 'points'>;

/**
 * Benchmarks the victim in partitions of each size. Nanoseconds per step are reported as the seconds for 10^9 steps.
 */
async function benchmark({ minWays, freeWays }: Machine, bytes: number, repeat: Repeat): Promise<Evidence> {
  const counts = Array.from({ length: freeWays - minWays + 1 }, (_, i) => minWays + i);
  const samples = await repeat(
    counts.map((ways) => ({ bytes, ways, hasNeighbours: false })),
    BENCHMARK_UNTIL,
  );
  return { inputSize: bytes, points: counts.map((ways, i) => ({ ways, seconds: samples[i] ?? [] })) };
}

/**
 * Derives a benchmark from the latency curve. A pointer chase in half the cache misses about as often as a chase of
 * twice the size in the whole cache. The larger chase also misses the TLB more often, so this errs high.
 */
function scaleLatency({ domain }: Machine, rounds: readonly LatencyPoint[][], bytes: number): Evidence {
  const points = Array.from({ length: domain.ways }, (_, i) => ({
    ways: i + 1,
    seconds: rounds.map((curve) => latencyAt(curve, (bytes * domain.ways) / (i + 1))),
  }));
  return { inputSize: bytes, points };
}

async function measureScenarios(
  machine: Machine,
  prediction: Prediction,
  bytes: number,
  repeat: Repeat,
): Promise<Pick<CacheReport, 'scenarios' | 'evicted'>> {
  const { minWays, freeWays } = machine;
  const ways = Math.max(minWays, Math.min(chooseWays(prediction).needed, freeWays - minWays));
  const setups: Setup[] = [
    { name: 'alone', ways: null, hasNeighbours: false },
    { name: 'neighbour', ways: null, hasNeighbours: true },
    { name: 'partitioned', ways, hasNeighbours: true },
    { name: 'partition-alone', ways, hasNeighbours: false },
    { name: 'smallest-partition', ways: minWays, hasNeighbours: false },
  ];
  const possible = setups.filter((setup) => obstacle(setup, machine) === null);
  const series = await repeat(
    [
      ...possible.map((setup) => ({ ...setup, bytes })),
      { bytes, ways: null, hasNeighbours: false, isEvicted: true },
    ],
    1,
    MIN_ROUNDS,
  );
  const [alone = []] = series;
  const evicted = slowdownInterval(series.at(-1) ?? [], alone);
  const scenarios = setups.map((setup) => {
    const samples = series[possible.indexOf(setup)] ?? [];
    const isEmulated = setup.ways !== null && machine.enforcement === 'emulated';
    const notMeasured =
      obstacle(setup, machine) ?? (isEmulated ? 'emulated partitions do not divide the cache' : null);
    const baseline = samples === alone ? alone.map(() => median(alone)) : alone;
    const measured = notMeasured === null ? slowdownInterval(samples, baseline) : null;
    return {
      ...setup,
      predicted: predict(setup, machine, prediction, evicted),
      measured,
      notMeasured,
      samples,
    };
  });
  return { scenarios, evicted };
}

const hasRoom = ({ freeWays, minWays }: Machine): boolean => freeWays >= 2 * minWays;

function obstacle({ ways, hasNeighbours }: Setup, machine: Machine): string | null {
  if (ways !== null && machine.enforcement === 'unenforced')
    return machine.reason ?? 'resctrl is unavailable';
  if (ways !== null && !hasRoom(machine)) return 'too few ways are free for two partitions';
  return hasNeighbours && machine.neighbourCpus.length === 0 ? 'no second core shares this cache' : null;
}

function predict(
  { ways, hasNeighbours }: Setup,
  { domain, neighbourCpus }: Machine,
  prediction: Prediction,
  evicted: Interval,
): Interval {
  const [low = 1, middle = 1, high = 1] = [0.05, 0.5, 0.95]
    .map((level) => {
      const slowdown = quantileCurve(prediction, level);
      const isShared = ways === null && hasNeighbours;
      const predicted = isShared
        ? slowdownBesideStreams(slowdown, neighbourCpus.length)
        : (slowdown[(ways ?? domain.ways) - 1] ?? 1);
      return Math.min(predicted, Math.max(1, evicted.median));
    })
    .sort((a, b) => a - b);
  return { median: middle, low, high };
}
