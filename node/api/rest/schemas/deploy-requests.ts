/** Requests that deploy, update and roll back functions. */

import Type, { type Static } from 'typebox';
import { isValid } from '../../../../protocols/schema/check.ts';
import { type CorsFields, corsProblem, toCors } from '../../../../protocols/schema/cors.ts';
import {
  FileName,
  FunctionName,
  nullable,
  Sha256,
  TaskId,
  whole,
} from '../../../../protocols/schema/fields.ts';
import { FunctionConfig, SettingsPatch } from '../../../../protocols/schema/function-config.ts';
import {
  type Secret,
  secretNameOf,
  secretVariable,
  VARIABLE_RULE,
} from '../../../../protocols/schema/secret.ts';
import { isPart } from '../../../../protocols/schema/setting-parts.ts';
import { SettingParts, Variable } from '../../../../protocols/schema/task.ts';
import type { QualifiedName } from '../../../../protocols/schema/tenant.ts';
import { ApiError } from '../../../calls/http/errors.ts';
import type { DeployRequest, UpdateRequest } from '../../../master/functions/deploy-types.ts';
import { documented, flag, textMap } from './fields.ts';
import { SecretsField, toSecrets } from './secrets.ts';
import { TaskAnswer } from './tasks.ts';

type Changes = Readonly<Record<string, string | null>>;

const [taskExample] = TaskAnswer.examples;

const verify = Type.Optional(flag('Load the handler before the version goes live. Default: true.'));

const SkipRelease = Type.Optional(
  flag('Let the version go live without running its release command. Default: false.'),
);

const SecretVariables = textMap({
  description:
    'Environment variables whose values are stored encrypted and never returned. The values are plain text.',
  'x-expected': 'an object whose values are strings',
});

export const changesOf = (description: string) =>
  Type.Optional(
    Type.Unsafe<Changes>({
      type: 'object',
      additionalProperties: nullable(Type.String()),
      description: `${description} to set, or with null to remove. The others stay.`,
      'x-expected': 'an object whose values are strings or null',
    }),
  );

export const DeployBody = documented('DeployRequest', {
  properties: {
    sha256: Type.Optional({
      ...Sha256,
      description:
        'Hash of the code, as POST /files returned it. Required, except for an image in a registry.',
    }),
    file_name: Type.Optional({
      ...FileName,
      description: 'Name of the uploaded file. A .zip, .tar, .tar.gz or .tgz is unpacked.',
    }),
    promote: Type.Optional({
      ...TaskId,
      description:
        'In place of `sha256`: a version of another stage, whose built code and packages are used as they are. Needs the scope `deploy`.',
    }),
    ...FunctionConfig.properties,
    secrets: Type.Optional(SecretsField),
    secret_environment: Type.Optional(SecretVariables),
    verify,
    upgrade: Type.Optional(flag('Resolve the dependencies again, even if their declaration is unchanged.')),
    keep_settings: Type.Optional(
      flag(
        'By default, a deploy keeps the secrets and settings that requests gave, unless it or fsched.json mentions them. Keeping a secret needs the scope `deploy`. True also keeps a start that a request chose. False keeps only volumes, max_running and the runtime revision.',
      ),
    ),
    unset: Type.Optional({
      ...SettingParts,
      description: 'What not to keep, such as `url`, `environment.LEVEL` or `secrets.key`.',
    }),
    declared: Type.Optional({
      ...SettingParts,
      description:
        'The parts of this request that the client has read from a file, named as in `unset`. The next deploy does not keep them. Default: none, or in a project all except secrets.',
    }),
  },
  examples: [{ sha256: taskExample?.sha256, file_name: 'thumbnail.zip', size_from: 'width' }],
});

export const PlainNameParams = Type.Object({
  name: { ...FunctionName, description: 'Function name, without a version or alias.' },
});

