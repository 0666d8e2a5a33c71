/**
 * Runs that wait for their ways, in the order in which they get them: first whose tenant has had least for its weight
 * (`shares.ts`), of a tenant's the most urgent, of equals the oldest. A function that may have so many at a time is
 * passed over while it has them.
 */

import type { Run, RunSpec } from '../../../protocols/schema/run.ts';
import { isWithin, tenantOf } from '../../../protocols/schema/tenant.ts';
import { isSharing } from '../../state/lent-ways.ts';
import { leastWays } from '../capacity/offers.ts';
import type { Unschedulable } from '../plan.ts';
import { constraintKey } from '../stack.ts';
import type { ConcurrencyLimits } from './concurrency-limits.ts';
import type { FairShare } from './fair-share.ts';
import { isBefore, type Known, TenantQueue, type Waiting, type Wish } from './tenant-queue.ts';

type Order = Pick<FairShare, 'pathOf' | 'order' | 'arrive' | 'obstacle'>;
type Limits = Pick<ConcurrencyLimits, 'limited' | 'isFull'>;
const NO_LIMITS: Limits = { limited: () => null, isFull: () => false };

export class RunQueue {
  readonly #shares: Order;
  readonly #limits: Limits;
  readonly #known = new Map<string, Known>();
  /** Tenants of which some wait. */
  readonly #parties = new Map<string, TenantQueue>();
  /** The entry that `queue` has just yielded. It usually leaves next, and a lookup in a long queue misses the CPU cache. */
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

  /** It waits from now on; or it is there, and others that wait are younger. */
  see(run: Run): void {
    this.#know(run);
  }

  put(run: Run): void {
    const known = this.#know(run);
    if (known.waiting?.run === run) return;
    this.#leave(known);
    const tenant = tenantOf(run.spec);
    if (!this.#parties.has(tenant)) this.#shares.arrive(tenant);
    this.#enter(run, known);
  }

  /** It waits no more: it has its place, or is about to. */
  leave(id: string): void {
    const offered = this.#offered;
    const known = offered?.run.spec.id === id && this.#waits(offered) ? offered.known : this.#known.get(id);
    if (known !== undefined) this.#leave(known);
  }

  /** It is over. */
  forget(id: string): void {
    this.leave(id);
    this.#known.delete(id);
  }

  /**
   * The next one first. A run that is shown and stays is shown once, and where the answer is that there is no place for
   * it none that asks for as much.
   * @param most those that ask for more ways are left out
   */
  *queue(most = () => Number.POSITIVE_INFINITY): Generator<Run, void, Unschedulable | undefined> {
    let closed: Set<string> | undefined;
    let least = Number.POSITIVE_INFINITY;
    const isOpen = ({ ways, demand, limited }: Wish): boolean =>
      (ways !== null || !closed?.has(demand)) && (limited === null || !this.#limits.isFull(limited));
    const aside: Waiting[] = [];
    try {
      for (;;) {
        const next = this.#first(Math.min(most(), least - 1), isOpen);
        if (next === null) return;
        const { run, wish, party } = next;
        this.#offered = next;
        const hopeless = yield run;
        if (hopeless === true) {
          if (wish.ways === null) closed = (closed ?? new Set<string>()).add(wish.demand);
          else least = wish.ways;
        } else if (typeof hopeless === 'string') {
          closed = (closed ?? new Set<string>()).add(party.setApart(next, hopeless).demand);
        } else if (this.#waits(next)) {
          party.hide(next);
          aside.push(next);
        }
      }
    } finally {
      this.#offered = null;
      for (const each of aside) if (this.#waits(each)) each.party.show(each);
    }
  }

  /** Runs of a function are asked for their wishes again: it has a limit, or has none any more. */
  sortAgain(isOfIt: (run: Run) => boolean): void {
    for (const known of this.#known.values()) {
      if (known.waiting === null || !isOfIt(known.waiting.run)) continue;
      const { run } = known.waiting;
      this.#leave(known);
      this.#enter(run, known);
    }
  }

  /** How many of its tenant come before it; null: it doesn't wait. */
  ahead(id: string): number | null {
    const waiting = this.#known.get(id)?.waiting;
    if (!waiting) return null;
    let ahead = 0;
    for (const { waiting: other } of this.#known.values())
      if (other !== null && other.party === waiting.party && isBefore(other, waiting)) ahead += 1;
    return ahead;
  }

  /** All of its tenant that wait; undefined: it doesn't. */
  partyOf(id: string): Pick<TenantQueue, 'noteStart' | 'paceMs'> | undefined {
    return this.#known.get(id)?.waiting?.party;
  }

  /** How many runs of a tenant and its parts wait. */
  within(tenant: string): number {
    let count = 0;
    for (const party of this.#parties.values()) if (isWithin(party.tenant, tenant)) count += party.size;
    return count;
  }

  #know(run: Run): Known {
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

  #enter(run: Run, known: Known): void {
    const { spec } = run;
    const tenant = tenantOf(spec);
    const party = this.#parties.get(tenant) ?? new TenantQueue(tenant, this.#shares.pathOf(tenant));
    this.#parties.set(tenant, party);
    known.waiting = {
      run,
      known,
      party,
      wish: wishOf(spec, this.#limits.limited(spec)),
      priority: spec.priority ?? 0,
      startByMs: spec.startByMs ?? Number.POSITIVE_INFINITY,
      number: known.number,
      place: -1,
      ahead: undefined,
      behind: undefined,
    };
    party.add(known.waiting);
    this.#size += 1;
  }

  #leave(known: Known): void {
    const { waiting } = known;
    if (waiting === null) return;
    const { party } = waiting;
    known.waiting = null;
    party.remove(waiting);
    this.#size -= 1;
    if (party.size === 0) this.#parties.delete(party.tenant);
  }

  #first(most: number, isOpen: (wish: Wish) => boolean): Waiting | null {
    const compare = this.#shares.order();
    let best: Waiting | null = null;
    for (const party of this.#parties.values()) {
      const order: number = best === null ? -1 : compare(party.path, best.party.path);
      const first = order > 0 ? undefined : party.first(most, isOpen);
      if (first === undefined || (best !== null && order === 0 && best.number < first.number)) continue;
      if (this.#shares.obstacle(first.run.spec, party.path) === null) best = first;
    }
    return best;
  }
}

function wishOf(spec: RunSpec, limited: Wish['limited']): Wish {
  // A run that yields starts without free ways.
  const least = spec.yields === true ? 0 : leastWays(spec);
  const constraints = constraintKey(spec);
  if (constraints !== null)
    return { ways: null, demand: `${least} ${spec.sensitive} ${constraints}`, limited };
  return isSharing(spec)
    ? { ways: null, demand: `${least} in the pool`, limited }
    : { ways: least, demand: `${least}`, limited };
}
