/** An event source as users write it, in REST requests and project files, with its defaults and rules. Pure. */
import Type from 'typebox';
import { compileFilter } from './event-filter.ts';
import {
  type BrokerKind,
  KafkaTopic,
  kindOf,
  MAX_FILTERS,
  RabbitQueue,
  SourceSettings,
  SqsQueue,
} from './event-source.ts';
import { amount, type Value } from './fields.ts';
import { fail, type Outcome, succeed } from './outcome.ts';

const { Optional } = Type;
const stored = SourceSettings.properties;
const sqs = SqsQueue.properties;
const kafka = KafkaTopic.properties;

export const SourceFields = Type.Object({
  sqs: Optional(
    Type.Object({
      queue_url: sqs.queueUrl,
      region: Optional({ ...sqs.region, description: 'Default: the region in the URL, or us-east-1.' }),
      unwrap: Optional(sqs.unwrap),
    }),
  ),
  kafka: Optional(
    Type.Object({
      brokers: kafka.brokers,
      topic: kafka.topic,
      group: Optional(kafka.group),
      start: Optional(kafka.start),
      start_at: Optional(
        Type.String({
          format: 'date-time',
          description: 'A partition without a committed offset starts at its first record from this time on.',
        }),
      ),
      bisect: kafka.bisect,
      tls: Optional(kafka.tls),
      sasl: Optional(kafka.sasl),
      max_retries: Optional(kafka.maxRetries),
      dead_letter_topic: Optional(kafka.deadLetterTopic),
    }),
  ),
  rabbitmq: Optional(RabbitQueue),
  batch_size: Optional(stored.batchSize),
  batch_window_seconds: Optional(amount({ maximum: 300, description: 'How long a batch may wait to fill.' })),
  report_batch_item_failures: Optional(stored.reportBatchItemFailures),
  filters: Optional(
    Type.Array(Type.Record(Type.String(), Type.Unknown()), {
      maxItems: MAX_FILTERS,
      description: 'Event patterns. A message that matches none of them is dropped.',
    }),
  ),
  max_concurrency: Optional(stored.maxConcurrency),
  paused: Optional(Type.Boolean()),
});
export type SourceFields = Value<typeof SourceFields>;

export type SourceTarget = Pick<SourceSettings, 'name' | 'tenant' | 'functionName'>;

/** The fields that a filter can test. The first one is the message's content. */
export const FILTER_FIELDS: Readonly<Record<BrokerKind, readonly string[]>> = {
  sqs: 'body messageId attributes messageAttributes md5OfBody eventSource eventSourceARN awsRegion'.split(
    ' ',
  ),
  kafka: 'value key topic partition offset timestamp timestampType'.split(' '),
  rabbitmq: ['data', 'basicProperties', 'redelivered'],
};

/** Lambda's defaults. */
const BATCH = { sqs: [10, 0], kafka: [100, 0.5], rabbitmq: [100, 0.5] } as const;
export const SQS_BATCH = 10;
/**
 * A stop waits for the polls in progress. SQS would still give messages to a cancelled poll, and count them as
 * received.
 */
export const SQS_POLL_SECONDS = 5;

export const isFifo = ({ queueUrl }: Pick<SqsQueue, 'queueUrl'>): boolean => /\.fifo\/?$/.test(queueUrl);

