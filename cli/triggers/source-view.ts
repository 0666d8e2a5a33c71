/** Formats an event source for `fsched trigger show`. */
import type { EventSource } from '../../client/index.ts';
import { describeBroker } from '../../protocols/schema/event-source-fields.ts';
import { formatPairs, type Pair } from '../table.ts';

export function describeSource({ status, sqs, kafka, ...source }: EventSource): readonly string[] {
  const values = {
    trigger: source.name,
    function: source.function_name,
    source: describeBroker({ sqs, kafka, rabbitmq: source.rabbitmq }),
    unwraps: sqs?.unwrap,
    group: kafka && `${kafka.group}, from ${kafka.start_at ?? kafka.start}`,
    security: [kafka?.tls && 'TLS', kafka?.sasl].filter(Boolean).join(', '),
    'dead letters':
      kafka?.dead_letter_topic && `${kafka.dead_letter_topic}, after ${kafka.max_retries} retries`,
    credentials:
      source.credentials === 'own' ? 'its own' : (sqs || kafka?.sasl) && "the function's variables",
    batches: `up to ${source.batch_size} messages or ${source.batch_window_seconds} s${source.report_batch_item_failures ? ', with item failures' : ''}`,
    filters: source.filters?.map((filter) => JSON.stringify(filter)).join(' or '),
    'max concurrency': source.max_concurrency,
    project: source.project,
    state: status?.state ?? 'unknown',
    error: status?.error,
    nodes: status?.nodes.join(', '),
    backlog: status?.backlog?.toString(),
    rate: status && `${status.messages_per_second} messages/s, ${status.in_progress} in progress`,
    messages:
      status &&
      `${status.succeeded} succeeded, ${status.failed} failed, ${status.filtered} filtered out, ${status.dead_lettered} dead-lettered`,
    'last failure': status?.last_failure && `${status.last_failure.at}: ${status.last_failure.message}`,
    created: `${source.created_at} by ${source.created_by}`,
  };
  return formatPairs([
    ...Object.entries(values).flatMap(([label, value]): Pair[] => (value ? [[label, String(value)]] : [])),
    ...(status?.blocked_partitions ?? []).map(
      ({ partition, offset, attempts }): Pair => [
        'blocked',
        `partition ${partition} at offset ${offset}, after ${attempts} attempts`,
      ],
    ),
  ]);
}
