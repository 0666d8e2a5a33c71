/** One row for each trigger, whether it is an event source or makes durable runs. */
import type { EventSource, Trigger } from '../../../../client/index.ts';

export interface TriggerRow {
  readonly name: string;
  readonly tenant: string;
  readonly functionName: string;
  /** The name of the queue or topic. */
  readonly source: string;
  readonly state: string;
  readonly error: string | null;
  readonly lastFailure: string | null;
  /** Null if unknown. */
  readonly backlog: number | null;
  readonly rate: number | null;
  readonly active: number | null;
  readonly done: number | null;
  readonly failed: number | null;
  /** Null if the trigger cannot be paused. */
  readonly paused: boolean | null;
}

export const triggerRows = (triggers: readonly Trigger[], sources: readonly EventSource[]): TriggerRow[] => [
  ...triggers.map(({ status, ...trigger }) => ({
    ...common(trigger, status),
    source: trigger.queue,
    backlog: null,
    rate: null,
    paused: null,
    failed: status?.dead_lettered ?? null,
    lastFailure: status?.last_failure ?? null,
  })),
  ...sources.map(({ status, sqs, kafka, rabbitmq, ...source }) => ({
    ...common(source, status),
    source: sqs?.queue_url.replace(/.*\/(?=.)/, '') ?? kafka?.topic ?? rabbitmq?.queue ?? '',
    backlog: status?.backlog ?? null,
    rate: status?.messages_per_second ?? null,
    paused: source.paused ?? false,
    failed: status?.failed ?? null,
    lastFailure: status?.last_failure?.message ?? null,
  })),
];

const common = (
  { name, tenant, function_name: functionName }: Pick<Trigger, 'name' | 'tenant' | 'function_name'>,
  status: Trigger['status'] | EventSource['status'],
) => ({
  name,
  tenant,
  functionName,
  state: status?.state ?? 'unknown',
  error: status?.error ?? null,
  active: status?.in_progress ?? null,
  done: status?.succeeded ?? null,
});
