/**
 * Placements and new queued runs that the master has proposed but that are not yet applied. Tracking them prevents two
 * proposals in flight from allocating the same resources.
 */

import { isWithin, tenantOf } from '../../../../protocols/schema/tenant.ts';
import { AllocatedWays, holderOf, type WayPlacement } from '../../../cluster/state/allocated-ways.ts';
import type { Demand } from '../demand.ts';

export interface Pending {
  readonly spec: Demand;
  /** The proposed placement. Null if the proposal only queues the run. */
  readonly assignment: WayPlacement | null;
  /** Whether the run is not yet in the replicated state. */
  readonly isNew: boolean;
}

export class PendingPlacements {
  readonly #runs = new Map<string, Pending>();
  readonly #allocated = new AllocatedWays();
  #waiting = 0;
  /** New runs to be queued that are not yet in the replicated state, counted by tenant. */
  readonly #newcomers = new Map<string, number>();

  get allocated(): Pick<AllocatedWays, 'on' | 'runsOn'> {
    return this.#allocated;
  }

  /** The net change in queue length once all pending proposals are applied. */
  get waiting(): number {
    return this.#waiting;
  }

  /**
   * How many new runs of a tenant and its sub-tenants are proposed for the queue but not yet in the replicated state.
   */
  within(tenant: string): number {
    let count = 0;
    for (const [name, newcomers] of this.#newcomers) if (isWithin(name, tenant)) count += newcomers;
    return count;
  }

  get size(): number {
    return this.#runs.size;
  }

  has(runId: string): boolean {
    return this.#runs.has(runId);
  }

  add(pending: Pending): void {
    this.delete(pending.spec.id);
    this.#runs.set(pending.spec.id, pending);
    if (pending.assignment && !isInLane(pending))
      this.#allocated.add(holderOf(pending.spec, pending.assignment));
    this.#waiting += changeOf(pending);
    this.#countNewcomer(pending, 1);
  }

  /**
   * Removes a run's pending proposal after it is applied or has failed. If `only` is given, a newer proposal for the
   * same run is left in place.
   */
  delete(runId: string, only?: Pending): void {
    const pending = this.#runs.get(runId);
    if (!pending || (only && only !== pending)) return;
    this.#runs.delete(runId);
    if (pending.assignment && !isInLane(pending))
      this.#allocated.remove(holderOf(pending.spec, pending.assignment));
    this.#waiting -= changeOf(pending);
    this.#countNewcomer(pending, -1);
  }

  #countNewcomer({ spec, assignment, isNew }: Pending, by: 1 | -1): void {
    if (!isNew || assignment !== null) return;
    const tenant = tenantOf(spec);
    const count = (this.#newcomers.get(tenant) ?? 0) + by;
    if (count > 0) this.#newcomers.set(tenant, count);
    else this.#newcomers.delete(tenant);
  }

  clear(): void {
    for (const runId of this.#runs.keys()) this.delete(runId);
  }
}

const changeOf = ({ assignment, isNew }: Pending): number => Number(isNew) - Number(assignment !== null);

/**
 * Whether the run is placed in a lane (a node's queue of short runs that share one reservation). Such a run needs no
 * reservation of its own.
 */
const isInLane = ({ spec, assignment }: Pending): boolean => (assignment?.lane ?? spec.id) !== spec.id;
