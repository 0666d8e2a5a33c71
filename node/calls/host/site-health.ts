/**
 * Notices when a function fails on this node, and asks the master whether other nodes should take it over. Only the
 * master can compare nodes (../../master/scheduler/outliers.ts). The host sees every call, from any entry node or gateway.
 */

import type { SiteCondition } from '../../../protocols/schema/budget.ts';
import { FailureStreak } from '../../base/lib/failure-streak.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { Fault } from '../../worker/process/faults.ts';

/** A site reports each state at most this often. */
export const REPORT_GAP_MS = { loaded: 1000, 'load-failed': 1000, 'calls-failed': 5000 };
export const ANSWER_WAIT_MS = 2000;
const MAX_REASON_CHARS = 200;

export interface SiteHealthDependencies {
  /** Resolves with whether the master has ejected this node. */
  readonly report: (condition: SiteCondition) => Promise<boolean>;
  readonly clock: Pick<Clock, 'monotonicMs' | 'after'>;
}

export class SiteHealth {
  readonly #deps: SiteHealthDependencies;
  readonly #streak = new FailureStreak();
  #askedAtMs = Number.NEGATIVE_INFINITY;
  #verdict: { readonly isEjected: Promise<boolean>; untilMs: number } | null = null;
  #loadReportedAtMs = Number.NEGATIVE_INFINITY;

  constructor(dependencies: SiteHealthDependencies) {
    this.#deps = dependencies;
  }

  /** Records finished calls, in any order. @param durationMs their mean duration */
  record(calls: number, failures: number, durationMs: number): void {
    if (failures < calls) this.#streak.end(calls, failures, durationMs);
    else if (failures > 0) this.#extendStreak(failures);
  }

  noteLoaded(): void {
    this.#verdict = null;
    const nowMs = this.#deps.clock.monotonicMs();
    if (nowMs - this.#loadReportedAtMs < REPORT_GAP_MS.loaded) return;
    this.#loadReportedAtMs = nowMs;
    void this.#deps.report({ state: 'loaded', reason: '' });
  }

  /** Resolves with whether the calls that wait for a handler that has failed to load should try another node. */
  isEjectedFor({ error }: Fault): Promise<boolean> {
    const { report, clock } = this.#deps;
    if (this.#verdict !== null && clock.monotonicMs() < this.#verdict.untilMs) return this.#verdict.isEjected;
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const verdict = { isEjected: promise, untilMs: Number.POSITIVE_INFINITY };
    const cancel = clock.after(ANSWER_WAIT_MS, () => resolve(false));
    this.#verdict = verdict;
    this.#loadReportedAtMs = Number.NEGATIVE_INFINITY;
    void report({ state: 'load-failed', reason: reasonOf(error) }).then(resolve);
    void promise.then(() => {
      cancel();
      verdict.untilMs = clock.monotonicMs() + REPORT_GAP_MS['load-failed'];
    });
    return promise;
  }

  #extendStreak(failures: number): void {
    const streak = this.#streak;
    const nowMs = this.#deps.clock.monotonicMs();
    if (!streak.extend(failures, nowMs) || nowMs - this.#askedAtMs < REPORT_GAP_MS['calls-failed']) return;
    this.#askedAtMs = nowMs;
    void this.#deps.report({ state: 'calls-failed', reason: `${streak.length} calls in a row failed` });
  }
}

/** Returns one short line, because the text is the function's and reaches the operator's health warnings. */
export const shortLine = (text: string): string =>
  text
    .slice(0, MAX_REASON_CHARS)
    .toWellFormed()
    .replace(/\p{C}+/gu, ' ');

export const reasonOf = ({ type, message }: Fault['error']): string => shortLine(`${type}: ${message}`);
