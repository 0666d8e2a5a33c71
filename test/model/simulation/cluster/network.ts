/**
 * The network between whole nodes. It delays, drops, duplicates and reorders frames and calls, and can be partitioned.
 */

import type { Clock } from '../../../../node/base/lib/ports.ts';
import type { MeshFailure } from '../../../../node/cluster/mesh/types.ts';
import {
  type Call,
  type CallResult,
  NODE_LOST,
  NODE_UNREACHABLE,
} from '../../../../protocols/schema/invocation.ts';
import type { ControlRequest, ControlResponse } from '../../../../protocols/schema/messages.ts';
import { fail, type Outcome, succeed } from '../../../../protocols/schema/outcome.ts';
import type { Prng } from '../prng.ts';
import type { NodeClock } from './node-clock.ts';

/** The receiving side of a node. */
export interface Listener {
  readonly id: string;
  readonly clock: NodeClock;
  onFrame(from: string, frame: Uint8Array): void;
  onInvoke(taskId: string, call: Call): Promise<CallResult>;
  onCall(from: string, request: ControlRequest): Promise<ControlResponse>;
}

export interface NetworkFaults {
  readonly loss: number;
  readonly doubles: number;
  readonly slowestMs: number;
}
export const NO_FAULTS: NetworkFaults = { loss: 0, doubles: 0, slowestMs: 2 };

const CALL_TIMEOUT_MS = 5_000;
/** The time until a connection to a dead node is refused. */
const REFUSAL_MS = 2;

export class Network {
  faults: NetworkFaults = NO_FAULTS;
  readonly #clock: Clock;
  readonly #random: Prng;
  readonly #listeners = new Map<string, Listener>();
  /** The directed links that are cut. */
  readonly #cuts = new Set<string>();

  constructor(clock: Clock, random: Prng) {
    this.#clock = clock;
    this.#random = random;
  }

  /** Registers a node's listener, replacing any listener from before the node restarted. */
  attach(listener: Listener): void {
    this.#listeners.set(listener.id, listener);
  }

  detach(listener: Listener): void {
    if (this.#listeners.get(listener.id) === listener) this.#listeners.delete(listener.id);
  }

  cut(from: string, to: string): void {
    this.#cuts.add(`${from} ${to}`);
  }

  heal(): void {
    this.#cuts.clear();
  }

  frame(from: Listener, to: string, frame: Uint8Array): void {
    this.#carry(from, to, (listener) => listener.onFrame(from.id, frame));
  }

  /** Sends an RPC. The promise always resolves, at the latest after the timeout. */
  call(
    from: Listener,
    to: string,
    request: ControlRequest,
    {
      timeoutMs = CALL_TIMEOUT_MS,
      signal,
    }: { readonly timeoutMs?: number; readonly signal?: AbortSignal } = {},
  ): Promise<Outcome<ControlResponse, MeshFailure>> {
    return new Promise((resolve) => {
      const lose = (code: MeshFailure['code'], afterMs: number) =>
        from.clock.after(afterMs, () => resolve(fail({ code, message: 'simulated' })));
      signal?.addEventListener('abort', () => resolve(fail({ code: 'STOPPED', message: 'simulated' })));
      if (to !== from.id && !this.#listeners.has(to)) {
        lose('UNREACHABLE', REFUSAL_MS);
        return;
      }
      lose('TIMEOUT', timeoutMs);
      this.#carry(from, to, async (listener) => {
        const answer = await listener.onCall(from.id, request);
        this.#carry(listener, from.id, () => resolve(succeed(answer)));
      });
    });
  }

  /**
   * Forwards a direct call over a stream. A stream never duplicates a frame, and a lost frame eventually breaks the
   * connection.
   */
  invoke(from: Listener, to: string, taskId: string, call: Call): Promise<CallResult> {
    return new Promise((resolve) => {
      if (!this.#listeners.has(to)) return resolve(NODE_UNREACHABLE);
      from.clock.after(CALL_TIMEOUT_MS, () => resolve(NODE_LOST));
      let isDelivered = false;
      this.#carry(from, to, async (listener) => {
        if (isDelivered) return;
        isDelivered = true;
        const result = await listener.onInvoke(taskId, call);
        this.#carry(listener, from.id, () => resolve(result));
      });
    });
  }

  #carry(from: Listener, to: string, deliver: (listener: Listener) => void): void {
    const { loss, doubles, slowestMs } = this.faults;
    const isLocal = from.id === to;
    if (!isLocal && (this.#cuts.has(`${from.id} ${to}`) || this.#random.chance(loss))) return;
    const times = !isLocal && this.#random.chance(doubles) ? 2 : 1;
    for (let time = 0; time < times; time += 1) {
      const delayMs = isLocal ? 0 : 1 + this.#random.next() * slowestMs;
      from.clock.run(() =>
        this.#clock.after(delayMs, () => {
          const listener = this.#listeners.get(to);
          listener?.clock.run(() => deliver(listener));
        }),
      );
    }
  }
}
