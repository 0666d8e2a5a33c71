/**
 * The queue in which calls wait for a target: a process of this node, a process that a gateway has borrowed, or another
 * node. It is bounded in number and bytes, and serves the oldest call first unless it is overloaded.
 */
import type { Call, ExecutedCall } from '../../../protocols/schema/invocation.ts';
import type { Clock } from '../../base/lib/ports.ts';
import { Overload } from './overload.ts';

/** Limits on the queue of one function version at one node. */
export const MAX_QUEUED_CALLS = 1024;
export const MAX_QUEUED_BYTES = 64 * 1024 ** 2;

/** A call whose payload may be in another process. Its `event` is then empty. */
export type Queueable = Pick<Call, 'event' | 'stream'> & {
  readonly holder?: { readonly eventBytes: number; readonly hasBegun: boolean } | undefined;
};

const bytesOf = ({ holder, event }: Queueable): number => holder?.eventBytes ?? event.length;
const hasBegun = ({ holder, stream }: Queueable): boolean =>
  holder?.hasBegun ?? stream?.beganAtMs !== undefined;

/** A sampled call sums its waits in all queues that it passes. */
export function withWait(result: ExecutedCall, waitedMs: number): ExecutedCall {
  const { timing } = result;
  return timing ? { ...result, timing: { ...timing, queuedMs: (timing.queuedMs ?? 0) + waitedMs } } : result;
}

export interface QueuedCall<Item = Call> {
  readonly call: Item;
  /** The monotonic time at which the call arrived. */
  readonly sinceMs: number;
  /** How often a target has returned the call to the queue. */
  readonly returns: number;
}

/** A place with room for one call. `Refusal` is the queue owner's result for a call that has not started. */
export interface Target<Refusal, Item = Call> {
  /**
   * Takes the room before it returns. Resolves with null to return the call to the queue, which is allowed only if the
   * call has certainly not started.
   */
  execute(queued: QueuedCall<Item>): Promise<ExecutedCall | Refusal | null>;
}

/** `overload`: the call would probably not be answered before its client gives up. */
export type DropCause = 'full' | 'abandoned' | 'overload';

export interface QueueOwner<Refusal, Item = Call> {
  /** Returns the target for the next call, or null if the call has to wait. */
  readonly acquire: (call: Item) => Target<Refusal, Item> | null;
  /** Called when a target has ended or returned a call. The owner must then call `dispatch`. */
  readonly onEnd: () => void;
  readonly refusalFor: (cause: DropCause) => Refusal;
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

interface Entry<Refusal, Item> extends QueuedCall<Item> {
  returns: number;
  /** The queue's count of stalls when the call arrived. */
  readonly stalls: number;
  readonly isAbandoned: (() => boolean) | undefined;
  readonly resolve: (result: ExecutedCall | Refusal) => void;
  readonly reject: (error: unknown) => void;
}

export class CallQueue<Refusal extends object, Item extends Queueable = Call> {
  readonly #owner: QueueOwner<Refusal, Item>;
  readonly #overload = new Overload();
  /** In order of arrival. */
  #entries: Entry<Refusal, Item>[] = [];
  #bytes = 0;
  /** How often a dispatch has found no target. The time until a call's first dispatch is no wait. */
  #stalls = 0;

  constructor(owner: QueueOwner<Refusal, Item>) {
    this.#owner = owner;
  }

  get length(): number {
    return this.#entries.length;
  }

  /** When the oldest call arrived. */
  get sinceMs(): number | undefined {
    return this.#entries[0]?.sinceMs;
  }

  some(matches: (queued: QueuedCall<Item>) => boolean): boolean {
    return this.#entries.some(matches);
  }

  get isOverloaded(): boolean {
    return this.#overload.isActive(this.#owner.clock);
  }

