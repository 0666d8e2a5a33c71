/** What Lambda's management API stores beside versions and aliases. Needs the feature `lambdaManagement`. */
import Type from 'typebox';
import { AliasName, AliasRevision } from './alias.ts';
import { Cors } from './cors.ts';
import { FunctionName, listOf, moment, name, nullable, oneOf, TaskId, type Value } from './fields.ts';
import { TenantName } from './tenant.ts';

export const MAX_TAGS = 50;
export const MAX_STATEMENTS = 20;

export const Description = Type.String({ maxLength: 256 });

/**
 * Marks a version that this API created. Lambda's version N is fsched's version N, and $LATEST is the newest version.
 * An `unpublished` version holds the next free number, and the next update takes its place and its number. It is then
 * `superseded`: no name resolves to it, and it is deleted when its runs have finished.
 */
export const LambdaVersion = Type.Object({
  /** Absent: fsched's own update or rollback copied the other fields. Such a version is published. */
  state: Type.Optional(oneOf(['unpublished', 'published', 'superseded'])),
  role: name(2048),
  description: Description,
  /** Replaces `description` in the published version, but not in $LATEST. */
  publishedAs: Type.Optional(Description),
  /** The handler string, as the client wrote it. */
  handler: Type.Optional(name(128)),
  /** The secret variables that were set through this API. It returns no others. */
  variables: listOf(name(128), 256),
});
export type LambdaVersion = Value<typeof LambdaVersion>;

export const isUnpublished = ({ lambda }: { readonly lambda?: LambdaVersion }): boolean =>
  lambda?.state === 'unpublished';
export const isSuperseded = ({ lambda }: { readonly lambda?: LambdaVersion }): boolean =>
  lambda?.state === 'superseded';

export const AuthType = oneOf(['NONE', 'AWS_IAM']);

const UrlConfig = Type.Object({
  /** The first label of the host name. */
  label: name(63),
  authType: AuthType,
  cors: Type.Optional(Cors),
  /** Only reported back. A URL streams whenever its function does. */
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
  /** Null: the function itself. */
  alias: nullable(AliasName),
});
export type ResourceKey = Value<typeof ResourceKey>;

/** The settings that Lambda does not version. They are deleted with their function or alias. */
export const LambdaResource = Type.Object({
  ...ResourceKey.properties,
  tags: listOf(Type.Object({ key: name(128), value: Type.String({ maxLength: 256 }) }), MAX_TAGS),
  url: nullable(UrlConfig),
  statements: listOf(Statement, MAX_STATEMENTS),
});
export type LambdaResource = Value<typeof LambdaResource>;

/** As in Lambda, a URL without authentication also needs a permission. Until then it refuses every call. */
export function urlAccessOf({ url, statements }: LambdaResource): 'public' | 'token' | 'denied' | null {
  if (url === null) return null;
  if (url.authType === 'AWS_IAM') return 'token';
  return statements.some(({ action }) => action === 'lambda:InvokeFunctionUrl') ? 'public' : 'denied';
}

export const LAMBDA_COMMANDS = [
  /** `NOT_FOUND` if the version was deleted or superseded. */
  Type.Object({
    type: Type.Literal('task-publish'),
    taskId: TaskId,
    description: Type.Optional(Description),
  }),
  /**
   * `NOT_FOUND` without the function or alias. An alias gets `revision`, and a `url` field that matches the resource.
   */
  Type.Object({
    type: Type.Literal('lambda-resource-put'),
    resource: LambdaResource,
    revision: AliasRevision,
  }),
] as const;
