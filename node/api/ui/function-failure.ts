/** What failed last in a function. Pure. */
import type { FunctionLog, FunctionStats, Run } from '../../../client/index.ts';
import type { Failure } from './function-status.ts';

type LoggedError = Pick<FunctionLog['entries'][number], 'at' | 'request_id' | 'text'>;

export interface FailureSources {
  /** The newest error of a call in the log. */
  readonly call: LoggedError | undefined;
  /** The newest crash of a worker. Its request id is the process type. */
  readonly crash: LoggedError | undefined;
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
