/** The list of functions, beside the selected function or the deploy form. */

import { Fragment } from 'preact';
import { useState } from 'preact/hooks';
import { functionKey } from '../../base/lib/function-reference.ts';
import { fsched } from './api.ts';
import { DeployForm } from './deploy-form.tsx';
import { FailedDeploys } from './failed-deploys.tsx';
import { UploadForm } from './forms.tsx';
import { groupRows } from './function-groups.ts';
import { addressOfRow, StatusWord, useFunctionRows } from './function-health.tsx';
import { findTask, newestVersions, versions } from './function-names.ts';
import { type FunctionRow, filterRows, keyOfFailure } from './function-status.ts';
import { FunctionView } from './function-view.tsx';
import { go } from './route.ts';
import { maySubmit, tasks } from './state.ts';
import { useApi } from './use-api.ts';

interface FunctionsViewProps {
  /** With `failed`, `id` is the key of a function that may have no version. */
  readonly view: 'functions' | 'deploy' | 'failed';
  readonly id: string | null;
}

export function FunctionsView({ view, id }: FunctionsViewProps) {
  const { rows, report, failures } = useFunctionRows();
  const named =
    id === null ? newestVersions.value[0] : view === 'failed' ? versions.value.get(id)?.[0] : findTask(id);
  const selected = view === 'deploy' ? undefined : named;
  const key = selected ? functionKey(selected) : view === 'failed' ? id : null;
  const shownId = selected?.task_id ?? (view === 'functions' ? id : null);
  const own = failures.filter((each) => keyOfFailure(each) === key);
  return (
    <div class={id === null && view === 'functions' ? 'with-list' : 'with-list chosen'}>
      <FunctionList rows={rows} selected={key} />
      {view === 'deploy' && maySubmit.value && (
        <div>
          <DeployForm />
          <details>
            <summary>Upload a script without a build, as in the original API</summary>
            <UploadForm />
          </details>
        </div>
      )}
      {shownId !== null && (
        <FunctionView
          key={shownId}
          id={shownId}
          reference={(view === 'functions' && id) || shownId}
          failures={own}
          health={{ row: rows.find((row) => row.key === key), error: report.error }}
        />
      )}
      {shownId === null && key !== null && (
        <div class="function-page">
          <h2 class="big">{own[0]?.function_name ?? key}</h2>
          <p class="soft">This function has no version.</p>
          <FailedDeploys failures={own} />
        </div>
      )}
    </div>
  );
}

function FunctionList({
  rows,
  selected,
}: {
  readonly rows: readonly FunctionRow[];
  readonly selected: string | null;
}) {
  const [filter, setFilter] = useState('');
  const shown = filterRows(rows, filter);
  const projects = useApi((signal) => fsched.GET('/projects', { signal }), [tasks.value]).value?.projects;
  const stages = useApi((signal) => fsched.GET('/stages', { signal }), [tasks.value]).value?.stages;
  return (
    <div class="list">
      <div class="title-row">
        <h1>Functions</h1>
        {maySubmit.value && (
          <button type="button" onClick={() => go('deploy')}>
            Deploy…
          </button>
        )}
      </div>
      <input
        type="search"
        aria-label="Filter functions"
        placeholder="Name, tenant or status"
        value={filter}
        onInput={({ currentTarget }) => setFilter(currentTarget.value)}
      />
      {groupRows(shown, projects ?? [], stages ?? []).map(([title, members]) => (
        <Fragment key={title}>
          {title !== '' && <h3 class="soft">{title}</h3>}
          <ul data-list aria-label={title || 'Functions'}>
            {members.map((row) => (
              <li key={row.key}>
                <a data-row href={addressOfRow(row)} aria-current={row.key === selected ? 'true' : undefined}>
                  {row.name}
                  <span class="soft">{row.tenant === 'default' ? '' : row.tenant}</span>
                </a>
                <p class="status soft">
                  <StatusWord of={row.status} />
                </p>
              </li>
            ))}
          </ul>
        </Fragment>
      ))}
      {shown.length === 0 && (
        <p class="soft">{rows.length === 0 ? 'No functions are deployed.' : 'No function matches.'}</p>
      )}
    </div>
  );
}
