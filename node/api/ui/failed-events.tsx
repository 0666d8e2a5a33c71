/** Failed asynchronous events: those of a function, and the one of a run. */
import { useState } from 'preact/hooks';
import type { FailedEventList, HandledEvents, Task } from '../../../client/index.ts';
import { formatAge, plural } from '../../base/lib/format.ts';
import { bodyOf, type Call, fsched } from './api.ts';
import { headersFor } from './function-names.ts';
import { plainText } from './plain-text.ts';
import { RequestButton } from './request-button.tsx';
import { addressOf, go } from './route.ts';
import { maySubmit, now } from './state.ts';
import { POLL_MS, useApi } from './use-api.ts';
import { formatCount, Loading, Pager, Section, Table, TextBlock } from './widgets.tsx';

const PAGE_SIZE = 10;

/** @throws unless every event was handled */
async function whole(call: Call<HandledEvents>): Promise<HandledEvents> {
  const answer = await bodyOf(call);
  const { refused, remaining, obstacle } = answer;
  if (remaining > 0) throw new Error(`${plural(remaining, 'event')} left: ${obstacle ?? 'press again'}`);
  if (refused[0] !== undefined) throw new Error(refused[0].message);
  return answer;
}

const replay = (id: string): Promise<HandledEvents> =>
  whole(fsched.POST('/failed-events/replay', { body: { run_ids: [id] } }));

export function FailedEvents({ task }: { readonly task: Task }) {
  const [cursors, setCursors] = useState<readonly string[]>([]);
  const [changes, setChanges] = useState(0);
  const onChange = (): void => setChanges((count) => count + 1);
  const headers = headersFor(task);
  const query = { function_name: task.name, limit: PAGE_SIZE, cursor: cursors.at(-1) };
  const { value: page } = useApi(
    (signal) => fsched.GET('/failed-events', { params: { query }, headers, signal }),
    [cursors, changes],
    POLL_MS,
  );
  const troubled = page?.destinations.filter(({ error, dropped }) => error !== null || dropped > 0) ?? [];
  if (page === null || page.total + troubled.length === 0) return null;
  const replayAll = (): Promise<unknown> =>
    whole(fsched.POST('/failed-events/replay', { body: { function_name: task.name }, headers })).finally(() =>
      setCursors([]),
    );
  const tools = maySubmit.value && page.total > 0 && (
    <RequestButton label={`Replay all ${formatCount(page.total)}`} ask={replayAll} />
  );
  return (
    <Section title="Failed events" tools={tools}>
      {troubled.map((state) => (
        <Trouble key={`${state.qualifier} ${state.destination}`} state={state} />
      ))}
      <Table<FailedEventList['failed_events'][number]>
        rows={page.failed_events}
        keyOf={({ run_id }) => run_id}
        empty="No failed events."
        columns={{
          Run: ({ run_id: id }) => <a href={addressOf('runs', id)}>{id.slice(0, 8)}</a>,
          Failed: ({ failed_at: at }) => <time dateTime={at}>{formatAge(now.value - Date.parse(at))}</time>,
          Attempts: ({ attempts }) => attempts,
          Error: ({ error }) => plainText(error.slice(0, 200)),
          ...(maySubmit.value && {
            Action: ({ run_id: id }) => (
              <RequestButton
                label="Replay"
                title={`Replay ${id.slice(0, 8)}`}
                ask={() => replay(id).finally(onChange)}
              />
            ),
          }),
        }}
      />
      <Pager cursors={cursors} next={page.next} onChange={setCursors} />
    </Section>
  );
}

function Trouble({ state }: { readonly state: FailedEventList['destinations'][number] }) {
  const { destination, pending, dropped, error, last_dropped: last } = state;
  const parts = [
    error && `${pending} pending, because ${error}`,
    last && `${dropped} dropped, because ${last.reason}`,
  ];
  return <p class="mend">{plainText(`Deliveries to ${destination}: ${parts.filter(Boolean).join('; ')}`)}</p>;
}

/** A replay leads to the new run. */
export function FailedEvent({ id, onDiscard }: { readonly id: string; readonly onDiscard: () => void }) {
  const { value, error } = useApi(
    (signal) =>
      fsched.GET('/failed-events/{run_id}', { params: { path: { run_id: id } }, parseAs: 'text', signal }),
    [id],
  );
  const discard = () =>
    whole(fsched.POST('/failed-events/discard', { body: { run_ids: [id] } })).then(onDiscard);
  const tools = maySubmit.value && (
    <>
      <RequestButton
        label="Replay"
        ask={() => replay(id).then(({ done }) => go('runs', done[0]?.replay_run_id ?? id))}
      />
      <RequestButton
        label="Discard"
        question="Discard this event? It cannot be replayed afterwards."
        ask={discard}
      />
    </>
  );
  return (
    <Section title="Failed event" tools={tools}>
      {value === null ? <Loading error={error} /> : <TextBlock text={value} />}
    </Section>
  );
}
