/**
 * Turns a task's benchmarks and run times into curves for the predictor. Pure, and independent of the input order.
 *
 * If a run was restricted to its cache ways (the ways were enforced), its time becomes a point of a cache curve
 * (`run`). The times of other runs give only the duration (`wallclock`). After a change of behaviour (see
 * `change.ts`), earlier measurements lose weight with every run and every day, until they are dropped. Times from
 * before and after a change never share a curve.
 */
import { type Change, changeOf } from '../protocols/schema/change.ts';
import { withoutOutliers } from './outliers.ts';
import { type EvidenceRuns, type GroupedRuns, groupRuns, isPositive, type RunSeries } from './run-series.ts';
import { type MeasuredCurve, seesCache } from './types.ts';

export interface EvidenceProfile extends Pick<MeasuredCurve, 'hierarchy' | 'reuse'> {
  readonly inputSize: number;
  readonly profiler: string;
  readonly wayBytes: number;
  readonly cpuModel: string;
  readonly measuredAtMs: number;
  readonly points: MeasuredCurve['points'];
  /** Points that were simulated for larger caches, with more ways than the real cache has. */
  readonly beyond?: MeasuredCurve['points'];
  /** The memory pages that the program faulted in without profiling. Absent if unknown. */
  readonly pages?: number;
  /** The number of handler calls profiled. If present, the times are those of one call and exclude start-up. */
  readonly calls?: number;
}

/** A change in the task's run times at one input size. */
export interface Drift extends Change {
  readonly inputSize: number;
}

export interface Evidence {
  readonly curves: readonly MeasuredCurve[];
  /**
   * The latest shift in the task's run times. Null if there is none, or if the task was benchmarked after the shift.
   */
  readonly drift: Drift | null;
}

/**
 * The most curves that are passed to the predictor. Curves from runs without enforced ways are dropped first, then the
 * curves with the lowest weight, then the oldest.
 */
export const MAX_CURVES = 64;
/** Only this many of a point's latest samples are used. */
export const MAX_SAMPLES = 16;

const DAY_MS = 86_400_000;
/**
 * A measurement from before a change of behaviour loses half its weight per `HALF_LIFE_MS` and per `HALF_LIFE_RUNS`.
 */
const HALF_LIFE_MS = DAY_MS;
const HALF_LIFE_RUNS = 16;
/** Curves with less weight than this are dropped. */
const MIN_WEIGHT = 1 / 8;
/**
 * The minimum weight that cache curves retain after a drift in the times of runs whose cache ways were not enforced.
 * Other runs that share the cache may have caused such a drift, so the curves may still be right.
 */
const MIN_UNENFORCED_CACHE_WEIGHT = 1 / 2;
/**
 * When run times drift at one input size, another input size counts as unaffected if it has this many runs with no
 * drift.
 */
const UNCHANGED_RUNS = 3;
/**
 * Handler calls shorter than this are not compared with their benchmark. A run's time includes the round trip to the
 * runtime, which would make a short call look as if it had slowed down.
 */
const MIN_COMPARED_CALL_SECONDS = 0.05;

/**
 * Returns the profiler whose times are comparable to a run's time. `held` is whether the run was restricted to its
 * cache ways.
 */
const profilerFor = (held: boolean): string => (held ? 'resctrl' : 'wallclock');

/**
 * Returns the weighted curves for the predictor, and the latest drift that no benchmark has followed.
 * @param runs one entry per input size and command. Results are cached by identity, so do not mutate the entries.
 */
export function evidenceOf(
  profiles: readonly EvidenceProfile[],
  runs: readonly EvidenceRuns[],
  nowMs: number,
): Evidence {
  const measured = profiles.map(usableProfile).filter((profile) => profile.points.length > 0);
  const grouped = runs.map(groupRuns).filter(({ series }) => series.length > 0);
  const drifts = grouped.flatMap((each) => driftOf(each, measured) ?? []).toSorted(latestFirst);
  const aged = [
    ...measured.map((profile) => agedProfile(profile, decayOf(profile.inputSize, drifts, grouped, nowMs))),
    ...grouped.flatMap((each) => agedRuns(each, decayOf(each.inputSize, drifts, grouped, nowMs))),
  ].toSorted(byMerit);
  const kept = aged.filter(({ weight }) => weight >= MIN_WEIGHT);
  // Keep one stale benchmark, so that the task is not treated as if it had never been benchmarked.
  const last = aged.find(({ origin }) => origin === 'benchmark');
  if (last && !kept.some(({ origin }) => origin === 'benchmark')) {
    kept.splice(MAX_CURVES - 1, Number.POSITIVE_INFINITY, { ...last, weight: MIN_WEIGHT });
  }
  const unresolved = drifts.find((drift) => !measured.some((profile) => isAfter(profile, drift)));
  const pages = footprintsOf([...profiles, ...runs]);
  const curves = kept.slice(0, MAX_CURVES).map((curve) => toCurve(curve, pages.get(curve.inputSize)));
  return { curves, drift: unresolved ?? null };
}

