/** What Lambda's management API stores beside versions and aliases. */

import Type from 'typebox';
import { AliasName, AliasRevision } from './alias.ts';
import { EventConfig } from './async-event.ts';
import { Cors } from './cors.ts';
import { FunctionName, listOf, moment, name, nullable, oneOf, TaskId, type Value, whole } from './fields.ts';
import { TenantName } from './tenant.ts';

export const MAX_TAGS = 50;
export const TagList = listOf(
  Type.Object({ key: name(128), value: Type.String({ maxLength: 256 }) }),
  MAX_TAGS,
);
export type TagList = Value<typeof TagList>;
export const MAX_STATEMENTS = 20;

export const Description = Type.String({ maxLength: 256 });

/**
 * Marks a version that Lambda's management API created. Lambda's version N is fsched's version N, and $LATEST is the
 * newest version. An `unpublished` version holds the next free number. The next update replaces that version and takes
 * over its number. The replaced version is then `superseded`: no name resolves to it, and it is deleted when its runs
 * have finished.
 */
export const LambdaVersion = Type.Object({
  /**
   * The version's publication state. Absent if fsched's own update or rollback created the version, and copied the
   * other Lambda fields from an earlier version. Such a version counts as published.
   */
  state: Type.Optional(oneOf(['unpublished', 'published', 'superseded'])),
  role: name(2048),
  description: Description,
  /** Replaces `description` in the published version, but not in $LATEST. */
  publishedAs: Type.Optional(Description),
  /** The handler string, as the client wrote it. */
  handler: Type.Optional(name(128)),
  /** The secret variables that were set through Lambda's API. That API returns only these variables. */
  variables: listOf(name(128), 256),
});
export type LambdaVersion = Value<typeof LambdaVersion>;

export const isUnpublished = ({ lambda }: { readonly lambda?: LambdaVersion }): boolean =>
  lambda?.state === 'unpublished';
export const isSuperseded = ({ lambda }: { readonly lambda?: LambdaVersion }): boolean =>
  lambda?.state === 'superseded';

/**
 * The version that Lambda's API reports for a call. One that was deployed through fsched's own API is always reported
 * by number, and never as $LATEST.
 * @param isQualified whether the call named an alias or a version
 */
export const executedVersionOf = (
  task: { readonly lambda?: LambdaVersion; readonly version?: number },
  isQualified: boolean,
): string => (isUnpublished(task) || (task.lambda?.state && !isQualified) ? '$LATEST' : String(task.version));

export const AuthType = oneOf(['NONE', 'AWS_IAM']);

const UrlConfig = Type.Object({
  /** The first label of the host name. */
  label: name(63),
  authType: AuthType,
  cors: Type.Optional(Cors),
  /** Stored only so that the API can return it. A URL streams its response whenever the function streams. */
  invokeMode: Type.Optional(oneOf(['BUFFERED', 'RESPONSE_STREAM'])),
  createdAtMs: moment(),
  updatedAtMs: moment(),
});
export type UrlConfig = Value<typeof UrlConfig>;

/** A policy statement that allows anyone to call through the URL. Other statements are not supported. */
const Statement = Type.Object({
  id: name(100),
  action: oneOf(['lambda:InvokeFunctionUrl', 'lambda:InvokeFunction']),
});
export type Statement = Value<typeof Statement>;

const ResourceKey = Type.Object({
  tenant: TenantName,
  functionName: FunctionName,
  /** The alias, or null if the resource is the function itself. */
  alias: nullable(AliasName),
});
export type ResourceKey = Value<typeof ResourceKey>;

export const MAX_EVENT_CONFIGS = 100;
const QualifiedEventConfig = Type.Object({
  /** A published version, or null for $LATEST or the alias. */
  version: nullable(whole()),
  config: EventConfig,
  updatedAtMs: moment(),
});
export type QualifiedEventConfig = Value<typeof QualifiedEventConfig>;

/** The settings that Lambda does not version. They are deleted with their function or alias. */
export const LambdaResource = Type.Object({
  ...ResourceKey.properties,
  tags: TagList,
  url: nullable(UrlConfig),
  statements: listOf(Statement, MAX_STATEMENTS),
  /** Absent if there are none. */
  eventConfigs: Type.Optional(listOf(QualifiedEventConfig, MAX_EVENT_CONFIGS)),
});
export type LambdaResource = Value<typeof LambdaResource>;

/**
 * Returns the access mode of the resource's URL, or null if there is no URL. As in Lambda, a URL without
 * authentication refuses every call until a policy statement permits calls.
 */
export function urlAccessOf({ url, statements }: LambdaResource): 'public' | 'token' | 'denied' | null {
  if (url === null) return null;
  if (url.authType === 'AWS_IAM') return 'token';
  return statements.some(({ action }) => action === 'lambda:InvokeFunctionUrl') ? 'public' : 'denied';
}

/**
 * Makes a command fail with `STALE` unless this is the function's newest version. Null requires that the function does
 * not exist.
 */
export const IfNewest = Type.Optional(nullable(TaskId));

export const LAMBDA_COMMANDS = [
  /** Fails with `NOT_FOUND` if the version was deleted or superseded. */
  Type.Object({
    type: Type.Literal('task-publish'),
    taskId: TaskId,
    description: Type.Optional(Description),
    ifNewest: IfNewest,
  }),
  /**
   * Fails with `NOT_FOUND` if the function or alias does not exist. If the resource is an alias, the alias gets the
   * new `revision` and a `url` field that matches the resource.
   */
  Type.Object({
    type: Type.Literal('lambda-resource-put'),
    resource: LambdaResource,
    revision: AliasRevision,
    ifNewest: IfNewest,
    /** The revision that the alias must have, or the command fails with `STALE`. Needs `conditionalChanges`. */
    ifRevision: Type.Optional(AliasRevision),
  }),
] as const;
