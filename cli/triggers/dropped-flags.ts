/** Finds the settings that a repeated `fsched trigger add` would reset without being asked to. Pure. */
import { isDeepStrictEqual } from 'node:util';
import { kindOf } from '../../protocols/schema/event-source.ts';
import {
  type SourceFields,
  type SourceTarget,
  toSourceFields,
  toSourceSettings,
} from '../../protocols/schema/event-source-fields.ts';

const SETTINGS: Readonly<Record<string, (fields: SourceFields) => unknown>> = {
  '--region': ({ sqs }) => sqs?.region,
  '--unwrap': ({ sqs }) => sqs?.unwrap,
  '--group': ({ kafka }) => kafka?.group,
  '--start': ({ kafka }) => kafka?.start_at ?? kafka?.start,
  '--bisect': ({ kafka }) => kafka?.bisect,
  '--tls': ({ kafka }) => kafka?.tls || undefined,
  '--sasl': ({ kafka }) => kafka?.sasl,
  '--max-retries': ({ kafka }) => kafka?.max_retries,
  '--dead-letter': ({ kafka }) => kafka?.dead_letter_topic,
  '--batch-size': (fields) => fields.batch_size,
  '--batch-window': (fields) => fields.batch_window_seconds,
  '--report-batch-item-failures': (fields) => fields.report_batch_item_failures,
  '--filter': (fields) => fields.filters,
  '--max-concurrency': (fields) => fields.max_concurrency,
};

export function droppedFlags(target: SourceTarget, stored: SourceFields, given: SourceFields): string[] {
  const settings = toSourceSettings(target, given);
  // The master explains why the request is invalid, or why it cannot replace this trigger.
  if (!settings.ok || kindOf(given) !== kindOf(stored)) return [];
  const next = toSourceFields(settings.value);
  return Object.entries(SETTINGS)
    .filter(([, read]) => read(given) === undefined && !isDeepStrictEqual(read(stored), read(next)))
    .map(([flag]) => flag);
}