/** Describes a drift and its remedy for users. */
export function describeDrift(drift: Drift): string {
  const { beforeSeconds, afterSeconds, ways, inputSize, held } = drift;
  const slower = afterSeconds > beforeSeconds;
  const factor = slower ? afterSeconds / beforeSeconds : beforeSeconds / afterSeconds;
  const where = `at input size ${inputSize} with ${ways} ${ways === 1 ? 'way' : 'ways'}${held ? '' : ' (not enforced)'}`;
  return `its behaviour has changed: ${where} it is ${Number(factor.toPrecision(2))} times as ${slower ? 'slow' : 'fast'} as predicted; benchmark it again to update its curve`;
}

function usableProfile(profile: EvidenceProfile): EvidenceProfile {
  const { wayBytes, inputSize, measuredAtMs } = profile;
  if (!isPositive(wayBytes) || !Number.isFinite(inputSize) || !Number.isFinite(measuredAtMs))
    return { ...profile, points: [] };
  const points = [...profile.points, ...(profile.beyond ?? [])]
    .map(({ ways, seconds }) => ({ ways, seconds: seconds.filter(isPositive).slice(-MAX_SAMPLES) }))
    .filter(({ ways, seconds }) => isPositive(ways) && seconds.length > 0);
  return { ...profile, points: points.toSorted((a, b) => a.ways - b.ways || compare(a, b)) };
}

/** A tie-breaker that compares by JSON text, so that the result does not depend on the input order. */
function compare(left: unknown, right: unknown): number {
  const a = JSON.stringify(left);
  const b = JSON.stringify(right);
  return a < b ? -1 : Number(a > b);
}

const latestFirst = (left: Drift, right: Drift): number =>
  right.sinceMs - left.sinceMs || left.inputSize - right.inputSize || compare(left, right);

/**
 * Returns the latest drift, or null. A drift is a change within the run times, or a difference between the run times
 * and a comparable benchmark.
 */
function driftOf(
  { inputSize, change, warm, isCpuTime, series }: GroupedRuns,
  profiles: readonly EvidenceProfile[],
): Drift | null {
  // The times of trials beside neighbours had only a part of the domain's CPUs, so they are not comparable.
  const ofSize = profiles.filter(
    (profile) =>
      profile.inputSize === inputSize &&
      (profile.calls !== undefined) === warm &&
      (seesCache(profile) || !('interference' in profile)),
  );
  const compared = isCpuTime || ofSize.length === 0 ? [] : series.map((each) => changeSince(each, ofSize));
  const drifts = [change, ...compared].flatMap((found) => (found ? [{ ...found, inputSize }] : []));
  return drifts.toSorted(latestFirst)[0] ?? null;
}

function changeSince(
  { ways, held, llc, times }: RunSeries,
  profiles: readonly EvidenceProfile[],
): Change | null {
  const profile = profiles
    .filter(
      (each) =>
        each.profiler === profilerFor(held) &&
        each.wayBytes === llc.wayBytes &&
        each.cpuModel === llc.cpuModel,
    )
    .toSorted((a, b) => b.measuredAtMs - a.measuredAtMs || compare(a, b))[0];
  const point = profile?.points.find((each) => each.ways === ways);
  if (profile === undefined || point === undefined) return null;
  if (profile.calls !== undefined && Math.min(...point.seconds) < MIN_COMPARED_CALL_SECONDS) return null;
  const since = times.filter(({ atMs }) => atMs > profile.measuredAtMs);
  return changeOf({ ways, held, times: since }, point.seconds);
}

/** The time of a change, and the weights of the measurements from before it. */
interface Decay {
  readonly sinceMs: number;
  /**
   * `timeWeight` applies to curves that give only a duration, and `cacheWeight` to curves that depend on the cache.
   */
  readonly timeWeight: number;
  readonly cacheWeight: number;
}

function decayOf(
  inputSize: number,
  drifts: readonly Drift[],
  grouped: readonly GroupedRuns[],
  nowMs: number,
): Decay | null {
  const drift = drifts.find((each) => each.inputSize === inputSize) ?? drifts[0];
  if (drift === undefined) return null;
  const runsSince = (size: number): number =>
    grouped
      .flatMap((each) => (each.inputSize === size ? each.series : []))
      .reduce((sum, { times }) => sum + times.filter(({ atMs }) => atMs >= drift.sinceMs).length, 0);
  if (drift.inputSize !== inputSize && runsSince(inputSize) >= UNCHANGED_RUNS) return null;
  const ageMs = Math.max(0, nowMs - drift.sinceMs);
  const halvings = ageMs / HALF_LIFE_MS + runsSince(drift.inputSize) / HALF_LIFE_RUNS;
  const timeWeight = 2 ** -halvings;
  const cacheWeight = drift.held ? timeWeight : Math.max(MIN_UNENFORCED_CACHE_WEIGHT, timeWeight);
  return { sinceMs: drift.sinceMs, timeWeight, cacheWeight };
}

