/** Tells consecutive failures of a function on one node from its usual failure rate. Pure. */

/** Failures in a row count once they are this unlikely at the function's usual failure rate. */
const CHANCE = 1e-6;
/** The lowest rate that is assumed. It makes five failures enough. */
const LOWEST_RATE = 0.05;
const REMEMBERED_CALLS = 100;
/** Failures count only if they last this long, so that one client's burst of bad events moves nothing. */
export const MIN_STREAK_MS = 1000;

export class FailureStreak {
  length = 0;
  /** The calls before the streak, with older ones weighing less. */
  readonly #usual = { calls: 0, failures: 0, durationMs: 0 };
  #sinceMs = 0;

  get isUnlikely(): boolean {
    const rate = Math.max(LOWEST_RATE, this.#usual.failures / (this.#usual.calls + 1));
    return rate ** this.length <= CHANCE;
  }

  /** Records calls of which at least one succeeded. @param durationMs their mean duration */
  end(calls: number, failures: number, durationMs: number): void {
    const usual = this.#usual;
    const kept = Math.min(1, REMEMBERED_CALLS / (usual.calls + 1));
    usual.calls = kept * usual.calls + this.length + calls;
    usual.failures = kept * usual.failures + this.length + failures;
    usual.durationMs = durationMs;
    this.length = 0;
  }

  /** Returns whether the streak now justifies an ejection. */
  extend(failures: number, nowMs: number): boolean {
    if (this.length === 0) this.#sinceMs = nowMs;
    this.length += failures;
    // Wait before judging: failures often end sooner than successes, so the first results overstate the failure rate.
    return nowMs - this.#sinceMs >= Math.max(MIN_STREAK_MS, this.#usual.durationMs) && this.isUnlikely;
  }
}
