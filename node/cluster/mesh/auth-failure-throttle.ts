/**
 * Delays the response to a wrong token proof, exponentially in the number of wrong proofs from the same source. A
 * correct proof is always accepted immediately, so a client cannot lock out others that share its address. Failures
 * are not counted per peer id, because peer ids cost nothing to create.
 */

import { LRUCache } from 'lru-cache';
import { type BackOffRange, backOff } from '../../base/lib/back-off.ts';
import { pause } from '../../base/lib/pause.ts';
import type { Cancel, Clock, Logger } from '../../base/lib/ports.ts';

/** The delay of a rejection. The longest is shorter than the timeout of the token proof exchange. */
const DELAY: BackOffRange = { firstMs: 250, longestMs: 8_000 };
/** How long a wrong token proof counts against its source address. */
const REMEMBERED_MS = 300_000;
/** Maximum number of tracked sources, to bound memory. The oldest is evicted first. */
const MAX_SOURCES = 4096;
/** The first wrong token proof is logged immediately. Later wrong proofs are summarized at this interval. */
const LOG_PERIOD_MS = 10_000;

export interface AuthFailureThrottleDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
}

export class AuthFailureThrottle {
  readonly #deps: AuthFailureThrottleDependencies;
  readonly #bySource = new LRUCache<string, { readonly count: number; readonly untilMs: number }>({
    max: MAX_SOURCES,
  });
  #unlogged = { proofs: 0, peers: new Set<string>(), address: '' };
  #period: Cancel | null = null;

  constructor(dependencies: AuthFailureThrottleDependencies) {
    this.#deps = dependencies;
  }

  /** Records a wrong proof. Resolves after the delay, when the rejection may be sent. */
  async record(peer: string, source: string): Promise<void> {
    const { clock } = this.#deps;
    this.#log(peer, source);
    const known = this.#bySource.get(source);
    const count = known !== undefined && clock.monotonicMs() < known.untilMs ? known.count : 0;
    this.#bySource.set(source, { count: count + 1, untilMs: clock.monotonicMs() + REMEMBERED_MS });
    await pause(clock, backOff(DELAY, count));
  }

  #log(peer: string, address: string): void {
    const { clock, logger } = this.#deps;
    if (this.#period === null) {
      logger.warn({ peer, address }, 'wrong join token');
      this.#period = clock.after(LOG_PERIOD_MS, () => this.#logSummary());
      return;
    }
    this.#unlogged.proofs += 1;
    this.#unlogged.address = address;
    if (this.#unlogged.peers.size < MAX_SOURCES) this.#unlogged.peers.add(peer);
  }

  #logSummary(): void {
    const { clock, logger } = this.#deps;
    const { proofs, peers, address } = this.#unlogged;
    this.#unlogged = { proofs: 0, peers: new Set(), address: '' };
    this.#period = null;
    if (proofs === 0) return;
    const seconds = LOG_PERIOD_MS / 1000;
    logger.warn({ proofs, peers: peers.size, address, seconds }, 'wrong join tokens');
    this.#period = clock.after(LOG_PERIOD_MS, () => this.#logSummary());
  }
}
