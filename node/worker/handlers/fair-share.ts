/**
 * Decides which resident processes give way when memory, user ids or process slots run short. Tenants share a resource
 * by weighted max-min fairness, as do the sub-tenants and the functions of a tenant. Pure.
 */

import { DEFAULT_IDLE_TIMEOUT_MS } from '../../../protocols/schema/function.ts';
import { TARGET_WEIGHT, tenantPath } from '../isolation/priority/cpu-shares.ts';
import type { WorkloadPolicy } from '../workload.ts';

/** A function's place in the hierarchy: its tenants from the outermost, and then the function itself. */
export type Path = readonly { readonly name: string; readonly weight: number }[];

export interface Holder {
  readonly path: Path;
  /** How much of the resource the process holds. */
  readonly size: number;
  /** How long the process has been unused. Null while it works or loads. */
  readonly idleMs: number | null;
  readonly isLoading: boolean;
  /** Whether it may still work after a response. Its tenant's other idle processes go first. @default false */
  readonly isFinishing?: boolean;
  /** Whether all other idle processes of its tenant go first, however long it has been idle. @default false */
  readonly isSpared?: boolean;
}

export interface Claim {
  readonly path: Path;
  readonly size: number;
  /** Whether the work cannot start at all without the resource, as with a function that has no process. */
  readonly isEssential: boolean;
}

/** The functions of one tenant take each other's processes after this idle time, whatever their shares. */
const OWN_IDLE_MS = 250;
/** A function's only process counts as this many times less idle than the others, because its loss costs more. */
const ONLY_PROCESS_FACTOR = 10;

export function pathOf(taskId: string, policy: Pick<WorkloadPolicy, 'tenant' | 'maxSlowdown'>): Path {
  // The slash keeps a function apart from a tenant of the same name.
  return [
    ...tenantPath(policy),
    { name: `/${taskId}`, weight: policy.maxSlowdown === undefined ? 1 : TARGET_WEIGHT },
  ];
}

const functionOf = (path: Path): string => path.at(-1)?.name ?? '';
const tenantOf = (path: Path): string => path.at(-2)?.name ?? '';
/** A process that is retained beyond the usual idle timeout only uses what is spare, and gives way to any claim. */
const isStale = ({ idleMs, isSpared }: Holder): boolean =>
  !isSpared && (idleMs ?? 0) >= DEFAULT_IDLE_TIMEOUT_MS;

/** How much of one resource each tenant and function holds. */
export class Shares<H extends Holder> {
  readonly #holders: Set<H>;
  readonly #held = new Map<string, number>();

  constructor(holders: readonly H[]) {
    this.#holders = new Set(holders);
    for (const { path, size } of holders) this.#add(path, size);
  }

  /**
   * Compares two functions at the first level where their paths differ. The result is positive if `one` holds more for
   * its weight, after the given amounts are added.
   */
  compare(one: Path, other: Path, addedToOne = 0, addedToOther = 0): number {
    const depth = one.findIndex(({ name }, at) => name !== other[at]?.name);
    return depth < 0 ? 0 : this.#shareOf(one, depth, addedToOne) - this.#shareOf(other, depth, addedToOther);
  }

  /**
   * Removes and returns the process that gives way to a claim. Tenants above their share go first, so that the
   * claim's tenant grows to its share before its functions displace each other.
   * @param takesTurns whether a function may lose a busy process even if it then holds less than the claim's
   */
  take(claim: Claim, takesTurns: boolean): H | undefined {
    const own = claim.path;
    const isOther = ({ path }: H): boolean => tenantOf(path) !== tenantOf(own);
    const holdsMore = ({ path }: H): boolean => this.compare(path, own) > 0;
    // After the eviction, its victim still has as much as the claimant. Otherwise the two would evict each other in
    // turn.
    const hasSurplus = ({ path, size }: H): boolean => this.compare(path, own, -size, claim.size) >= 0;
    return (
      this.takeIdle((each) => isStale(each) || (isOther(each) && holdsMore(each))) ??
      this.takeBusy((each) => isOther(each) && holdsMore(each) && hasSurplus(each)) ??
      this.takeIdle((each) => !isOther(each) && (holdsMore(each) || (each.idleMs ?? 0) >= OWN_IDLE_MS)) ??
      this.takeIdle(() => claim.isEssential) ??
      this.takeBusy((each) => holdsMore(each) && (takesTurns || hasSurplus(each)))
    );
  }

  /** Removes and returns the idle process that should go first, among those that `accepts`. */
  takeIdle(accepts: (holder: H) => boolean = () => true): H | undefined {
    const idle = [...this.#holders].filter((each) => each.idleMs !== null && accepts(each));
    return this.#take(idle, (holder) => {
      const { path, size, idleMs } = holder;
      const isOnly = this.#held.get(functionOf(path)) === size;
      return [
        Number(isStale(holder)),
        this.#shareOf(path, 0),
        Number(!holder.isSpared),
        Number(!holder.isFinishing),
        (idleMs ?? 0) / (isOnly ? ONLY_PROCESS_FACTOR : 1),
      ];
    });
  }

  /** Removes and returns a busy process of the tenant and function that hold most, among those that `accepts`. */
  takeBusy(accepts: (holder: H) => boolean = () => true): H | undefined {
    const busy = [...this.#holders].filter(
      (each) => each.idleMs === null && !each.isLoading && accepts(each),
    );
    return this.#take(busy, ({ path }) => [this.#shareOf(path, 0), this.#shareOf(path, path.length - 1)]);
  }

  /** Removes and returns the candidate with the highest rank, in lexicographic order. */
  #take(candidates: readonly H[], rankOf: (holder: H) => readonly number[]): H | undefined {
    let best: { readonly holder: H; readonly rank: readonly number[] } | undefined;
    for (const holder of candidates) {
      const rank = rankOf(holder);
      const bestRank = best?.rank;
      const lead = rank.map((each, at) => each - (bestRank?.[at] ?? -1)).find(Boolean) ?? 0;
      if (lead > 0) best = { holder, rank };
    }
    if (best === undefined) return undefined;
    this.#holders.delete(best.holder);
    this.#add(best.holder.path, -best.holder.size);
    return best.holder;
  }

  #shareOf(path: Path, depth: number, added = 0): number {
    const { name = '', weight = 1 } = path[depth] ?? {};
    return ((this.#held.get(name) ?? 0) + added) / weight;
  }

  #add(path: Path, size: number): void {
    for (const { name } of path) this.#held.set(name, (this.#held.get(name) ?? 0) + size);
  }
}
