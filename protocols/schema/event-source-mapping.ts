/** Translates Lambda's event source mappings, from its API and from templates, into event sources and back. Pure. */
import Type from 'typebox';
import { isRecord } from './event-filter.ts';
import type { SourceSettings } from './event-source.ts';
import { arnOfQueue, queueOfArn, type SourceFields } from './event-source-fields.ts';
import { amount, oneOf, type Value, whole } from './fields.ts';
import { fail, type Outcome, succeed } from './outcome.ts';

const { Optional, Object: Fields, Array: List, String: Text } = Type;

/** The variables of a function that say where its queues are. */
export const ENDPOINT_VARIABLES = ['AWS_ENDPOINT_URL_SQS', 'AWS_ENDPOINT_URL'];
export const SUPPORTED_SOURCES = 'only SQS and self-managed Kafka are supported';

/** What an update can change. */
export const MappingChanges = Fields({
  Enabled: Optional(Type.Boolean()),
  BatchSize: Optional(whole({ minimum: 1, maximum: 10_000 })),
  MaximumBatchingWindowInSeconds: Optional(whole({ maximum: 300 })),
  FilterCriteria: Optional(Fields({ Filters: Optional(List(Fields({ Pattern: Text() }), { maxItems: 5 })) })),
  FunctionResponseTypes: Optional(List(oneOf(['ReportBatchItemFailures']))),
  ScalingConfig: Optional(Fields({ MaximumConcurrency: Optional(whole({ minimum: 2, maximum: 1000 })) })),
  SourceAccessConfigurations: Optional(List(Fields({ Type: Text(), URI: Optional(Text()) }))),
  MaximumRetryAttempts: Optional(whole({ minimum: -1, maximum: 10_000 })),
  MaximumRecordAgeInSeconds: Optional(whole({ minimum: -1, maximum: 604_800 })),
  BisectBatchOnFunctionError: Optional(Type.Boolean()),
  DestinationConfig: Optional(Fields({ OnFailure: Optional(Fields({ Destination: Optional(Text()) })) })),
});

export const Mapping = Fields({
  ...MappingChanges.properties,
  EventSourceArn: Optional(Text()),
  SelfManagedEventSource: Optional(Fields({ Endpoints: Fields({ KAFKA_BOOTSTRAP_SERVERS: List(Text()) }) })),
  SelfManagedKafkaEventSourceConfig: Optional(
    Fields({ ConsumerGroupId: Optional(Text()), ConsumptionMode: Optional(Text()) }),
  ),
  Topics: Optional(List(Text(), { minItems: 1, maxItems: 1 })),
  StartingPosition: Optional(Text()),
  /** In seconds since 1970. */
  StartingPositionTimestamp: Optional(amount({ maximum: 2 ** 33 })),
});
export type Mapping = Value<typeof Mapping>;

const SASL = {
  SASL_SCRAM_512_AUTH: 'SCRAM-SHA-512',
  SASL_SCRAM_256_AUTH: 'SCRAM-SHA-256',
  BASIC_AUTH: 'PLAIN',
} as const;
const STARTS = { TRIM_HORIZON: 'earliest', LATEST: 'latest', AT_TIMESTAMP: 'earliest' } as const;
const ROOT_CA = 'SERVER_ROOT_CA_CERTIFICATE';
export const CLIENT_CERTIFICATE = 'CLIENT_CERTIFICATE_TLS_AUTH';
const TOPIC_PREFIX = 'kafka://';

const lookUp = <T>(table: Readonly<Record<string, T>>, key = ''): T | undefined =>
  Object.hasOwn(table, key) ? table[key] : undefined;
const keyOf = <T>(table: Readonly<Record<string, T>>, value: T): string | undefined =>
  Object.keys(table).find((key) => table[key] === value);

/** @param variables the function's environment */
export function fromMapping(
  mapping: Mapping,
  variables: Readonly<Record<string, string>>,
): Outcome<SourceFields, string> {
  const broker = mapping.SelfManagedEventSource ? topicOf(mapping) : queueOf(mapping, variables);
  if (!broker.ok) return broker;
  const filters = (mapping.FilterCriteria?.Filters ?? []).map(({ Pattern }) => parsePattern(Pattern));
  if (!filters.every(isRecord)) return fail('each Pattern of FilterCriteria must be a JSON object');
  const { BatchSize, MaximumBatchingWindowInSeconds: window, Enabled } = mapping;
  return succeed({
    ...broker.value,
    ...(BatchSize !== undefined && { batch_size: BatchSize }),
    ...(window !== undefined && { batch_window_seconds: window }),
    ...(Enabled !== undefined && { paused: !Enabled }),
    report_batch_item_failures: Boolean(mapping.FunctionResponseTypes?.length),
    max_concurrency: mapping.ScalingConfig?.MaximumConcurrency ?? null,
    filters,
  });
}

function parsePattern(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}

