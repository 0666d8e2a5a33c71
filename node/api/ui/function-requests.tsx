/** Follows a function's request log. Each request links to its output. */
import { useRef, useState } from 'preact/hooks';
import type { RequestLog, Task } from '../../../client/index.ts';
import { formatSeconds } from '../../base/lib/format.ts';
import { bodyOf, fsched } from './api.ts';
import { headersFor } from './function-names.ts';
import { pathOfTab } from './function-tabs.ts';
import { addressOf } from './route.ts';
import { addGaps, describeGap, type Gap } from './shared/gap-text.ts';
import { POLL_MS, useApi } from './use-api.ts';
import { ErrorText, formatClock, Loading, Section, Table } from './widgets.tsx';

const SHOWN_REQUESTS = 200;
const STATUSES = { '': 'Any status', failed: 'Failed', '4xx': '4xx', '3xx': '3xx', '2xx': '2xx' };
const DURATIONS_MS = [0, 100, 300, 1_000, 3_000, 10_000];

interface Filter {
  readonly status: string;
  readonly minDurationMs: number;
}

interface RequestsProps {
  readonly task: Task;
  readonly reference: string;
}

/** The filter must not change while the component is mounted, because the cursor belongs to it. */
function RequestTable({ task, reference, status, minDurationMs }: RequestsProps & Filter) {
  const log = useRef({
    cursor: '',
    entries: [] as RequestLog['entries'],
    gaps: new Map<string, Gap>(),
  }).current;
  const loadNewer = async (signal: AbortSignal) => {
    const query = { cursor: log.cursor, min_duration_ms: minDurationMs, ...(status && { status }) };
    const params = { path: { name: task.task_id }, query };
    const call = fsched.GET('/functions/{name}/requests', { params, headers: headersFor(task), signal });
    const { cursor, entries, gaps, unreachable } = await bodyOf(call);
    addGaps(log.gaps, gaps);
    log.cursor = cursor;
    log.entries = [...log.entries, ...entries].slice(-SHOWN_REQUESTS);
    const missing = [
      ...unreachable.map((node) => `node ${node} did not respond, so its requests are missing`),
      ...Array.from(log.gaps.values(), (gap) => describeGap(gap, 'requests')),
    ];
    return { data: { rows: log.entries.toReversed(), missing }, response: (await call).response };
  };
  const { value, error } = useApi(loadNewer, [], POLL_MS);
  if (value === null) return <Loading error={error} />;
  return (
    <>
      <ErrorText error={error} />
      {value.missing.map((text) => (
        <p key={text} class="soft">
          {text}
        </p>
      ))}
      <Table
        rows={value.rows}
        keyOf={({ request_id }) => request_id}
        columns={{
          Time: ({ at }) => <time dateTime={at}>{formatClock(at)}</time>,
          Status: ({ status: sent, failed }) => (failed ? <span class="bad">{sent} failed</span> : sent),
          Duration: ({ duration_ms }) => formatSeconds(duration_ms / 1000),
          Request: ({ method, path }) => (
            <code class="request-line">
              {method} {path}
            </code>
          ),
          Version: ({ version }) => version,
          Node: ({ node }) => node,
          Output: ({ request_id: id }) => (
            <a href={addressOf(...pathOfTab(reference, 'logs'), id)}>{id.slice(0, 8)}</a>
          ),
        }}
        optional={['Version', 'Node']}
        empty="No matching requests."
      />
      {value.rows.length === SHOWN_REQUESTS && (
        <p class="soft">
          For older requests, run <code>fsched logs {task.name} --requests</code>.
        </p>
      )}
    </>
  );
}

export function FunctionRequests(props: RequestsProps) {
  const [filter, setFilter] = useState<Filter>({ status: '', minDurationMs: 0 });
  const tools = (
    <>
      <select
        aria-label="Status"
        value={filter.status}
        onChange={({ currentTarget }) => setFilter({ ...filter, status: currentTarget.value })}
      >
        {Object.entries(STATUSES).map(([status, title]) => (
          <option key={status} value={status}>
            {title}
          </option>
        ))}
      </select>
      <select
        aria-label="Duration"
        value={filter.minDurationMs}
        onChange={({ currentTarget }) => setFilter({ ...filter, minDurationMs: Number(currentTarget.value) })}
      >
        {DURATIONS_MS.map((ms) => (
          <option key={ms} value={ms}>
            {ms === 0 ? 'Any duration' : `At least ${formatSeconds(ms / 1000)}`}
          </option>
        ))}
      </select>
    </>
  );
  return (
    <Section title="Requests" tools={tools}>
      <RequestTable key={JSON.stringify(filter)} {...props} {...filter} />
    </Section>
  );
}
