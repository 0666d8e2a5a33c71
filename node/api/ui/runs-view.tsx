/** Searches and lists runs. */

import { signal } from '@preact/signals';
import { useState } from 'preact/hooks';
import type { Task } from '../../../client/index.ts';
import { plural } from '../../base/lib/format.ts';
import { functionKey } from '../../base/lib/function-reference.ts';
import { fsched } from './api.ts';
import { headersFor, newestVersions, versions } from './function-names.ts';
import { STATE_WORDS, type State } from './marks.tsx';
import { QueueNotice } from './queue-notice.tsx';
import { go } from './route.ts';
import { RunTable } from './run-table.tsx';
import { Timeline } from './timeline.tsx';
import { POLL_MS, useApi } from './use-api.ts';
import { ErrorText, formatCount, Loading, Pager } from './widgets.tsx';

/** A search may have to read the run archive, so it is polled less often than the plain list. */
const SEARCH_POLL_MS = 15_000;
const NO_FILTER = { search: '', state: '', function: '' };
/** The filter is stored outside the component, so that it is still set when the user returns from a run's page. */
const filter = signal(NO_FILTER);

export function showRunsOf(task: Task): void {
  filter.value = { ...NO_FILTER, function: functionKey(task) };
  go('runs');
}

const update =
  (field: keyof typeof NO_FILTER) =>
  ({ currentTarget }: { readonly currentTarget: { readonly value: string } }): void => {
    filter.value = { ...filter.value, [field]: currentTarget.value.trim() };
  };

export function RunsView() {
  return (
    <>
      <div class="title-row">
        <h1>Runs</h1>
        <form class="filters" onSubmit={(event) => event.preventDefault()}>
          <input
            type="search"
            aria-label="Search runs"
            placeholder="Run id, function, node or error"
            size={28}
            maxLength={200}
            defaultValue={filter.value.search}
            onChange={update('search')}
            onSearch={update('search')}
          />
          <button type="submit">Search</button>
          <label>
            State{' '}
            <select value={filter.value.state} onChange={update('state')}>
              <option value="">all</option>
              {Object.entries(STATE_WORDS).map(([state, word]) => (
                <option key={state} value={state}>
                  {word}
                </option>
              ))}
            </select>
          </label>
          <label>
            Function{' '}
            <select value={filter.value.function} onChange={update('function')}>
              <option value="">all</option>
              {newestVersions.value.map((task) => (
                <option key={functionKey(task)} value={functionKey(task)}>
                  {task.tenant === 'default' ? task.name : `${task.name} (${task.tenant})`}
                </option>
              ))}
            </select>
          </label>
        </form>
      </div>
      <QueueNotice />
      <Matches key={JSON.stringify(filter.value)} />
    </>
  );
}

function Matches() {
  const [cursors, setCursors] = useState<readonly string[]>([]);
  const { search, state } = filter.value;
  const task = versions.value.get(filter.value.function)?.[0];
  const query = {
    search: search || undefined,
    state: (state || undefined) as State | undefined,
    function_name: task?.name,
    cursor: cursors.at(-1),
  };
  const { value: page, error } = useApi(
    (signal) => fsched.GET('/runs', { params: { query }, headers: task ? headersFor(task) : {}, signal }),
    Object.values(query),
    search === '' ? POLL_MS : SEARCH_POLL_MS,
  );
  if (page === null) return <Loading error={error} />;
  const { runs, total, next, unsearched = 0 } = page;
  return (
    <>
      <ErrorText error={error} />
      {unsearched > 0 && (
        <p class="mend">
          {formatCount(unsearched)} older runs were not searched. Select a function or a state to search
          further back.
        </p>
      )}
      {search === '' && <Timeline runs={runs} title="Timeline of the listed runs" />}
      <RunTable runs={runs} empty="No matching runs." />
      {total > runs.length && (
        <p class="soft note">
          {runs.length} of {plural(total, 'run')}
        </p>
      )}
      <Pager cursors={cursors} next={next} onChange={setCursors} />
    </>
  );
}
