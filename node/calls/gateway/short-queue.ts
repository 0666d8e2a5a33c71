/**
 * The calls of one function version that wait in a gateway, which they do only for a moment. Any real backlog goes to
 * the daemon, which enforces the queue limits, starts processes and knows all nodes.
 */
import {
  type Call,
  type ExecutedCall,
  type NotStarted,
  notStarted,
} from '../../../protocols/schema/invocation.ts';
import type { Clock } from '../../base/lib/ports.ts';
import { CallQueue, type Target } from '../queue/call-queue.ts';

/** A call goes to the daemon if it is expected to wait longer than this, or has. */
export const WAIT_MS = 50;
/** A longer call counts as this long in the mean duration, so that a stream does not distort it for many calls. */
const LONGEST_COUNTED_MS = 250;
const AVERAGED_CALLS = 16;
const FORWARD = notStarted('the daemon must route the call');
const DROP: Target<NotStarted, Waiting> = { execute: async () => FORWARD };

/** The queue is not given `isAbandoned`, because it would take a client that gives up for a sign of overload. */
interface Waiting extends Pick<Call, 'event'> {
  readonly call: Call;
  readonly isAbandoned: (() => boolean) | undefined;
}

/** The wait for a version's first slot is overhead, because an idle node has it too. */
const withoutWait = (result: ExecutedCall | NotStarted): ExecutedCall | NotStarted =>
  result.type === 'not-started' || !result.timing
    ? result
    : { ...result, timing: { ...result.timing, queuedMs: 0 } };

/** The borrowed processes of a version, or its nodes. */
export interface Supply {
  /** Returns a function that executes one call, and resolves with null if the call has certainly not started. */
  readonly acquire: () => ((call: Call, sinceMs: number) => Promise<ExecutedCall | null>) | null;
  /** Called when a call has to wait. Returns how many slots can soon take calls, or infinity before the first. */
  readonly expectSlots: () => number;
  readonly clock: Pick<Clock, 'monotonicMs' | 'after'>;
}

export class ShortQueue {
  readonly #supply: Supply;
  readonly #queue: CallQueue<NotStarted, Waiting>;
  readonly #duration = { meanMs: 0, calls: 0 };
  #isTimed = false;

  constructor(supply: Supply) {
    this.#supply = supply;
    this.#queue = new CallQueue({
      acquire: ({ isAbandoned }) => (isAbandoned?.() ? DROP : this.#acquire()),
      onEnd: () => this.#queue.dispatch(),
      refusalFor: () => FORWARD,
      clock: supply.clock,
    });
  }

  get length(): number {
    return this.#queue.length;
  }

  /** Resolves with null if the call has not started: it must go to the daemon, or was abandoned while it waited. */
  async invoke(call: Call, isAbandoned?: () => boolean): Promise<ExecutedCall | null> {
    const execute = this.length === 0 ? this.#supply.acquire() : null;
    const result = execute
      ? this.#learn(await execute(call, this.#supply.clock.monotonicMs()))
      : await this.#wait({ call, event: call.event, isAbandoned });
    if (execute) this.#queue.dispatch();
    return result.type === 'not-started' ? null : result;
  }

  dispatch(): void {
    this.#queue.dispatch();
  }

  forwardAll(): void {
    this.#queue.refuse(() => FORWARD);
  }

  #wait(waiting: Waiting): Promise<ExecutedCall | NotStarted> {
    const result = this.#queue.submit(waiting);
    this.#queue.dispatch();
    if (this.length === 0) return result;
    const slots = this.#supply.expectSlots();
    if (slots === 0 || this.length * this.#duration.meanMs > slots * WAIT_MS)
      this.#queue.refuseNewest(FORWARD);
    else this.#limitWaits();
    return slots === Number.POSITIVE_INFINITY ? result.then(withoutWait) : result;
  }

  #acquire(): Target<NotStarted, Waiting> | null {
    const execute = this.#supply.acquire();
    return execute && { execute: ({ call, sinceMs }) => execute(call.call, sinceMs).then(this.#learn) };
  }

  readonly #learn = (result: ExecutedCall | null): ExecutedCall | NotStarted => {
    if (result === null) return FORWARD;
    const duration = this.#duration;
    duration.calls = Math.min(AVERAGED_CALLS, duration.calls + 1);
    duration.meanMs += (Math.min(LONGEST_COUNTED_MS, result.durationMs) - duration.meanMs) / duration.calls;
    return result;
  };

  #limitWaits(): void {
    const { clock } = this.#supply;
    const { sinceMs } = this.#queue;
    if (this.#isTimed || sinceMs === undefined) return;
    this.#isTimed = true;
    clock.after(sinceMs + WAIT_MS - clock.monotonicMs(), () => {
      const overdueMs = clock.monotonicMs() - WAIT_MS;
      this.#isTimed = false;
      this.#queue.refuse((queued) => (queued.sinceMs <= overdueMs ? FORWARD : null));
      this.#limitWaits();
    });
  }
}
