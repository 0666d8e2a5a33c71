/**
 * A leader's view of one follower's log, and its flow control.
 *
 *   probe      the match point is unknown, so only one append is in flight at a time
 *   replicate  the match point is known, so appends are pipelined up to the window
 */
const RESPONSE_WAIT_TICKS = 1;

export class Progress {
  /** The last index up to which the follower's durable log is known to match the leader's. */
  match = 0;
  /** The next entry to send. */
  next: number;
  state: 'probe' | 'replicate' = 'probe';
  /** The highest commit index sent to the follower in an append. */
  sentCommit = 0;
  /** The tick of the follower's last response. Before any response, the tick at which tracking began. */
  heardAt: number;
  /** Whether the follower has ever responded to this leader. */
  hasResponded = false;
  /** The latest ReadIndex round (`reads.ts`) that the follower responded to. */
  answeredRound = 0;
  /** Whether the follower has yet to respond to the latest heartbeat. */
  awaitsHeartbeat = false;
  /** Whether a probe is in flight. */
  #probing = false;
  /** The last index of each in-flight append, ascending. */
  #inFlight: number[] = [];
  /** The tick at which the latest in-flight append was sent. */
  #sentAt = 0;
  readonly #window: number;

  constructor(next: number, now: number, window: number) {
    this.next = next;
    this.heardAt = now;
    this.#window = window;
  }

  heard(now: number): void {
    this.heardAt = now;
    this.hasResponded = true;
  }

  get paused(): boolean {
    return this.state === 'probe' ? this.#probing : this.#inFlight.length >= this.#window;
  }

  /** Whether a response to an append is imminent, so that new entries can wait and be batched into the next one. */
  isResponseImminent(now: number): boolean {
    return this.#inFlight.length > 0 && now - this.#sentAt <= RESPONSE_WAIT_TICKS;
  }

  /** Records that an append with `count` entries, ending at `lastIndex`, was sent. */
  sent(lastIndex: number, count: number, now: number): void {
    if (this.state === 'probe') {
      this.#probing = true;
    } else if (count > 0) {
      this.next = lastIndex + 1;
      this.#inFlight.push(lastIndex);
      this.#sentAt = now;
    }
  }

  /** Records that the follower accepted entries up to `index`. Returns whether the match index advanced. */
  accepted(index: number): boolean {
    const hasAdvanced = index > this.match;
    this.match = Math.max(this.match, index);
    this.next = Math.max(this.next, index + 1);
    this.#inFlight = this.#inFlight.filter((last) => last > index);
    if (this.state === 'probe') {
      this.state = 'replicate';
      this.next = this.match + 1;
      this.#probing = false;
      this.#inFlight = [];
    }
    return hasAdvanced;
  }

  /**
   * Handles the rejection of the append after `previousIndex`; the logs may agree at `hint`.
   * - `retry`: probe again now.
   * - `stale`: the rejection is outdated.
   * - `broken`: the follower has lost entries that it acknowledged, so its match index is reset. Resending starts only
   *   with its next heartbeat response, which bounds the traffic that a faulty follower can cause.
   */
  rejected(previousIndex: number, hint: number): 'retry' | 'stale' | 'broken' {
    if (this.state === 'replicate') {
      if (previousIndex <= this.match) return 'stale';
      this.probe();
      return 'retry';
    }
    if (previousIndex !== this.next - 1) return 'stale';
    if (previousIndex <= this.match) {
      this.match = 0;
      this.next = Math.min(previousIndex, hint + 1);
      return 'broken';
    }
    this.next = Math.max(Math.min(previousIndex, hint + 1), this.match + 1);
    this.#probing = false;
    return 'retry';
  }

  /** Pauses appends to a follower that needs a snapshot, until its next heartbeat response. */
  pauseForSnapshot(): void {
    this.state = 'probe';
    this.#probing = true;
    this.#inFlight = [];
  }

  /** Returns to probing from the match index, because in-flight appends may have been lost. */
  probe(): void {
    this.state = 'probe';
    this.next = this.match + 1;
    this.#probing = false;
    this.#inFlight = [];
  }

  /** Allows one more append after a heartbeat response: the follower is alive, so an append may have been lost. */
  resume(): void {
    this.#probing = false;
    this.#sentAt = Number.NEGATIVE_INFINITY;
    if (this.#inFlight.length >= this.#window) this.#inFlight.shift();
  }
}
