/** The shape of a management operation, and the parsing that all operations share. */
import Type, { type TObject } from 'typebox';
import { explain, isValid } from '../../../../../protocols/schema/check.ts';
import type { Value } from '../../../../../protocols/schema/fields.ts';
import type { Answer } from '../../../../../protocols/schema/outcome.ts';
import { printable } from '../../../../../protocols/schema/text.ts';
import type { Trust } from '../../../../../protocols/schema/trust.ts';
import { ApiError, unwrap } from '../../../../calls/http/errors.ts';
import { LambdaError } from '../../../../calls/http/lambda/errors.ts';
import type { NamedFailure, Target } from '../../../../master/lambda/lookup.ts';
import type { LambdaService } from '../../../../master/lambda/service.ts';

export const ACCOUNT = '000000000000';

/** A name, a partial ARN or an ARN, with an optional qualifier. Region and account are ignored. */
const FUNCTION_NAME = /^(?:(?:arn:aws[a-z-]*:lambda:[^:]*:)?(?:\d{12})?:function:)?([^:]+)(?::([^:]+))?$/;
const QUALIFIER = /^(\$LATEST|[\w-]{1,128})$/;

export interface Call {
  readonly service: LambdaService;
  readonly tenant: string;
  /** The region that the client signed for. It appears in ARNs and has no other effect. */
  readonly region: string;
  /** The caller's display name. */
  readonly by: string;
  readonly trust: Trust;
  readonly params: Readonly<Record<string, string | undefined>>;
  readonly query: URLSearchParams;
  readonly body: Readonly<Record<string, unknown>>;
  /** The base64 text of a large ZipFile field, or null. If this is set, the field in `body` is empty. */
  readonly zipText: Buffer | null;
  /** Returns the function URL for a host name label, or null if this node serves no function URLs. */
  readonly urlAt: (label: string) => string | null;
}

export interface Operation {
  readonly name: string;
  readonly method: 'GET' | 'POST' | 'PUT' | 'DELETE';
  readonly url: string;
  /** The success status. Default: 200, or 204 if the operation returns no body. */
  readonly status?: 201 | 202;
  readonly takesCode?: true;
  /** The query keys that `run` reads, besides the `Qualifier` of the function in the path. */
  readonly query?: readonly string[];
  /** @throws ApiError */
  run(call: Call): Promise<object | undefined> | object;
}

/** The schema of a query whose values are checked where they are read. */
export const queryWith = (...keys: readonly string[]): TObject =>
  Type.Object(Object.fromEntries(keys.map((key) => [key, Type.Optional(Type.Unknown())])));

export const malformed = (message: string): LambdaError =>
  new LambdaError('BAD_REQUEST', 'ValidationException', message);

export const unsupported = (field: string, remedy: string): ApiError =>
  new ApiError('BAD_REQUEST', `${field} is not supported; ${remedy}`);

/** Like `unwrap`, but the thrown error keeps the name of a Lambda exception. */
export function resultOf<T>(answer: Answer<T>): T {
  if (answer.ok || !('exception' in answer.error)) return unwrap(answer);
  const { code, exception, message } = answer.error as NamedFailure;
  throw new LambdaError(code, exception, message);
}

/**
 * Validates a request body. Unknown fields are refused at any depth, because a field from a newer API version could
 * change behaviour.
 */
export function parse<S extends TObject>(schema: S, body: unknown): Value<S> {
  const unknown = findUnknown(schema, body);
  if (unknown !== undefined) throw unsupported(printable(unknown).slice(0, 128), 'leave it out');
  if (!isValid(schema, body)) throw malformed(explain(schema, body));
  return body;
}

function findUnknown({ properties }: Partial<TObject>, value: unknown): string | undefined {
  if (properties === undefined || typeof value !== 'object' || value === null || Array.isArray(value)) return;
  for (const [key, field] of Object.entries(value)) {
    if (!Object.hasOwn(properties, key)) return key;
    const inner = findUnknown(properties[key] as Partial<TObject>, field);
    if (inner !== undefined) return `${key}.${inner}`;
  }
}

/** Returns the function that the path names. The qualifier comes from the function name or from the query. */
export function targetOf({ tenant, params, query }: Call, functionName = params.name ?? ''): Target {
  const [, name, suffix] = FUNCTION_NAME.exec(functionName) ?? [];
  if (name === undefined)
    throw malformed('FunctionName must be NAME, NAME:QUALIFIER or the ARN of a function');
  const given = query.get('Qualifier') || undefined;
  if (suffix && given && suffix !== given)
    throw new ApiError('BAD_REQUEST', 'the qualifier in FunctionName differs from Qualifier; give only one');
  const qualifier = suffix ?? given ?? null;
  if (qualifier !== null && !QUALIFIER.test(qualifier))
    throw malformed('Qualifier must be $LATEST, a version number or an alias');
  return { tenant, name, qualifier };
}

/** Like `targetOf`, for an operation that applies to the whole function or to $LATEST. */
export function functionOf(call: Call, functionName?: string): Target {
  const target = targetOf(call, functionName);
  if ((target.qualifier ?? '$LATEST') === '$LATEST') return { ...target, qualifier: null };
  throw new ApiError(
    'BAD_REQUEST',
    `this operation applies to a function, not to a version or alias; remove the qualifier ${target.qualifier}`,
  );
}

export const arnOf = ({ region }: Pick<Call, 'region'>, name: string, qualifier: string | null): string =>
  `arn:aws:lambda:${region}:${ACCOUNT}:function:${name}${qualifier === null ? '' : `:${qualifier}`}`;

/** Lambda's format, such as 2025-01-31T12:00:00.000+0000. */
export const timestampOf = (atMs: number): string => new Date(atMs).toISOString().replace('Z', '+0000');
