/** Operations on event source mappings. They are the tenant's event sources for SQS and Kafka. */
import { randomBytes } from 'node:crypto';
import Type from 'typebox';
import { explain, isValid } from '../../../../../protocols/schema/check.ts';
import type { EventSource } from '../../../../../protocols/schema/event-source.ts';
import { SourceFields, toSourceFields } from '../../../../../protocols/schema/event-source-fields.ts';
import {
  ENDPOINT_VARIABLES,
  fromMapping,
  Mapping,
  MappingChanges,
  toMapping,
} from '../../../../../protocols/schema/event-source-mapping.ts';
import { ApiError, unwrap } from '../../../../calls/http/errors.ts';
import { changedTags } from '../../../../master/lambda/resources.ts';
import type { SourceView } from '../../../../master/sources/service.ts';
import { settingsOf } from '../../schemas/event-sources.ts';
import { Tags } from './function-requests.ts';
import { ACCOUNT, arnOf, type Call, type Operation, parse, targetOf } from './operation.ts';
import { PAGE_KEYS, pageOf } from './pages.ts';

const URL = '/2015-03-31/event-source-mappings';

const MAPPING_ARN = /^arn:aws[a-z-]*:lambda:[^:]*:\d*:event-source-mapping:(.+)$/;

const CreateMapping = Type.Object({
  ...Mapping.properties,
  FunctionName: Type.String(),
  Tags: Type.Optional(Tags),
});
const UpdateMapping = Type.Object({
  ...MappingChanges.properties,
  FunctionName: Type.Optional(Type.String()),
});

const uuidOf = ({ source }: SourceView): string =>
  source.id.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');

const mappingsOf = ({ service, tenant }: Call): readonly SourceView[] =>
  service.sources
    .list()
    .filter(({ source: { settings } }) => settings.tenant === tenant && !settings.rabbitmq);

function find(call: Call, uuid = call.params.item): SourceView {
  const found = mappingsOf(call).find((view) => uuidOf(view) === uuid);
  if (found === undefined) throw new ApiError('NOT_FOUND', 'there is no event source mapping with this UUID');
  return found;
}

/** Returns the mapping whose ARN is in the path, or null if the path has something else. */
export function mappingAt(call: Call): EventSource | null {
  const [, uuid] = MAPPING_ARN.exec(call.params.name ?? '') ?? [];
  return uuid === undefined ? null : find(call, uuid).source;
}

function referenceOf(call: Call, functionName: string): string {
  const { name, qualifier } = targetOf(call, functionName);
  return (qualifier ?? '$LATEST') === '$LATEST' ? name : `${name}@${qualifier}`;
}

function present(call: Call, view: SourceView, state?: string): object {
  const { settings, paused, updatedAtMs } = view.source;
  const [name = '', qualifier = null] = settings.functionName.split('@');
  const error = view.status?.error;
  return {
    UUID: uuidOf(view),
    EventSourceMappingArn: `arn:aws:lambda:${call.region}:${ACCOUNT}:event-source-mapping:${uuidOf(view)}`,
    FunctionArn: arnOf(call, name, qualifier),
    ...toMapping(settings),
    State: state ?? (paused ? 'Disabled' : 'Enabled'),
    StateTransitionReason: 'USER_INITIATED',
    LastModified: updatedAtMs / 1000,
    ...(error && { LastProcessingResult: `PROBLEM: ${error}` }),
  };
}

/** @throws ApiError */
function fieldsOf(call: Call, functionName: string, mapping: Mapping): SourceFields {
  const variables = call.service.sources.variablesOf(
    { tenant: call.tenant, name: functionName },
    ENDPOINT_VARIABLES,
  );
  // Lambda reports a missing function as an invalid parameter.
  const fields = variables.ok
    ? fromMapping(mapping, variables.value)
    : { ...variables, error: variables.error.message };
  if (!fields.ok) throw new ApiError('BAD_REQUEST', fields.error);
  if (!isValid(SourceFields, fields.value))
    throw new ApiError('BAD_REQUEST', explain(SourceFields, fields.value));
  return fields.value;
}

