/** The list of arrays with their progress. */
import { useState } from 'preact/hooks';
import type { ArrayStatus } from '../../../client/index.ts';
import { formatAge } from '../../base/lib/format.ts';
import { fsched } from './api.ts';
import { taskLabel } from './function-names.ts';
import { QueueNotice } from './queue-notice.tsx';
import { addressOf } from './route.ts';
import { now } from './state.ts';
import { POLL_MS, useApi } from './use-api.ts';
import { ErrorText, formatCount, Loading, Pager, Table } from './widgets.tsx';

export const failedItems = ({ counts }: ArrayStatus): number =>
  counts.failed + counts.timed_out + counts.lost;

export function Progress({ array }: { readonly array: ArrayStatus }) {
  const {
    size,
    counts: { succeeded, cancelled },
  } = array;
  const failed = failedItems(array);
  const finished = succeeded + failed + cancelled;
  return (
    <span class="meter">
      <span
        class="track progress"
        role="progressbar"
        aria-label="Finished items"
        aria-valuenow={finished}
        aria-valuemax={size}
      >
        {Object.entries({ succeeded, failed, cancelled }).map(([state, count]) => (
          <span key={state} class={state} style={{ inlineSize: `${(100 * count) / size}%` }} />
        ))}
      </span>
      {formatCount(finished)} of {formatCount(size)}
    </span>
  );
}

export function ArraysView() {
  const [cursors, setCursors] = useState<readonly string[]>([]);
  const query = { cursor: cursors.at(-1) };
  const { value: page, error } = useApi(
    (signal) => fsched.GET('/arrays', { params: { query }, signal }),
    [query.cursor],
    POLL_MS,
  );
  if (page === null) return <Loading error={error} />;
  return (
    <>
      <h1>Arrays</h1>
      <ErrorText error={error} />
      <QueueNotice />
      <Table
        rows={page.arrays}
        keyOf={({ array_id }) => array_id}
        empty="No arrays. An array runs one function on many inputs; see “fsched array --help”."
        columns={{
          Function: (array) => (
            <a data-row href={addressOf('arrays', array.array_id)}>
              {taskLabel(array.task_id, array.function_name)}
            </a>
          ),
          Progress: (array) => <Progress array={array} />,
          State: ({ state }) => state,
          Running: ({ counts }) => formatCount(counts.running),
          Failed: (array) => formatCount(failedItems(array)),
          Tenant: ({ tenant }) => tenant,
          Created: ({ created_at }) => formatAge(now.value - Date.parse(created_at)),
        }}
      />
      <Pager cursors={cursors} next={page.next} onChange={setCursors} />
    </>
  );
}