  /**
   * Appends a call. The owner must then call `dispatch`.
   * @param isAbandoned whether the client has disconnected
   */
  submit(
    call: Item,
    maxCalls = MAX_QUEUED_CALLS,
    isAbandoned?: () => boolean,
  ): Promise<ExecutedCall | Refusal> {
    if (this.#entries.length >= maxCalls || this.#bytes >= MAX_QUEUED_BYTES)
      return Promise.resolve(this.#owner.refusalFor('full'));
    const sinceMs = this.#owner.clock.monotonicMs();
    this.#bytes += bytesOf(call);
    return new Promise((resolve, reject) =>
      this.#entries.push({ call, sinceMs, returns: 0, stalls: this.#stalls, isAbandoned, resolve, reject }),
    );
  }

  /** Passes calls to targets until either run out. */
  dispatch(): void {
    for (let oldest = this.#entries[0]; oldest !== undefined; oldest = this.#entries[0]) {
      const isOverloaded = this.isOverloaded;
      const at = isOverloaded ? this.#entries.length - 1 : 0;
      if (oldest.isAbandoned?.()) this.#abandon(this.#take(0));
      else if (isOverloaded && this.#overload.sheds(oldest.sinceMs, this.#owner.clock.monotonicMs()))
        this.#take(0).resolve(this.#owner.refusalFor('overload'));
      else if (at > 0 && this.#entries[at]?.isAbandoned?.()) this.#abandon(this.#take(at));
      else {
        const target = this.#owner.acquire((this.#entries[at] as Entry<Refusal, Item>).call);
        if (target === null) return void this.#stalls++;
        void this.#execute(this.#take(at), target);
      }
    }
    this.#overload.noteEmpty();
  }

  /** Drops the calls whose clients have disconnected. `dispatch` finds only those at the ends of the queue. */
  sweep(): void {
    for (const entry of this.#takeAll(({ isAbandoned }) => isAbandoned?.() === true)) this.#abandon(entry);
  }

  /** Ends each queued call for which `resultOf` returns a result. None of these calls has started. */
  refuse(resultOf: (queued: QueuedCall<Item>) => ExecutedCall | Refusal | null): void {
    this.#takeAll((entry) => {
      const result = resultOf(entry);
      if (result !== null) entry.resolve(result);
      return result !== null;
    });
  }

  refuseNewest(refusal: Refusal): void {
    if (this.#entries.length > 0) this.#take(this.#entries.length - 1).resolve(refusal);
  }

  async #execute(entry: Entry<Refusal, Item>, target: Target<Refusal, Item>): Promise<void> {
    const hasWaited = entry.stalls < this.#stalls || entry.returns > 0;
    const waitedMs = hasWaited ? this.#owner.clock.monotonicMs() - entry.sinceMs : 0;
    try {
      const result = await target.execute(entry);
      if (result === null) this.#putBack(entry);
      else {
        // A client ends a stream by disconnecting, so only a response that has not begun is late.
        if ('durationMs' in result && !hasBegun(entry.call) && entry.isAbandoned?.())
          this.#overload.noteGiveUp(entry.sinceMs, this.#owner.clock.monotonicMs(), result.durationMs);
        entry.resolve('durationMs' in result ? withWait(result, waitedMs) : result);
      }
    } catch (error) {
      entry.reject(error);
    }
    this.#owner.onEnd();
  }

  #abandon({ sinceMs, resolve }: Entry<Refusal, Item>): void {
    this.#overload.noteGiveUp(sinceMs, this.#owner.clock.monotonicMs(), 0);
    resolve(this.#owner.refusalFor('abandoned'));
  }

  /** The call was admitted before, so the limits do not apply. */
  #putBack(entry: Entry<Refusal, Item>): void {
    const next = this.#entries.findIndex(({ sinceMs }) => sinceMs >= entry.sinceMs);
    this.#entries.splice(next < 0 ? this.#entries.length : next, 0, entry);
    this.#bytes += bytesOf(entry.call);
    entry.returns += 1;
  }

  /** @param at the first or the last index */
  #take(at: number): Entry<Refusal, Item> {
    const entry = (at === 0 ? this.#entries.shift() : this.#entries.pop()) as Entry<Refusal, Item>;
    this.#bytes -= bytesOf(entry.call);
    return entry;
  }

  #takeAll(matches: (entry: Entry<Refusal, Item>) => boolean): Entry<Refusal, Item>[] {
    if (this.#entries.length === 0) return [];
    const { taken = [], kept = [] } = Object.groupBy(this.#entries, (each) =>
      matches(each) ? 'taken' : 'kept',
    );
    this.#entries = kept;
    for (const { call } of taken) this.#bytes -= bytesOf(call);
    return taken;
  }
}
