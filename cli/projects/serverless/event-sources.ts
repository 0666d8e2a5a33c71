/** The events in serverless.yml that come from a queue or a topic. */
import type { Mapping } from '../../../protocols/schema/event-source-mapping.ts';
import {
  type Connection,
  connectEvent,
  connectNotification,
  isLongForm,
  isNotDisabled,
  kafkaKeys,
  readStart,
} from '../aws/event-sources.ts';
import { defined, type PlannedSource } from '../reading/plan.ts';
import type { Section } from '../reading/section.ts';

const NOTIFICATIONS = new Map<string, 's3' | 'sns' | 'eventbridge'>([
  ['s3', 's3'],
  ['sns', 'sns'],
  ['eventBridge', 'eventbridge'],
  ['cloudwatchEvent', 'eventbridge'],
]);

const ACCESS = new Map([
  ['saslPlainAuth', 'BASIC_AUTH'],
  ['saslScram256Auth', 'SASL_SCRAM_256_AUTH'],
  ['saslScram512Auth', 'SASL_SCRAM_512_AUTH'],
  ['clientCertificateTlsAuth', 'CLIENT_CERTIFICATE_TLS_AUTH'],
  ['serverRootCaCertificate', 'SERVER_ROOT_CA_CERTIFICATE'],
]);

export function readSourceEvent(type: string, event: Section, connection: Connection): PlannedSource[] {
  const unwrap = NOTIFICATIONS.get(type);
  if (unwrap !== undefined)
    return connectNotification(event, connection, unwrap, () => isNotDisabled(event, 'enabled'));
  if (type === 'sqs') return connectEvent(event, connection, (queue) => readQueue(event, queue));
  return type === 'kafka' ? connectEvent(event, connection, () => readTopic(event)) : [];
}

function readQueue(event: Section, queue: string | undefined): Mapping {
  if (!isLongForm(event)) return { EventSourceArn: queue ?? event.required() };
  const arn = event.get('arn');
  return {
    ...readBatching(event),
    EventSourceArn: queue ?? arn.required(),
    FunctionResponseTypes: event.get('functionResponseType').isSet ? ['ReportBatchItemFailures'] : [],
    ScalingConfig: defined({ MaximumConcurrency: event.get('maximumConcurrency').number() }),
  };
}

const readTopic = (event: Section): Mapping => ({
  ...readBatching(event),
  ...kafkaKeys(event.get('bootstrapServers'), event.get('consumerGroupId')),
  Topics: [event.get('topic').required()],
  ...readStart(event.get('startingPosition'), event.get('startingPositionTimestamp')),
  SourceAccessConfigurations: event
    .get('accessConfigurations')
    .keys()
    .map((key) => ({ Type: ACCESS.get(key) ?? (key.startsWith('vpc') ? 'VPC_SUBNET' : key) })),
});

function readBatching(event: Section): Mapping {
  const patterns = event.get('filterPatterns').items();
  return defined({
    Enabled: event.get('enabled').flag(),
    BatchSize: event.get('batchSize').number(),
    MaximumBatchingWindowInSeconds: event.get('maximumBatchingWindow').number(),
    FilterCriteria: {
      Filters: patterns.map((pattern) => ({
        Pattern: event.reading.settled(JSON.stringify(pattern.json())),
      })),
    },
  });
}
