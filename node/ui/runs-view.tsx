/** All runs: as a picture, and one by one. */
import { signal } from '@preact/signals';
import type { Paths, Run } from '../../client/index.ts';
import { formatAge, formatSeconds, plural } from '../lib/format.ts';
import { fsched } from './api.ts';
import { STATE_WORDS, type State, StateWord } from './marks.tsx';
import { addressOf } from './route.ts';
import { nodeName, now, pointedRun, runs, tasks } from './state.ts';
import { Timeline } from './timeline.tsx';
import { useTold } from './use-told.ts';
import { unpoint } from './ways-bar.tsx';

/** They outlive a look at one run. */
const wantedState = signal<State | undefined>(undefined);
const wantedTask = signal<string | undefined>(undefined);
const limit = signal(100);
const MOST = 1000;

export function RunsView() {
  const query: Paths['/runs']['get']['parameters']['query'] & object = {
    state: wantedState.value,
    task_id: wantedTask.value,
    limit: limit.value,
  };
  const { value, trouble } = useTold(
    (signal) => fsched.GET('/runs', { params: { query }, signal }),
    [...Object.values(query), runs.value],
  );
  const shown = value?.runs ?? [];
  return (
    <>
      <div class="title-row">
        <h1>Runs</h1>
        <form class="filters" onSubmit={(event) => event.preventDefault()}>
          <label>
            State{' '}
            <select
              value={wantedState.value ?? ''}
              onChange={({ currentTarget }) => {
                wantedState.value = (currentTarget.value || undefined) as State | undefined;
              }}
            >
              <option value="">any</option>
              {Object.entries(STATE_WORDS).map(([state, word]) => (
                <option key={state} value={state}>
                  {word}
                </option>
              ))}
            </select>
          </label>
          <label>
            Function{' '}
            <select
              value={wantedTask.value ?? ''}
              onChange={({ currentTarget }) => {
                wantedTask.value = currentTarget.value || undefined;
              }}
            >
              <option value="">any</option>
              {tasks.value.map(({ task_id: id, name, version }) => (
                <option key={id} value={id}>
                  {version > 1 ? `${name}@${version}` : name}
                </option>
              ))}
            </select>
          </label>
        </form>
      </div>
      {trouble !== null && <p class="refusal">{trouble}</p>}
      <Timeline runs={shown} title="Over time" />
      <RunTable runs={shown} />
      {value !== null && shown.length === 0 && <p class="soft">no such runs</p>}
      {value !== null && value.next !== null && (
        <p class="soft">
          {shown.length} of {plural(value.total, 'run')}{' '}
          {limit.value < MOST && (
            <button
              type="button"
              onClick={() => {
                limit.value = MOST;
              }}
            >
              Show more
            </button>
          )}
        </p>
      )}
    </>
  );
}

const COLUMNS = ['Function', 'Size', 'State', 'Node', 'Ways', 'Waited', 'Took', 'Created'] as const;

export function RunTable({ runs: shown }: { readonly runs: readonly Run[] }) {
  if (shown.length === 0) return null;
  return (
    <div class="scroll">
      <table data-list>
        <thead>
          <tr>
            {COLUMNS.map((title) => (
              <th key={title} scope="col" class={title.toLowerCase()}>
                {title}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {shown.map((run) => (
            <Row key={run.run_id} run={run} />
          ))}
        </tbody>
      </table>
    </div>
  );
}

function Row({ run }: { readonly run: Run }) {
  const { run_id: id, state, created_at, assigned_at, started_at, finished_at } = run;
  const created = Date.parse(created_at);
  const point = () => {
    pointedRun.value = id;
  };
  return (
    <tr
      class={pointedRun.value === id ? 'pointed' : ''}
      onPointerEnter={point}
      onPointerLeave={unpoint}
      onFocusIn={point}
      onFocusOut={unpoint}
    >
      <td class="function">
        <a data-row href={addressOf('runs', id)}>
          {run.function_name ?? (run.purpose === 'build' ? 'dependencies' : 'deleted function')}
        </a>
        {run.purpose === 'benchmark' && <span class="tag">measurement</span>}
        {run.purpose === 'build' && <span class="tag">build</span>}
      </td>
      <td class="size">{run.input_size.toLocaleString('en')}</td>
      <td class="state">
        <StateWord state={state} />
      </td>
      <td class="node">{run.node === null ? '' : nodeName(run.node)}</td>
      <td class="ways">{run.ways}</td>
      <td class="waited">{between(created, assigned_at ?? finished_at)}</td>
      <td class="took">{started_at === null ? '' : between(Date.parse(started_at), finished_at)}</td>
      <td class="created">
        <time dateTime={created_at}>{formatAge(now.value - created)}</time>
      </td>
    </tr>
  );
}

const between = (fromMs: number, to: string | null): string =>
  formatSeconds(Math.max(0, (to === null ? now.value : Date.parse(to)) - fromMs) / 1000);
