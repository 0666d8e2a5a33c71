/**
 * A queue of calls that wait for a process, oldest first, bounded in number and bytes. Used both where calls are
 * routed and where they are executed.
 */
import type { Call } from '../../../protocols/schema/invocation.ts';

/** Limits on the queue of one function version at one node. */
export const MAX_QUEUED_CALLS = 1024;
export const MAX_QUEUED_BYTES = 64 * 1024 ** 2;

export interface QueuedCall {
  readonly call: Call;
  /** The monotonic time at which the call arrived. */
  readonly sinceMs: number;
}

export class CallQueue<Entry extends QueuedCall> {
  #entries: Entry[] = [];
  #bytes = 0;

  get length(): number {
    return this.#entries.length;
  }

  get first(): Entry | undefined {
    return this.#entries[0];
  }

  /** Appends a call. Returns false if the queue is full. */
  offer(entry: Entry, maxCalls = MAX_QUEUED_CALLS): boolean {
    if (this.#entries.length >= maxCalls || this.#bytes >= MAX_QUEUED_BYTES) return false;
    this.#entries.push(entry);
    this.#bytes += entry.call.event.length;
    return true;
  }

  /** Reinserts a call in arrival order. The call was admitted before, so the queue limits do not apply. */
  putBack(entry: Entry): void {
    const next = this.#entries.findIndex(({ sinceMs }) => sinceMs >= entry.sinceMs);
    this.#entries.splice(next < 0 ? this.#entries.length : next, 0, entry);
    this.#bytes += entry.call.event.length;
  }

  take(): Entry | undefined {
    const entry = this.#entries.shift();
    this.#bytes -= entry?.call.event.length ?? 0;
    return entry;
  }

  takeAll(matches: (entry: Entry) => boolean = () => true): Entry[] {
    const { taken = [], kept = [] } = Object.groupBy(this.#entries, (each) =>
      matches(each) ? 'taken' : 'kept',
    );
    this.#entries = kept;
    for (const { call } of taken) this.#bytes -= call.event.length;
    return taken;
  }
}
