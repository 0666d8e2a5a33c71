/** Decides when a problem has lasted long enough to be reported, and when it has ended. Pure. */
import {
  type Findings,
  keyOfSubject,
  type Problem,
  type Subject,
} from '../../../../protocols/schema/problem.ts';

/** A restart or a deploy takes less than this. */
export const HOLD_MS = 20_000;
/** A problem has ended after this time without it. The time doubles whenever the problem returns soon after its end. */
export const QUIET = { firstMs: 60_000, longestMs: 3_600_000 };

interface Lasting {
  readonly problem: Problem;
  readonly sinceMs: number;
}

interface History {
  readonly seenAtMs: number;
  readonly quietMs: number;
}

export class ProblemTracker {
  /** By subject and cause. */
  #lasting = new Map<string, Lasting>();
  readonly #histories = new Map<string, History>();
  #undecided: ReadonlySet<string> = new Set();
  #firstMs: number | null = null;
  #nowMs = 0;

  /** The problems that have lasted for `HOLD_MS`. */
  get confirmed(): Problem[] {
    return [...this.#lasting.values()].flatMap(({ problem, sinceMs }) => {
      const lastedMs = this.#nowMs - sinceMs - (problem.lingersMs ?? 0);
      return lastedMs >= HOLD_MS && !this.#undecided.has(keyOfSubject(problem.subject)) ? problem : [];
    });
  }

  /** A new master knows nothing of the past, so it waits for a whole quiet time too. */
  hasEnded(subject: Subject): boolean {
    const key = keyOfSubject(subject);
    const { seenAtMs = this.#firstMs, quietMs = QUIET.firstMs } = this.#histories.get(key) ?? {};
    return seenAtMs !== null && this.#nowMs - seenAtMs >= quietMs && !this.#undecided.has(key);
  }

  observe({ problems, undecided }: Findings, nowMs: number): void {
    const before = this.#lasting;
    const unknown = new Set(undecided.map(keyOfSubject));
    this.#lasting = new Map(
      [...before].filter(([, { problem }]) => unknown.has(keyOfSubject(problem.subject))),
    );
    for (const problem of problems) {
      const subject = keyOfSubject(problem.subject);
      const key = subject + problem.cause;
      this.#lasting.set(key, { problem, sinceMs: before.get(key)?.sinceMs ?? nowMs });
      const { quietMs = QUIET.firstMs } = this.#histories.get(subject) ?? {};
      const hasReturned = this.#histories.has(subject) && this.hasEnded(problem.subject);
      this.#histories.set(subject, {
        seenAtMs: nowMs,
        quietMs: hasReturned ? Math.min(2 * quietMs, QUIET.longestMs) : quietMs,
      });
    }
    for (const [key, { seenAtMs, quietMs }] of this.#histories)
      if (nowMs - seenAtMs > quietMs + QUIET.longestMs) this.#histories.delete(key);
    this.#undecided = unknown;
    this.#firstMs ??= nowMs;
    this.#nowMs = nowMs;
  }
}
