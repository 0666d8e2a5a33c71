/**
 * One tenant's queued runs. Runs with the same request share a list, so that all of them can be skipped when the first
 * does not fit. Most runs request only cache ways. For those runs, the first run in line is cached for each number of
 * ways.
 */
import type { Run } from '../../../protocols/schema/run.ts';
import type { FunctionKey } from '../../state/task-versions.ts';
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
  /** Arrival order. A requeued run keeps its number. */
  readonly number: number;
}

/** How many recent placements are used to estimate a queue's pace. Fewer than `least` could be a single burst. */
const STARTS = { least: 4, most: 64 } as const;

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
  readonly #unlimited = new ByWays();
  /** Runs of functions that have a concurrency limit. */
  readonly #limited = new Map<FunctionKey, ByWays>();
  readonly #others = new Map<string, OrderedList<Waiting>>();
  /** Times of the latest placements. A tenant queue is discarded when it empties, so these times span no idle time. */
  readonly #startsMs: number[] = [];
  #size = 0;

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
    const { requirement } = waiting;
    if (requirement.ways !== null) {
      this.#byWays(requirement.limited).add(waiting, requirement.ways);
      return;
    }
    const line = this.#others.get(keyOf(requirement)) ?? new OrderedList(isBefore);
    this.#others.set(keyOf(requirement), line);
    line.add(waiting);
  }

  /** Excludes a run from `first` until `show` is called. It still counts as queued. */
  hide(waiting: Waiting): void {
    const { requirement } = waiting;
    if (requirement.ways !== null) {
      const { limited } = requirement;
      const byWays = this.#byWays(limited);
      byWays.remove(waiting, requirement.ways);
      if (limited !== null && byWays.first(Number.POSITIVE_INFINITY) === undefined)
        this.#limited.delete(limited);
      return;
    }
    const line = this.#others.get(keyOf(requirement));
    line?.remove(waiting);
    if (line?.first === undefined) this.#others.delete(keyOf(requirement));
  }

  /**
   * The first eligible run.
   * @param most the largest request to consider among runs that request only ways
   * @param isOpen filters runs that have other requirements or a concurrency limit
   */
  first(most: number, isOpen: IsOpen): Waiting | undefined {
    let first = this.#unlimited.first(most);
    const compare = (head: Waiting | undefined): void => {
      if (head !== undefined && (first === undefined || isBefore(head, first)) && isOpen(head.requirement))
        first = head;
    };
    for (const byWays of this.#limited.values()) compare(byWays.first(most));
    for (const line of this.#others.values()) compare(line.first);
    return first;
  }

  #byWays(limited: FunctionKey | null): ByWays {
    if (limited === null) return this.#unlimited;
    const known = this.#limited.get(limited);
    if (known !== undefined) return known;
    const byWays = new ByWays();
    this.#limited.set(limited, byWays);
    return byWays;
  }
}

const keyOf = ({ demand, limited }: Requirement): string =>
  limited === null ? demand : `${demand} ${limited}`;

export function isBefore(left: Waiting, right: Waiting): boolean {
  if (left.priority !== right.priority) return left.priority > right.priority;
  if (left.startByMs !== right.startByMs) return left.startByMs < right.startByMs;
  return left.number < right.number;
}
