/**
 * Recognizes a scan: a burst of requests of which nearly all get a status that any client can cause. A working site
 * answers a few of those with 500. A broken one does the same to a monitor beside the scanner, and only time tells the
 * two apart, so a scan excuses failures only at its beginning. Pure.
 */
import { INTERVAL_MS } from '../../../protocols/schema/function-activity.ts';

/** A scan has at least `requests` such statuses, and `perFailure` for each failure. A pause of `gapMs` ends it. */
export const SCAN = { requests: 10, perFailure: 4, gapMs: 3 * INTERVAL_MS, excusesMs: 300_000 };

export class Scan {
  #sinceMs = 0;
  #lastMs = Number.NEGATIVE_INFINITY;
  #requests = 0;
  #excused = 0;

  /** Counts requests that were neither failures nor successes. */
  add(requests: number, nowMs: number): void {
    if (Math.abs(nowMs - this.#lastMs) > SCAN.gapMs) {
      this.#sinceMs = nowMs;
      this.#requests = 0;
      this.#excused = 0;
    }
    this.#lastMs = nowMs;
    this.#requests += requests;
  }

  /** Returns whether these failures of strangers' requests belong to the scan, and counts them if so. */
  excuses(failures: number, nowMs: number): boolean {
    if (Math.abs(nowMs - this.#lastMs) > INTERVAL_MS || nowMs - this.#sinceMs >= SCAN.excusesMs) return false;
    if (this.#requests < Math.max(SCAN.requests, SCAN.perFailure * (this.#excused + failures))) return false;
    this.#excused += failures;
    return true;
  }
}
