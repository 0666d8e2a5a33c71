/** The most recent failed call, worker, run or deploy of a function. */
import { useMemo } from 'preact/hooks';
import type { FunctionStats, Task } from '../../../client/index.ts';
import { formatAge } from '../../base/lib/format.ts';
import { isWorkerCrash } from '../health/workers.ts';
import { bodyOf, fsched } from './api.ts';
import { type FailureSources, lastErrorsAt, lastFailureOf } from './function-failure.ts';
import { headersFor } from './function-names.ts';
import { pathOfTab } from './function-tabs.ts';
import { plainText } from './plain-text.ts';
import { addressOf } from './route.ts';
import { now } from './state.ts';
import { type Loaded, POLL_MS, useApi } from './use-api.ts';
import { Loading, Section } from './widgets.tsx';

/** The node that logs an error may not be the one that counts it, and their clocks differ. */
const MARGIN_MS = 2_000;
const MAX_CHARACTERS = 300;

/**
 * Follows the log for the newest error of a call. With `errorsAt` it reads only that statistics interval, because later
 * output may have pushed the error off the newest page.
 */
function useLastError(
  task: Task,
  stats: FunctionStats | null,
  errorsAt: string | undefined,
): Loaded<Pick<FailureSources, 'call'>> {
  const log = useMemo((): { cursor: string; call?: FailureSources['call'] } => ({ cursor: '' }), [errorsAt]);
  const range = stats &&
    errorsAt && {
      since: new Date(Date.parse(errorsAt) - MARGIN_MS).toISOString(),
      until: new Date(Date.parse(errorsAt) + 1000 * stats.interval_seconds + MARGIN_MS).toISOString(),
    };
  const loadNewer = async (signal: AbortSignal) => {
    const params = { path: { name: task.task_id }, query: { cursor: log.cursor, ...range } };
    const request = fsched.GET('/functions/{name}/logs', { params, headers: headersFor(task), signal });
    const { cursor, entries } = await bodyOf(request);
    log.cursor = cursor;
    log.call = entries.findLast((entry) => entry.stream === 'error' && !isWorkerCrash(entry)) ?? log.call;
    return { data: { call: log.call }, response: (await request).response };
  };
  return useApi(stats && loadNewer, [log], POLL_MS);
}

interface LastFailureProps extends Pick<FailureSources, 'crash' | 'run' | 'deploy'> {
  readonly task: Task;
  readonly reference: string;
  /** Null for a plain program. */
  readonly stats: FunctionStats | null;
}

export function LastFailure({ task, reference, stats, crash, run, deploy }: LastFailureProps) {
  const errorsAt = lastErrorsAt(stats);
  const { value, error } = useLastError(task, stats, errorsAt);
  const failure = lastFailureOf({ call: value?.call, crash, stats, run, deploy });
  const isLoading = stats !== null && value === null;
  if (isLoading || failure === null)
    return (
      <Section title="Last failure">
        {isLoading ? (
          <Loading error={error} />
        ) : (
          <p class="soft">No recent call, worker, run or deploy has failed.</p>
        )}
      </Section>
    );
  const { kind, at, text, id } = failure;
  const ids = id === null ? [] : [id];
  const logs = <a href={addressOf(...pathOfTab(reference, 'logs'), ...ids)}>Show its logs</a>;
  const links = {
    call: logs,
    worker: logs,
    run: <a href={addressOf('runs', ...ids)}>Show the run</a>,
    deploy: <a href={addressOf(...pathOfTab(reference, 'versions'))}>Show its output</a>,
  };
  return (
    <Section title="Last failure">
      <p class="soft">
        A {kind === 'worker' ? `worker of type ${id}` : kind},{' '}
        <time dateTime={at}>{formatAge(now.value - Date.parse(at))}</time> · {links[kind]}
      </p>
      <pre class="last-failure">
        {plainText(text.length > MAX_CHARACTERS ? `${text.slice(0, MAX_CHARACTERS)}…` : text)}
      </pre>
    </Section>
  );
}
