/** Tracks pending writes and how much of the log is durable on this node. */

interface PendingWrite {
  readonly sequence: number;
  /** The tick at which the write was issued. */
  readonly since: number;
  /** The last index that this write makes durable. Lowered if those entries are truncated while it is pending. */
  index: number;
}

export class Durability {
  #issued = 0;
  #confirmed = 0;
  #index: number;
  #pending: PendingWrite[] = [];

  constructor(index: number) {
    this.#index = index;
  }

  /** The last log index that is durable. */
  get index(): number {
    return this.#index;
  }

  /**
   * The sequence number of the write after which all current state is durable, or 0 if it is already durable. Messages
   * that depend on this state wait for that write.
   */
  get barrier(): number {
    return this.#issued > this.#confirmed ? this.#issued : 0;
  }

  /** The sequence number of the write that will be issued next. */
  get next(): number {
    return this.#issued + 1;
  }

  issue(lastIndex: number, now: number): number {
    this.#issued++;
    this.#pending.push({ sequence: this.#issued, since: now, index: lastIndex });
    return this.#issued;
  }

  /**
   * Records that entries from `index` on are being replaced. A pending write of the old entries must not mark those
   * indexes durable, because a later write may overwrite them. This applies even if entries with the same index and
   * term have been appended again (the append ABA race).
   */
  truncated(index: number): void {
    this.#index = Math.min(this.#index, index - 1);
    for (const write of this.#pending) write.index = Math.min(write.index, index - 1);
  }

  confirm(sequence: number): void {
    this.#confirmed = Math.max(this.#confirmed, sequence);
    while (this.#pending[0] !== undefined && this.#pending[0].sequence <= sequence) {
      this.#index = Math.max(this.#index, this.#pending[0].index);
      this.#pending.shift();
    }
  }

  /** The age of the oldest pending write, in ticks. */
  stalledTicks(now: number): number {
    const oldest = this.#pending[0];
    return oldest === undefined ? 0 : now - oldest.since;
  }
}
