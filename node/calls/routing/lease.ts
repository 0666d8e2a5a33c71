/**
 * Decides for how long a node acts on its copy of the cluster state after that copy was last known to be current. The
 * age of a state that was read from disk is unknown, so a restart renews no limit.
 */
import { type Answer, type ApiFailure, fail, succeed } from '../../../protocols/schema/outcome.ts';
import { pause } from '../../base/lib/pause.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import type { LeaseKind, Leases } from './types.ts';

/** The lease of work that the other nodes may take over, and that must not be done twice. */
export const EXCLUSIVE_MS = 30_000;
/** A node that has known no master for this long no longer expects an election to end soon. */
export const OUTAGE_MS = 3_000;
/** A restarted node looks for a master for this long before it uses its stored state, which may be very old. */
export const RESTART_MS = 10_000;
/** How long a node that has just started or is stopping waits for a state update from the master. */
export const NEWS_WAIT_MS = 2_000;
export const POLL_MS = 20;

/** Both limits are in ms, and are read on every use. Null means no limit. */
export interface LeaseOptions {
  /** The lease of all calls. It also caps the other leases. */
  readonly serveStaleFor: number | null;
  /** The lease of requests with fsched credentials. A revocation takes effect within this time. */
  readonly trustTokensFor: number | null;
}

export interface LeaseDependencies {
  readonly leader: () => NodeId | null;
  /** Returns how long ago this node's state was last known to be current, or null if that is unknown. */
  readonly staleMs: () => number | null;
  /** Whether the state that was read from disk has every change to calls that this node has ever applied. */
  readonly isStoredStateWhole: () => boolean;
  readonly isRemoved: () => boolean;
  readonly clock: Clock;
}

const REFUSED: Readonly<Record<LeaseKind, string>> = {
  calls: 'serves no calls',
  tokens: 'accepts no fsched credentials',
  exclusive: 'serves neither event sources nor functions with a concurrency limit or a quota',
};

export class Lease implements Leases {
  readonly #options: LeaseOptions;
  readonly #deps: LeaseDependencies;
  #currentAtMs = Number.NEGATIVE_INFINITY;
  /** Since when no master has been known. Null while one is. */
  #leaderlessSinceMs: number | null = null;
  #usesStoredState = false;
  #isOutage = false;

  constructor(options: LeaseOptions, dependencies: LeaseDependencies) {
    this.#options = options;
    this.#deps = dependencies;
  }

  /** Whether no master had been known for `OUTAGE_MS` at the last `review`. */
  get isOutage(): boolean {
    return this.#isOutage;
  }

  /** Whether the state has been current at some time since this node started. */
  get wasCurrent(): boolean {
    return Number.isFinite(this.#currentAtMs);
  }

  /** Call this periodically. */
  review(): void {
    const { leader, clock, isStoredStateWhole } = this.#deps;
    this.#renew();
    if (leader() === null) this.#leaderlessSinceMs ??= clock.monotonicMs();
    else this.#leaderlessSinceMs = null;
    const leaderlessMs = this.#leaderlessMs();
    this.#isOutage = leaderlessMs >= OUTAGE_MS;
    if (this.#hasNoState() && leaderlessMs >= RESTART_MS) this.#usesStoredState = isStoredStateWhole();
  }

  holds(kind: LeaseKind): boolean {
    return this.#leftMs(kind) > 0 || this.remainingMs(kind) > 0;
  }

  remainingMs(kind: LeaseKind): number {
    this.#renew();
    return Math.max(0, this.#leftMs(kind));
  }

  refusal(kind: LeaseKind): ApiFailure | null {
    if (this.holds(kind)) return null;
    if (this.#deps.isRemoved())
      return { code: 'UNAVAILABLE', message: 'this node was removed from its cluster; use another node' };
    const ended = this.holds('calls') ? kind : 'calls';
    const since = this.wasCurrent ? `in the last ${this.#limitMs(ended) / 1000} s` : 'since it started';
    const isStarting = this.#hasNoState() && this.#leaderlessMs() < RESTART_MS;
    return {
      code: 'UNAVAILABLE',
      message: `this node has had no contact with a master ${since} and ${REFUSED[ended]}; use another node or ${isStarting ? 'retry in a few seconds' : 'restore the quorum'}`,
    };
  }

  async confirm(kind: LeaseKind): Promise<Answer<void>> {
    for (let waitedMs = 0; ; waitedMs += POLL_MS) {
      const refusal = this.refusal(kind);
      if (refusal === null) return succeed(undefined);
      if (!this.#hasNoState() || waitedMs >= NEWS_WAIT_MS) return fail(refusal);
      await pause(this.#deps.clock, POLL_MS);
    }
  }

  #leaderlessMs(): number {
    return this.#leaderlessSinceMs === null ? 0 : this.#deps.clock.monotonicMs() - this.#leaderlessSinceMs;
  }

  #hasNoState(): boolean {
    return !this.wasCurrent && !this.#usesStoredState;
  }

  #limitMs(kind: LeaseKind): number {
    const { serveStaleFor, trustTokensFor } = this.#options;
    const own = kind === 'tokens' ? trustTokensFor : kind === 'exclusive' ? EXCLUSIVE_MS : null;
    return Math.min(own ?? Number.POSITIVE_INFINITY, serveStaleFor ?? Number.POSITIVE_INFINITY);
  }

  #leftMs(kind: LeaseKind): number {
    if (this.#hasNoState() || this.#deps.isRemoved()) return 0;
    const limitMs = this.#limitMs(kind);
    return Number.isFinite(limitMs) ? this.#currentAtMs + limitMs - this.#deps.clock.monotonicMs() : limitMs;
  }

  #renew(): void {
    const staleMs = this.#deps.staleMs() ?? Number.POSITIVE_INFINITY;
    this.#currentAtMs = Math.max(this.#currentAtMs, this.#deps.clock.monotonicMs() - staleMs);
  }
}
