/** The versions of a function side by side, so that a canary can be compared with the main version. */

import { useState } from 'preact/hooks';
import type { Alias, FunctionStats, Task } from '../../../client/index.ts';
import { formatAge } from '../../base/lib/format.ts';
import { functionKey } from '../../base/lib/function-reference.ts';
import { latency } from './call-stats.tsx';
import { FailedDeploys } from './failed-deploys.tsx';
import { Aliases } from './function-aliases.tsx';
import { useAliases, useStats } from './function-data.ts';
import { versions } from './function-names.ts';
import type { Failure } from './function-status.ts';
import { pathOfTab } from './function-tabs.ts';
import { ProjectReleases, useProject } from './project-releases.tsx';
import { addressOf } from './route.ts';
import { aliasesOfVersion, describeErrors } from './shared/alias-text.ts';
import { now } from './state.ts';
import { formatCount, Section, Table } from './widgets.tsx';

/**
 * How many of the newest versions are listed. An older version is listed too if it is selected, has an alias or had
 * calls.
 */
const RECENT_VERSIONS = 5;

interface VersionsProps {
  readonly task: Task;
  readonly aliases: readonly Alias[];
  /** The call statistics, or null for a plain program. */
  readonly stats: FunctionStats | null;
}

export function VersionsTab({
  task,
  failures,
}: {
  readonly task: Task;
  readonly failures: readonly Failure[];
}) {
  const stats = useStats(task);
  const [aliasChanges, setAliasChanges] = useState(0);
  const aliases = useAliases(task, aliasChanges).value?.aliases ?? [];
  const project = useProject(task);
  const hasFailed = failures.some(({ superseded }) => !superseded);
  return (
    <>
      {hasFailed && <FailedDeploys failures={failures} />}
      <Versions task={task} aliases={aliases} stats={stats.value} />
      <Aliases task={task} aliases={aliases} onChange={() => setAliasChanges((count) => count + 1)} />
      {project && <ProjectReleases project={project} />}
      {!hasFailed && <FailedDeploys failures={failures} />}
    </>
  );
}

function Versions({ task, aliases, stats }: VersionsProps) {
  const [showsAll, setShowsAll] = useState(false);
  const all = (versions.value.get(functionKey(task)) ?? [task]).map((each) => ({
    ...each,
    labels: aliasesOfVersion(aliases, each.version),
    calls: stats?.versions?.find(({ task_id: id }) => id === each.task_id),
  }));
  type Row = (typeof all)[number];
  const rows = all.filter(
    ({ task_id: id, labels, calls }, index) =>
      showsAll || index < RECENT_VERSIONS || id === task.task_id || labels.length > 0 || calls !== undefined,
  );
  const more = rows.length < all.length && (
    <button type="button" onClick={() => setShowsAll(true)}>
      Show all {formatCount(all.length)}
    </button>
  );
  const figures = stats && {
    'Calls (15 min)': ({ calls }: Row) => formatCount(calls?.calls ?? 0),
    Errors: ({ calls }: Row) => (calls ? describeErrors(calls) : '–'),
    'No capacity': ({ calls }: Row) => (calls ? formatCount(calls.rejected) : '–'),
    p50: ({ calls }: Row) => latency(calls?.p50_ms ?? null),
    p99: ({ calls }: Row) => latency(calls?.p99_ms ?? null),
  };
  return (
    <Section title="Versions" tools={more}>
      <Table<Row>
        rows={rows}
        keyOf={({ task_id: id }) => id}
        empty=""
        columns={{
          Version: (row) => (
            <>
              <a
                href={addressOf(...pathOfTab(row.task_id, 'settings'))}
                aria-current={row.task_id === task.task_id}
              >
                {row.version}
              </a>
              {row === all[0] && <span class="soft"> latest</span>}
            </>
          ),
          Aliases: ({ labels }) => labels.join(', '),
          ...figures,
          Deployed: ({ created_at: at }) => formatAge(now.value - Date.parse(at)),
        }}
      />
    </Section>
  );
}
