/**
 * Limits a function's concurrency if measured times show that more concurrent runs finish less work. This is the only
 * reason to delay a best-effort run while a CPU is free. Predicted curves cannot show such contention, because a VM
 * does not own the cache that it reports.
 */
import { LRUCache } from 'lru-cache';
import type { Run } from '../../../../protocols/schema/run.ts';
import type { Clock } from '../../../base/lib/ports.ts';
import type { NodeId } from '../../../cluster/consensus/types.ts';
import { keyOf } from '../capacity/offers.ts';
import { Tally } from '../capacity/tally.ts';
import { type Demand, isBestEffort } from '../demand.ts';
import type { Filter } from '../types.ts';

/** How many run times are compared at each level of concurrency. */
const SAMPLES = 3;
const MIN_GAIN = 1.1;
/** Shorter runs are ignored, because they are dominated by start-up, which overlaps well. */
const MIN_SECONDS = 0.1;
/**
 * How long a sample counts. Samples must expire, because a concurrency limit prevents the runs that could refute it.
 */
const MAX_AGE_MS = 600_000;
const MAX_WORKLOADS = 256;

interface Sample {
  /** Runs per second that the domain would finish at this concurrency. */
  readonly throughput: number;
  readonly atMs: number;
}
type ByConcurrency = Map<number, readonly Sample[]>;

interface Workload {
  readonly samples: Map<NodeId, ByConcurrency>;
  readonly limits: Map<NodeId, { readonly runs: number; readonly untilMs: number }>;
}

const workloadOf = ({ taskId, inputSize, command }: Demand): string => `${taskId} ${inputSize} ${command}`;

export class ContentionTracker {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #workloads = new LRUCache<string, Workload>({ max: MAX_WORKLOADS });
  #limitedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** Records a successful run. */
  ran({ spec, assignment, result }: Run, node: NodeId): void {
    // Ignore a run that mostly waits, because its duration does not depend on the cache.
    if (assignment?.cpus !== undefined) return;
    if (spec.purpose !== 'run' || spec.sizeGuess || result?.enforcement !== 'unenforced') return;
    const seconds = result.executionTimeNs / 1e9;
    if (result.neighbours === undefined || seconds < MIN_SECONDS) return;
    const atMs = this.#clock.monotonicMs();
    const workload: Workload = this.#workloads.get(workloadOf(spec)) ?? {
      samples: new Map(),
      limits: new Map(),
    };
    const levels: ByConcurrency = workload.samples.get(node) ?? new Map();
    const level = Math.round(1 + result.neighbours);
    const sample = { throughput: (1 + result.neighbours) / seconds, atMs };
    levels.set(level, [...(levels.get(level) ?? []), sample].slice(-SAMPLES));
    workload.samples.set(node, levels);
    this.#workloads.set(workloadOf(spec), workload);
    const runs = bestConcurrency(levels, atMs - MAX_AGE_MS);
    if (runs === null) workload.limits.delete(node);
    else {
      this.#limitedUntilMs = atMs + MAX_AGE_MS;
      workload.limits.set(node, { runs, untilMs: this.#limitedUntilMs });
    }
  }

  /** Returns a lookup of each node's concurrency limit per LLC domain, or null if no node has a limit. */
  limitsFor(demand: Demand): ((node: NodeId) => number) | null {
    const nowMs = this.#clock.monotonicMs();
    const limits =
      nowMs < this.#limitedUntilMs ? this.#workloads.peek(workloadOf(demand))?.limits : undefined;
    if (!limits?.size) return null;
    return (node) => {
      const limit = limits.get(node);
      return limit !== undefined && nowMs < limit.untilMs ? limit.runs : Number.POSITIVE_INFINITY;
    };
  }
}

/**
 * Returns the lowest concurrency whose worst throughput clearly beats the best throughput at every higher concurrency.
 * Returns null if there is none.
 */
function bestConcurrency(levels: ByConcurrency, sinceMs: number): number | null {
  const recent = [...levels]
    .map(([level, samples]) => ({
      level,
      rates: samples.filter(({ atMs }) => atMs > sinceMs).map(({ throughput }) => throughput),
    }))
    .sort((a, b) => a.level - b.level);
  const best = recent.find(({ rates }, at) => {
    const higher = recent.slice(at + 1).flatMap((each) => each.rates);
    return (
      rates.length >= SAMPLES &&
      higher.length >= SAMPLES &&
      Math.min(...rates) > MIN_GAIN * Math.max(...higher)
    );
  });
  return best?.level ?? null;
}

export const contention: Filter = {
  kind: 'gate',
  code: 'contention',
  text: 'had measured lower throughput with more concurrent runs of its function',
  waitText: 'more concurrent runs of its function were measured to lower throughput',
  isSelective: true,
  key: workloadOf,
  create: ({ health }) => {
    if (health === undefined) return null;
    const running = new Tally<string>();
    return {
      prepare: (demand) => {
        const limitOn =
          demand.purpose === 'run' && isBestEffort(demand) && demand.measured === undefined
            ? health.contention.limitsFor(demand)
            : null;
        return (
          limitOn && ((domain) => running.of(`${keyOf(domain)} ${workloadOf(demand)}`) < limitOn(domain.node))
        );
      },
      reserver: {
        reserve: (demand, placement) => {
          if (isBestEffort(demand)) running.hold(demand.id, `${keyOf(placement)} ${workloadOf(demand)}`);
        },
        unreserve: (id) => running.release(id),
      },
    };
  },
};
