/** The core's in-memory log. It begins after `base`, of which only the index and term are known. */
import { ConsensusError } from './errors.ts';
import type { Entry } from './types.ts';

/** Added to each entry's size in every byte limit, so that empty entries are not free. */
const ENTRY_OVERHEAD_BYTES = 32;

/** An entry's size for byte limits; approximately its size on the wire. */
export function entryBytes(entry: Entry): number {
  if (entry.kind === 'command') return ENTRY_OVERHEAD_BYTES + entry.data.length;
  if (entry.kind === 'noop') return ENTRY_OVERHEAD_BYTES;
  const { voters, learners } = entry.configuration;
  return [...voters, ...learners].reduce((sum, id) => sum + id.length + 2, ENTRY_OVERHEAD_BYTES);
}

export class RaftLog {
  #base: { readonly index: number; readonly term: number };
  readonly #entries: Entry[];

  /** Throws `ConsensusError` CORRUPT if `entries` have gaps or decreasing terms. */
  constructor(entries: readonly Entry[], base = { index: 0, term: 0 }) {
    this.#base = base;
    this.#entries = [];
    this.append(entries);
  }

  /** The index before the first entry. */
  get baseIndex(): number {
    return this.#base.index;
  }

  get lastIndex(): number {
    return this.#base.index + this.#entries.length;
  }

  get lastTerm(): number {
    return this.#entries.at(-1)?.term ?? this.#base.term;
  }

  /** The term of the entry at `index`, or null if the index is outside the log. */
  termAt(index: number): number | null {
    if (index === this.#base.index) return this.#base.term;
    return this.#entries[index - this.#base.index - 1]?.term ?? null;
  }

  entryAt(index: number): Entry | null {
    return this.#entries[index - this.#base.index - 1] ?? null;
  }

  /** The entries with indexes from `from` to `to`, inclusive. */
  range(from: number, to: number): readonly Entry[] {
    return this.#entries.slice(from - this.#base.index - 1, to - this.#base.index);
  }

  /** The entries starting at `from` that fit in `maxBytes`. Returns at least one entry if any exists. */
  batch(from: number, maxBytes: number): readonly Entry[] {
    let bytes = 0;
    let end = from - this.#base.index - 1;
    for (let entry = this.#entries[end]; entry !== undefined; entry = this.#entries[end]) {
      bytes += entryBytes(entry);
      if (bytes > maxBytes && end > from - this.#base.index - 1) break;
      end++;
    }
    return this.#entries.slice(from - this.#base.index - 1, end);
  }

  /** Whether the entries starting at `from` total more than `maxBytes`. */
  fills(from: number, maxBytes: number): boolean {
    let bytes = 0;
    for (let at = from - this.#base.index - 1; bytes <= maxBytes; at++) {
      const entry = this.#entries[at];
      if (entry === undefined) return false;
      bytes += entryBytes(entry);
    }
    return true;
  }

  append(entries: readonly Entry[]): void {
    for (const entry of entries) {
      if (entry.index !== this.lastIndex + 1 || entry.term < this.lastTerm) {
        throw new ConsensusError(
          'CORRUPT',
          `entry ${entry.index} of term ${entry.term} can't follow entry ${this.lastIndex} of term ${this.lastTerm}`,
        );
      }
      this.#entries.push(entry);
    }
  }

  /** Discards all entries up to and including `index`, which must be in the log. */
  compact(index: number): void {
    const term = this.termAt(index);
    if (term === null) throw new ConsensusError('CORRUPT', `the log can't begin after entry ${index}`);
    this.#entries.splice(0, index - this.#base.index);
    this.#base = { index, term };
  }

  /** Deletes everything from `index` on. */
  truncate(index: number): void {
    this.#entries.length = Math.max(0, index - this.#base.index - 1);
  }

  /** The first of `entries` that is absent from the log or conflicts with it; null if all are present. */
  firstMissing(entries: readonly Entry[]): Entry | null {
    return entries.find((entry) => this.termAt(entry.index) !== entry.term) ?? null;
  }

  /** Raft, section 5.4.1: is a log that ends in (index, term) at least as up to date as this one? */
  isUpToDate(index: number, term: number): boolean {
    return term > this.lastTerm || (term === this.lastTerm && index >= this.lastIndex);
  }

  /**
   * The last entry with an index at most `index` and a term at most `term`. This is the latest point at which this log
   * can match one that contains (index, term) (Raft, end of section 5.3).
   */
  lastNotAbove(index: number, term: number): { readonly index: number; readonly term: number } {
    // Terms never decrease, so binary search applies.
    let at = this.#base.index;
    let above = Math.min(index, this.lastIndex) + 1;
    while (above - at > 1) {
      const middle = Math.floor((at + above) / 2);
      if ((this.termAt(middle) ?? 0) > term) above = middle;
      else at = middle;
    }
    return { index: at, term: this.termAt(at) ?? 0 };
  }
}
