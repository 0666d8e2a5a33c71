/**
 * The partitions that one generation of a consumer group gives to this node. It decides which batch may start and which
 * offsets are committed. Pure.
 *
 * A partition is *closed* until its start is committed, and then *open*. No call starts once the generation may have
 * ended: the broker keeps a member for the session timeout after a heartbeat, and a paused process notices nothing.
 */
import type { BlockedPartition } from '../../../../protocols/schema/event-source.ts';
import { Partition, type PartitionOptions } from './partition.ts';
import type { Generation } from './types.ts';

/** How long the partitions of a lost node wait. */
export const SESSION_MS = 12_000;
/** Leaves time for a call to reach its function. */
export const LEASE_MS = SESSION_MS - 2000;
/** A partition that has been unreadable for this many tries is reported. Fewer are usual when its leader moves. */
export const REPORTED_TRIES = 3;

export class Assignment {
  readonly generation: Generation;
  readonly open: Partition[] = [];
  readonly #options: PartitionOptions;
  /** The tries to find the start of each closed partition. */
  readonly #closed: Map<number, number>;
  readonly #committed = new Map<number, bigint>();
  #leaseUntilMs = Number.NEGATIVE_INFINITY;
  #hasEnded = false;

  constructor(generation: Generation, partitions: readonly number[], options: PartitionOptions) {
    this.generation = generation;
    this.#options = options;
    this.#closed = new Map(partitions.map((index) => [index, 0]));
  }

  get closed(): number[] {
    return [...this.#closed.keys()];
  }

  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  get blocked(): BlockedPartition[] {
    const unread = [...this.#closed]
      .filter(([, attempts]) => attempts >= REPORTED_TRIES)
      .map(([partition, attempts]) => ({ partition, offset: '-1', attempts, error: 'it has no leader' }));
    return [...this.open.flatMap((partition) => partition.blocked(REPORTED_TRIES) ?? []), ...unread];
  }

  /** The positions that the broker does not have yet. Records that deliver nothing also move a position. */
  get uncommitted(): Map<number, bigint> {
    const moved = this.open.filter(({ index, position }) => position !== this.#committed.get(index));
    return new Map(moved.map(({ index, position }) => [index, position]));
  }

  isHeld(nowMs: number): boolean {
    return !this.#hasEnded && nowMs < this.#leaseUntilMs;
  }

  /** @param sentAtMs when a request was sent that the broker accepted from this generation */
  renew(sentAtMs: number): void {
    this.#leaseUntilMs = Math.max(this.#leaseUntilMs, sentAtMs + LEASE_MS);
  }

  /** Starts no more calls. The positions can still be committed. */
  end(): void {
    this.#hasEnded = true;
  }

  noteUnreadable(index: number): void {
    const tries = this.#closed.get(index);
    if (tries !== undefined) this.#closed.set(index, tries + 1);
  }

  /** Records an accepted commit, which opens the closed partitions in it. */
  noteCommitted(offsets: ReadonlyMap<number, bigint>): void {
    for (const [index, offset] of offsets) {
      this.#committed.set(index, offset);
      if (this.#closed.delete(index)) this.open.push(new Partition(index, offset, this.#options));
    }
  }

  /** The partition whose batch is due first. Null if none has one, or if no call may start. */
  next(nowMs: number): Partition | null {
    if (!this.isHeld(nowMs)) return null;
    let best: Partition | null = null;
    for (const partition of this.open)
      if (partition.dueAtMs < (best?.dueAtMs ?? Number.POSITIVE_INFINITY)) best = partition;
    return best;
  }
}
