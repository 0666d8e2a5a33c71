/**
 * Keeps each socket's memory traffic below saturation while a call with a slowdown target computes there, by pausing
 * the heaviest best-effort runs. Exclusive ways do not help a call whose misses queue for memory. Hardware throttling
 * is not used, because it applies to whole resctrl groups, which heavy and light runs share. Deterministic.
 * `npm run bench -- policy --calls` measures the constants.
 */
import { STREAMING_BYTES_PER_SECOND } from '../../predictor/interference.ts';
import type { Dispatch } from '../../protocols/schema/attempt.ts';
import type { LlcDomain } from './types.ts';

export const TRAFFIC_ROUND_MS = 100;
/** Memory latency rises steeply above this share of the peak bandwidth. */
const MAX_LOAD = 0.7;
/** Each round in which a run is not paused allows this many in which it is, up to the maximum in a row. */
const PAUSED_ROUNDS = { earned: 3, most: 10 };
/** Pauses leave at most this share of a socket's CPUs idle, which bounds the loss of throughput. */
const MAX_PAUSED_CPUS = 0.3;
/** Calls that exceed even the peak build a backlog, so their socket counts as saturated for this long. */
const OVERLOAD_ROUNDS = 50;

/** The estimate is within a quarter of the measured peaks of sockets with 16, 56 and 64 cores. */
const assumedPeak = (domains: readonly LlcDomain[]): number =>
  20e9 * Math.sqrt(domains.reduce((sum, { cpus, cores }) => sum + (cores ?? cpus.length), 0));

export interface TrafficSource {
  readonly policy: Pick<Dispatch, 'bandwidthBytesPerSecond' | 'pressure' | 'maxSlowdown'>;
  readonly work: 'call' | 'reserved' | 'best-effort' | null;
  /** Also true while the process is paused. */
  isComputing(): boolean;
  setPaused(reason: 'bandwidth', isPaused: boolean): void;
}

export interface TrafficLimitOptions {
  readonly domains: readonly LlcDomain[];
  /** The peak memory bandwidth of one socket, in bytes per second. */
  readonly peak: number | 'auto';
}

export interface TrafficLimitDependencies {
  readonly processesOn: (domain: LlcDomain) => readonly TrafficSource[];
}

/** Work without a benchmark counts as 0, because pausing it blindly costs much throughput. */
const trafficOf = ({ policy }: TrafficSource): number =>
  policy.bandwidthBytesPerSecond ?? (policy.pressure ?? 0) * STREAMING_BYTES_PER_SECOND;

const totalOf = (sources: readonly TrafficSource[]): number =>
  sources.reduce((sum, each) => sum + trafficOf(each), 0);

const hasTarget = ({ work, policy }: TrafficSource): boolean =>
  work === 'call' && policy.maxSlowdown !== undefined;

export class TrafficLimit {
  readonly #sockets: readonly (readonly LlcDomain[])[];
  readonly #peak: TrafficLimitOptions['peak'];
  readonly #deps: TrafficLimitDependencies;
  /** The number of rounds for which each process may be paused. */
  readonly #credits = new WeakMap<TrafficSource, number>();
  /** By domain, the last round in which it counts as saturated. */
  readonly #saturatedUntil = new Map<number, number>();
  /** Whether each process was computing when it was last read, and the round of that. */
  readonly #readings = new WeakMap<
    TrafficSource,
    { readonly round: number; readonly isComputing: boolean }
  >();
  #round = 0;
  #paused: ReadonlySet<TrafficSource> = new Set();

  constructor({ domains, peak }: TrafficLimitOptions, dependencies: TrafficLimitDependencies) {
    this.#sockets = [...Map.groupBy(domains, ({ socket }) => socket ?? 0).values()];
    this.#peak = peak;
    this.#deps = dependencies;
  }

  /** Call this every `TRAFFIC_ROUND_MS`, for as long as there are processes. */
  review(): void {
    this.#round += 1;
    const paused = new Set(this.#sockets.flatMap((socket) => this.#reviewSocket(socket)));
    for (const each of this.#paused.union(paused)) each.setPaused('bandwidth', paused.has(each));
    this.#paused = paused;
  }

  /**
   * Whether the domain's socket would exceed the limit even with all runs paused. Every way that is taken from other
   * calls then adds to the traffic, and slows the guaranteed calls too.
   */
  isSaturated(domain: number): boolean {
    return this.#round <= (this.#saturatedUntil.get(domain) ?? -1);
  }

  #reviewSocket(socket: readonly LlcDomain[]): TrafficSource[] {
    const busy = socket.flatMap(this.#deps.processesOn).filter(({ work }) => work !== null);
    const paused = new Set(this.#choose(socket, busy));
    for (const each of busy) {
      const credit = (this.#credits.get(each) ?? 0) + (paused.has(each) ? -1 : PAUSED_ROUNDS.earned);
      this.#credits.set(each, Math.min(PAUSED_ROUNDS.most, credit));
    }
    return [...paused];
  }

  /**
   * Work that cannot be paused counts only in a sum, and may be thousands of calls that wait. So beside new processes,
   * a round reads only `mostReads` of it, in rotation.
   */
  #computingOf(sources: readonly TrafficSource[], mostReads: number): TrafficSource[] {
    const { known = [], due = [] } = Object.groupBy(sources, (each) =>
      each.work !== 'best-effort' && this.#readings.has(each) ? 'known' : 'due',
    );
    const roundOf = (source: TrafficSource): number => this.#readings.get(source)?.round ?? 0;
    for (const each of [...due, ...known.sort((a, b) => roundOf(a) - roundOf(b)).slice(0, mostReads)])
      this.#readings.set(each, { round: this.#round, isComputing: each.isComputing() });
    return sources.filter((each) => this.#readings.get(each)?.isComputing);
  }

  #choose(socket: readonly LlcDomain[], busy: readonly TrafficSource[]): TrafficSource[] {
    const cpus = socket.reduce((sum, domain) => sum + domain.cpus.length, 0);
    const peak = this.#peak === 'auto' ? assumedPeak(socket) : this.#peak;
    const limit = MAX_LOAD * peak;
    // This spares a quiet socket all reads of procfs.
    if (totalOf(busy) <= limit || !busy.some(hasTarget)) return [];
    const computing = this.#computingOf(
      busy.filter((each) => trafficOf(each) > 0),
      cpus,
    );
    const unpausable = totalOf(computing.filter(({ work }) => work !== 'best-effort'));
    for (const { id } of socket)
      if (unpausable > peak) this.#saturatedUntil.set(id, this.#round + OVERLOAD_ROUNDS);
      else if (unpausable > limit && !this.isSaturated(id)) this.#saturatedUntil.set(id, this.#round);
    if (!busy.some((each) => hasTarget(each) && each.isComputing())) return [];
    const heaviest = computing
      .filter(
        (each) => each.work === 'best-effort' && trafficOf(each) > limit / cpus && this.#credits.get(each),
      )
      .sort((a, b) => trafficOf(b) - trafficOf(a))
      .slice(0, Math.ceil(MAX_PAUSED_CPUS * cpus));
    const excess = totalOf(computing) - limit;
    return heaviest.filter((_, at) => totalOf(heaviest.slice(0, at)) < excess);
  }
}
