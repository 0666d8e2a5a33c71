/** Schedules, and the triggers and event sources with their backlog, rate and failures. */
import { useState } from 'preact/hooks';
import { bodyOf, fsched } from './api.ts';
import { headersFor } from './function-names.ts';
import { RequestButton } from './request-button.tsx';
import { ScheduleList } from './schedule-list.tsx';
import { type TriggerRow, triggerRows } from './shared/trigger-rows.ts';
import { mayManage } from './state.ts';
import { POLL_MS, useApi } from './use-api.ts';
import { Section, Table } from './widgets.tsx';

const count = (value: number | null): string => value?.toLocaleString('en') ?? '–';

export function TriggersView() {
  const [changes, setChanges] = useState(0);
  const durable = useApi((signal) => fsched.GET('/triggers', { signal }), [], POLL_MS);
  const sources = useApi((signal) => fsched.GET('/event-sources', { signal }), [changes], POLL_MS);
  const error = sources.error ?? durable.error;
  const toggle = ({ name, tenant, paused }: TriggerRow) => {
    const label = paused ? 'Resume' : 'Pause';
    const request = {
      params: { path: { name } },
      body: { paused: !paused },
      headers: headersFor({ tenant }),
    };
    const ask = () =>
      bodyOf(fsched.POST('/event-sources/{name}/pause', request)).finally(() =>
        setChanges((total) => total + 1),
      );
    return (
      paused !== null && <RequestButton key={label} label={label} title={`${label} ${name}`} ask={ask} />
    );
  };
  return (
    <>
      <h1>Triggers</h1>
      <ScheduleList />
      {error !== null && <p class="refusal">{error}</p>}
      {durable.value !== null && sources.value !== null && (
        <Section title="Queues and topics">
          <Table<TriggerRow>
            rows={triggerRows(durable.value.triggers, sources.value.event_sources)}
            keyOf={({ tenant, name }) => `${tenant}/${name}`}
            empty='No triggers. "fsched trigger add" calls a function from SQS, Kafka or RabbitMQ.'
            columns={{
              Trigger: ({ name }) => <code>{name}</code>,
              Tenant: ({ tenant }) => tenant,
              Function: ({ functionName }) => <code>{functionName}</code>,
              Source: ({ source }) => <code>{source}</code>,
              State: ({ state }) => state,
              Backlog: ({ backlog }) => count(backlog),
              'Per second': ({ rate }) => count(rate),
              Active: ({ active }) => count(active),
              Done: ({ done }) => count(done),
              Failed: ({ failed }) => count(failed),
              'Last error': (row) => <div class="last-error">{row.error ?? row.lastFailure ?? '–'}</div>,
              ...(mayManage.value && { Actions: toggle }),
            }}
          />
        </Section>
      )}
    </>
  );
}
