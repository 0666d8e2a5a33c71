/** Follows the output and errors of a function's direct calls. */
import { useRef, useState } from 'preact/hooks';
import type { FunctionLog, Task } from '../../../client/index.ts';
import { orNull } from '../../base/lib/or-null.ts';
import { bodyOf, fsched } from './api.ts';
import { Download } from './download.tsx';
import { headersFor } from './function-names.ts';
import { pathOfTab } from './function-tabs.ts';
import { plainText } from './plain-text.ts';
import { addressOf } from './route.ts';
import { describeGap } from './shared/gap-text.ts';
import { POLL_MS, useApi } from './use-api.ts';
import { ErrorText, formatClock, Section } from './widgets.tsx';

const KEPT_ENTRIES = 2_000;
const SHOWN_ENTRIES = 200;

type Entry = FunctionLog['entries'][number] & { readonly key: number };

/** Drops the oldest log entries. Errors have their own limit, so that ordinary output does not push them out. */
function trim(entries: readonly Entry[]): readonly Entry[] {
  const errors = new Set(entries.filter(({ stream }) => stream === 'error').slice(-SHOWN_ENTRIES));
  return entries.filter((entry, index) => index >= entries.length - KEPT_ENTRIES || errors.has(entry));
}

function useLog(task: Task, requestId: string | undefined) {
  const log = useRef({
    cursor: '',
    count: 0,
    entries: [] as readonly Entry[],
    gaps: new Map<string, string>(),
  }).current;
  const loadNewer = async (signal: AbortSignal) => {
    const params = {
      path: { name: task.task_id },
      query: { cursor: log.cursor, ...(requestId && { request_id: requestId }) },
    };
    const call = fsched.GET('/functions/{name}/logs', { params, headers: headersFor(task), signal });
    const { cursor, entries, gaps, unreachable } = await bodyOf(call);
    for (const gap of gaps) log.gaps.set(`${gap.node} ${gap.reason}`, describeGap(gap, 'logs'));
    const missing = [
      ...unreachable.map((node) => `node ${node} did not respond, so its logs are missing`),
      ...log.gaps.values(),
    ];
    log.cursor = cursor;
    log.entries = trim([
      ...log.entries,
      ...entries.map((entry) => ({ ...entry, text: plainText(entry.text), key: log.count++ })),
    ]);
    return { data: { entries: log.entries, missing }, response: (await call).response };
  };
  return useApi(loadNewer, [], POLL_MS);
}

interface Selection {
  readonly filter: string;
  readonly errorsOnly: boolean;
}

/** The selection survives a reload and the Back button. The history entry outlasts a sign-out, so it has only a key. */
function useSelection(): readonly [Selection, (selection: Selection) => void] {
  const [selection, setSelection] = useState<Selection>(
    () =>
      orNull(() => JSON.parse(sessionStorage.getItem(history.state) ?? '')) ?? {
        filter: '',
        errorsOnly: false,
      },
  );
  const select = (next: Selection): void => {
    setSelection(next);
    orNull(() => {
      if (history.state === null) history.replaceState(`fsched-logs-${Date.now()}`, '');
      sessionStorage.setItem(history.state, JSON.stringify(next));
    });
  };
  return [selection, select];
}

const lineOf = ({ at, node, request_id, stream, text }: Entry): string =>
  `${at} ${node} ${request_id ?? '-'} ${stream} ${text.trimEnd()}\n`;

interface LogsProps {
  readonly task: Task;
  readonly reference: string;
  /** Limits the log to one call. It must not change while the component is mounted. */
  readonly requestId: string | undefined;
}

export function FunctionLogs({ task, reference, requestId }: LogsProps) {
  const { value, error } = useLog(task, requestId);
  const path = pathOfTab(reference, 'logs');
  const isProcessType = (id: string): boolean => Object.hasOwn(task.settings?.scale ?? {}, id);
  const [{ filter, errorsOnly }, select] = useSelection();
  const wanted = filter.trim().toLowerCase();
  const matches = (value?.entries ?? []).filter(
    ({ stream, text, request_id }) =>
      (!errorsOnly || stream === 'error') &&
      (request_id?.startsWith(wanted) || text.toLowerCase().includes(wanted)),
  );
  const tools = (
    <>
      <input
        type="search"
        aria-label="Filter logs"
        placeholder="Text or request id"
        value={filter}
        onInput={({ currentTarget }) => select({ filter: currentTarget.value, errorsOnly })}
      />
      <label class="check">
        <input
          type="checkbox"
          checked={errorsOnly}
          onChange={() => select({ filter, errorsOnly: !errorsOnly })}
        />
        Errors only
      </label>
      <Download name={`${task.name}.log`} load={() => matches.map(lineOf).join('')} />
    </>
  );
  return (
    <Section title="Logs" tools={tools}>
      <ErrorText error={error} />
      {requestId !== undefined && (
        <p class="one-call">
          Only {isProcessType(requestId) ? 'workers of type' : 'call'} <code>{requestId}</code> ·{' '}
          <a href={addressOf(...path)}>{isProcessType(requestId) ? 'Show all logs' : 'Show all calls'}</a>
        </p>
      )}
      {value?.missing.map((text) => (
        <p key={text} class="soft">
          {text}
        </p>
      ))}
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: a scrollable region must be reachable by keyboard */}
      <ol class="log" tabIndex={0}>
        {matches
          .slice(-SHOWN_ENTRIES)
          .reverse()
          .map(({ key, at, node, version, request_id: id, stream, text }) => (
            <li key={key}>
              <p class="soft">
                <time dateTime={at}>{formatClock(at)}</time> · {stream} · version {version} · {node}{' '}
                {id !== null && (
                  <a
                    href={addressOf(...path, id)}
                    title={`Show only this ${isProcessType(id) ? 'process type' : 'call'}`}
                  >
                    {isProcessType(id) ? id : id.slice(0, 8)}
                  </a>
                )}
              </p>
              <pre class={stream === 'error' ? 'bad' : ''}>{text.trimEnd()}</pre>
            </li>
          ))}
        {value !== null && matches.length === 0 && (
          <li class="soft">
            {value.entries.length === 0 && requestId === undefined
              ? 'No logs from direct calls. Each durable run has its own.'
              : 'No matching entries.'}
          </li>
        )}
        {matches.length > SHOWN_ENTRIES && <li class="soft">Filter or download to see older entries.</li>}
      </ol>
    </Section>
  );
}