/** The queue or the topic of a mapping, by which Lambda tells duplicates. */
const brokerOf = ({ EventSourceArn, SelfManagedEventSource, Topics }: Mapping): string =>
  EventSourceArn ?? JSON.stringify([SelfManagedEventSource?.Endpoints.KAFKA_BOOTSTRAP_SERVERS, Topics]);

/** @throws ApiError if the function already has a mapping of this queue or topic */
function refuseDuplicate(call: Call, functionName: string, mapping: Mapping): void {
  const twin = mappingsOf(call).find(
    ({ source: { settings } }) =>
      settings.functionName === functionName && brokerOf(toMapping(settings)) === brokerOf(mapping),
  );
  if (twin !== undefined)
    throw new ApiError(
      'CONFLICT',
      `a mapping of this source and function exists, with the UUID ${uuidOf(twin)}`,
    );
}

async function create(call: Call): Promise<object> {
  const { FunctionName, Tags: added = {}, ...mapping } = parse(CreateMapping, call.body);
  const functionName = referenceOf(call, FunctionName);
  const { tenant } = call;
  const fields = fieldsOf(call, functionName, mapping);
  refuseDuplicate(call, functionName, mapping);
  const tags = unwrap(changedTags([], added, []));
  const name = `mapping-${randomBytes(6).toString('hex')}`;
  const settings = settingsOf({ tenant, name, functionName }, fields);
  return present(
    call,
    unwrap(await call.service.sources.put({ settings, paused: fields.paused, tags, by: call.by })),
  );
}

async function update(call: Call): Promise<object> {
  const { FunctionName, ...changes } = parse(UpdateMapping, call.body);
  const { settings: stored } = find(call).source;
  const functionName = FunctionName === undefined ? stored.functionName : referenceOf(call, FunctionName);
  const given = fieldsOf(call, functionName, { ...toMapping(stored), ...changes });
  if (functionName !== stored.functionName) refuseDuplicate(call, functionName, toMapping(stored));
  // Keep what a mapping cannot express: the queue's endpoint, unwrapping, a short window and a login without TLS.
  const kept = toSourceFields(stored);
  const tls = changes.SourceAccessConfigurations ? undefined : stored.kafka?.tls;
  const kafka = given.kafka && { kafka: { ...given.kafka, ...(tls !== undefined && { tls }) } };
  const settings = settingsOf(
    { ...stored, functionName },
    { ...kept, ...given, ...kafka, ...(kept.sqs && { sqs: kept.sqs }) },
  );
  return present(
    call,
    unwrap(await call.service.sources.put({ settings, paused: given.paused, by: call.by })),
  );
}

async function remove(call: Call): Promise<object> {
  return present(call, unwrap(await call.service.sources.remove(find(call).source.settings)), 'Deleting');
}

function list(call: Call): object {
  const functionName = call.query.get('FunctionName');
  const arn = call.query.get('EventSourceArn');
  const all = mappingsOf(call).filter(
    ({ source: { settings } }) =>
      (!functionName || settings.functionName === referenceOf(call, functionName)) &&
      (!arn || toMapping(settings).EventSourceArn === arn),
  );
  const { items, NextMarker } = pageOf(all, call.query, uuidOf);
  return { EventSourceMappings: items.map((view) => present(call, view)), NextMarker };
}

export const MAPPING_OPERATIONS: readonly Operation[] = [
  { name: 'CreateEventSourceMapping', method: 'POST', url: URL, status: 202, run: create },
  {
    name: 'GetEventSourceMapping',
    method: 'GET',
    url: `${URL}/:item`,
    run: (call) => present(call, find(call)),
  },
  { name: 'UpdateEventSourceMapping', method: 'PUT', url: `${URL}/:item`, status: 202, run: update },
  { name: 'DeleteEventSourceMapping', method: 'DELETE', url: `${URL}/:item`, status: 202, run: remove },
  {
    name: 'ListEventSourceMappings',
    method: 'GET',
    url: URL,
    query: [...PAGE_KEYS, 'FunctionName', 'EventSourceArn'],
    run: list,
  },
];
