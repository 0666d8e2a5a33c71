/** Decides when a problem has lasted long enough to be reported, and when it has ended. Pure. */
import { keyOfProblem, type Problem, type Subject } from '../../../../protocols/schema/problem.ts';
import { HOLD_MS, PROBLEMS } from '../../../../protocols/schema/problem-codes.ts';

/** A problem has ended after this time without it. The time doubles whenever the problem returns soon after its end. */
export const QUIET = { firstMs: 60_000, longestMs: 3_600_000 };

interface Lasting {
  readonly problem: Problem;
  readonly sinceMs: number;
  readonly isConfirmed: boolean;
}

interface History {
  readonly seenAtMs: number;
  readonly quietMs: number;
}

export class ProblemTracker {
  #lasting = new Map<string, Lasting>();
  readonly #histories = new Map<string, History>();
  #firstMs: number | null = null;
  #nowMs = 0;

  get lasting(): Problem[] {
    return Array.from(this.#lasting.values(), ({ problem }) => problem);
  }

  /** The problems that have lasted for their hold time, and were certain then or since. The oldest is first. */
  get confirmed(): Problem[] {
    return [...this.#lasting.values()]
      .sort((a, b) => a.sinceMs - b.sinceMs)
      .flatMap(({ problem, isConfirmed }) => (isConfirmed ? problem : []));
  }

  /** A new master knows nothing of the past, so it waits for a whole quiet time too. */
  hasEnded(subject: Subject, code: string): boolean {
    const { seenAtMs = this.#firstMs, quietMs = QUIET.firstMs } =
      this.#histories.get(keyOfProblem({ subject, code })) ?? {};
    return seenAtMs !== null && this.#nowMs - seenAtMs >= quietMs;
  }

  /** @param reported the keys of the problems that webhooks know of, perhaps from an earlier master */
  observe(problems: readonly Problem[], nowMs: number, reported?: ReadonlySet<string>): void {
    const before = this.#lasting;
    this.#lasting = new Map();
    for (const problem of problems) {
      const { subject, code, isTentative } = problem;
      const { level, holdMs = HOLD_MS } = PROBLEMS[code];
      const key = keyOfProblem({ subject, code });
      if (level === 'remark' || this.#lasting.has(key)) continue;
      const { sinceMs = nowMs, isConfirmed: wasConfirmed = reported?.has(key) } = before.get(key) ?? {};
      const isConfirmed = wasConfirmed || (!isTentative && nowMs - sinceMs >= holdMs);
      this.#lasting.set(key, { problem, sinceMs, isConfirmed });
      // A problem that was too short to be reported must not delay the end of a later one.
      if (!isConfirmed) continue;
      const { quietMs = QUIET.firstMs } = this.#histories.get(key) ?? {};
      const hasReturned = this.#histories.has(key) && this.hasEnded(subject, code);
      this.#histories.set(key, {
        seenAtMs: nowMs,
        quietMs: hasReturned ? Math.min(2 * quietMs, QUIET.longestMs) : quietMs,
      });
    }
    for (const [key, { seenAtMs, quietMs }] of this.#histories)
      if (nowMs - seenAtMs > quietMs + QUIET.longestMs) this.#histories.delete(key);
    this.#firstMs ??= nowMs;
    this.#nowMs = nowMs;
  }
}
