/** Shared request fields, and the error responses that any route can return. */
import type { Readable } from 'node:stream';
import Type, { type TProperties, type TSchema, type TSchemaOptions } from 'typebox';
import { type Annotations, InputSize, MAX_INPUT_SIZE } from '../../../../protocols/schema/fields.ts';
import { RUN_OPTIONS } from '../../../../protocols/schema/run-options.ts';
import { type ApiErrorCode, STATUS_OF } from '../../../calls/http/errors.ts';
import { timestamp } from '../json.ts';

export { TIMESTAMP_PATTERN, Timestamp } from '../../../../protocols/schema/option-kinds.ts';
export { toNeeds } from '../../../../protocols/schema/run-options.ts';

// Fields without bounds, whose only annotation is their description.
export const text = (description: string) => Type.String({ description });
export const textList = (description: string) => Type.Array(Type.String(), { description });
export const integer = (description: string) => Type.Integer({ description });
export const decimal = (description: string) => Type.Number({ description });
export const flag = (description: string) => Type.Boolean({ description });

/** An object that maps any keys to strings. */
export const textMap = (annotations: Annotations) =>
  Type.Unsafe<Readonly<Record<string, string>>>({
    type: 'object',
    additionalProperties: { type: 'string' },
    ...annotations,
  });

/** An object schema with a title, which makes it a named component of the OpenAPI document. */
export const named = <P extends TProperties>(title: string, properties: P) =>
  Type.Object(properties, { title });

/** A named object schema that is the whole body of a request or response, with its description and examples. */
export const documented = <P extends TProperties>(
  title: string,
  { properties, ...annotations }: TSchemaOptions & { readonly properties: P },
) => Type.Object(properties, { title, ...annotations });

/** The input size is a number, or a string of digits as old clients send it. */
export const InputSizeField = Type.Union([InputSize, Type.String({ pattern: '^[0-9]{1,16}$' })], {
  description:
    'Input size, passed to the program as its last argument. Old clients may send it as a string of digits.',
  'x-expected': `a whole number from 0 to ${MAX_INPUT_SIZE}`,
  examples: [1024],
});

export const timestampOrNull = (epochMs: number | null): string | null =>
  epochMs === null ? null : timestamp(epochMs);

export const toMs = (seconds: number | undefined): number | null =>
  seconds === undefined ? null : Math.ceil(seconds * 1000);

/** A function has the same resource fields as a run. */
export const { request: needsFields, response: NeedsShown, present: presentNeeds } = RUN_OPTIONS.needs;

export const MessageBody = (description: string, example: string) =>
  documented('Message', {
    description,
    properties: { message: Type.String() },
    examples: [{ message: example }],
  });

/** Describes a response that is not JSON. */
export const RawBody = (mediaType: string, description: string, example: string) => ({
  description,
  content: { [mediaType]: { schema: Type.Unsafe<string | Readable>(Type.String()), example } },
});

const explained: Readonly<Record<number, readonly [string, string, string]>> = {
  400: [
    'BAD_REQUEST',
    'The request is malformed; the message says what is wrong.',
    'missing in the body: task_id',
  ],
  401: ['UNAUTHORIZED', 'The API token is missing or invalid.', 'authentication required'],
  403: [
    'FORBIDDEN',
    "The token lacks the required scope or tenant, or the request's Host or Origin is not allowed.",
    'cross-origin requests need an API token',
  ],
  404: ['NOT_FOUND', 'The resource does not exist.', 'there is no task "abc"; GET /tasks lists them'],
  409: [
    'CONFLICT',
    'The request conflicts with the current state.',
    'run abc has already finished (succeeded)',
  ],
  413: ['TOO_LARGE', 'The body is too large.', 'the file is larger than 268435456 bytes'],
  415: ['UNSUPPORTED_MEDIA_TYPE', 'The content type or encoding is not supported.', 'the body must be JSON'],
  422: [
    'UNPROCESSABLE',
    'The request was valid, but the program failed.',
    'the program exited with status 1',
  ],
  429: [
    'QUEUE_FULL',
    'The queue is full (QUEUE_FULL), or the caller exceeded its rate limit (RATE_LIMITED); see Retry-After.',
    'the queue is full (1024 runs): try again later',
  ],
  500: [
    'WORKER_UNRESPONSIVE',
    'Another node did not respond, or this node had an internal error.',
    'no response from 192.168.1.10',
  ],
  507: [
    'DISK_FULL',
    "The master's disk is nearly full; see Retry-After.",
    'the disk of /var/lib/fsched is full: free some space before uploading',
  ],
  503: [
    'NO_MASTER',
    'There is no master (NO_MASTER), or this node is temporarily unable to serve the request (UNAVAILABLE); see Retry-After.',
    'the cluster has no master',
  ],
};

const RetryAfter = {
  'retry-after': { type: 'integer', description: 'Seconds to wait before trying again.' },
};

const RETRYABLE = [429, 503, 507];

export const Candidates = Type.Array(
  Type.Object({
    flags: text('The flags of `fsched deploy` that select it, quoted for a shell.'),
    source: text('What it follows from.'),
  }),
  { description: 'Other ways to start the deployed project, best first.' },
);

export const Refusal = named('Refusal', {
  message: text('Human-readable problem and remedy. The wording can change between releases.'),
  code: Type.Enum(Object.keys(STATUS_OF).sort() as ApiErrorCode[], {
    description: 'Stable, machine-readable error code.',
  }),
  function_name: Type.Optional(text("The function that made a project's deployment fail.")),
  reason: Type.Optional(
    text(
      'Why a deployment failed, if its code is the cause: `NOTHING_DETECTED`, `BUILD_FAILED` or `START_FAILED`.',
    ),
  ),
  candidates: Type.Optional(Candidates),
});

function errorBody(status: number): TSchema {
  const [code, description, message] = explained[status] ?? ['INTERNAL', 'Refused.', 'Refused.'];
  const headers = RETRYABLE.includes(status) ? { headers: RetryAfter } : {};
  return { ...Refusal, description, ...headers, examples: [{ message, code }] };
}

/** Statuses that any route can return. Even a route that takes no body can receive an invalid body. */
const COMMON_STATUSES = [400, 401, 403, 413, 415, 429, 500];
/** The error responses of a locally served route, plus the given statuses. */
export const localErrors = (...statuses: readonly number[]) => errors(...COMMON_STATUSES, ...statuses);
/** The error responses of a route that needs the master, plus the given statuses. */
export const masterErrors = (...statuses: readonly number[]) => errors(...COMMON_STATUSES, 503, ...statuses);

const errors = (...statuses: readonly number[]): Record<number, TSchema> =>
  Object.fromEntries(statuses.map((status) => [status, errorBody(status)]));

/** The key that marks a `Verbatim` schema. */
export const VERBATIM = Symbol('verbatim');

/** Any JSON value in a request body. The route gets its text as it was written, and the value is never built. */
export const Verbatim = (options: TSchemaOptions) => Type.Unsafe<string>({ ...options, [VERBATIM]: true });