function queueOf(
  mapping: Mapping,
  variables: Readonly<Record<string, string>>,
): Outcome<SourceFields, string> {
  const { EventSourceArn: arn = '' } = mapping;
  const sqs = /^https?:/.test(arn) ? { queue_url: arn } : queueOfArn(arn, variables);
  if (sqs === null) return fail(`this event source is not supported: ${SUPPORTED_SOURCES}`);
  const { Topics, StartingPosition, MaximumRetryAttempts, SelfManagedKafkaEventSourceConfig } = mapping;
  const foreign = {
    Topics,
    StartingPosition,
    MaximumRetryAttempts,
    SelfManagedKafkaEventSourceConfig,
    StartingPositionTimestamp: mapping.StartingPositionTimestamp,
    MaximumRecordAgeInSeconds: mapping.MaximumRecordAgeInSeconds,
    BisectBatchOnFunctionError: mapping.BisectBatchOnFunctionError,
    DestinationConfig: mapping.DestinationConfig?.OnFailure?.Destination,
    SourceAccessConfigurations: mapping.SourceAccessConfigurations?.[0],
  };
  const [key] = Object.entries(foreign).find(([, value]) => value !== undefined) ?? [];
  return key === undefined ? succeed({ sqs }) : fail(`${key} does not apply to SQS`);
}

/** As on Lambda, a login goes over TLS. The secrets are the function's variables, and not those that the URIs name. */
function topicOf(mapping: Mapping): Outcome<SourceFields, string> {
  const {
    Topics: [topic] = [],
    StartingPosition = 'TRIM_HORIZON',
    StartingPositionTimestamp: startSeconds,
    MaximumRetryAttempts: retries = -1,
    MaximumRecordAgeInSeconds: maxAge = -1,
  } = mapping;
  const types = (mapping.SourceAccessConfigurations ?? []).map(({ Type }) => Type);
  const needsTls = (type: string): boolean =>
    type === ROOT_CA || type === CLIENT_CERTIFICATE || Boolean(lookUp(SASL, type));
  const other = types.find((type) => !needsTls(type) && !type.startsWith('VPC_'));
  const start = lookUp(STARTS, StartingPosition);
  const destination = mapping.DestinationConfig?.OnFailure?.Destination;
  if (topic === undefined) return fail('a Kafka event source needs Topics');
  if (other !== undefined)
    return fail(`the access type ${other} is not supported; use SASL or a client certificate`);
  if (start === undefined) return fail('StartingPosition must be TRIM_HORIZON, LATEST or AT_TIMESTAMP');
  if ((StartingPosition === 'AT_TIMESTAMP') !== (startSeconds !== undefined))
    return fail('StartingPosition AT_TIMESTAMP and StartingPositionTimestamp need each other');
  if (maxAge !== -1)
    return fail('MaximumRecordAgeInSeconds must be -1, because no record is dropped for its age');
  if (destination?.startsWith(TOPIC_PREFIX) === false)
    return fail(`the destination must be ${TOPIC_PREFIX}TOPIC`);
  const sasl = types.map((type) => lookUp(SASL, type)).find(Boolean) ?? null;
  const { ConsumerGroupId: group, ConsumptionMode = 'Stream' } =
    mapping.SelfManagedKafkaEventSourceConfig ?? {};
  if (ConsumptionMode !== 'Stream')
    return fail('ConsumptionMode must be Stream; share groups are not supported');
  return succeed({
    kafka: {
      brokers: mapping.SelfManagedEventSource?.Endpoints.KAFKA_BOOTSTRAP_SERVERS ?? [],
      topic,
      start,
      sasl,
      tls: types.some(needsTls),
      ...(group && { group }),
      ...(startSeconds !== undefined && { start_at: new Date(1000 * startSeconds).toISOString() }),
      ...(mapping.BisectBatchOnFunctionError && { bisect: true }),
      // Lambda also retries ten times if there is a destination but no limit.
      max_retries: retries >= 0 ? retries : destination === undefined ? null : 10,
      dead_letter_topic: destination?.slice(TOPIC_PREFIX.length) ?? null,
    },
  });
}

export function toMapping({ sqs, kafka, filters, maxConcurrency, ...settings }: SourceSettings): Mapping {
  const access = kafka?.sasl ? keyOf(SASL, kafka.sasl) : kafka?.tls ? ROOT_CA : undefined;
  return {
    BatchSize: settings.batchSize,
    // Lambda leaves out its default of half a second too.
    ...(settings.batchWindowMs % 1000 === 0 && {
      MaximumBatchingWindowInSeconds: settings.batchWindowMs / 1000,
    }),
    FunctionResponseTypes: settings.reportBatchItemFailures ? ['ReportBatchItemFailures'] : [],
    ...(filters.length > 0 && { FilterCriteria: { Filters: filters.map((Pattern) => ({ Pattern })) } }),
    ...(maxConcurrency !== null && { ScalingConfig: { MaximumConcurrency: maxConcurrency } }),
    ...(sqs && { EventSourceArn: arnOfQueue(sqs) }),
    ...(kafka && {
      SelfManagedEventSource: { Endpoints: { KAFKA_BOOTSTRAP_SERVERS: kafka.brokers } },
      SelfManagedKafkaEventSourceConfig: { ConsumerGroupId: kafka.group },
      Topics: [kafka.topic],
      StartingPosition: keyOf(STARTS, kafka.start) ?? '',
      ...(kafka.startAtMs !== undefined && {
        StartingPosition: 'AT_TIMESTAMP',
        StartingPositionTimestamp: kafka.startAtMs / 1000,
      }),
      ...(kafka.bisect && { BisectBatchOnFunctionError: true }),
      ...(access && { SourceAccessConfigurations: [{ Type: access }] }),
      ...(kafka.maxRetries !== null && {
        MaximumRetryAttempts: kafka.maxRetries,
        DestinationConfig: { OnFailure: { Destination: `${TOPIC_PREFIX}${kafka.deadLetterTopic}` } },
      }),
    }),
  };
}
