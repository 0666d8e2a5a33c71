/**
 * One tenant's queued runs. Runs with the same request share a list, so that all of them can be skipped when the first
 * does not fit. Most runs request only cache ways. For those runs, the first run in line is cached for each number of
 * ways. Guaranteed runs have lists of their own, because their precedence is suspended from time to time.
 */
import type { Run } from '../../../../protocols/schema/run.ts';
import type { FunctionKey } from '../../../cluster/state/task-versions.ts';
import type { Account } from './fair-share.ts';
import { type ListItem, OrderedList } from './ordered-list.ts';

/** What a run requests. */
export interface Requirement {
  /** The fewest ways that the run accepts; null if the run has other requirements, which `demand` encodes. */
  readonly ways: number | null;
  readonly demand: string;
  /** The key of the run's function, or null if the function has no concurrency limit. */
  readonly limited: FunctionKey | null;
  /** Whether `demand` includes the soft-filter key; see `setApart`. @default false */
  readonly isApart?: boolean;
}

/** An unfinished run. */
export interface TrackedRun {
  readonly number: number;
  /** The run's queue entry. Null if the run has a committed or pending placement. */
  waiting: Waiting | null;
}

export interface Waiting extends ListItem<Waiting> {
  readonly run: Run;
  readonly known: TrackedRun;
  readonly party: TenantQueue;
  requirement: Requirement;
  readonly priority: number;
  readonly startByMs: number;
  readonly isGuaranteed: boolean;
  /** Arrival order. A requeued run keeps its number. */
  readonly number: number;
}

/** How many recent placements are used to estimate a queue's pace. Fewer than `least` could be a single burst. */
const STARTS = { least: 4, most: 64 } as const;

/**
 * After this many guaranteed runs have started in a row, they lose their precedence until another run starts. A steady
 * stream of them therefore cannot starve the other runs.
 */
export const MAX_GUARANTEED_STREAK = 8;

type IsOpen = (requirement: Requirement) => boolean;

/** The queued runs whose only requirement is a number of cache ways. */
class ByWays {
  readonly #lists = [new OrderedList(isBefore)];
  /** Element n is the first run among those that request at most n ways. */
  readonly #firsts: (Waiting | undefined)[] = [undefined];

  first(most: number): Waiting | undefined {
    return this.#firsts[Math.min(most, this.#firsts.length - 1)];
  }

  add(waiting: Waiting, ways: number): void {
    while (this.#lists.length <= ways) {
      this.#lists.push(new OrderedList(isBefore));
      this.#firsts.push(this.#firsts.at(-1));
    }
    const line = this.#lists[ways];
    line?.add(waiting);
    if (line?.first === waiting) this.#updateFirstsFrom(ways);
  }

  remove(waiting: Waiting, ways: number): void {
    const line = this.#lists[ways];
    const wasFirst = line?.first === waiting;
    line?.remove(waiting);
    if (wasFirst) this.#updateFirstsFrom(ways);
  }

  /** Updates `#firsts` after the head of the list for `ways` has changed. */
  #updateFirstsFrom(ways: number): void {
    for (let upTo = ways; upTo < this.#lists.length; upTo += 1) {
      const own = this.#lists[upTo]?.first;
      const fewer = this.#firsts[upTo - 1];
      const first = own === undefined || (fewer !== undefined && isBefore(fewer, own)) ? fewer : own;
      if (first === this.#firsts[upTo]) return;
      this.#firsts[upTo] = first;
    }
  }
}

export class TenantQueue {
  readonly tenant: string;
  readonly path: readonly Account[];
  /** Runs that request only ways, by `groupOf`. */
  readonly #byWays = new Map<string, ByWays>();
  readonly #others = new Map<string, OrderedList<Waiting>>();
  /** Times of the latest placements. A tenant queue is discarded when it empties, so these times span no idle time. */
  readonly #startsMs: number[] = [];
  #size = 0;
  #guaranteedStreak = 0;

  constructor(tenant: string, path: readonly Account[]) {
    this.tenant = tenant;
    this.path = path;
  }

