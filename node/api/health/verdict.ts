/** Decides whether a function is healthy. Pure. */
import type { FunctionStats, FunctionSummary } from '../../../client/index.ts';
import type { CallTally } from '../../../protocols/schema/call-overview.ts';
import type { Problem } from '../../../protocols/schema/problem.ts';
import type { ProblemCode } from '../../../protocols/schema/problem-codes.ts';
import { formatShare, plural } from '../../base/lib/format.ts';

/** A slowdown target counts as missed above this share of calls. */
export const MANY_MISSES = 0.1;

export interface RecentWork {
  /** Null without recent calls. */
  readonly tally: CallTally | null;
  readonly hasFailedDeploy: boolean;
  readonly hasFailedRun: boolean;
  readonly failedEvents: number;
}

/** Counts all requests that did not start. The API's `rejected` omits those that were not admitted. */
export const countRejected = ({
  total,
  refusals = [],
}: Pick<FunctionStats, 'refusals'> & { readonly total: Pick<FunctionStats['total'], 'rejected'> }): number =>
  refusals.reduce((sum, { count }) => sum + count, total.rejected);

/** Returns what degrades a function without being an outage, except what its problems say already. */
export function remarksOf(
  { tally, hasFailedDeploy, hasFailedRun, failedEvents }: RecentWork,
  problems: readonly Pick<Problem, 'code'>[],
): Pick<Problem, 'code' | 'details'>[] {
  const has = (...codes: ProblemCode[]): boolean => problems.some(({ code }) => codes.includes(code));
  const {
    calls = 0,
    errors = 0,
    badResponses: bad = 0,
    unserved = 0,
  } = (has('calls-failing') ? null : tally) ?? {};
  const missed = tally?.judged ? tally.missed / tally.judged : 0;
  const candidates: readonly (readonly [applies: boolean, code: ProblemCode, details: string])[] = [
    [errors > 0, 'calls-failed', `${errors} of ${plural(calls, 'call')} failed`],
    [bad > 0, 'calls-failed', `${bad} of ${plural(calls, 'call')} returned a 5xx status`],
    [unserved > 0, 'calls-unserved', `${plural(unserved, 'call')} could not be served`],
    [missed > MANY_MISSES, 'target-missed', `${formatShare(missed)} of calls missed the slowdown target`],
    [hasFailedDeploy, 'deploy-failed', 'the last deploy failed'],
    [
      hasFailedRun && !has('runs-failing', 'events-failing', 'schedule-failing'),
      'run-failed',
      'the last run failed',
    ],
    [failedEvents > 0, 'failed-events', plural(failedEvents, 'failed event')],
  ];
  return candidates.flatMap(([applies, code, details]) => (applies ? { code, details } : []));
}

export function healthOf(
  problems: readonly Pick<Problem, 'isOutage'>[],
  hasWorked: boolean,
): FunctionSummary['health'] {
  if (problems.length === 0) return hasWorked ? 'healthy' : 'idle';
  return problems.some(({ isOutage }) => isOutage) ? 'failing' : 'degraded';
}
