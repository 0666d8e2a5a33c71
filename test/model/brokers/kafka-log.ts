/** A model of one partition's log, with transactions and retention. */

export interface Entry {
  readonly offset: bigint;
  /** Null for the marker that ends a transaction. */
  readonly number: number | null;
  readonly timestamp: number;
  state: 'committed' | 'open' | 'aborted';
}

export class Log {
  entries: Entry[] = [];
  first = 0n;
  end = 0n;
  hasLeader = true;

  get stable(): bigint {
    const open = this.entries.find(({ state }) => state === 'open')?.offset ?? this.end;
    // biome-ignore lint/complexity/useMathMinMax: Math.max refuses a bigint
    return open < this.first ? this.first : open;
  }

  /** The records that a consumer must get. */
  get deliverable(): Entry[] {
    return this.entries.filter(({ number, state }) => number !== null && state === 'committed');
  }

  append(number: number | null, timestamp: number, state: Entry['state'] = 'committed'): void {
    this.entries.push({ offset: this.end++, number, timestamp, state });
  }

  endTransaction(state: 'committed' | 'aborted', timestamp: number): void {
    const open = this.entries.filter((entry) => entry.state === 'open');
    for (const entry of open) entry.state = state;
    if (open.length > 0) this.append(null, timestamp);
  }

  deleteBefore(offset: bigint): void {
    this.first = offset;
    this.entries = this.entries.filter((entry) => entry.offset >= offset);
  }

  offsetAt(timestamp: number): bigint {
    return (
      this.entries.find((entry) => entry.timestamp >= timestamp && entry.offset < this.stable)?.offset ?? -1n
    );
  }
}
