/** The page of one function: its heading, and the open tab. */

import type { ComponentChildren } from 'preact';
import type { TaskDetail } from '../../../client/index.ts';
import { formatAge, formatBytes, formatSeconds } from '../../base/lib/format.ts';
import { functionKey } from '../../base/lib/function-reference.ts';
import { hasOnlyWorkers } from '../health/workers.ts';
import { fsched } from './api.ts';
import { CacheTab } from './curve-part.tsx';
import { DeleteFunction } from './function-delete.tsx';
import type { FunctionHealth } from './function-health.tsx';
import { InstancesTab } from './function-instances.tsx';
import { FunctionLogs } from './function-logs.tsx';
import { taskLabel, versionedName, versions } from './function-names.ts';
import { OverviewTab } from './function-overview.tsx';
import { FunctionRequests } from './function-requests.tsx';
import { RunsTab } from './function-runs.tsx';
import { Routes, Settings } from './function-settings.tsx';
import type { Failure } from './function-status.ts';
import { chooseTab, pathOfTab, type Tab, tabsOf, titleOf } from './function-tabs.ts';
import { VersionsTab } from './function-versions.tsx';
import { InvokeForm } from './invoke-form.tsx';
import { useProject } from './project-releases.tsx';
import { RequestForm } from './request-form.tsx';
import { addressOf, go, route } from './route.ts';
import { mayManage, maySubmit, now, tasks } from './state.ts';
import { useApi } from './use-api.ts';
import { Loading } from './widgets.tsx';

interface FunctionViewProps {
  /** A task id. */
  readonly id: string;
  /** The function as the addresses of its tabs name it. A bare name continues to follow the newest version. */
  readonly reference: string;
  readonly failures: readonly Failure[];
  readonly health: FunctionHealth;
}

export function FunctionView({ id, reference, failures, health }: FunctionViewProps) {
  const {
    value: task,
    error,
    code,
  } = useApi(
    (signal) => fsched.GET('/tasks/{task_id}', { params: { path: { task_id: id } }, signal }),
    [id, tasks.value],
  );
  if (code === 'NOT_FOUND')
    return <p class="soft">There is no function “{reference}”. It may have been deleted.</p>;
  if (task === null) return <Loading error={error} />;
  const [, , wanted, requestId] = route.value;
  const tabs = tabsOf(task.deployment?.handler != null, maySubmit.value && !hasOnlyWorkers(task));
  const open = chooseTab(tabs, wanted);
  const Form = task.deployment?.handler?.runtime === 'http' ? RequestForm : InvokeForm;
  // Only the open tab is mounted, so the others do not poll.
  const contents: Readonly<Record<Tab, ComponentChildren>> = {
    overview: <OverviewTab task={task} reference={reference} failures={failures} health={health} />,
    logs: <FunctionLogs key={requestId} task={task} reference={reference} requestId={requestId} />,
    requests: <FunctionRequests task={task} reference={reference} />,
    invoke: <Form task={task} reference={reference} />,
    instances: <InstancesTab task={task} />,
    runs: <RunsTab task={task} />,
    versions: <VersionsTab task={task} failures={failures} />,
    settings: (
      <>
        <Settings task={task} />
        <Routes task={task} />
        {mayManage.value && <DeleteFunction task={task} />}
      </>
    ),
    cache: <CacheTab task={task} />,
  };
  return (
    <div class="function-page">
      <Heading task={task} tab={open} />
      <nav class="tabs" aria-label="Function">
        {tabs.map((tab) => (
          <a
            key={tab}
            href={addressOf(...pathOfTab(reference, tab))}
            aria-current={tab === open ? 'page' : undefined}
          >
            {titleOf(tab)}
          </a>
        ))}
      </nav>
      {contents[open]}
    </div>
  );
}

function Heading({ task, tab }: { readonly task: TaskDetail; readonly tab: Tab }) {
  const all = versions.value.get(functionKey(task)) ?? [task];
  const handler = task.deployment?.handler;
  const limit = task.settings?.time_limit_seconds;
  const project = useProject(task);
  const handlerText = hasOnlyWorkers(task)
    ? 'only workers'
    : handler && `${handler.name} in ${task.settings?.fetch ?? handler.file}`;
  const facts = [
    project && `project ${project.name}`,
    ...(task.deployment?.image
      ? [`image ${task.settings?.image}`, task.deployment.image.digest.slice(0, 19)]
      : [
          handler
            ? (task.settings?.serve ??
              (task.settings?.static && !task.settings.fetch ? 'static site' : handlerText))
            : [task.command ?? [], task.entry ?? task.file_name].flat().join(' '),
          formatBytes(task.size),
        ]),
    limit && `time limit ${formatSeconds(limit)}`,
    task.settings?.max_slowdown && `slowdown target ${task.settings.max_slowdown}`,
    task.memory_bytes && `${formatBytes(task.memory_bytes)} of memory`,
    task.max_running && `concurrency limit ${task.max_running}`,
    `deployed ${formatAge(now.value - Date.parse(task.created_at))}`,
  ];
  return (
    <header class="title-row">
      <div>
        <h2 class="big">{taskLabel(task.task_id, versionedName(task))}</h2>
        <p class="soft">{facts.filter(Boolean).join(' · ')}</p>
      </div>
      <label>
        Version{' '}
        <select
          value={task.task_id}
          onChange={({ currentTarget }) => go(...pathOfTab(currentTarget.value, tab))}
        >
          {all.map(({ task_id: id, version }, index) => (
            <option key={id} value={id}>
              {index === 0 ? `${version} (latest)` : version}
            </option>
          ))}
        </select>
      </label>
    </header>
  );
}
