/**
 * The runs of one tenant that wait. Those that ask for the same stand in one line, so that where there is no place
 * for the first nobody looks at the others. Most ask for ways and nothing else: of them the first is known for each
 * number of ways.
 */
import type { Run } from '../../../protocols/schema/run.ts';
import type { FunctionKey } from '../../state/task-versions.ts';
import type { Account } from './fair-share.ts';
import { type InLine, OrderedList } from './ordered-list.ts';

/** What a run asks for. */
export interface Wish {
  /** The fewest ways that it is content with; null: it asks for something else, which `demand` tells. */
  readonly ways: number | null;
  readonly demand: string;
  /** Null: its function may have as many runs as there is room for. */
  readonly limited: FunctionKey | null;
  /** Whether `demand` tells its kind too. @default false */
  readonly isApart?: boolean;
}

/** A run that isn't over. */
export interface Known {
  readonly number: number;
  /** Null: it has its place, or is about to. */
  waiting: Waiting | null;
}

export interface Waiting extends InLine<Waiting> {
  readonly run: Run;
  readonly known: Known;
  readonly party: TenantQueue;
  wish: Wish;
  readonly priority: number;
  readonly startByMs: number;
  /** Grows with each run that is made; one that comes back has the one that it had. */
  readonly number: number;
}

/** By so many starts it is told how fast a party gets on; fewer than the least may have come together. */
const STARTS = { least: 4, most: 64 } as const;

type IsOpen = (wish: Wish) => boolean;

/** Runs that ask for ways and nothing else. */
class ByWays {
  readonly #lines = [new OrderedList(isBefore)];
  /** By ways: the first of those that ask for so many or fewer. */
  readonly #firsts: (Waiting | undefined)[] = [undefined];

  first(most: number): Waiting | undefined {
    return this.#firsts[Math.min(most, this.#firsts.length - 1)];
  }

  add(waiting: Waiting, ways: number): void {
    while (this.#lines.length <= ways) {
      this.#lines.push(new OrderedList(isBefore));
      this.#firsts.push(this.#firsts.at(-1));
    }
    const line = this.#lines[ways];
    line?.add(waiting);
    if (line?.first === waiting) this.#lookFrom(ways);
  }

  remove(waiting: Waiting, ways: number): void {
    const line = this.#lines[ways];
    const wasFirst = line?.first === waiting;
    line?.remove(waiting);
    if (wasFirst) this.#lookFrom(ways);
  }

  /** Those who ask for so many ways have another first. */
  #lookFrom(ways: number): void {
    for (let upTo = ways; upTo < this.#lines.length; upTo += 1) {
      const own = this.#lines[upTo]?.first;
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
  /** Of functions that may have so many runs at a time. */
  readonly #limited = new Map<FunctionKey, ByWays>();
  readonly #others = new Map<string, OrderedList<Waiting>>();
  /** When the latest got their place. A party ends with its last run, so no idle time lies between these. */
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

  /** From one start to the next, of late; it grows while none starts. Null: too few have. */
  paceMs(nowMs: number): number | null {
    const { length, 0: oldestMs = nowMs } = this.#startsMs;
    return length < STARTS.least ? null : (nowMs - oldestMs) / (length - 1);
  }

  /** From now on it stands in line with those of its kind: nodes that have room for others may be of no use to it. */
  setApart(waiting: Waiting, kind: string): Wish {
    const { demand, limited, isApart } = waiting.wish;
    if (isApart) return waiting.wish;
    this.hide(waiting);
    waiting.wish = { ways: null, demand: `${demand} by ${kind}`, limited, isApart: true };
    this.show(waiting);
    return waiting.wish;
  }

  /** It may be the next one again. */
  show(waiting: Waiting): void {
    const { wish } = waiting;
    if (wish.ways !== null) {
      this.#byWays(wish.limited).add(waiting, wish.ways);
      return;
    }
    const line = this.#others.get(keyOf(wish)) ?? new OrderedList(isBefore);
    this.#others.set(keyOf(wish), line);
    line.add(waiting);
  }

  /** It waits, and is not the next one until it is shown. */
  hide(waiting: Waiting): void {
    const { wish } = waiting;
    if (wish.ways !== null) {
      const { limited } = wish;
      const byWays = this.#byWays(limited);
      byWays.remove(waiting, wish.ways);
      if (limited !== null && byWays.first(Number.POSITIVE_INFINITY) === undefined)
        this.#limited.delete(limited);
      return;
    }
    const line = this.#others.get(keyOf(wish));
    line?.remove(waiting);
    if (line?.first === undefined) this.#others.delete(keyOf(wish));
  }

  /**
   * @param most ways that a run may ask for that asks for nothing else
   * @param isOpen whether one may be the next that asks for something else, or whose function has a limit
   */
  first(most: number, isOpen: IsOpen): Waiting | undefined {
    let first = this.#unlimited.first(most);
    const compare = (head: Waiting | undefined): void => {
      if (head !== undefined && (first === undefined || isBefore(head, first)) && isOpen(head.wish))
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

const keyOf = ({ demand, limited }: Wish): string => (limited === null ? demand : `${demand} ${limited}`);

export function isBefore(left: Waiting, right: Waiting): boolean {
  if (left.priority !== right.priority) return left.priority > right.priority;
  if (left.startByMs !== right.startByMs) return left.startByMs < right.startByMs;
  return left.number < right.number;
}
