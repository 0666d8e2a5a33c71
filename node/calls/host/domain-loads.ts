/** What the calls of all functions, and the runs, currently ask of each LLC domain of this node. */
import { STREAMING_BYTES_PER_SECOND } from '../../../predictor/interference.ts';
import type { Cancel, Clock } from '../../base/lib/ports.ts';
import { claimPath, divideCpus } from '../../worker/isolation/priority/cpu-shares.ts';
import type { Workload } from '../../worker/workload.ts';

/** Runs last seconds, so their traffic is read at most this often. */
const RUNS_MS = 100;
/** Hundreds of sites may ask for their share many times a second, so the shares are computed at most this often. */
const SHARES_MS = 100;

/** What one call is expected to use. */
export interface CallWeight {
  /** The share of the call in which it needs a CPU. */
  readonly cpus: number;
  /** How fast it evicts cache lines while it computes, from 0 to 1 for a CPU that only streams. */
  readonly pressure: number;
  /** The share of extra time that it computes if it has only one way. */
  readonly sensitivity: number;
  readonly callMs: number;
}

export interface DomainLoad {
  calls: number;
  /** The sums over the calls. `pressure` and `sensitivity` are weighted by `cpus`. */
  cpus: number;
  pressure: number;
  sensitivity: number;
  /**
   * What calls add by counting as a whole CPU for their first expected CPU time. The calls of a burst compute at the
   * same moment, however long each of them waits before or after.
   */
  startingCpus: number;
  runPressure: number;
}

export const pressureOf = (bytesPerSecond: number): number => bytesPerSecond / STREAMING_BYTES_PER_SECOND;

export interface DomainLoadsDependencies {
  readonly runTraffic: () => ReadonlyMap<number, number>;
  /** See `TrafficLimit`. @default never */
  readonly isSaturated?: ((domain: number) => boolean) | undefined;
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

export class DomainLoads {
  /** The sites that have a call in progress or a process that loads. */
  readonly busySites = new Map<object, Workload>();
  readonly #deps: DomainLoadsDependencies;
  readonly #loads = new Map<number, DomainLoad>();
  /** By domain, the number of calls with guaranteed ways. */
  readonly #guaranteed = new Map<number, number>();
  readonly #starting = new Set<{
    readonly load: DomainLoad;
    readonly cpus: number;
    readonly untilMs: number;
  }>();
  #shares = { bySite: new Map<object, number>(), atMs: Number.NEGATIVE_INFINITY };
  #runsAtMs = Number.NEGATIVE_INFINITY;

  constructor(dependencies: DomainLoadsDependencies) {
    this.#deps = dependencies;
  }

  /** Returns the domain's live totals. */
  of(domain: number): DomainLoad {
    let load = this.#loads.get(domain);
    if (load === undefined) {
      load = { calls: 0, cpus: 0, pressure: 0, sensitivity: 0, startingCpus: 0, runPressure: 0 };
      this.#loads.set(domain, load);
    }
    return load;
  }

  /** The fraction of the CPUs that is due to a site beside the busy ones, by the weights of their tenants. */
  shareOf(site: object): number {
    const atMs = this.#deps.clock.monotonicMs();
    if (atMs - this.#shares.atMs >= SHARES_MS) {
      const claims = Array.from(this.busySites, ([each, workload], index) => ({
        site: each,
        path: claimPath(workload.policy, String(index), workload.policy.maxSlowdown !== undefined),
        wantedCpus: 1,
      }));
      const shares = Array.from(divideCpus(1, claims), ([claim, share]) => [claim.site, share] as const);
      this.#shares = { bySite: new Map(shares), atMs };
    }
    return this.#shares.bySite.get(site) ?? 1 / (this.busySites.size + Number(!this.busySites.has(site)));
  }

  /** Whether the domain has a run, or a call without guaranteed ways. */
  isShared(domain: number): boolean {
    return this.of(domain).calls > (this.#guaranteed.get(domain) ?? 0) || this.#deps.runTraffic().has(domain);
  }

  isSaturated(domain: number): boolean {
    return this.#deps.isSaturated?.(domain) ?? false;
  }

  /** Brings `startingCpus` and `runPressure` up to date. */
  refresh(): void {
    const nowMs = this.#deps.clock.monotonicMs();
    for (const load of this.#loads.values()) load.startingCpus = 0;
    for (const each of this.#starting)
      if (each.untilMs <= nowMs) this.#starting.delete(each);
      else each.load.startingCpus += each.cpus;
    if (nowMs - this.#runsAtMs < RUNS_MS) return;
    this.#runsAtMs = nowMs;
    for (const load of this.#loads.values()) load.runPressure = 0;
    for (const [domain, traffic] of this.#deps.runTraffic())
      this.of(domain).runPressure = pressureOf(traffic);
  }

  /** Counts a call until the returned function is called. Call that function only once. */
  enter(domain: number, weight: CallWeight, isGuaranteed = false): Cancel {
    const { cpus, callMs } = weight;
    const load = this.of(domain);
    const starting = cpus < 1 && {
      load,
      cpus: 1 - cpus,
      untilMs: this.#deps.clock.monotonicMs() + cpus * callMs,
    };
    if (starting) this.#starting.add(starting);
    count(load, weight, 1);
    if (isGuaranteed) this.#guaranteed.set(domain, (this.#guaranteed.get(domain) ?? 0) + 1);
    return () => {
      if (starting) this.#starting.delete(starting);
      count(load, weight, -1);
      if (isGuaranteed) this.#guaranteed.set(domain, (this.#guaranteed.get(domain) ?? 0) - 1);
    };
  }
}

function count(load: DomainLoad, { cpus, pressure, sensitivity }: CallWeight, by: 1 | -1): void {
  load.calls += by;
  // An idle domain is reset to exactly 0, so that rounding errors do not accumulate.
  const isIdle = load.calls === 0;
  load.cpus = isIdle ? 0 : load.cpus + by * cpus;
  load.pressure = isIdle ? 0 : load.pressure + by * cpus * pressure;
  load.sensitivity = isIdle ? 0 : load.sensitivity + by * cpus * sensitivity;
}
