/**
 * How many exclusive cache ways a function with a slowdown limit needs, and how many an LLC domain can provide. Pure.
 */
import { chooseWays } from '../../../predictor/choose-ways.ts';
import { reserveSlowdown } from '../../../predictor/system-reserve.ts';
import type { Prediction } from '../../../predictor/types.ts';
import {
  bestEffortHolders,
  type DomainOffer,
  hasFreeClosid,
  openWaysOf,
  waysOn,
} from '../../scheduler/capacity/offers.ts';

/**
 * The number of cache ways that one process needs; null if no partition of the domain is predicted to meet the
 * slowdown target.
 */
export function neededWays(curve: Prediction, domain: DomainOffer, maxSlowdown: number): number | null {
  const { needed, expected } = chooseWays(curve, { maxSlowdown, reservedWays: domain.reservedWays });
  return expected > maxSlowdown ? null : waysOn(domain, needed);
}

/** The predicted slowdown of one process with the given cache ways, relative to having the whole physical cache. */
export function slowdownWith({ slowdown }: Prediction, domain: DomainOffer, ways: number): number {
  return (slowdown[Math.max(1, Math.floor(ways)) - 1] ?? 1) * reserveSlowdown(slowdown, domain.reservedWays);
}

/**
 * Returns the most exclusive cache ways that a function can get if it now has `held` ways. Best-effort runs are
 * assumed to shrink to their minimal cache masks.
 */
export function exclusiveRoom(domain: DomainOffer, held: number): number {
  if (held === 0 && !hasFreeClosid(domain)) return 0;
  return held + Math.max(0, openWaysOf(domain) - bestEffortHolders(domain) * (domain.minWays ?? 1));
}

/** The largest value of the last one to two periods. */
export class RecentPeak {
  readonly #periodMs: number;
  #period = 0;
  #current: number | null = null;
  #previous: number | null = null;

  constructor(periodMs: number) {
    this.#periodMs = periodMs;
  }

  add(value: number, nowMs: number): void {
    this.#advance(nowMs);
    this.#current = Math.max(value, this.#current ?? value);
  }

  /** Returns the recent peak; null if no value was added in the last one to two periods. */
  at(nowMs: number): number | null {
    this.#advance(nowMs);
    return this.#previous === null ? this.#current : Math.max(this.#previous, this.#current ?? 0);
  }

  #advance(nowMs: number): void {
    const period = Math.floor(nowMs / this.#periodMs);
    if (period === this.#period) return;
    this.#previous = period === this.#period + 1 ? this.#current : null;
    this.#current = null;
    this.#period = period;
  }
}