export const UpdateBody = documented('FunctionUpdate', {
  properties: {
    ...SettingsPatch.properties,
    secrets: changesOf('Base64 secret values'),
    secret_environment: changesOf('Secret variables'),
    verify,
    skip_release: SkipRelease,
  },
  examples: [{ environment: { LEVEL: 'debug' }, url: null }],
});

export const RollbackBody = documented('Rollback', {
  properties: {
    version: whole({ minimum: 1, maximum: 999_999_999, description: 'The version to copy.' }),
    verify,
    skip_release: SkipRelease,
  },
  examples: [{ version: 1 }],
});

export const VolumePlanBody = documented('VolumePlanRequest', {
  description: 'Give one of the fields.',
  properties: {
    update: Type.Optional(UpdateBody),
    rollback: Type.Optional(RollbackBody.properties.version),
    delete: Type.Optional({ ...RollbackBody.properties.version, description: 'The version to delete.' }),
  },
  examples: [{ update: { volumes: ['shop-data:/data'] } }],
});

const toSet = (changes: Changes = {}): Record<string, string> =>
  Object.fromEntries(
    Object.entries(changes).flatMap(([name, value]) => (value === null ? [] : [[name, value]])),
  );
export const toRemove = (changes: Changes = {}): string[] =>
  Object.keys(changes).filter((name) => changes[name] === null);

/** Returns the secrets sorted by name. Errors never include a value. */
export function allSecrets(files?: Changes, variables?: Changes, plain?: Changes | null): Secret[] {
  const secret = Object.entries(toSet(variables)).map(([name, value]) => {
    const shown = `the secret variable ${JSON.stringify(name.slice(0, 64))}`;
    if (!isValid(Variable, { name, value }))
      throw new ApiError(
        'BAD_REQUEST',
        `${shown} is invalid: a name has ${VARIABLE_RULE}, and a value has at most 8192 characters and no NUL`,
      );
    if (Object.hasOwn(toSet(plain ?? {}), name))
      throw new ApiError('BAD_REQUEST', `${shown} is also given as a plain variable; remove one of them`);
    return secretVariable(name, value);
  });
  return [...toSecrets(toSet(files)), ...secret].sort((a, b) => (a.name < b.name ? -1 : 1));
}

function checkCors(fields: CorsFields | null | undefined): void {
  const problem = corsProblem(fields && toCors(fields));
  if (problem !== null) throw new ApiError('BAD_REQUEST', problem);
}

export function toDeployRequest(tenant: string, body: Static<typeof DeployBody>): DeployRequest {
  const {
    sha256,
    file_name: fileName,
    secrets,
    secret_environment: variables,
    upgrade = false,
    keep_settings: keepsSettings,
    unset: removed,
    declared,
    verify,
    promote: promoted,
    ...config
  } = body;
  const unknown = removed?.find((part) => !isPart(part));
  if (unknown !== undefined)
    throw new ApiError('BAD_REQUEST', `unset: ${JSON.stringify(unknown)} is not a setting`);
  checkCors(config.url_cors);
  return {
    tenant,
    sha256,
    fileName,
    config,
    upgrade,
    verify,
    ...(keepsSettings !== undefined && { keepsSettings }),
    ...(removed && { removed }),
    ...(declared && { declared }),
    ...(promoted !== undefined && { promoted }),
    secrets: allSecrets(secrets, variables, config.environment),
  };
}

export function toUpdateRequest(
  { tenant, name }: QualifiedName,
  {
    secrets,
    secret_environment: variables,
    verify,
    skip_release: skipsRelease,
    ...changes
  }: Static<typeof UpdateBody>,
): Omit<UpdateRequest, 'mayKeepSecrets'> {
  checkCors(changes.url_cors);
  return {
    tenant,
    name,
    changes,
    verify,
    ...(skipsRelease && { skipsRelease }),
    secrets: allSecrets(secrets, variables, changes.environment),
    removedSecrets: [...toRemove(secrets), ...toRemove(variables).map(secretNameOf)],
  };
}
