/** Operations on functions and their versions. */

import { ApiError } from '../../../../calls/http/errors.ts';
import { type Found, LATEST, revisionIdOf } from '../../../../master/lambda/lookup.ts';
import { changeTags } from '../../../../master/lambda/resources.ts';
import { destinationArn } from './event-configs.ts';
import {
  ARCHITECTURE,
  CreateFunction,
  checkPackageType,
  EPHEMERAL_MIB,
  logGroupOf,
  PublishVersion,
  refuseUnsupported,
  required,
  toConfiguration,
  UpdateCode,
  UpdateConfiguration,
} from './function-requests.ts';
import {
  arnOf,
  type Call,
  functionOf,
  malformed,
  type Operation,
  parse,
  resultOf,
  targetOf,
  timestampOf,
  unsupported,
} from './operation.ts';
import { PAGE_KEYS, pageOf } from './pages.ts';
import { decodeZip } from './request-body.ts';
import { presentConcurrency, presentTags } from './settings.ts';

const FUNCTIONS = '/2015-03-31/functions';
const DEFAULTS = { description: '', timeoutSeconds: 3, memoryMiB: 128, variables: {} };

const versionOf = ({ task, isLatest }: Found): string => (isLatest ? LATEST : String(task.version));
const orderOf = ({ task, isLatest }: Found): string =>
  `${task.name}\n${String(isLatest ? 0 : task.version).padStart(10, '0')}`;

/**
 * Formats a function for a response. A change is complete when its request returns, so the function is never Pending
 * or InProgress.
 */
function present(call: Call, found: Found, qualifier: string | null) {
  const { task, isLatest } = found;
  const configuration = resultOf(call.service.configurationOf(task));
  const { variables, image, handler, deadLetterQueue } = configuration;
  return {
    FunctionName: task.name,
    FunctionArn: arnOf(call, task.name, qualifier),
    Version: versionOf(found),
    Runtime: configuration.runtime,
    Role: configuration.role,
    ...(image === undefined
      ? { Handler: handler }
      : handler && { ImageConfigResponse: { ImageConfig: { Command: [handler] } } }),
    Description: (isLatest ? undefined : task.lambda?.publishedAs) ?? configuration.description,
    Timeout: configuration.timeoutSeconds,
    MemorySize: configuration.memoryMiB,
    ...(Object.keys(variables).length > 0 && { Environment: { Variables: variables } }),
    ...(deadLetterQueue && {
      DeadLetterConfig: { TargetArn: destinationArn(call, deadLetterQueue, 'deadLetterQueue') },
    }),
    CodeSize: task.size,
    CodeSha256: image === undefined ? Buffer.from(task.sha256, 'hex').toString('base64') : task.sha256,
    LastModified: timestampOf(task.createdAtMs),
    RevisionId: revisionIdOf({ ...found, ...(found.alias && { alias: null }) }),
    State: 'Active',
    LastUpdateStatus: 'Successful',
    PackageType: image === undefined ? 'Zip' : 'Image',
    Architectures: [ARCHITECTURE],
    TracingConfig: { Mode: 'PassThrough' },
    EphemeralStorage: { Size: EPHEMERAL_MIB },
    SnapStart: { ApplyOn: 'None', OptimizationStatus: 'Off' },
    LoggingConfig: { LogFormat: 'Text', LogGroup: logGroupOf(task.name) },
  };
}

const presentVersion = (call: Call, found: Found) => present(call, found, versionOf(found));

function presentImage({ task: { deployment, settings } }: Found) {
  const { source, sha256 } = deployment?.image ?? {};
  return (
    source && {
      ImageUri: settings?.image,
      ResolvedImageUri: `${source.registry}/${source.repository}@sha256:${sha256}`,
    }
  );
}

const isImageFunction = (call: Call): boolean =>
  resultOf(call.service.find(functionOf(call))).task.deployment?.image !== undefined;

const codeOf = ({ zipText }: Call, zipFile: string | undefined): AsyncIterable<Uint8Array> => {
  const small = required('ZipFile', zipFile);
  return decodeZip(zipText ?? Buffer.from(small));
};

async function create(call: Call): Promise<object> {
  const fields = parse(CreateFunction, call.body);
  const target = functionOf(call, fields.FunctionName);
  if (!/^[\w-]{1,64}$/.test(target.name))
    throw malformed('FunctionName must have 1 to 64 letters, digits, dashes and underscores');
  refuseUnsupported(fields, target.name);
  const isImage = fields.PackageType === 'Image';
  checkPackageType(isImage, fields);
  const configuration = {
    ...DEFAULTS,
    ...toConfiguration(fields),
    ...(isImage
      ? { image: required('ImageUri', fields.Code.ImageUri || undefined) }
      : { runtime: required('Runtime', fields.Runtime), handler: required('Handler', fields.Handler) }),
  };
  const change = {
    ...call.trust,
    configuration,
    code: isImage ? undefined : codeOf(call, fields.Code.ZipFile),
    publish: fields.Publish,
  };
  const found = resultOf(await call.service.create(target, change));
  if (fields.Tags) resultOf(await call.service.changeResource(target, changeTags(fields.Tags, [])));
  return present(call, found, null);
}