interface AgedCurve extends Pick<MeasuredCurve, 'hierarchy' | 'reuse' | 'isWarm'> {
  readonly inputSize: number;
  readonly profiler: string;
  readonly wayBytes: number;
  readonly points: MeasuredCurve['points'];
  readonly origin: 'benchmark' | 'run';
  readonly weight: number;
  readonly atMs: number;
}

/**
 * Whether a curve gives only a duration, and nothing about the cache. Such curves sort last, however new they are,
 * because every input size that has run produces one.
 */
const isDurationOnly = ({ origin, profiler }: AgedCurve): number =>
  Number(origin === 'run' && !seesCache({ profiler }));

const byMerit = (left: AgedCurve, right: AgedCurve): number =>
  isDurationOnly(left) - isDurationOnly(right) ||
  right.weight - left.weight ||
  right.atMs - left.atMs ||
  left.inputSize - right.inputSize ||
  left.wayBytes - right.wayBytes ||
  compare(left, right);

function weightOf(profiler: string, atMs: number, decay: Decay | null): number {
  if (decay === null || atMs >= decay.sinceMs) return 1;
  return seesCache({ profiler }) ? decay.cacheWeight : decay.timeWeight;
}

function agedProfile(profile: EvidenceProfile, decay: Decay | null): AgedCurve {
  const { inputSize, profiler, wayBytes, points, hierarchy, reuse, measuredAtMs: atMs } = profile;
  const weight = weightOf(profiler, atMs, decay);
  const simulation = { ...(hierarchy && { hierarchy }), ...(reuse && { reuse }) };
  return { inputSize, profiler, wayBytes, points, ...simulation, origin: 'benchmark', weight, atMs };
}

/**
 * Caches the curves of each set of runs, with the time of the behaviour change that splits the runs into old and new.
 */
const agedCache = new WeakMap<
  GroupedRuns,
  { readonly sinceMs: number | null; readonly curves: readonly AgedCurve[] }
>();

/**
 * Returns weighted curves of the run times. Runs go into separate curves by machine, by whether their ways were
 * enforced, and by whether they ran before or after the change of behaviour.
 */
function agedRuns(grouped: GroupedRuns, decay: Decay | null): AgedCurve[] {
  const sinceMs = decay?.sinceMs ?? null;
  const known = agedCache.get(grouped);
  const curves = known?.sinceMs === sinceMs ? known.curves : sidesOf(grouped, sinceMs);
  agedCache.set(grouped, { sinceMs, curves });
  return curves.map((curve) => ({
    ...curve,
    ...((grouped.warm || grouped.isCpuTime) && { isWarm: true }),
    weight: weightOf(curve.profiler, curve.atMs, decay),
  }));
}

function sidesOf({ inputSize, series }: GroupedRuns, sinceMs: number | null): readonly AgedCurve[] {
  const machines = new Set(series.map(({ machine }) => machine));
  return [...machines].flatMap((machine) => {
    const here = series.filter((each) => each.machine === machine);
    const sides =
      sinceMs === null
        ? [here]
        : [
            here.map((each) => ({ ...each, times: each.times.filter(({ atMs }) => atMs < sinceMs) })),
            here.map((each) => ({ ...each, times: each.times.filter(({ atMs }) => atMs >= sinceMs) })),
          ];
    return sides.flatMap((side) => curveOf(inputSize, side) ?? []);
  });
}

function curveOf(inputSize: number, all: readonly RunSeries[]): AgedCurve | null {
  const series = all.filter(({ times }) => times.length > 0).toSorted((a, b) => a.ways - b.ways);
  const [first] = series;
  if (first === undefined) return null;
  return {
    inputSize,
    profiler: first.held ? 'run' : 'wallclock',
    wayBytes: first.llc.wayBytes,
    points: series.map(({ ways, times }) => ({
      ways,
      seconds: withoutOutliers(times, (time) => time.seconds)
        .slice(-MAX_SAMPLES)
        .map((time) => time.seconds),
    })),
    origin: 'run',
    weight: 1,
    atMs: Math.max(...series.map(({ times }) => times.at(-1)?.atMs ?? 0)),
  };
}

const toCurve = ({ atMs: _, ...curve }: AgedCurve, pages: number | undefined): MeasuredCurve => ({
  ...curve,
  ...(pages !== undefined && { pages }),
});

/** Page counts by input size. The last entry for a size wins. */
const footprintsOf = (
  all: readonly Pick<EvidenceRuns, 'inputSize' | 'pages'>[],
): ReadonlyMap<number, number> =>
  new Map(all.flatMap(({ inputSize, pages }) => (pages === undefined ? [] : [[inputSize, pages] as const])));

const isAfter = (profile: EvidenceProfile, { inputSize, sinceMs }: Drift): boolean =>
  profile.inputSize === inputSize && profile.measuredAtMs >= sinceMs;