/** Applies the defaults. The error says which rule the fields break. */
export function toSourceSettings(
  target: SourceTarget,
  fields: SourceFields,
): Outcome<SourceSettings, string> {
  const { sqs, kafka, rabbitmq } = fields;
  if ([sqs, kafka, rabbitmq].filter(Boolean).length !== 1)
    return fail('give exactly one of "sqs", "kafka" and "rabbitmq"');
  const kind = kindOf(fields);
  const [size, seconds] = BATCH[kind];
  for (const pattern of fields.filters ?? []) {
    const compiled = compileFilter(pattern, FILTER_FIELDS[kind]);
    if (!compiled.ok) return fail(`a filter is invalid: ${compiled.error}`);
  }
  const settings: SourceSettings = {
    name: target.name,
    tenant: target.tenant,
    functionName: target.functionName,
    ...(sqs && { sqs: toQueue(sqs) }),
    ...(kafka && { kafka: toTopic(kafka, target) }),
    ...(rabbitmq && { rabbitmq: { url: rabbitmq.url, queue: rabbitmq.queue } }),
    batchSize: fields.batch_size ?? size,
    batchWindowMs: Math.round(1000 * (fields.batch_window_seconds ?? seconds)),
    reportBatchItemFailures: fields.report_batch_item_failures ?? false,
    filters: (fields.filters ?? []).map((pattern) => JSON.stringify(pattern)),
    maxConcurrency: fields.max_concurrency ?? (rabbitmq ? 1 : null),
  };
  const problem = problemOf(settings);
  return problem === null ? succeed(settings) : fail(problem);
}

const toQueue = ({ queue_url: queueUrl, region, unwrap = null }: SourceFields['sqs'] & object): SqsQueue => ({
  queueUrl,
  region:
    region ?? /^https:\/\/[^/]*?\b([a-z]{2,4}(?:-[a-z]+)+-\d+)\.[^/]*\//.exec(queueUrl)?.[1] ?? 'us-east-1',
  unwrap,
});

const toTopic = (given: SourceFields['kafka'] & object, { tenant, name }: SourceTarget): KafkaTopic => ({
  brokers: given.brokers,
  topic: given.topic,
  group: given.group ?? `fsched.${tenant}.${name}`,
  start: given.start ?? 'earliest',
  ...(given.start_at !== undefined && { startAtMs: Date.parse(given.start_at) }),
  ...(given.bisect && { bisect: true }),
  tls: given.tls ?? false,
  sasl: given.sasl ?? null,
  maxRetries: given.max_retries ?? null,
  deadLetterTopic: given.dead_letter_topic ?? null,
});

function problemOf(settings: SourceSettings): string | null {
  const { sqs, kafka, rabbitmq, filters } = settings;
  if (filters.some(({ length }) => length > 4096)) return 'a filter has more than 4096 characters';
  if (sqs) return queueProblem(sqs, settings);
  if (kafka) return topicProblem(kafka);
  const url = URL.parse(rabbitmq?.url ?? '');
  if (url === null || !/^amqps?:$/.test(url.protocol) || url.username + url.password !== '')
    return 'the URL must be amqp[s]://HOST[:PORT][/VHOST], without credentials';
  return settings.reportBatchItemFailures ? 'RabbitMQ has no batch item failures, as on Lambda' : null;
}

function queueProblem(queue: SqsQueue, settings: SourceSettings): string | null {
  const { batchSize, batchWindowMs, reportBatchItemFailures } = settings;
  const url = URL.parse(queue.queueUrl);
  if (url === null || !/^https?:$/.test(url.protocol) || url.pathname === '/' || url.username + url.password)
    return 'the queue URL must be like https://sqs.REGION.amazonaws.com/ACCOUNT/QUEUE';
  if (isFifo(queue) && (batchSize > SQS_BATCH || batchWindowMs > 0))
    return `a FIFO queue allows a batch size of at most ${SQS_BATCH}, and no batch window`;
  if (batchSize > SQS_BATCH && batchWindowMs < 1000)
    return `a batch size above ${SQS_BATCH} needs a batch window of at least 1 s`;
  return queue.unwrap !== null && reportBatchItemFailures
    ? 'an unwrapped notification is a call of its own, so it has no batch item failures'
    : null;
}

function topicProblem({
  brokers,
  topic,
  start,
  startAtMs,
  maxRetries,
  deadLetterTopic,
}: KafkaTopic): string | null {
  if (startAtMs !== undefined && !(startAtMs >= 0)) return 'the start time must be a date from 1970 on';
  if (startAtMs !== undefined && start === 'latest')
    return 'a start time and the start "latest" exclude each other';
  if (brokers.some((broker) => parseBroker(broker) === null)) return 'each broker must be HOST:PORT';
  if (deadLetterTopic === topic) return 'the dead-letter topic must differ from the topic';
  return (maxRetries === null) === (deadLetterTopic === null)
    ? null
    : 'a retry limit and a dead-letter topic need each other, so that no record is lost';
}

