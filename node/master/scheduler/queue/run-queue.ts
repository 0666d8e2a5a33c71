/**
 * Queued runs in scheduling order: first the tenant with the least weighted usage (`fair-share.ts`), then within a
 * tenant the most urgent run, then guaranteed runs, then the oldest. A function at its concurrency limit is skipped.
 */

import { type Run, type RunSpec, urgentByMs } from '../../../../protocols/schema/run.ts';
import { isWithin, tenantOf } from '../../../../protocols/schema/tenant.ts';
import { isSharing } from '../../../cluster/state/allocated-ways.ts';
import { minimumWays } from '../capacity/offers.ts';
import { isGuaranteedRun } from '../demand.ts';
import type { Unschedulable } from '../plan.ts';
import { constraintKey } from '../stack.ts';
import type { ConcurrencyLimits } from './concurrency-limits.ts';
import type { FairShare } from './fair-share.ts';
import { isBefore, type Requirement, TenantQueue, type TrackedRun, type Waiting } from './tenant-queue.ts';

type Order = Pick<FairShare, 'pathOf' | 'order' | 'arrive' | 'obstacle'>;
type Limits = Pick<ConcurrencyLimits, 'limited' | 'isFull'>;
const NO_LIMITS: Limits = { limited: () => null, isFull: () => false };

export class RunQueue {
  readonly #shares: Order;
  readonly #limits: Limits;
  readonly #known = new Map<string, TrackedRun>();
  /** The queues of tenants that have waiting runs. */
  readonly #tenantQueues = new Map<string, TenantQueue>();
  /**
   * The entry that `queue` has just yielded. That entry is usually dequeued next. Remembering it avoids a lookup, and
   * in a long queue such lookups miss the CPU cache.
   */
  #offered: Waiting | null = null;
  #made = 0;
  #size = 0;

  constructor(shares: Order, limits = NO_LIMITS) {
    this.#shares = shares;
    this.#limits = limits;
  }

  get size(): number {
    return this.#size;
  }

  /** Assigns the run its position in arrival order without queueing it, so that runs seen later rank as younger. */
  register(run: Run): void {
    this.#register(run);
  }

