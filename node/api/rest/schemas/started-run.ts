/** What the caller of a durable invocation may see of its run. */

import type { Run } from '../../../../protocols/schema/run.ts';
import type { RunView } from '../../service/run-reader.ts';
import { presentRunDetail, type RunDetailJson } from './run-detail.ts';
import type { ResultJson } from './run-result.ts';

type Failure = Pick<ResultJson, 'error' | 'exception'>;
export type StartedRunJson = Pick<
  RunDetailJson,
  'run_id' | 'state' | 'created_at' | 'started_at' | 'finished_at'
> & {
  readonly error: string | null;
  readonly result: (Failure & Partial<ResultJson>) | null;
};

/**
 * Any error but the handler's own exception may quote the output, or name a node or a secret.
 * @param isOpen whether the caller may see logs and stack traces
 */
export function presentFailure(run: Run, isOpen: boolean): Failure {
  const thrown = run.result?.exception;
  const general = run.error === null ? null : `run ${run.spec.id} ${run.state}`;
  return {
    error: isOpen || thrown ? run.error : general,
    ...(thrown && { exception: isOpen ? thrown : { ...thrown, stack: '' } }),
  };
}

/** Lists the fields that a waiting call reveals too, so that a new field of runs stays private. */
export function presentStartedRun(view: RunView, isOpen: boolean): StartedRunJson {
  const { run_id, state, created_at, started_at, finished_at, result } = presentRunDetail(view);
  const failure = presentFailure(view.run, isOpen);
  const summary = { run_id, state, created_at, started_at, finished_at, error: failure.error };
  if (result === null) return { ...summary, result };
  const { value, stdout, stderr, stdout_truncated, stderr_truncated } = result;
  const output = isOpen && { stdout, stderr, stdout_truncated, stderr_truncated };
  return { ...summary, result: { state, value, ...failure, ...output } };
}
