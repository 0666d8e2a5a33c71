/** Reduces a function's recent calls to the counts that decide its health. Pure. */
import { isStrangersStatus } from '../../../protocols/schema/call-outcomes.ts';
import type { CallTally } from '../../../protocols/schema/call-overview.ts';
import type { CallCounts, RefusalCount } from '../../../protocols/schema/function-activity.ts';
import { sumOf } from '../../../protocols/schema/statistics.ts';

interface RecentCalls extends Pick<CallTally, 'judged' | 'missed'> {
  readonly total: CallCounts;
  readonly refusals?: readonly RefusalCount[] | undefined;
  readonly failedResponses?: readonly RefusalCount[] | undefined;
}

const countFaults = (responses: readonly RefusalCount[] = []): number =>
  sumOf(responses, ({ status, count }) => (isStrangersStatus(status) ? 0 : count));

export const tallyOf = ({ total, refusals, failedResponses, judged, missed }: RecentCalls): CallTally => ({
  calls: total.calls,
  errors: total.errors,
  badResponses: countFaults(failedResponses),
  unserved: total.rejected + countFaults(refusals),
  judged,
  missed,
});

export const sumTallies = (parts: readonly CallTally[]): CallTally => ({
  calls: sumOf(parts, ({ calls }) => calls),
  errors: sumOf(parts, ({ errors }) => errors),
  badResponses: sumOf(parts, ({ badResponses }) => badResponses),
  unserved: sumOf(parts, ({ unserved }) => unserved),
  judged: sumOf(parts, ({ judged }) => judged),
  missed: sumOf(parts, ({ missed }) => missed),
});
