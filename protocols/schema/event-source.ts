/** An event source calls a function with batches of messages from a broker, like Lambda's event source mappings. */
import Type from 'typebox';
import {
  amount,
  FunctionName,
  handle,
  id,
  listOf,
  moment,
  name,
  nullable,
  oneOf,
  sentence,
  type Value,
  whole,
} from './fields.ts';
import { HostLabel } from './function-url.ts';
import { TagList } from './lambda.ts';
import { SealedSecrets, Secret } from './secret.ts';
import { TenantName } from './tenant.ts';

export const MAX_EVENT_SOURCES = 500;
/** Covers the tenants' reserve, and as many consumers that are stopping. Before `tenantShares`, the bound was 1,000. */
export const MAX_CONSUMERS = 3 * MAX_EVENT_SOURCES;
export const MAX_FILTERS = 5;
export const MAX_BLOCKED_PARTITIONS = 16;
export const MAX_ORIGIN_PARTITIONS = 4096;

/** An event source without credentials of its own reads these variables of its function. */
export const CREDENTIALS = {
  sqs: ['AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY', 'AWS_SESSION_TOKEN'],
  kafka: [
    'KAFKA_USERNAME',
    'KAFKA_PASSWORD',
    'KAFKA_CA_CERTIFICATE',
    'KAFKA_CLIENT_CERTIFICATE',
    'KAFKA_CLIENT_KEY',
  ],
  rabbitmq: ['AMQP_USERNAME', 'AMQP_PASSWORD'],
} as const;
export type BrokerKind = keyof typeof CREDENTIALS;
export type BrokerCredentials = { readonly [Name in (typeof CREDENTIALS)[BrokerKind][number]]?: string };

const Topic = Type.String({
  pattern: '^[A-Za-z0-9._-]{1,249}$',
  'x-expected': 'a topic name of letters, digits, dots, dashes and underscores',
});

export const SqsQueue = Type.Object({
  queueUrl: name(2048),
  region: Type.String({ pattern: '^[a-z0-9-]{1,64}$', 'x-expected': 'a region such as eu-west-1' }),
  unwrap: nullable(
    oneOf(['s3', 'sns', 'eventbridge'], {
      description: 'Call the function once per message, with the notification that the message holds.',
    }),
  ),
});
export type SqsQueue = Value<typeof SqsQueue>;

export const KafkaTopic = Type.Object({
  brokers: Type.Array(name(300), {
    minItems: 1,
    maxItems: 32,
    description: 'Bootstrap brokers, as HOST:PORT.',
  }),
  topic: Topic,
  group: name(255, { description: 'The consumer group. Default: fsched.TENANT.NAME.' }),
  start: oneOf(['earliest', 'latest'], {
    description: 'Where a partition without a committed offset starts. Default: earliest.',
  }),
  /** With `earliest`, a partition without a committed offset skips the records before this time. */
  startAtMs: Type.Optional(moment()),
  bisect: Type.Optional(
    Type.Boolean({ description: 'Whether a failed batch is halved even without a retry limit.' }),
  ),
  tls: Type.Boolean(),
  sasl: nullable(oneOf(['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512'])),
  maxRetries: nullable(
    whole({ maximum: 10_000, description: 'Retries of a record before it goes to the dead-letter topic.' }),
  ),
  deadLetterTopic: nullable(Topic),
});
export type KafkaTopic = Value<typeof KafkaTopic>;

export const RabbitQueue = Type.Object({
  url: name(2048, { description: "The broker's URL, without credentials." }),
  queue: name(255),
});
export type RabbitQueue = Value<typeof RabbitQueue>;

/** Exactly one of `sqs`, `kafka` and `rabbitmq` is present. */
export const SourceSettings = Type.Object({
  name: handle('trigger'),
  tenant: TenantName,
  functionName: { ...FunctionName, description: 'The function to call: NAME, NAME@VERSION or NAME@ALIAS.' },
  sqs: Type.Optional(SqsQueue),
  kafka: Type.Optional(KafkaTopic),
  rabbitmq: Type.Optional(RabbitQueue),
  batchSize: whole({ minimum: 1, maximum: 10_000, description: 'The most messages in one call.' }),
  batchWindowMs: whole({ maximum: 300_000 }),
  reportBatchItemFailures: Type.Boolean({
    description: 'Whether the return value lists the failed messages in `batchItemFailures`.',
  }),
  /** Event patterns as JSON text. */
  filters: listOf(Type.String({ maxLength: 4096 }), MAX_FILTERS),
  maxConcurrency: nullable(
    whole({ minimum: 1, maximum: 1000, description: 'The most simultaneous calls in the cluster.' }),
  ),
});
export type SourceSettings = Value<typeof SourceSettings>;

