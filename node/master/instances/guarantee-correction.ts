/**
 * Corrects the predicted size of one guarantee (a function's exclusive cache ways) by the CPU time of the function's
 * calls, as PARTIES does (Chen, Delimitrou and Martínez, ASPLOS 2019). Missing the slowdown target adds a way. If
 * calls are well within the target, one way is returned to the pool. That removal is undone if the target is then
 * missed. Pure.
 */

/** The number of calls that each decision is based on. */
export const WINDOW = 32;
/** These order statistics of a window of calls bound the window's median with a confidence of 98 %. */
const [LOW, MIDDLE, HIGH] = [9, 16, 22];
/** A cache way is returned to the pool while calls use less than this share of the allowed slowdown. */
const SPARE_SHARE = 0.5;
/**
 * This many added cache ways must together speed up calls by `MIN_GAIN`. Otherwise the slowdown target is missed for a
 * reason other than cache.
 */
const MAX_FUTILE_GAINS = 3;
const MIN_GAIN = 0.01;
/** After the removal of a cache way was undone, no way is removed for this long. */
const HOLD_MS = 600_000;

/** The conditions that all calls of a window share. */
export interface Conditions {
  readonly inputSize: number;
  readonly ways: number;
  readonly maxSlowdown: number;
  readonly predictedSlowdown: number;
  /** The benchmark's time with the whole cache; null unless it was timed at this input size. */
  readonly benchmarkMs: number | null;
  /**
   * Whether a cache way may be added: false while the function has fewer ways than it requested. `canGiveBack` says
   * whether a way may be removed. It is false in that case too, and also at the minimum number of ways.
   */
  readonly canGain: boolean;
  readonly canGiveBack: boolean;
}

export class WayCorrection {
  /** The number of cache ways to add to the predicted number. */
  offset = 0;
  #conditions: Conditions | null = null;
  #window: number[] = [];
  /** The CPU time of a call with the whole cache. */
  #referenceMs: number | null = null;
  #lastStep:
    | { readonly type: 'gain'; readonly count: number; readonly fromMs: number }
    | { readonly type: 'give-back' }
    | null = null;
  #holdsUntilMs = Number.NEGATIVE_INFINITY;

  /**
   * Discards a correction that removed cache ways. Call it when the prediction changes, because the reduced number of
   * ways may no longer be enough.
   */
  distrust(): void {
    this.offset = Math.max(0, this.offset);
    this.#lastStep = null;
  }

  /** Records a call whose function had exactly `conditions.ways` enforced, exclusive cache ways. */
  add(cpuMs: number, conditions: Conditions, nowMs: number): void {
    if (conditions.inputSize !== this.#conditions?.inputSize) {
      this.#referenceMs = null;
      this.#lastStep = null;
      this.#window = [];
    } else if (conditions.ways !== this.#conditions.ways) this.#window = [];
    this.#conditions = conditions;
    if (cpuMs <= 0 || this.#window.push(cpuMs) < WINDOW) return;
    const sorted = this.#window.sort((a, b) => a - b);
    this.#window = [];
    const [lowMs = 0, medianMs = 0, highMs = 0] = [sorted[LOW], sorted[MIDDLE], sorted[HIGH]];
    const { maxSlowdown, predictedSlowdown, benchmarkMs, canGiveBack } = conditions;
    // A benchmark's time includes waiting, so it is only an upper bound of the CPU time.
    this.#referenceMs ??= Math.min(medianMs / predictedSlowdown, benchmarkMs ?? Number.POSITIVE_INFINITY);
    const allowedMs = this.#referenceMs * maxSlowdown;
    const spareMs = this.#referenceMs * (1 + SPARE_SHARE * (maxSlowdown - 1));
    if (this.#lastStep?.type === 'give-back' && highMs > allowedMs) this.#undo(1, nowMs);
    else if (lowMs > allowedMs) this.#missed(medianMs, conditions, nowMs);
    else if (highMs < spareMs && canGiveBack && nowMs >= this.#holdsUntilMs) {
      this.offset -= 1;
      this.#lastStep = { type: 'give-back' };
    } else this.#lastStep = null;
  }

  #missed(medianMs: number, { canGain }: Conditions, nowMs: number): void {
    const last = this.#lastStep;
    const futile = last?.type === 'gain' && medianMs > last.fromMs * (1 - MIN_GAIN) ? last : null;
    if (futile !== null && (futile.count >= MAX_FUTILE_GAINS || !canGain)) {
      this.#undo(-futile.count, nowMs);
      this.#referenceMs = medianMs;
    } else if (canGain) {
      this.offset += 1;
      this.#lastStep = { type: 'gain', count: (futile?.count ?? 0) + 1, fromMs: futile?.fromMs ?? medianMs };
      this.#holdsUntilMs = nowMs + HOLD_MS;
    }
  }

  #undo(ways: number, nowMs: number): void {
    this.offset += ways;
    this.#lastStep = null;
    this.#holdsUntilMs = nowMs + HOLD_MS;
  }
}
