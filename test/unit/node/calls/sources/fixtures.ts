import assert from 'node:assert/strict';
import type { Batch, CallOutcome, Message, Source } from '../../../../../node/calls/sources/types.ts';
import type {
  ConsumerReport,
  EventSource,
  SourceSettings,
} from '../../../../../protocols/schema/event-source.ts';
import { type SourceFields, toSourceSettings } from '../../../../../protocols/schema/event-source-fields.ts';
import { settled } from '../../../../support/fake-clock.ts';

export const SQS = { queue_url: 'https://sqs.eu-west-1.amazonaws.com/111122223333/jobs' };
export const KAFKA = { brokers: ['broker:9092'], topic: 'jobs' };
export const TARGET = { name: 'jobs', tenant: 'default', functionName: 'work' };

export function settingsOf(fields: SourceFields = { sqs: SQS }, target = {}): SourceSettings {
  const settings = toSourceSettings({ ...TARGET, ...target }, fields);
  return settings.ok ? settings.value : assert.fail(settings.error);
}

export const aSource = (changes: Partial<EventSource> = {}): EventSource => ({
  id: 'jobs',
  settings: settingsOf(),
  paused: false,
  secrets: [],
  revision: 1,
  project: null,
  createdAtMs: 1,
  updatedAtMs: 1,
  createdBy: 'root',
  ...changes,
});

export const aReport = (changes: Partial<ConsumerReport> = {}): ConsumerReport => ({
  id: 'jobs',
  consumer: 'c1',
  state: 'consuming',
  error: null,
  backlog: null,
  concurrency: 0,
  hasCapacity: true,
  inProgress: 0,
  messagesPerSecond: 0,
  lastFailure: null,
  blocked: [],
  counts: { succeeded: 0, failed: 0, filtered: 0, deadLettered: 0 },
  ...changes,
});

export const aMessage = (id: string, changes: Partial<Message> = {}): Message => ({
  id,
  orderKey: null,
  json: JSON.stringify(id),
  fields: () => ({ body: id }),
  ...changes,
});

export const returns = (value: unknown, isDelayed = false): CallOutcome => ({
  type: 'value',
  value: Buffer.from(JSON.stringify(value)),
  isDelayed,
});

/** Asks for a batch. The result is filled in when the source responds. */
export async function asking(source: Source, signal = new AbortController().signal) {
  const result: { batch?: Batch | null; ids?: string; error?: string } = {};
  source.next(signal).then(
    (batch) => Object.assign(result, { batch, ids: batch?.messages.map(({ id }) => id).join() }),
    ({ message }) => Object.assign(result, { error: message }),
  );
  await settled();
  return result;
}
