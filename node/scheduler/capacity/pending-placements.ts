/**
 * What the master has proposed for runs and the tables don't hold yet: that a run is placed, or that a new one waits. Of
 * two proposals in flight none gets what the other has.
 */

import { isWithin, tenantOf } from '../../../protocols/schema/tenant.ts';
import { holderOf, LentWays, type Placement } from '../../state/lent-ways.ts';
import type { Demand } from '../demand.ts';

export interface Pending {
  readonly spec: Demand;
  /** Null: it shall wait. */
  readonly assignment: Placement | null;
  /** Whether the tables don't know it yet. */
  readonly isNew: boolean;
}

export class PendingPlacements {
  readonly #runs = new Map<string, Pending>();
  readonly #lent = new LentWays();
  #waiting = 0;
  /** Of those that the tables don't know, by tenant. */
  readonly #newcomers = new Map<string, number>();

  get lent(): Pick<LentWays, 'on' | 'runsOn'> {
    return this.#lent;
  }

  /** By how much more runs will wait than do by the tables. */
  get waiting(): number {
    return this.#waiting;
  }

  /** How many runs of a tenant and its parts are to wait that the tables don't know yet. */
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
    if (pending.assignment && !isInLane(pending)) this.#lent.add(holderOf(pending.spec, pending.assignment));
    this.#waiting += changeOf(pending);
    this.#countNewcomer(pending, 1);
  }

  /** It is applied, or never will be. `only`: unless something else is proposed for the run by now. */
  delete(runId: string, only?: Pending): void {
    const pending = this.#runs.get(runId);
    if (!pending || (only && only !== pending)) return;
    this.#runs.delete(runId);
    if (pending.assignment && !isInLane(pending))
      this.#lent.remove(holderOf(pending.spec, pending.assignment));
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

/** A lane has a reservation under its own id, which covers its runs. */
const isInLane = ({ spec, assignment }: Pending): boolean => (assignment?.lane ?? spec.id) !== spec.id;
