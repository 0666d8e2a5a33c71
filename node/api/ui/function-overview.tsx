/** The first screen of a function: its health, addresses, last failure, and where its time goes. */

import type { TaskDetail } from '../../../client/index.ts';
import { functionKey } from '../../base/lib/function-reference.ts';
import { isBad } from '../health/run-state.ts';
import { hasOnlyWorkers, type WorkerGroup, workerFacts, workerGroups } from '../health/workers.ts';
import { AddressList } from './address-list.tsx';
import { fsched } from './api.ts';
import { CallCharts, CallFigures, MissingNodes, Rejections } from './call-stats.tsx';
import { useLastCrash, useProcessTypes, useRuns, useStats } from './function-data.ts';
import { type FunctionHealth, Verdict } from './function-health.tsx';
import { headersFor, versions } from './function-names.ts';
import { finishedRuns, RunStats } from './function-runs.tsx';
import type { Failure } from './function-status.ts';
import { pathOfTab } from './function-tabs.ts';
import { LastFailure } from './last-failure.tsx';
import { LatencySplit } from './latency-split.tsx';
import { QueueNotice } from './queue-notice.tsx';
import { addressOf } from './route.ts';
import { maySubmit } from './state.ts';
import { POLL_MS, useApi } from './use-api.ts';
import { ErrorText, Loading, Section, Table } from './widgets.tsx';

interface OverviewProps {
  readonly task: TaskDetail;
  /** The function as the page's address names it. */
  readonly reference: string;
  readonly failures: readonly Failure[];
  readonly health: FunctionHealth;
}

export function OverviewTab({ task, reference, failures, health }: OverviewProps) {
  const isHandler = task.deployment?.handler != null;
  const { value: stats, error: statsError } = useStats(task);
  const runs = useRuns(task);
  // Workers run the newest version, whichever version the page shows.
  const newest = versions.value.get(functionKey(task))?.[0] ?? task;
  const types = useProcessTypes(newest);
  const workers = isHandler
    ? workerGroups(newest, stats?.instances ?? [], types.error === null ? types.value?.process_types : [])
    : [];
  const crashes = useLastCrash(
    task,
    workers.map(({ type }) => type),
  );
  const crash = workers.length > 0 ? crashes.value?.crash : undefined;
  const error = statsError ?? runs.error ?? crashes.error;
  // Without a master, runs do not load, but the statistics of calls do.
  const awaited = [runs, ...(workers.length > 0 ? [crashes] : [])];
  const isLoading = awaited.some((each) => each.value === null && each.error === null);
  if (isLoading || (isHandler ? stats : runs.value) === null) return <Loading error={error} />;
  const finished = finishedRuns(runs.value?.runs ?? []);
  const failedRun = runs.value?.runs
    .filter(({ state }) => isBad(state))
    .sort((a, b) => (b.finished_at ?? '').localeCompare(a.finished_at ?? ''))[0];
  const takesCalls = isHandler && !hasOnlyWorkers(newest);
  // An older version may still take calls.
  const callStats = stats && (takesCalls || stats.total.calls > 0) ? stats : null;
  return (
    <div class="overview">
      <div class="title-row">
        <Verdict {...health} reference={reference} />
        {callStats && <span class="soft">Calls of all versions, last 15 minutes</span>}
      </div>
      <ErrorText error={error} />
      <MissingNodes nodes={stats?.unreachable ?? []} />
      {task.drift !== null && maySubmit.value && <p class="mend notice">{task.drift.message}</p>}
      <QueueNotice among={runs.value?.runs ?? []} />
      {callStats && <CallFigures stats={callStats} />}
      <div class="columns">
        {takesCalls && <AddressList task={task} />}
        {(workers.length > 0 || hasOnlyWorkers(newest)) && (
          <WorkerList
            groups={workers}
            commands={newest.settings?.processes ?? {}}
            reference={reference}
            takesCalls={takesCalls}
          />
        )}
        <LastFailure
          task={task}
          reference={reference}
          stats={stats}
          crash={crash}
          run={failedRun}
          deploy={failures[0]}
        />
        {isHandler && <Placement task={task} />}
        {callStats && <LatencySplit stats={callStats} />}
        {!stats?.total.calls && finished.length > 0 && (
          <Section title="Durable runs">
            <RunStats finished={finished} />
          </Section>
        )}
        {stats && <Rejections stats={stats} />}
      </div>
      {callStats && <CallCharts stats={callStats} />}
    </div>
  );
}

/** Why the newest version runs where it does. There is no placement without an instance. */
function Placement({ task }: { readonly task: TaskDetail }) {
  const params = { query: { name: task.name } };
  const ask = (signal: AbortSignal) =>
    fsched.GET('/functions', { params, headers: headersFor(task), signal });
  const { value, error } = useApi(ask, [], 2 * POLL_MS);
  const placement = error === null ? value?.functions[0]?.placement : undefined;
  if (placement === undefined) return null;
  return (
    <Section title="Placement">
      <p>{placement}</p>
    </Section>
  );
}

interface WorkerListProps {
  readonly groups: readonly WorkerGroup[];
  readonly commands: Readonly<Record<string, string>>;
  readonly reference: string;
  readonly takesCalls: boolean;
}

/** The process types of a function, with links to their logs. */
const WorkerList = ({ groups, commands, reference, takesCalls }: WorkerListProps) => (
  <Section title="Workers">
    {!takesCalls && <p class="soft">This function has only workers, so it takes no calls.</p>}
    <Table
      rows={groups}
      keyOf={({ type }) => type}
      empty="No process type has a scale."
      columns={{
        Type: ({ type }) => <a href={addressOf(...pathOfTab(reference, 'logs'), type)}>{type}</a>,
        State: (group) => workerFacts(group).map((part) => <div key={part}>{part}</div>),
        Command: ({ type }) => <code>{commands[type]}</code>,
      }}
    />
  </Section>
);
