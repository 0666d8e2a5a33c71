/** The bodies of requests that create or update a function, with the bounds of Lambda's service model. Pure. */

import Type from 'typebox';
import { expected, explain, isValid } from '../../../../../protocols/schema/check.ts';
import { listOf, name, oneOf, type Value, whole } from '../../../../../protocols/schema/fields.ts';
import { Description, MAX_TAGS } from '../../../../../protocols/schema/lambda.ts';
import { RuntimeName } from '../../../../../protocols/schema/runtime-version.ts';
import { Variable } from '../../../../../protocols/schema/task.ts';
import { PLAIN_TEXT, printable } from '../../../../../protocols/schema/text.ts';
import { ApiError } from '../../../../calls/http/errors.ts';
import type { Configuration } from '../../../../master/lambda/versions.ts';
import { textMap } from '../../schemas/fields.ts';
import { unsupported } from './operation.ts';

const { Optional } = Type;
export const ARCHITECTURE = process.arch === 'arm64' ? 'arm64' : 'x86_64';
export const EPHEMERAL_MIB = 512;
export const logGroupOf = (functionName: string): string => `/aws/lambda/${functionName}`;

export const Tags = Type.Unsafe<Readonly<Record<string, string>>>({
  type: 'object',
  maxProperties: MAX_TAGS,
  propertyNames: name(128),
  additionalProperties: Type.String({ maxLength: 256 }),
  'x-expected': `at most ${MAX_TAGS} keys of 1 to 128 characters, with values of at most 256`,
});

const Role = Type.String({
  maxLength: 2048,
  pattern: '^arn:(aws[a-zA-Z-]*)?:iam::\\d{12}:role/?[\\w+=,.@/-]+$',
  'x-expected': 'a role ARN, such as arn:aws:iam::000000000000:role/unused',
});
/** Tools send an empty ARN to remove a destination. */
export const OptionalArn = Optional(
  Type.String({ maxLength: 2048, pattern: '^(?:arn:[!-~]+)?$', 'x-expected': 'an ARN' }),
);
const Architectures = Optional(listOf(oneOf(['x86_64', 'arm64']), 1));
export const RevisionId = Optional(Type.String({ maxLength: 128 }));

/**
 * The remedy to suggest for each unsupported field. Deployment tools send these fields empty to mean "none", and
 * fsched accepts the fields only if they are empty.
 */
const REMEDIES = {
  VpcConfig: 'functions use the network of their node',
  KMSKeyArn: "variables are sealed under the cluster's key",
  SourceKMSKeyArn: 'leave it out',
  Layers: 'put their files into the archive, or declare them as dependencies',
  FileSystemConfigs: 'leave it out',
  EntryPoint: 'set it in the Dockerfile',
  WorkingDirectory: 'set it in the Dockerfile',
  CodeSigningConfigArn: 'leave it out',
  S3Bucket: 'send the code as ZipFile',
  S3Key: 'send the code as ZipFile',
  S3ObjectVersion: 'send the code as ZipFile',
} as const;
const onlyEmpty = Optional(Type.Unknown());

const code = {
  ZipFile: Optional(Type.String()),
  S3Bucket: onlyEmpty,
  S3Key: onlyEmpty,
  S3ObjectVersion: onlyEmpty,
  ImageUri: Optional(Type.String({ maxLength: 512, pattern: PLAIN_TEXT })),
  SourceKMSKeyArn: onlyEmpty,
};

const configuration = {
  Role: Optional(Role),
  Runtime: Optional(name(64)),
  Handler: Optional(
    Type.String({
      pattern: '^[^\\s\\x00-\\x1f]{1,128}$',
      'x-expected': '1 to 128 characters without spaces',
    }),
  ),
  Description: Optional(Description),
  Timeout: Optional(whole({ minimum: 1, maximum: 900 })),
  MemorySize: Optional(whole({ minimum: 128, maximum: 32_768 })),
  Environment: Optional(
    Type.Object({ Variables: Optional(textMap({ 'x-expected': 'an object whose values are strings' })) }),
  ),
  TracingConfig: Optional(Type.Object({ Mode: Optional(oneOf(['Active', 'PassThrough'])) })),
  EphemeralStorage: Optional(Type.Object({ Size: whole({ minimum: EPHEMERAL_MIB, maximum: 10_240 }) })),
  SnapStart: Optional(Type.Object({ ApplyOn: Optional(oneOf(['PublishedVersions', 'None'])) })),
  LoggingConfig: Optional(
    Type.Object({ LogFormat: Optional(oneOf(['JSON', 'Text'])), LogGroup: Optional(Type.String()) }),
  ),
  DeadLetterConfig: Optional(Type.Object({ TargetArn: OptionalArn })),
  VpcConfig: onlyEmpty,
  KMSKeyArn: onlyEmpty,
  Layers: onlyEmpty,
  FileSystemConfigs: onlyEmpty,
  ImageConfig: Optional(
    Type.Object({
      Command: Optional(listOf(name(255), 1500)),
      EntryPoint: onlyEmpty,
      WorkingDirectory: onlyEmpty,
    }),
  ),
};

