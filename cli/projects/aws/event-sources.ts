/**
 * Events that come from a queue or a topic. A function deploys without them, so an event that cannot be connected is
 * listed with the reason, and never refused.
 */
import { explain, isValid } from '../../../protocols/schema/check.ts';
import type { SqsQueue } from '../../../protocols/schema/event-source.ts';
import { SourceFields, toSourceSettings } from '../../../protocols/schema/event-source-fields.ts';
import {
  CLIENT_CERTIFICATE,
  fromMapping,
  type Mapping,
} from '../../../protocols/schema/event-source-mapping.ts';
import { isMapping, ProjectError } from '../reading/document.ts';
import { defined, type PlannedFunction, type PlannedSource } from '../reading/plan.ts';
import type { Section } from '../reading/section.ts';
import { EFFECTS } from './lambda-parts.ts';

export interface Connection {
  /** The trigger's name. */
  readonly name: string;
  readonly planned: PlannedFunction;
  /** NAME or NAME@ALIAS. */
  readonly functionName: string;
}

/** @param queue the queue that the user has named for the event, which replaces the one in the file */
type ReadMapping = (queue: string | undefined) => Mapping;

export const queueParameterOf = (name: string): string => `queue:${name}`;
const nameQueue = (name: string): string => `--param ${queueParameterOf(name)}=QUEUE_URL`;

/** Returns the event source, or the effect of leaving the event out. */
export function connect(event: Section, connection: Connection, read: ReadMapping): PlannedSource | string {
  const { reading } = event;
  const { name, planned, functionName } = connection;
  const { config, secretEnvironment } = reading.inputs.amend?.(planned) ?? planned;
  const variables = { ...config.environment, ...secretEnvironment };
  const known = new Set(reading.questions.keys());
  let missing: string[] = [];
  let mapping: Mapping | undefined;
  try {
    mapping = reading.unasked(() => {
      try {
        return read(reading.given(queueParameterOf(name)));
      } finally {
        missing = [...reading.questions.keys()].filter((key) => !known.has(key));
      }
    });
  } catch (error) {
    if (!(error instanceof ProjectError)) throw error;
    return `not connected because of ${error.message}`;
  }
  if (mapping === undefined || missing.length > 0)
    return `not connected; it needs --param for ${missing.join(', ')}, or for an SQS event ${nameQueue(name)}`;
  const fields = fromMapping(mapping, variables);
  if (!fields.ok) return `not connected; ${fields.error}`;
  if (!isValid(SourceFields, fields.value)) return `not connected; ${explain(SourceFields, fields.value)}`;
  const settings = toSourceSettings({ name, functionName, tenant: 'default' }, fields.value);
  if (!settings.ok) return `not connected; ${settings.error}`;
  const { sqs, kafka } = fields.value;
  const needed = sqs
    ? ['AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY']
    : kafka?.sasl
      ? ['KAFKA_USERNAME', 'KAFKA_PASSWORD']
      : [];
  if (mapping.SourceAccessConfigurations?.some(({ Type }) => Type === CLIENT_CERTIFICATE))
    needed.push('KAFKA_CLIENT_CERTIFICATE', 'KAFKA_CLIENT_KEY');
  if (needed.some((variable) => !variables[variable]))
    return `not connected; give the function ${needed.join(' and ')} with --secret-env`;
  return { name, function_name: functionName, ...fields.value };
}

/** Like `connect`, for an event of a function. Lists the event if it is left out. */
export function connectEvent(event: Section, connection: Connection, read: ReadMapping): PlannedSource[] {
  const source = connect(event, connection, read);
  if (typeof source !== 'string') return [source];
  event.leaveOut(source);
  return [];
}

