/**
 * What the guaranteed calls of one class ask of one LLC domain. The claim grows with each call, and stays at its peak
 * for one to two maintenance rounds, so that steady traffic rewrites no masks. Pure.
 */
import type { Dispatch } from '../../../protocols/schema/attempt.ts';
import type { Occupant } from './types.ts';

/** Processes that share ways occupy them by miss rate and not by need, so several get this multiple of their need. */
const SHARING_MARGIN = 1.5;
/** One more way covers the error of the predicted curve. */
const SPARE_WAYS = 1;

export const waysFor = (need: number, processes: number): number =>
  processes === 0 ? 0 : Math.ceil((processes > 1 ? SHARING_MARGIN : 1) * need + SPARE_WAYS);

/**
 * Refills and loaded memory slow a call too, so a lack of ways should use only this share of the allowed slowdown. An
 * observed curve can understate the loss several times.
 */
const CAPACITY_SHARE = { measured: 0.2, observed: 0.05 };

/**
 * @param isSaturated whether memory is saturated, which squeezed neighbours make worse. The need of an observed curve
 * includes a wide margin, so it gets no more then. A measured need has none, and would protect less than no curve.
 */
export function extraWaysFor(
  need: number,
  policy: Pick<Dispatch, 'slowdowns' | 'maxSlowdown' | 'isCurveObserved'>,
  isSaturated: boolean,
): number {
  const { slowdowns = [], maxSlowdown = Number.POSITIVE_INFINITY, isCurveObserved } = policy;
  if (isSaturated && isCurveObserved) return 0;
  const share = CAPACITY_SHARE[isCurveObserved ? 'observed' : 'measured'];
  const tooFew = slowdowns.findLastIndex((each) => each - 1 > share * (maxSlowdown - 1)) + 1;
  return Math.max(0, tooFew + 1 - need);
}

interface Share {
  readonly need: number;
  /** The calls that have arrived, and those among them that no longer wait for a mask write. */
  calls: number;
  started: number;
}

export class Claim {
  /** The summed need of the processes whose calls have arrived. */
  need = 0;
  /** The number and the summed need of the processes whose calls have started. */
  readonly started = { processes: 0, need: 0 };
  readonly #shares = new Map<Occupant, Share>();
  #peak = 0;
  #earlierPeak = 0;

  /** The ways that the class should have: the recent peak of its need, with a margin. */
  get ways(): number {
    return Math.max(this.#peak, this.#earlierPeak);
  }

  /** The ways that the class would want with one more process. */
  waysWith(need: number): number {
    return waysFor(this.need + need, this.#shares.size + 1);
  }

  arrive(occupant: Occupant, need: number): void {
    const share = this.#shares.get(occupant) ?? { need, calls: 0, started: 0 };
    if (share.calls++ > 0) return;
    this.#shares.set(occupant, share);
    this.need += need;
    this.#peak = Math.max(this.#peak, this.#wanted());
  }

  start(occupant: Occupant): void {
    const share = this.#shares.get(occupant);
    if (share !== undefined && share.started++ === 0) this.#countStarted(share, 1);
  }

  end(occupant: Occupant): void {
    const share = this.#shares.get(occupant);
    if (share === undefined) return;
    if (--share.started === 0) this.#countStarted(share, -1);
    if (--share.calls > 0) return;
    this.#shares.delete(occupant);
    this.need -= share.need;
  }

  /** Forgets old peaks. Call this once per maintenance round. */
  age(): void {
    this.#earlierPeak = this.#peak;
    this.#peak = this.#wanted();
  }

  /** Forgets all peaks. */
  trim(): void {
    this.#earlierPeak = 0;
    this.#peak = this.#wanted();
  }

  #countStarted({ need }: Share, by: 1 | -1): void {
    this.started.processes += by;
    this.started.need += by * need;
  }

  #wanted(): number {
    let most = 0;
    let ample = this.need;
    for (const { mostWays, extraWays = 0 } of this.#shares.keys()) {
      most += mostWays;
      ample += extraWays;
    }
    // Fewer ways than the need would guarantee nothing, and only take them from others.
    return most < this.need ? 0 : Math.min(most, waysFor(ample, this.#shares.size));
  }
}
