/**
 * Keeps part of a tenant's way limit for the guaranteed run that is next in line. The processes of direct calls return
 * their ways one at a time, and would otherwise take each back before the run has enough.
 */
import type { RunSpec } from '../../../../protocols/schema/run.ts';
import { lineageOf } from '../../../../protocols/schema/tenant.ts';
import type { Clock } from '../../../base/lib/ports.ts';
import { type Scheduler, STARVATION_MS } from '../scheduler.ts';
import type { FairShare } from './fair-share.ts';
import type { RunQueue } from './run-queue.ts';

export interface AwaitedWaysDependencies {
  readonly shares: Pick<FairShare, 'wayHeadroom'>;
  readonly queue: Pick<RunQueue, 'guaranteedHeads'>;
  readonly scheduler: Pick<Scheduler, 'feasible'>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

export class AwaitedWays {
  readonly #deps: AwaitedWaysDependencies;
  /**
   * When calls could first take ways ahead of each run. Counting from the run's arrival instead would let a backlog of
   * guaranteed runs starve the calls.
   */
  readonly #overtakenAtMs = new WeakMap<RunSpec, number>();

  constructor(dependencies: AwaitedWaysDependencies) {
    this.#deps = dependencies;
  }

  /** The tenant's way limit, and the part of it that calls may still take; null without a limit. */
  roomForCalls(tenant: string): ReturnType<FairShare['wayHeadroom']> {
    const { shares, queue, scheduler, clock } = this.#deps;
    const own = shares.wayHeadroom(tenant);
    if (own === null || own.free <= 0) return own;
    const nowMs = clock.monotonicMs();
    let { free } = own;
    for (const name of lineageOf(tenant)) {
      const room = shares.wayHeadroom(name);
      if (room === null) continue;
      for (const { spec } of queue.guaranteedHeads(name)) {
        const sinceMs = this.#overtakenAtMs.get(spec) ?? nowMs;
        this.#overtakenAtMs.set(spec, sinceMs);
        const placement = nowMs - sinceMs < STARVATION_MS ? null : scheduler.feasible(spec);
        if (placement === null) continue;
        free = Math.min(free, room.free - Math.min(room.limit, Math.max(spec.ways, placement.ways)));
      }
    }
    return { limit: own.limit, free };
  }
}