  get size(): number {
    return this.#size;
  }

  add(waiting: Waiting): void {
    this.#size += 1;
    this.show(waiting);
  }

  remove(waiting: Waiting): void {
    this.#size -= 1;
    this.hide(waiting);
  }

  /** Call this when a run leaves the queue because it was placed. */
  notePlaced({ isGuaranteed }: Waiting): void {
    this.#guaranteedStreak = isGuaranteed ? this.#guaranteedStreak + 1 : 0;
  }

  noteStart(nowMs: number): void {
    if (this.#startsMs.push(nowMs) > STARTS.most) this.#startsMs.shift();
  }

  /**
   * Returns the mean interval between recent placements, which grows while no run is placed. Returns null if there
   * have been too few placements.
   */
  paceMs(nowMs: number): number | null {
    const { length, 0: oldestMs = nowMs } = this.#startsMs;
    return length < STARTS.least ? null : (nowMs - oldestMs) / (length - 1);
  }

  /** Moves a run to the list for its soft-filter key, because nodes that suit other runs may not suit this run. */
  setApart(waiting: Waiting, kind: string): Requirement {
    const { demand, limited, isApart } = waiting.requirement;
    if (isApart) return waiting.requirement;
    this.hide(waiting);
    waiting.requirement = { ways: null, demand: `${demand} by ${kind}`, limited, isApart: true };
    this.show(waiting);
    return waiting.requirement;
  }

  /** Makes a run eligible for `first`. */
  show(waiting: Waiting): void {
    const { ways } = waiting.requirement;
    if (ways !== null) {
      const byWays = this.#byWays.get(groupOf(waiting)) ?? new ByWays();
      this.#byWays.set(groupOf(waiting), byWays);
      byWays.add(waiting, ways);
      return;
    }
    const line = this.#others.get(keyOf(waiting)) ?? new OrderedList(isBefore);
    this.#others.set(keyOf(waiting), line);
    line.add(waiting);
  }

  /** Excludes a run from `first` until `show` is called. It still counts as queued. */
  hide(waiting: Waiting): void {
    const { ways, limited } = waiting.requirement;
    if (ways !== null) {
      const byWays = this.#byWays.get(groupOf(waiting));
      byWays?.remove(waiting, ways);
      if (limited !== null && byWays?.first(Number.POSITIVE_INFINITY) === undefined)
        this.#byWays.delete(groupOf(waiting));
      return;
    }
    const line = this.#others.get(keyOf(waiting));
    line?.remove(waiting);
    if (line?.first === undefined) this.#others.delete(keyOf(waiting));
  }

  /**
   * The first eligible run.
   * @param most the largest request to consider among runs that request only ways
   * @param isOpen filters runs that have other requirements or a concurrency limit
   */
  first(most: number, isOpen: IsOpen): Waiting | undefined {
    const favoursGuarantees = this.#guaranteedStreak < MAX_GUARANTEED_STREAK;
    let first: Waiting | undefined;
    const compare = (head: Waiting | undefined): void => {
      if (head === undefined || (first !== undefined && !isBefore(head, first, favoursGuarantees))) return;
      if (isOpen(head.requirement)) first = head;
    };
    for (const byWays of this.#byWays.values()) compare(byWays.first(most));
    for (const line of this.#others.values()) compare(line.first);
    return first;
  }
}

function groupOf({ isGuaranteed, requirement: { limited } }: Waiting): string {
  const kind = isGuaranteed ? 'guaranteed' : 'other';
  return limited === null ? kind : `${kind} ${limited}`;
}

const keyOf = (waiting: Waiting): string => `${waiting.requirement.demand} ${groupOf(waiting)}`;

export function isBefore(left: Waiting, right: Waiting, favoursGuarantees = true): boolean {
  if (left.priority !== right.priority) return left.priority > right.priority;
  if (left.startByMs !== right.startByMs) return left.startByMs < right.startByMs;
  if (favoursGuarantees && left.isGuaranteed !== right.isGuaranteed) return left.isGuaranteed;
  return left.number < right.number;
}
