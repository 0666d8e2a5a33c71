/** The durable runs and failed events of a function. */
import { useRef } from 'preact/hooks';
import type { Run, RunList, Task, TaskDetail } from '../../../client/index.ts';
import { formatSeconds, plural } from '../../base/lib/format.ts';
import { isBad } from '../health/run-state.ts';
import { FailedEvents } from './failed-events.tsx';
import { RunForm } from './forms.tsx';
import { useRuns } from './function-data.ts';
import { QueueNotice } from './queue-notice.tsx';
import { RunTable } from './run-table.tsx';
import { showRunsOf } from './runs-view.tsx';
import { timesOf } from './shared/run-times.ts';
import { maySubmit, now } from './state.ts';
import { Facts, formatCount, Loading, Section } from './widgets.tsx';

const LISTED_RUNS = 10;

/** The runs and scheduled commands that succeeded or failed. */
export const finishedRuns = (runs: readonly Run[]): readonly Run[] =>
  runs.filter(
    ({ purpose, schedule, state }) =>
      (purpose === 'run' || schedule) && (state === 'succeeded' || isBad(state)),
  );

/** The largest benchmarked input size, or else that of a recent run. */
export function useDefaultSize(task: TaskDetail, page: RunList | null): number | null {
  // The run's size is taken only once, because a change of size resets the forms.
  const runSize = useRef<number | undefined>(undefined);
  runSize.current ??= page?.runs.find(
    (run) => run.task_id === task.task_id && run.purpose === 'run',
  )?.input_size;
  const sizes = task.profiles.map(({ input_size }) => input_size);
  return sizes.length > 0 ? Math.max(...sizes) : (runSize.current ?? null);
}

export function RunsTab({ task }: { readonly task: TaskDetail }) {
  const { value: page, error } = useRuns(task);
  const size = useDefaultSize(task, page);
  if (page === null) return <Loading error={error} />;
  return (
    <>
      {maySubmit.value && task.deployment?.handler == null && <RunForm task={task} size={size} />}
      <FailedEvents task={task} />
      <DurableRuns task={task} page={page} />
    </>
  );
}

function DurableRuns({ task, page }: { readonly task: Task; readonly page: RunList }) {
  const finished = finishedRuns(page.runs);
  const search = (
    <button type="button" onClick={() => showRunsOf(task)}>
      Search {plural(page.total, 'run')}
    </button>
  );
  return (
    <Section title="Durable runs" tools={page.total > 0 && search}>
      <QueueNotice among={page.runs} />
      {finished.length > 0 && <RunStats finished={finished} />}
      <RunTable runs={page.runs.slice(0, LISTED_RUNS)} empty="No runs. Direct calls do not create runs." />
    </Section>
  );
}

export function RunStats({ finished }: { readonly finished: readonly Run[] }) {
  const times = finished.map((run) => timesOf(run, now.value));
  const percentile = (part: 'totalSeconds' | 'waitedSeconds', share: number): string =>
    formatSeconds(
      times.map((each) => each[part]).sort((a, b) => a - b)[Math.ceil(share * times.length) - 1] ?? 0,
    );
  const failed = finished.filter(({ state }) => isBad(state)).length;
  return (
    <Facts
      look="tiles"
      facts={[
        ['Recently finished', formatCount(finished.length)],
        ['Error rate', `${((100 * failed) / finished.length).toFixed(1)}%`],
        ['Wait p50', percentile('waitedSeconds', 0.5)],
        ['Total p50', percentile('totalSeconds', 0.5)],
        ['Total p95', percentile('totalSeconds', 0.95)],
        ['Total p99', percentile('totalSeconds', 0.99)],
      ]}
    />
  );
}