function list(call: Call): object {
  const { service, tenant, query } = call;
  if (query.has('MasterRegion')) throw unsupported('MasterRegion', 'leave it out');
  const withVersions = query.has('FunctionVersion');
  if (withVersions && query.get('FunctionVersion') !== 'ALL') throw malformed('FunctionVersion must be ALL');
  const all = service.list(tenant).flatMap((latest) => (withVersions ? service.versionsOf(latest) : latest));
  const { items, NextMarker } = pageOf(all, query, orderOf);
  return {
    Functions: items.map((each) => present(call, each, withVersions ? versionOf(each) : null)),
    NextMarker,
  };
}

function get(call: Call) {
  const target = targetOf(call);
  const found = resultOf(call.service.find(target));
  const isFunction = (target.qualifier ?? LATEST) === LATEST;
  return {
    Configuration: present(call, found, target.qualifier),
    Code: { RepositoryType: 'fsched', ...presentImage(found) },
    ...(isFunction && found.resource.tags.length > 0 && presentTags(found.resource)),
    ...(isFunction && found.task.maxRunning !== undefined && { Concurrency: presentConcurrency(found) }),
  };
}

async function updateCode(call: Call): Promise<object> {
  const fields = parse(UpdateCode, call.body);
  const target = functionOf(call);
  refuseUnsupported(fields, target.name);
  const isImage = isImageFunction(call);
  checkPackageType(isImage, fields);
  const content = isImage
    ? { configuration: { image: required('ImageUri', fields.ImageUri || undefined) } }
    : { configuration: {}, code: codeOf(call, fields.ZipFile) };
  const change = { ...call.trust, ...content, publish: fields.Publish };
  const options = { revisionId: fields.RevisionId, isDryRun: fields.DryRun };
  const found = resultOf(await call.service.update(target, change, options));
  return found.isLatest ? present(call, found, null) : presentVersion(call, found);
}

async function updateConfiguration(call: Call): Promise<object> {
  const fields = parse(UpdateConfiguration, call.body);
  const target = functionOf(call);
  refuseUnsupported(fields, target.name);
  checkPackageType(isImageFunction(call), fields);
  const change = { ...call.trust, configuration: toConfiguration(fields) };
  return present(
    call,
    resultOf(await call.service.update(target, change, { revisionId: fields.RevisionId })),
    null,
  );
}

async function publish(call: Call): Promise<object> {
  const { CodeSha256, Description: description, RevisionId: revisionId } = parse(PublishVersion, call.body);
  // An image's digest is already hexadecimal.
  const sha256 =
    CodeSha256 === undefined || CodeSha256.length === 64
      ? CodeSha256
      : Buffer.from(CodeSha256, 'base64').toString('hex');
  return presentVersion(
    call,
    resultOf(await call.service.publish(functionOf(call), { sha256, description, revisionId })),
  );
}

function listVersions(call: Call): object {
  const latest = resultOf(call.service.find(functionOf(call)));
  const { items, NextMarker } = pageOf(call.service.versionsOf(latest), call.query, orderOf);
  return { Versions: items.map((each) => presentVersion(call, each)), NextMarker };
}

async function remove(call: Call): Promise<undefined> {
  const target = targetOf(call);
  if (target.qualifier !== null && !/^\d+$/.test(target.qualifier))
    throw new ApiError(
      'BAD_REQUEST',
      `Qualifier must be a published version, not ${target.qualifier}; leave it out to delete the function`,
    );
  resultOf(await call.service.delete(target));
}

export const FUNCTION_OPERATIONS: readonly Operation[] = [
  { name: 'CreateFunction', method: 'POST', url: FUNCTIONS, status: 201, takesCode: true, run: create },
  {
    name: 'ListFunctions',
    method: 'GET',
    url: FUNCTIONS,
    query: [...PAGE_KEYS, 'FunctionVersion', 'MasterRegion'],
    run: list,
  },
  { name: 'GetFunction', method: 'GET', url: `${FUNCTIONS}/:name`, run: get },
  { name: 'DeleteFunction', method: 'DELETE', url: `${FUNCTIONS}/:name`, run: remove },
  {
    name: 'UpdateFunctionCode',
    method: 'PUT',
    url: `${FUNCTIONS}/:name/code`,
    takesCode: true,
    run: updateCode,
  },
  {
    name: 'GetFunctionConfiguration',
    method: 'GET',
    url: `${FUNCTIONS}/:name/configuration`,
    run: (call) => get(call).Configuration,
  },
  {
    name: 'UpdateFunctionConfiguration',
    method: 'PUT',
    url: `${FUNCTIONS}/:name/configuration`,
    run: updateConfiguration,
  },
  { name: 'PublishVersion', method: 'POST', url: `${FUNCTIONS}/:name/versions`, status: 201, run: publish },
  {
    name: 'ListVersionsByFunction',
    method: 'GET',
    url: `${FUNCTIONS}/:name/versions`,
    query: PAGE_KEYS,
    run: listVersions,
  },
];