/** Feeds an S3, SNS or EventBridge event from a queue that the user names. */
export function connectNotification(
  event: Section,
  connection: Connection,
  unwrap: SqsQueue['unwrap'],
  isEnabled = (): boolean => true,
): PlannedSource[] {
  if (event.reading.given(queueParameterOf(connection.name)) === undefined) {
    event.leaveOut(
      `not connected; send these notifications to an SQS queue, and give ${nameQueue(connection.name)}`,
    );
    return [];
  }
  const read: ReadMapping = (queue = '') => ({ EventSourceArn: queue, BatchSize: 1, Enabled: isEnabled() });
  const sources = connectEvent(event, connection, read);
  event.leaveOut(
    "the function gets whatever is sent to the queue; the event's own filters and input are not applied",
  );
  return sources.map(({ sqs, ...source }) => ({ ...source, ...(sqs && { sqs: { ...sqs, unwrap } }) }));
}

/** Whether a setting is a mapping. The user is not asked for the value of its short form, such as an ARN. */
export const isLongForm = (setting: Section): boolean =>
  setting.reading.unasked(() => isMapping(setting.value)) === true;

export const isNotDisabled = (setting: Section, key: string): boolean =>
  !isLongForm(setting) || setting.get(key).flag() !== false;

/** Reads the keys that SAM's events and AWS::Lambda::EventSourceMapping share. */
export function readSharedKeys(properties: Section): Mapping {
  const at = (...path: readonly string[]): Section =>
    path.reduce((section, key) => section.get(key), properties);
  const filters = at('FilterCriteria', 'Filters').items();
  const access = at('SourceAccessConfigurations').items();
  const destination = at('DestinationConfig', 'OnFailure', 'Destination').settled();
  const types = at('FunctionResponseTypes').texts() ?? [];

  const topics = at('Topics').texts();
  if ((topics?.length ?? 1) !== 1) at('Topics').refuse('expected one topic');
  return defined({
    Enabled: at('Enabled').flag(),
    BatchSize: at('BatchSize').number(),
    MaximumBatchingWindowInSeconds: at('MaximumBatchingWindowInSeconds').number(),
    FilterCriteria: { Filters: filters.map((filter) => ({ Pattern: filter.get('Pattern').required() })) },
    FunctionResponseTypes: types as 'ReportBatchItemFailures'[],
    ScalingConfig: defined({ MaximumConcurrency: at('ScalingConfig', 'MaximumConcurrency').number() }),
    SourceAccessConfigurations: access.map((each) => ({ Type: each.get('Type').required() })),
    MaximumRetryAttempts:
      at('MaximumRetryAttempts').settled() === '-1' ? -1 : at('MaximumRetryAttempts').number(),
    DestinationConfig: destination === undefined ? undefined : { OnFailure: { Destination: destination } },
    Topics: topics,
    ...readStart(at('StartingPosition'), at('StartingPositionTimestamp')),
    // With a destination there is a retry limit, and so a failing batch is halved anyway.
    BisectBatchOnFunctionError:
      (at('BisectBatchOnFunctionError').flag() && topics && destination === undefined) || undefined,
  });
}

/** As on Lambda, the time counts only with AT_TIMESTAMP. */
export function readStart(position: Section, timestamp: Section): Mapping {
  const StartingPosition = position.settled();
  const StartingPositionTimestamp = StartingPosition === 'AT_TIMESTAMP' ? timestamp.number() : undefined;
  return defined({ StartingPosition, StartingPositionTimestamp });
}

export const kafkaKeys = (servers: Section, group: Section, mode?: Section): Mapping => ({
  SelfManagedEventSource: { Endpoints: { KAFKA_BOOTSTRAP_SERVERS: servers.texts() ?? [] } },
  SelfManagedKafkaEventSourceConfig: defined({
    ConsumerGroupId: group.settled(),
    ConsumptionMode: mode?.settled(),
  }),
});

/** @param config SelfManagedKafkaEventSourceConfig, or the properties of SAM's event */
export function readKafkaConfig(servers: Section, config: Section): Mapping {
  const registry = config.get('SchemaRegistryConfig');
  if (registry.isSet) registry.refuse(EFFECTS.schemaRegistry);
  return kafkaKeys(servers, config.get('ConsumerGroupId'), config.get('ConsumptionMode'));
}