export const kindOf = ({ sqs, kafka }: { readonly sqs?: unknown; readonly kafka?: unknown }): BrokerKind =>
  sqs ? 'sqs' : kafka ? 'kafka' : 'rabbitmq';

/** Where a topic ended when its trigger was created. An end is null if its partition had no leader. */
export const TopicOrigin = Type.Object({
  topicId: name(512),
  ends: listOf(nullable(whole()), MAX_ORIGIN_PARTITIONS),
});
export type TopicOrigin = Value<typeof TopicOrigin>;

const SourceId = id('event source');

export const EventSource = Type.Object({
  id: SourceId,
  settings: SourceSettings,
  paused: Type.Boolean(),
  secrets: SealedSecrets,
  /** Counts the changes by users. Resealing keeps it. */
  revision: whole(),
  /** The project that owns the source, and whether its file pauses it. */
  project: nullable(Type.Object({ name: HostLabel, paused: Type.Boolean() })),
  /** Set through Lambda's API. */
  tags: Type.Optional(TagList),
  /** These two are set when a Kafka source is created. */
  origin: Type.Optional(TopicOrigin),
  hasSignedHeaders: Type.Optional(Type.Boolean()),
  createdAtMs: moment(),
  updatedAtMs: moment(),
  createdBy: name(255),
});
export type EventSource = Value<typeof EventSource>;

export const EVENT_SOURCE_COMMANDS = [
  /** Fails with `STALE` unless the stored source has the revision `replaces`. Null means that none is stored. */
  Type.Object({ type: Type.Literal('event-source-put'), source: EventSource, replaces: nullable(whole()) }),
  Type.Object({ type: Type.Literal('event-source-delete'), id: SourceId }),
] as const;

const Reason = sentence({ maxLength: 1024 });

export const MessageCounts = Type.Object({
  succeeded: whole(),
  failed: whole({ description: 'Failed deliveries. A message counts once per attempt.' }),
  filtered: whole(),
  deadLettered: whole(),
});
export type MessageCounts = Value<typeof MessageCounts>;

export const BlockedPartition = Type.Object({
  partition: whole(),
  offset: name(20, {
    description: 'The first record that has failed or cannot be read, or -1 if it is unknown.',
  }),
  attempts: whole(),
  error: Reason,
});
export type BlockedPartition = Value<typeof BlockedPartition>;

export const Backlog = Type.Object({
  messages: whole(),
  /** The most consumers that can have work. Null if there is no limit. */
  partitions: nullable(whole()),
});
export type Backlog = Value<typeof Backlog>;

/** What one node reports about its consumer of a source. */
export const ConsumerReport = Type.Object({
  id: SourceId,
  /** Changes when the counts restart. */
  consumer: name(128),
  state: oneOf(['connecting', 'consuming', 'stalled', 'disconnected', 'stopping']),
  error: nullable(Reason),
  backlog: nullable(Backlog),
  /** The most calls that the consumer may have now, including those above a limit that has just been lowered. */
  concurrency: whole(),
  /** Whether the function takes calls without delay. */
  hasCapacity: Type.Boolean(),
  inProgress: whole(),
  messagesPerSecond: amount(),
  counts: MessageCounts,
  lastFailure: nullable(Type.Object({ message: Reason, atMs: moment() })),
  blocked: listOf(BlockedPartition, MAX_BLOCKED_PARTITIONS),
  /** What the tenant's network rules say against an open connection that only an exception admits. */
  excepted: Type.Optional(Reason),
});
export type ConsumerReport = Value<typeof ConsumerReport>;

/** The master's instruction to consume a source. */
export const ConsumerOrder = Type.Object({
  id: SourceId,
  /** The revision to which the credentials belong. */
  revision: whole(),
  concurrency: whole(),
  /** Null while the master cannot unseal them, or if they do not fit into this reply. */
  credentials: nullable(listOf(Secret, 8)),
});
export type ConsumerOrder = Value<typeof ConsumerOrder>;