export const CreateFunction = Type.Object({
  FunctionName: name(140),
  ...configuration,
  Role,
  Code: Type.Object(code),
  Publish: Optional(Type.Boolean()),
  PackageType: Optional(oneOf(['Zip', 'Image'])),
  Tags: Optional(Tags),
  Architectures,
  CodeSigningConfigArn: onlyEmpty,
});
export const UpdateConfiguration = Type.Object({ ...configuration, RevisionId });
export const UpdateCode = Type.Object({
  ...code,
  Publish: Optional(Type.Boolean()),
  DryRun: Optional(Type.Boolean()),
  Architectures,
  RevisionId,
});
export const PublishVersion = Type.Object({
  CodeSha256: Optional(Type.String({ maxLength: 128 })),
  Description: Optional(Description),
  RevisionId,
});

type Fields = Partial<Value<typeof CreateFunction>>;

const isEmpty = (value: unknown, depth = 0): boolean =>
  !value ||
  (typeof value === 'object' && depth < 2 && Object.values(value).every((each) => isEmpty(each, depth + 1)));

/** @throws ApiError naming the first field whose value fsched cannot honour */
export function refuseUnsupported(fields: Fields, functionName: string): void {
  const given: Readonly<Record<string, unknown>> = { ...fields, ...fields.Code, ...fields.ImageConfig };
  for (const [field, remedy] of Object.entries(REMEDIES))
    if (!isEmpty(given[field])) throw unsupported(field, remedy);
  if ((fields.ImageConfig?.Command?.length ?? 0) > 1)
    throw unsupported(
      'ImageConfig.Command with several words',
      'give only the handler, or set CMD in the Dockerfile',
    );
  const { Architectures, TracingConfig, EphemeralStorage, SnapStart, LoggingConfig } = fields;
  for (const [field, value, only] of [
    ['Architectures', Architectures?.[0], ARCHITECTURE],
    ['TracingConfig.Mode', TracingConfig?.Mode, 'PassThrough'],
    ['EphemeralStorage.Size', EphemeralStorage?.Size, EPHEMERAL_MIB],
    ['SnapStart.ApplyOn', SnapStart?.ApplyOn, 'None'],
    ['LoggingConfig.LogFormat', LoggingConfig?.LogFormat, 'Text'],
    ['LoggingConfig.LogGroup', LoggingConfig?.LogGroup, logGroupOf(functionName)],
  ] as const)
    if (value && value !== only)
      throw unsupported(`${field} other than ${only}`, 'use that, or leave it out');
}

/**
 * Converts the request's fields to a configuration. Fields that the request omits are absent.
 * @throws ApiError
 */
export function toConfiguration(fields: Fields): Partial<Configuration> {
  const { Role, Runtime, Description, Timeout, MemorySize, Environment, DeadLetterConfig } = fields;
  const Handler = fields.ImageConfig?.Command?.[0] ?? fields.Handler;
  if (Runtime !== undefined && !isValid(RuntimeName, Runtime))
    throw unsupported(`Runtime ${fields.Runtime}`, `use ${expected(RuntimeName)}`);
  for (const [name, value] of Object.entries(Environment?.Variables ?? {}))
    if (!isValid(Variable, { name, value }))
      throw new ApiError(
        'BAD_REQUEST',
        `Environment.Variables.${printable(name).slice(0, 128)} is invalid: ${explain(Variable, { name, value })}`,
      );
  return {
    ...(Role !== undefined && { role: Role }),
    ...(Runtime !== undefined && { runtime: Runtime }),
    ...(Handler !== undefined && { handler: Handler }),
    ...(Description !== undefined && { description: Description }),
    ...(Timeout !== undefined && { timeoutSeconds: Timeout }),
    ...(MemorySize !== undefined && { memoryMiB: MemorySize }),
    ...(DeadLetterConfig !== undefined && { deadLetterQueue: DeadLetterConfig.TargetArn || null }),
    ...(Environment !== undefined && { variables: Environment.Variables ?? {} }),
  };
}

/** @throws ApiError naming a field that belongs to the other package type */
export function checkPackageType(isImage: boolean, fields: Fields & Value<typeof UpdateCode>): void {
  const given: Readonly<Record<string, unknown>> = { ...fields, ...fields.Code };
  const foreign = isImage ? ['Runtime', 'Handler', 'ZipFile'] : ['ImageUri', 'ImageConfig'];
  // An empty ZipFile counts as present, because the parser replaces a large ZipFile with an empty string.
  const field = foreign.find((key) => (key === 'ZipFile' ? given[key] !== undefined : !isEmpty(given[key])));
  if (field !== undefined)
    throw new ApiError(
      'BAD_REQUEST',
      `${field} does not apply to the PackageType ${isImage ? 'Image' : 'Zip'}`,
    );
}

export function required<T>(field: string, value: T | undefined): T {
  if (value === undefined) throw new ApiError('BAD_REQUEST', `${field} is missing`);
  return value;
}
