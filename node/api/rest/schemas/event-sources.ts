/** Event sources as JSON. */
import Type, { type Static } from 'typebox';
import {
  BlockedPartition,
  ConsumerReport,
  MessageCounts,
  SourceSettings,
} from '../../../../protocols/schema/event-source.ts';
import {
  SourceFields,
  type SourceTarget,
  toSourceFields,
  toSourceSettings,
} from '../../../../protocols/schema/event-source-fields.ts';
import { nullable } from '../../../../protocols/schema/fields.ts';
import { ApiError } from '../../../calls/http/errors.ts';
import type { SourceView } from '../../../master/sources/service.ts';
import { jsonProperties, timestamp, toJson } from '../json.ts';
import { decimal, documented, integer, named, Timestamp, text } from './fields.ts';

const { name, tenant, functionName } = SourceSettings.properties;
const sqs = { queue_url: 'https://sqs.eu-west-1.amazonaws.com/111122223333/orders' };

export const SourceParams = Type.Object({ name });

export const SourceBody = documented('EventSourceRequest', {
  properties: {
    function_name: functionName,
    ...SourceFields.properties,
    credentials: Type.Optional(
      Type.Record(Type.String(), Type.String({ minLength: 1, maxLength: 16_384 }), {
        description:
          "Sealed, and never returned: AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN; KAFKA_USERNAME, KAFKA_PASSWORD, KAFKA_CA_CERTIFICATE, KAFKA_CLIENT_CERTIFICATE and KAFKA_CLIENT_KEY; or AMQP_USERNAME and AMQP_PASSWORD. If it is empty, the function's variables of these names are used. If it is absent, an existing source keeps its credentials.",
      }),
    ),
  },
  examples: [{ function_name: 'process-orders', sqs }],
});

export const ProjectSourceBody = Type.Object({
  name,
  function_name: { ...functionName, description: 'A function of the project, as NAME or NAME@ALIAS.' },
  ...SourceFields.properties,
});

const Status = Type.Object(
  {
    state: Type.Enum(['connecting', 'consuming', 'stalled', 'disconnected', 'paused']),
    error: nullable(text('Why the source is stalled or disconnected.')),
    backlog: nullable(integer('Messages that wait in the broker. Null without a consumer.')),
    in_progress: Type.Integer(),
    messages_per_second: decimal('Successes in the last five seconds.'),
    ...jsonProperties({ ...MessageCounts.properties, lastFailure: ConsumerReport.properties.lastFailure }),
    blocked_partitions: Type.Array(BlockedPartition),
    nodes: Type.Array(text('A node that consumes.')),
  },
  { description: 'Counts can restart with a new master. Null in a stale read from another node.' },
);

const SourceObject = named('EventSource', {
  name,
  tenant,
  function_name: functionName,
  ...SourceFields.properties,
  credentials: Type.Enum(['own', 'function']),
  project: nullable(text('The project whose file defines the source.')),
  created_at: Timestamp,
  created_by: Type.String(),
  status: nullable(Status),
});
type SourceJson = Static<typeof SourceObject>;

const example: SourceJson = {
  name: 'orders',
  tenant: 'default',
  function_name: 'process-orders',
  sqs,
  credentials: 'own',
  project: null,
  created_at: '2025-01-31T12:00:00.000Z',
  created_by: 'root',
  status: null,
};

export const SourceAnswer = { ...SourceObject, description: 'The event source.', examples: [example] };
export const SourceList = documented('EventSourceList', {
  description: 'Event sources, oldest first.',
  properties: { event_sources: Type.Array(SourceObject) },
  examples: [{ event_sources: [example] }],
});

export const presentSource = ({ source, status }: SourceView): SourceJson => ({
  name: source.settings.name,
  tenant: source.settings.tenant,
  function_name: source.settings.functionName,
  ...toSourceFields(source.settings),
  paused: source.paused,
  credentials: source.secrets.length > 0 ? 'own' : 'function',
  project: source.project?.name ?? null,
  created_at: timestamp(source.createdAtMs),
  created_by: source.createdBy,
  status: toJson(status),
});

/** @throws ApiError */
export function settingsOf(target: SourceTarget, fields: SourceFields): SourceSettings {
  const settings = toSourceSettings(target, fields);
  if (!settings.ok) throw new ApiError('BAD_REQUEST', `trigger ${target.name}: ${settings.error}`);
  return settings.value;
}
