/** Decides whether a function is healthy. Pure. */
import type { FailedEventList, FunctionStats, FunctionSummary, Run } from '../../../client/index.ts';
import { formatShare, plural } from '../../base/lib/format.ts';
import { isBad } from './run-state.ts';
import type { WorkerGroup } from './workers.ts';

/** A slowdown target counts as missed above this share of calls. */
export const MANY_MISSES = 0.1;
/** A function is failing if at least this share of its calls failed or had no capacity. */
const FAILING = 0.5;
/** Fewer failed calls than this wake nobody up. */
const REPEATED_FAILURES = 3;

type Stats = Pick<FunctionStats, 'refusals' | 'failed_responses' | 'unanswered'> & {
  readonly total: Pick<FunctionStats['total'], 'calls' | 'errors' | 'rejected'>;
  readonly target?: { readonly missed: number } | undefined;
};

export interface HealthSources {
  /** Null for a plain program. */
  readonly stats: Stats | null;
  readonly deploys: readonly { readonly superseded: boolean }[];
  readonly events: Pick<FailedEventList, 'total'> & {
    readonly destinations: readonly { readonly error: string | null }[];
  };
  /** The finished runs, newest first. */
  readonly runs: readonly Pick<Run, 'state'>[];
  /** `reason` says what keeps a type from its scale. */
  readonly workers: readonly (WorkerGroup & { readonly reason?: string | null })[];
  /** Why aliases of the function get no calls. */
  readonly aliases?: readonly string[];
  /** Why calls from or to other tenants are refused. */
  readonly references?: readonly string[];
  readonly volumes?: FunctionSummary['volume_warnings'];
}

type Health = Pick<FunctionSummary, 'health' | 'problems'>;

/** Counts the requests that were not admitted, with at least the given HTTP status. */
const countRefused = ({ refusals = [] }: Stats, minStatus = 0): number =>
  refusals.reduce((sum, { status, count }) => sum + (status >= minStatus ? count : 0), 0);

/** Counts the calls that did not fail, but returned a 5xx status. */
export const countBadResponses = ({ failed_responses: responses = [] }: Stats): number =>
  responses.reduce((sum, { count }) => sum + count, 0);

/** Counts all requests that did not start. The API's `rejected` omits those that were not admitted. */
export const countRejected = (stats: Stats): number => stats.total.rejected + countRefused(stats);

/** Refusals with a status below 500 do not count against the function, because any client can cause them. */
function countCalls(stats: Stats | null) {
  const { calls = 0, errors = 0, rejected = 0 } = stats?.total ?? {};
  const unserved = stats === null ? 0 : rejected + countRefused(stats, 500);
  const bad = stats === null ? 0 : countBadResponses(stats);
  const failures = errors + bad + unserved;
  const areMostlyFailing = failures > 0 && failures >= FAILING * (calls + unserved);
  return { calls, errors, unserved, bad, failures, areMostlyFailing };
}

/** Whether a function keeps failing. Without a sign that it works, that is unknown. */
export type Alarm = 'raised' | 'clear' | 'unknown';

export function alarmOf({ stats, events, runs: [lastRun], workers }: HealthSources): Alarm {
  const { calls, failures, areMostlyFailing } = countCalls(stats);
  const isRaised =
    stats?.unanswered !== undefined ||
    (areMostlyFailing && failures >= REPEATED_FAILURES) ||
    workers.some(({ failing, reason }) => failing > 0 || reason != null) ||
    (events.total > 0 && lastRun !== undefined && isBad(lastRun.state));
  if (isRaised) return 'raised';
  const hasWorked = calls > 0 || lastRun?.state === 'succeeded' || workers.some(({ running }) => running > 0);
  return hasWorked && !areMostlyFailing ? 'clear' : 'unknown';
}

export function healthOf(sources: HealthSources): Health {
  const { stats, deploys, events, runs, workers, aliases = [], references = [], volumes = [] } = sources;
  const { calls, errors, unserved, bad, areMostlyFailing } = countCalls(stats);
  const missed = stats?.target?.missed ?? 0;
  const isUnanswered = stats?.unanswered !== undefined;
  const candidates: readonly (readonly [applies: boolean, text: string])[] = [
    ...volumes.map(({ message }) => [true, message] as const),
    [isUnanswered, `no answer since its deploy: ${stats?.unanswered}`],
    ...[...aliases, ...references].map((text) => [true, text] as const),
    [errors > 0, `${errors} of ${plural(calls, 'call')} failed`],
    [bad > 0, `${bad} of ${plural(calls, 'call')} returned a 5xx status`],
    [unserved > 0, `${plural(unserved, 'call')} could not be served`],
    [missed > MANY_MISSES, `${formatShare(missed)} of calls missed the slowdown target`],
    ...workers.map(
      ({ type, running, wanted, failing }) =>
        [
          running < wanted,
          `${running} of ${plural(wanted, 'worker')} of type ${type} running${failing > 0 ? `, ${failing} in a crash loop` : ''}`,
        ] as const,
    ),
    [deploys.some(({ superseded }) => !superseded), 'the last deploy failed'],
    [runs[0] !== undefined && isBad(runs[0].state), 'the last run failed'],
    [events.total > 0, plural(events.total, 'failed event')],
    [events.destinations.some(({ error }) => error !== null), 'deliveries to a destination fail'],
  ];
  const problems = candidates.flatMap(([applies, text]) => (applies ? text : []));
  const isIdle = calls === 0 && runs.length === 0 && workers.every(({ running }) => running === 0);
  if (problems.length === 0) return { health: isIdle ? 'idle' : 'healthy', problems };
  const isFailing =
    isUnanswered ||
    volumes.some(({ unavailable }) => unavailable) ||
    areMostlyFailing ||
    workers.some(({ running, failing }) => running === 0 && failing > 0);
  return { health: isFailing ? 'failing' : 'degraded', problems };
}
