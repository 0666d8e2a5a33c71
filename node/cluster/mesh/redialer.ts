/** Redials disconnected members indefinitely, with exponential backoff and jitter. */

import { type BackOffRange, backOff } from '../../base/lib/back-off.ts';
import type { Cancel, Clock, Random } from '../../base/lib/ports.ts';
import type { NodeId } from '../consensus/types.ts';

const DELAY: BackOffRange = { firstMs: 250, longestMs: 15_000 };
/** A connection that lasts this long counts as stable and resets the backoff. */
const SETTLED_MS = 5000;

interface Redial {
  attempts: number;
  nextAtMs: number;
  dialling: boolean;
  cancel: Cancel;
}

export interface RedialerDependencies {
  readonly clock: Clock;
  readonly random: Random;
  /** Dials the member once, trying all known addresses. Resolves with whether it connected, and never rejects. */
  readonly dial: (id: NodeId) => Promise<boolean>;
}

export class Redialer {
  readonly #deps: RedialerDependencies;
  readonly #redials = new Map<NodeId, Redial>();
  /** For each connected peer, the number of dial attempts that were needed and the time when the peer connected. */
  readonly #reached = new Map<NodeId, { readonly attempts: number; readonly atMs: number }>();

  constructor(dependencies: RedialerDependencies) {
    this.#deps = dependencies;
  }

  /** Dials immediately, skipping any pending backoff. */
  redialNow(id: NodeId): void {
    const redial = this.#redials.get(id) ?? this.#begin(id, 0);
    if (!redial.dialling) this.#schedule(id, redial, 0);
  }

  /** Starts redialling after the connection to `id` was lost. */
  lost(id: NodeId): void {
    if (this.#redials.has(id)) return;
    const before = this.#reached.get(id);
    this.#reached.delete(id);
    const settled = before === undefined || this.#deps.clock.monotonicMs() - before.atMs >= SETTLED_MS;
    const redial = this.#begin(id, settled ? 0 : before.attempts + 1);
    this.#schedule(id, redial, this.#delayMs(redial));
  }

  /** Stops redialling because `id` is connected, whichever end dialled. */
  reached(id: NodeId): void {
    const redial = this.#redials.get(id);
    redial?.cancel();
    this.#redials.delete(id);
    this.#reached.set(id, { attempts: redial?.attempts ?? 0, atMs: this.#deps.clock.monotonicMs() });
  }

  /** Stops redialling because `id` is no longer a member. */
  forget(id: NodeId): void {
    this.#redials.get(id)?.cancel();
    this.#redials.delete(id);
    this.#reached.delete(id);
  }

  state(id: NodeId): { readonly attempts: number; readonly nextAtMs: number } | null {
    const redial = this.#redials.get(id);
    return redial === undefined ? null : { attempts: redial.attempts, nextAtMs: redial.nextAtMs };
  }

  stop(): void {
    for (const redial of this.#redials.values()) redial.cancel();
    this.#redials.clear();
    this.#reached.clear();
  }

  #begin(id: NodeId, attempts: number): Redial {
    const nextAtMs = this.#deps.clock.monotonicMs();
    const redial: Redial = { attempts, nextAtMs, dialling: false, cancel: () => {} };
    this.#redials.set(id, redial);
    return redial;
  }

  /** Uses full jitter, so that nodes that were disconnected together do not redial together. */
  #delayMs({ attempts }: Redial): number {
    return this.#deps.random.next() * backOff(DELAY, attempts);
  }

  #schedule(id: NodeId, redial: Redial, delayMs: number): void {
    const { clock } = this.#deps;
    redial.cancel();
    redial.nextAtMs = clock.monotonicMs() + delayMs;
    redial.cancel = clock.after(delayMs, () => void this.#try(id, redial));
  }

  async #try(id: NodeId, redial: Redial): Promise<void> {
    redial.dialling = true;
    await this.#deps.dial(id);
    redial.dialling = false;
    // During the dial, the peer connected or was removed, or the redialer stopped.
    if (this.#redials.get(id) !== redial) return;
    redial.attempts += 1;
    this.#schedule(id, redial, this.#delayMs(redial));
  }
}