export function parseBroker(text: string): { readonly host: string; readonly port: number } | null {
  const [, ipv6, name, digits] = /^(?:\[([\da-f:.]+)\]|([\w.-]+)):(\d{1,5})$/i.exec(text) ?? [];
  const host = ipv6 ?? name;
  const port = Number(digits);
  return host !== undefined && port >= 1 && port <= 65_535 ? { host, port } : null;
}

/** The inverse of `toSourceSettings`. */
export function toSourceFields({ sqs, kafka, rabbitmq, ...settings }: SourceSettings) {
  const topic = ({ maxRetries, deadLetterTopic, brokers, startAtMs, ...rest }: KafkaTopic) => ({
    ...(startAtMs !== undefined && { start_at: new Date(startAtMs).toISOString() }),
    ...rest,
    brokers: [...brokers],
    max_retries: maxRetries,
    dead_letter_topic: deadLetterTopic,
  });
  return {
    ...(sqs && { sqs: { queue_url: sqs.queueUrl, region: sqs.region, unwrap: sqs.unwrap } }),
    ...(kafka && { kafka: topic(kafka) }),
    ...(rabbitmq && { rabbitmq }),
    batch_size: settings.batchSize,
    batch_window_seconds: settings.batchWindowMs / 1000,
    report_batch_item_failures: settings.reportBatchItemFailures,
    filters: settings.filters.map((text): Record<string, unknown> => JSON.parse(text)),
    max_concurrency: settings.maxConcurrency,
  } satisfies SourceFields;
}

/**
 * Finds the queue of an ARN, at the endpoint that a function's own AWS SDK would use. Returns null for any other text.
 * @param variables the function's environment
 */
export function queueOfArn(
  arn: string,
  variables: Readonly<Record<string, string | undefined>>,
): { readonly queue_url: string; readonly region: string } | null {
  const [, partition, region, account, name] =
    /^arn:(aws[a-z-]*):sqs:([a-z\d-]+):(\d+):([\w.-]+)$/.exec(arn) ?? [];
  if (region === undefined) return null;
  const usual = `https://sqs.${region}.amazonaws.com${partition === 'aws-cn' ? '.cn' : ''}`;
  const endpoint = variables.AWS_ENDPOINT_URL_SQS || variables.AWS_ENDPOINT_URL || usual;
  return { queue_url: `${endpoint.replace(/\/$/, '')}/${account}/${name}`, region };
}

/** The queue of a URL or an ARN. */
export const queueAt = (address: string, variables: Parameters<typeof queueOfArn>[1]): SqsQueue =>
  toQueue(queueOfArn(address, variables) ?? { queue_url: address });

export function arnOfQueue({ queueUrl, region }: SqsQueue): string {
  const [account, name] = new URL(queueUrl).pathname.replace(/\/$/, '').split('/').slice(-2);
  const partition = region.startsWith('cn-') ? 'aws-cn' : region.startsWith('us-gov-') ? 'aws-us-gov' : 'aws';
  return `arn:${partition}:sqs:${region}:${account}:${name}`;
}

interface Named {
  readonly sqs?: { readonly queue_url: string } | undefined;
  readonly kafka?: Pick<KafkaTopic, 'topic' | 'brokers'> | undefined;
  readonly rabbitmq?: RabbitQueue | undefined;
}

/** Names the queue or topic for people. */
export const describeBroker = ({ sqs, kafka, rabbitmq }: Named): string =>
  sqs?.queue_url ??
  (kafka
    ? `topic ${kafka.topic} at ${kafka.brokers.join(',')}`
    : `queue ${rabbitmq?.queue} at ${rabbitmq?.url}`);
