/** Remembers the newest dispatch of each run, in order to reject late dispatches and those of deposed masters. */
import { LRUCache } from 'lru-cache';

/**
 * Identifies a dispatch. Dispatches are ordered by Raft term and then by attempt, because two masters may use one
 * attempt number for different dispatches.
 */
export interface Fence {
  readonly term: number;
  readonly attempt: number;
}

/**
 * `same` means that this dispatch was already accepted. A rejected dispatch that is sent again still counts as
 * `newer`.
 */
export type FenceVerdict = 'newer' | 'same' | 'stale';

export class Fences {
  readonly #seen: LRUCache<string, Fence & { readonly accepted: boolean }>;

  /** Beyond `limit` runs, the least recently seen are forgotten. */
  constructor(limit: number) {
    // `max` would allocate all entries in advance.
    this.#seen = new LRUCache({ maxSize: limit, sizeCalculation: () => 1 });
  }

  /**
   * Classifies a dispatch. A newer dispatch makes all older dispatches of its run stale. The first dispatch of a run
   * is `newer`.
   */
  judge(runId: string, fence: Fence): FenceVerdict {
    const seen = this.#seen.peek(runId);
    const order = seen === undefined ? 1 : compare(fence, seen);
    if (order < 0) return 'stale';
    if (order === 0 && seen?.accepted === true) return 'same';
    this.#put(runId, fence, false);
    return 'newer';
  }

  /**
   * Records a dispatch as accepted, so that a repeat is `same`. Does nothing if a newer dispatch has been seen since.
   */
  accept(runId: string, fence: Fence): void {
    const seen = this.#seen.peek(runId);
    if (seen === undefined || compare(fence, seen) >= 0) this.#put(runId, fence, true);
  }

  #put(runId: string, { term, attempt }: Fence, accepted: boolean): void {
    this.#seen.set(runId, { term, attempt, accepted });
  }
}

export const isNewer = (a: Fence, b: Fence): boolean => compare(a, b) > 0;

function compare(a: Fence, b: Fence): number {
  return a.term - b.term || a.attempt - b.attempt;
}
