/**
 * Chooses the LLC domain for each call of one function, and decides when the function should have a process on another
 * domain. A call never waits for such a process. A domain's cost is roughly the share of CPU time that the call, and
 * the calls beside it, would lose there. The master compares nodes by the same cost.
 * `npm run bench -- policy --calls` measures the weights. Pure.
 */
import { UNKNOWN_PRESSURE } from '../../../predictor/interference.ts';
import type { GuaranteeRoom } from '../../llc/classes/types.ts';
import type { Estimate } from '../../worker/handlers/use-meter.ts';
import type { WorkloadPolicy } from '../../worker/workload.ts';
import { type CallWeight, type DomainLoad, pressureOf } from './domain-loads.ts';

/** The load is an expected value, so a CPU may already be lacking below full load. That risk rises with this power. */
const CROWDING_POWER = 4;
/** The share of its slowdown with one way that a call suffers when others evict nearly all of its lines. */
const EVICTION_WEIGHT = 0.3;
/** Every call inserts some lines, and so retains some cache. */
const MIN_PRESSURE = 0.02;
const GUARANTEED = {
  /** Waiting for a CPU misses the target too. */
  cpu: 2,
  /** The cost of a domain whose ways are all needed, and of one on which this call's need does not fit. */
  full: 0.3,
  overfull: 1,
  /** Ways that the class already has cost no mask write, and take nothing more from other work. */
  maskWrite: 0.05,
  /** A call that loses this much by its choice of processes gets one on the best domain at once. */
  spread: 0.1,
};
/** A call with a slowdown target that nothing enforces weighs as much as this many best-effort calls. */
const UNENFORCED_LIMIT_WEIGHT = 30;
/** The time over which the losses of best-effort calls are forgotten. */
const LOSS_MEMORY_MS = 10_000;

export interface DomainOption {
  readonly id: number;
  readonly cpus: number;
  readonly ways: number;
  readonly load: Readonly<DomainLoad>;
  /** The ways that best-effort work can fill now. */
  readonly sharedWays: number;
  /** Null unless the function has a guarantee that the domain can enforce. */
  readonly room: GuaranteeRoom | null;
}

export interface CallProfile extends CallWeight {
  readonly neededWays: number;
  /** How long a new process takes to load. */
  readonly startMs: number;
}

/** What is predicted of a function's calls on one cache. */
export type CacheTraits = Pick<
  WorkloadPolicy,
  'slowdowns' | 'yields' | 'bandwidthBytesPerSecond' | 'sensitivity' | 'pressure'
>;

export type Measured = Pick<Estimate, 'cpuShare' | 'callMs' | 'startMs'>;

/**
 * A function that has not been measured is assumed to only compute.
 * @param hasClass whether its calls get exclusive ways
 */
export function profileOf(
  policy: CacheTraits & Pick<WorkloadPolicy, 'maxSlowdown' | 'guaranteedWays'>,
  hasClass: boolean,
  { cpuShare, callMs, startMs }: Measured,
): CallProfile {
  const { slowdowns, yields, bandwidthBytesPerSecond: traffic, guaranteedWays = 0 } = policy;
  const { maxSlowdown, sensitivity = 1, pressure } = policy;
  const slowdown = Math.max(1, slowdowns?.[0] ?? 1);
  const stalled = ((yields?.waiting ?? 0) + slowdown - 1) / slowdown;
  const predicted = slowdowns === undefined ? UNKNOWN_PRESSURE : stalled;
  // A guaranteed class is safe from its neighbours. Without resctrl, a neighbour on the same domain must be paused.
  const hasTarget = guaranteedWays > 0 || maxSlowdown !== undefined;
  const weight = !hasTarget ? 1 : hasClass ? 0 : UNENFORCED_LIMIT_WEIGHT;
  return {
    cpus: cpuShare ?? 1,
    callMs,
    startMs,
    neededWays: guaranteedWays,
    sensitivity: weight * (Math.max(slowdown, sensitivity) - 1),
    pressure: Math.min(1, pressure ?? (traffic === undefined ? predicted : pressureOf(traffic))),
  };
}

export function cpuCostOf({ cpus, load, room }: DomainOption): number {
  const busy = (load.cpus + load.startingCpus + 1) / cpus;
  const cost = Math.min(1, busy) ** CROWDING_POWER / CROWDING_POWER + Math.max(0, busy - 1);
  return room === null ? cost : GUARANTEED.cpu * cost;
}

export function cacheCostOf({ ways, load, sharedWays, room }: DomainOption, call: CallProfile): number {
  if (room !== null)
    return (
      GUARANTEED.full * (1 - room.freeWays / ways) +
      (room.freeWays < call.neededWays ? GUARANTEED.overfull : 0) +
      (room.isReady ? 0 : GUARANTEED.maskWrite)
    );
  // Programs that share ways occupy them in proportion to their miss rates.
  const own = call.pressure + MIN_PRESSURE;
  const others = load.pressure + load.runPressure;
  const lost = 1 - (own / (own + others)) * (sharedWays / ways);
  const harm = (call.pressure * load.sensitivity) / (1 + others);
  return EVICTION_WEIGHT * (call.sensitivity * lost + harm);
}

const costOf = (domain: DomainOption, call: CallProfile): number =>
  cpuCostOf(domain) + cacheCostOf(domain, call);

/** Returns the first domain with the lowest cost, or null if there is none. */
export function cheapest<T extends DomainOption>(domains: readonly T[], call: CallProfile): T | null {
  let best: T | null = null;
  let least = Number.POSITIVE_INFINITY;
  for (const domain of domains) {
    const cost = costOf(domain, call);
    if (cost < least) [best, least] = [domain, cost];
  }
  return best;
}

/** Keeps a quiet function compact: it gets another process only once its calls have lost as much time as that costs. */
export class Spreader {
  #lost = { ms: 0, atMs: 0 };

  /**
   * Records that a call goes to `chosen`, the best domain with a free process. Returns the domain on which to start a
   * process, if any.
   */
  review<T extends DomainOption>(chosen: T, all: readonly T[], call: CallProfile, nowMs: number): T | null {
    const best = cheapest(all, call) ?? chosen;
    const loss = costOf(chosen, call) - costOf(best, call);
    if (loss <= 0) return null;
    if (chosen.room !== null) return loss >= GUARANTEED.spread ? best : null;
    const earlierMs = this.#lost.ms * Math.exp((this.#lost.atMs - nowMs) / LOSS_MEMORY_MS);
    const ms = earlierMs + loss * call.cpus * call.callMs;
    const isWorthwhile = ms > call.startMs;
    this.#lost = { ms: isWorthwhile ? 0 : ms, atMs: nowMs };
    return isWorthwhile ? best : null;
  }
}
