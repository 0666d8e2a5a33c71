/** Whether a function is healthy, and what failed last. Pure. */
import type { FailedEventList, FunctionLog, FunctionStats, Run } from '../../../client/index.ts';
import { plural } from '../../base/lib/format.ts';
import type { Failure } from './function-status.ts';
import type { Tab } from './function-tabs.ts';
import type { WorkerGroup } from './function-workers.ts';
import { isBad } from './run-state.ts';
import { formatShare } from './shared/latency-text.ts';

/** A slowdown target counts as missed above this share of calls. */
export const MANY_MISSES = 0.1;
/** A function is failing if at least this share of its calls failed or had no capacity. */
const FAILING = 0.5;
/** A worker's crash is a problem for as long as a failed call is. */
const RECENT_CRASH_MS = 15 * 60_000;

type LoggedError = Pick<FunctionLog['entries'][number], 'at' | 'request_id' | 'text'>;

type Stats = Pick<FunctionStats, 'refusals' | 'failed_responses'> & {
  readonly total: Pick<FunctionStats['total'], 'calls' | 'errors' | 'rejected'>;
  readonly target?: { readonly missed: number } | undefined;
};

export interface HealthSources {
  /** Null for a plain program. */
  readonly stats: Stats | null;
  readonly deploys: readonly Pick<Failure, 'superseded'>[];
  readonly events: Pick<FailedEventList, 'total'> & {
    readonly destinations: readonly { readonly error: string | null }[];
  };
  /** The finished runs, newest first. */
  readonly runs: readonly Pick<Run, 'state'>[];
  readonly workers: readonly Omit<WorkerGroup, 'command'>[];
  /** The newest crash of a worker. Its request id is the process type. */
  readonly crash: LoggedError | undefined;
  readonly nowMs: number;
}

export interface Health {
  readonly verdict: 'Healthy' | 'Idle' | 'Needs attention' | 'Failing';
  /** Each problem has the tab with its details. */
  readonly problems: readonly { readonly text: string; readonly tab: Tab }[];
}

/** Counts the requests that were not admitted, with at least the given HTTP status. */
const countRefused = ({ refusals = [] }: Stats, minStatus = 0): number =>
  refusals.reduce((sum, { status, count }) => sum + (status >= minStatus ? count : 0), 0);

/** Counts all requests that did not start. The API's `rejected` omits those that were not admitted. */
export const countRejected = (stats: Stats): number => stats.total.rejected + countRefused(stats);

/** Refusals with a status below 500 are no problem of the function, because any client can cause them. */
export function healthOf(sources: HealthSources): Health {
  const { stats, deploys, events, runs, workers, crash, nowMs } = sources;
  const { calls = 0, errors = 0, rejected = 0 } = stats?.total ?? {};
  const unserved = stats === null ? 0 : rejected + countRefused(stats, 500);
  const bad = stats?.failed_responses?.reduce((sum, { count }) => sum + count, 0) ?? 0;
  const missed = stats?.target?.missed ?? 0;
  const hasCrashed = crash !== undefined && nowMs - Date.parse(crash.at) < RECENT_CRASH_MS;
  const candidates: readonly (readonly [applies: boolean, text: string, tab: Tab])[] = [
    [errors > 0, `${errors} of ${plural(calls, 'call')} failed`, 'logs'],
    [bad > 0, `${bad} of ${plural(calls, 'call')} returned a 5xx status`, 'logs'],
    [unserved > 0, `${plural(unserved, 'call')} could not be served`, 'instances'],
    [missed > MANY_MISSES, `${formatShare(missed)} of calls missed the slowdown target`, 'instances'],
    [hasCrashed, `a worker of type ${crash?.request_id} crashed`, 'logs'],
    ...workers.map(
      ({ type, running, scale }) =>
        [
          running < scale,
          `${running} of ${plural(scale, 'worker')} of type ${type} running`,
          'instances',
        ] as const,
    ),
    [deploys.some(({ superseded }) => !superseded), 'the last deploy failed', 'versions'],
    [runs[0] !== undefined && isBad(runs[0].state), 'the last run failed', 'runs'],
    [events.total > 0, plural(events.total, 'failed event'), 'runs'],
    [events.destinations.some(({ error }) => error !== null), 'deliveries to a destination fail', 'runs'],
  ];
  const problems = candidates.flatMap(([applies, text, tab]) => (applies ? { text, tab } : []));
  const isIdle = calls === 0 && runs.length === 0 && workers.every(({ running }) => running === 0);
  if (problems.length === 0) return { verdict: isIdle ? 'Idle' : 'Healthy', problems };
  const isFailing = calls + unserved > 0 && errors + bad + unserved >= FAILING * (calls + unserved);
  return { verdict: isFailing ? 'Failing' : 'Needs attention', problems };
}

export interface FailureSources {
  /** The newest error of a call in the log. */
  readonly call: LoggedError | undefined;
  readonly crash: HealthSources['crash'];
  readonly stats:
    | (Pick<FunctionStats, 'failed_responses'> & {
        readonly intervals: readonly Pick<FunctionStats['intervals'][number], 'at' | 'errors'>[];
      })
    | null;
  readonly run: Pick<Run, 'run_id' | 'finished_at' | 'error' | 'state'> | undefined;
  readonly deploy: Pick<Failure, 'failed_at' | 'summary'> | undefined;
}

export interface LastFailure {
  readonly kind: 'call' | 'worker' | 'run' | 'deploy';
  readonly at: string;
  readonly text: string;
  /** The request id, process type or run id, if there is one. */
  readonly id: string | null;
}

/** Python ends a stack trace with the error, and other languages begin with it. */
function headlineOf(trace: string): string {
  const lines = trace.trim().split('\n');
  if (!trace.startsWith('Traceback')) return lines[0] ?? '';
  return lines[lines.findLastIndex((line) => line.startsWith('  ')) + 1] ?? lines.at(-1) ?? '';
}

/** Returns the start of the newest statistics interval with errors. */
export const lastErrorsAt = (stats: FailureSources['stats']): string | undefined =>
  stats?.intervals.findLast(({ errors }) => errors > 0)?.at;

export function lastFailureOf({ call, crash, stats, run, deploy }: FailureSources): LastFailure | null {
  const all: LastFailure[] = [];
  const errorsAt = lastErrorsAt(stats);
  for (const { status, cause, last_at: at } of stats?.failed_responses ?? [])
    all.push({ kind: 'call', at, text: `Status ${status}: ${cause}`, id: null });
  if (call) all.push({ kind: 'call', at: call.at, text: headlineOf(call.text), id: call.request_id });
  else if (errorsAt)
    all.push({ kind: 'call', at: errorsAt, text: 'Its error was not found in the log.', id: null });
  if (crash) all.push({ kind: 'worker', at: crash.at, text: headlineOf(crash.text), id: crash.request_id });
  if (run?.finished_at)
    all.push({ kind: 'run', at: run.finished_at, text: run.error ?? run.state, id: run.run_id });
  if (deploy) all.push({ kind: 'deploy', at: deploy.failed_at, text: deploy.summary, id: null });
  return all.sort((a, b) => Date.parse(b.at) - Date.parse(a.at))[0] ?? null;
}