  put(run: Run): void {
    const known = this.#register(run);
    if (known.waiting?.run === run) return;
    this.#leave(known);
    const tenant = tenantOf(run.spec);
    if (!this.#tenantQueues.has(tenant)) this.#shares.arrive(tenant);
    this.#enter(run, known);
  }

  /**
   * Dequeues a run that has a committed or pending placement. The run retains its arrival order in case it is
   * requeued.
   */
  leave(id: string): void {
    const offered = this.#offered;
    const known = offered?.run.spec.id === id && this.#waits(offered) ? offered.known : this.#known.get(id);
    if (!known?.waiting) return;
    known.waiting.party.notePlaced(known.waiting);
    this.#leave(known);
  }

  /** Dequeues a run and discards its arrival order. Call this when the run has finished. */
  forget(id: string): void {
    const known = this.#known.get(id);
    if (known !== undefined) this.#leave(known);
    this.#known.delete(id);
  }

  /**
   * Yields runs in scheduling order, each at most once. If the caller passes back that a run is unschedulable, runs
   * that request at least as much are skipped.
   * @param most runs that request more ways than this are skipped
   */
  *queue(most = () => Number.POSITIVE_INFINITY): Generator<Run, void, Unschedulable | undefined> {
    let closed: Set<string> | undefined;
    let least = Number.POSITIVE_INFINITY;
    const isOpen = ({ ways, demand, limited }: Requirement): boolean =>
      (ways !== null || !closed?.has(demand)) && (limited === null || !this.#limits.isFull(limited));
    const aside: Waiting[] = [];
    try {
      for (;;) {
        const next = this.#first(Math.min(most(), least - 1), isOpen);
        if (next === null) return;
        const { run, requirement, party: tenantQueue } = next;
        this.#offered = next;
        const unschedulable = yield run;
        if (unschedulable === true) {
          if (requirement.ways === null) closed = (closed ?? new Set<string>()).add(requirement.demand);
          else least = requirement.ways;
        } else if (typeof unschedulable === 'string') {
          closed = (closed ?? new Set<string>()).add(tenantQueue.setApart(next, unschedulable).demand);
        } else if (this.#waits(next)) {
          tenantQueue.hide(next);
          aside.push(next);
        }
      }
    } finally {
      this.#offered = null;
      for (const each of aside) if (this.#waits(each)) each.party.show(each);
    }
  }

  /** Regroups a function's queued runs after its concurrency limit is added or removed. */
  sortAgain(matches: (run: Run) => boolean): void {
    for (const known of this.#known.values()) {
      if (known.waiting === null || !matches(known.waiting.run)) continue;
      const { run } = known.waiting;
      this.#leave(known);
      this.#enter(run, known);
    }
  }

  /** Returns how many runs of the same tenant are ahead of this run, or null if the run is not queued. */
  ahead(id: string): number | null {
    const waiting = this.#known.get(id)?.waiting;
    if (!waiting) return null;
    let ahead = 0;
    for (const { waiting: other } of this.#known.values())
      if (other !== null && other.party === waiting.party && isBefore(other, waiting)) ahead += 1;
    return ahead;
  }

  /** The tenant queue that contains the run; undefined if the run is not queued. */
  tenantQueueOf(id: string): Pick<TenantQueue, 'noteStart' | 'paceMs'> | undefined {
    return this.#known.get(id)?.waiting?.party;
  }

  /** How many runs of a tenant and its sub-tenants are queued. */
  within(tenant: string): number {
    let count = 0;
    for (const tenantQueue of this.#tenantQueues.values())
      if (isWithin(tenantQueue.tenant, tenant)) count += tenantQueue.size;
    return count;
  }

  /** The guaranteed runs that are first in the queue of a tenant or of one of its sub-tenants. */
  *guaranteedHeads(tenant: string): Generator<Run, void> {
    const isOpen = ({ limited }: Requirement): boolean => limited === null || !this.#limits.isFull(limited);
    for (const tenantQueue of this.#tenantQueues.values()) {
      if (!isWithin(tenantQueue.tenant, tenant)) continue;
      const first = tenantQueue.first(Number.POSITIVE_INFINITY, isOpen);
      if (first?.isGuaranteed) yield first.run;
    }
  }

  #register(run: Run): TrackedRun {
    const { id } = run.spec;
    const known = this.#known.get(id);
    if (known !== undefined) return known;
    const seen = { number: ++this.#made, waiting: null };
    this.#known.set(id, seen);
    return seen;
  }

  #waits(waiting: Waiting): boolean {
    return waiting.known.waiting === waiting;
  }

  #enter(run: Run, known: TrackedRun): void {
    const { spec } = run;
    const tenant = tenantOf(spec);
    const tenantQueue =
      this.#tenantQueues.get(tenant) ?? new TenantQueue(tenant, this.#shares.pathOf(tenant));
    this.#tenantQueues.set(tenant, tenantQueue);
    known.waiting = {
      run,
      known,
      party: tenantQueue,
      requirement: requirementOf(spec, this.#limits.limited(spec)),
      priority: spec.priority ?? 0,
      startByMs: urgentByMs(spec) ?? Number.POSITIVE_INFINITY,
      isGuaranteed: isGuaranteedRun(spec),
      number: known.number,
      place: -1,
      ahead: undefined,
      behind: undefined,
    };
    tenantQueue.add(known.waiting);
    this.#size += 1;
  }

  #leave(known: TrackedRun): void {
    const { waiting } = known;
    if (waiting === null) return;
    const { party: tenantQueue } = waiting;
    known.waiting = null;
    tenantQueue.remove(waiting);
    this.#size -= 1;
    if (tenantQueue.size === 0) this.#tenantQueues.delete(tenantQueue.tenant);
  }

  #first(most: number, isOpen: (requirement: Requirement) => boolean): Waiting | null {
    const compare = this.#shares.order();
    let best: Waiting | null = null;
    for (const tenantQueue of this.#tenantQueues.values()) {
      const order: number = best === null ? -1 : compare(tenantQueue.path, best.party.path);
      const first = order > 0 ? undefined : tenantQueue.first(most, isOpen);
      if (first === undefined || (best !== null && order === 0 && best.number < first.number)) continue;
      if (this.#shares.obstacle(first.run.spec, tenantQueue.path) === null) best = first;
    }
    return best;
  }
}

function requirementOf(spec: RunSpec, limited: Requirement['limited']): Requirement {
  // A best-effort run can start without free ways.
  const least = spec.yields === true ? 0 : minimumWays(spec);
  const constraints = constraintKey(spec);
  if (constraints !== null)
    return { ways: null, demand: `${least} ${spec.sensitive} ${constraints}`, limited };
  return isSharing(spec)
    ? { ways: null, demand: `${least} in the pool`, limited }
    : { ways: least, demand: `${least}`, limited };
}
