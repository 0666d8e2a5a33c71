/** RPCs to other members. Streams are pooled, because opening one takes longer than a request. */
import type { Connection } from '@libp2p/interface';
import { type CallOptions, ControlCaller } from '../../../protocols/control/client.ts';
import { CALL_LIMIT_MS, CONTROL_PROTOCOL } from '../../../protocols/control/index.ts';
import type { ControlRequest, ControlResponse } from '../../../protocols/schema/messages.ts';
import { WireError } from '../../../protocols/wire/error.ts';
import type { Cancel, Clock } from '../../base/lib/ports.ts';
import { STREAM_LIMITS } from './libp2p-settings.ts';
import { openStream } from './open-stream.ts';

/** How long an idle stream stays in the pool. Much shorter than the idle timeout of the other end. */
const IDLE_TIMEOUT_MS = 10_000;
/** Maximum idle streams per connection. Matches the number of dispatches that a master has in flight to one node. */
const MAX_IDLE_STREAMS = 64;

interface IdleStream {
  readonly caller: ControlCaller;
  readonly cancel: Cancel;
}

export class ControlCalls {
  readonly #clock: Clock;
  readonly #idle = new WeakMap<Connection, IdleStream[]>();

  constructor(dependencies: { readonly clock: Clock }) {
    this.#clock = dependencies.clock;
  }

  /**
   * Sends one request and returns the response.
   * @throws WireError, or libp2p's error
   */
  async call(
    connection: Connection,
    request: ControlRequest,
    { timeoutMs: limitMs = CALL_LIMIT_MS, signal }: CallOptions,
  ): Promise<ControlResponse> {
    const deadline = this.#clock.monotonicMs() + limitMs;
    for (;;) {
      const idle = this.#take(connection);
      const caller = idle ?? (await this.#open(connection, { limitMs, signal }));
      const left = { timeoutMs: Math.max(0, deadline - this.#clock.monotonicMs()), signal };
      try {
        const response = await caller.call(request, left);
        this.#returnToPool(connection, caller);
        return response;
      } catch (cause) {
        const wasEnded = cause instanceof WireError && cause.code === 'TRUNCATED';
        if (idle === null || !wasEnded) throw cause;
      }
    }
  }

  async #open(
    connection: Connection,
    limits: { readonly limitMs: number; readonly signal: AbortSignal | undefined },
  ): Promise<ControlCaller> {
    const options = { ...STREAM_LIMITS.control, ...limits, clock: this.#clock };
    const stream = await openStream(connection, CONTROL_PROTOCOL, options);
    return new ControlCaller(stream, { timers: this.#clock });
  }

  #take(connection: Connection): ControlCaller | null {
    const all = this.#idle.get(connection) ?? [];
    for (let idle = all.pop(); idle !== undefined; idle = all.pop()) {
      idle.cancel();
      if (idle.caller.isOpen) return idle.caller;
      void idle.caller.close();
    }
    return null;
  }

  #returnToPool(connection: Connection, caller: ControlCaller): void {
    const all = this.#idle.get(connection) ?? [];
    this.#idle.set(connection, all);
    if (!caller.isOpen || all.length >= MAX_IDLE_STREAMS) return void caller.close();
    const idle = {
      caller,
      cancel: this.#clock.after(IDLE_TIMEOUT_MS, () => {
        all.splice(all.indexOf(idle), 1);
        void caller.close();
      }),
    };
    all.push(idle);
  }
}
