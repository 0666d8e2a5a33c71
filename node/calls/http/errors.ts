/** Error responses of the API. Each has the body `{"message", "code"}` and the HTTP status of its code. */

import type { Duplex } from 'node:stream';
import { ArchiveUnavailableError } from '../../../protocols/schema/archive.ts';
import type { OfferedCandidate } from '../../../protocols/schema/candidates.ts';
import { MAX_EVENT_BYTES } from '../../../protocols/schema/invocation.ts';
import { type Answer, type ApiFailure, FAILURE_STATUS } from '../../../protocols/schema/outcome.ts';
import { printable } from '../../../protocols/schema/text.ts';

/** The HTTP status of every error code. */
export const STATUS_OF = {
  ...FAILURE_STATUS,
  UNAUTHORIZED: 401,
  METHOD_NOT_ALLOWED: 405,
  REQUEST_TIMEOUT: 408,
  UNSUPPORTED_MEDIA_TYPE: 415,
  RATE_LIMITED: 429,
  HEADERS_TOO_LARGE: 431,
  INTERNAL: 500,
  NOT_IMPLEMENTED: 501,
} as const;
export type ApiErrorCode = keyof typeof STATUS_OF;

/** Codes for which a later retry of the same request may succeed. */
const retryable: ReadonlySet<ApiErrorCode> = new Set(['QUEUE_FULL', 'NO_MASTER', 'UNAVAILABLE', 'DISK_FULL']);

type Details = Pick<ApiFailure, 'functionName' | 'reason' | 'candidates'>;

/** An error that is sent to the client, with optional response headers. */
export class ApiError extends Error {
  override readonly name = 'ApiError';
  readonly code: ApiErrorCode;
  readonly statusCode: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly #details: Details;

  constructor(
    code: ApiErrorCode,
    message: string,
    headers: Readonly<Record<string, string>> = {},
    details: Details = {},
  ) {
    super(message);
    this.code = code;
    this.statusCode = STATUS_OF[code];
    this.headers = headers;
    this.#details = details;
  }

  /** The response body. */
  toJSON(): {
    readonly message: string;
    readonly code: ApiErrorCode;
    readonly function_name?: string;
    readonly reason?: string;
    readonly candidates?: OfferedCandidate[];
  } {
    const { functionName, reason, candidates = [] } = this.#details;
    return {
      message: this.message,
      code: this.code,
      ...(functionName && { function_name: functionName }),
      ...(reason && { reason }),
      ...(candidates.length > 0 && { candidates: [...candidates] }),
    };
  }
}

export const INTERNAL_ERROR = new ApiError(
  'INTERNAL',
  'internal error on this node; see its log for the cause, or try again later',
);

export function failureToError(failure: ApiFailure): ApiError {
  const seconds = String(Math.max(1, Math.ceil(failure.retryAfterSeconds ?? 1)));
  return new ApiError(
    failure.code,
    failure.message,
    retryable.has(failure.code) ? { 'retry-after': seconds } : {},
    failure,
  );
}

/** Returns the value of a successful answer, and throws the `ApiError` of a failed one. */
export function unwrap<T>(answer: Answer<T>): T {
  if (answer.ok) return answer.value;
  throw failureToError(answer.error);
}

export const noMaster = (reason: string, retryAfterSeconds = 1): ApiError =>
  failureToError({ code: 'NO_MASTER', message: reason, retryAfterSeconds });

const SEND_JSON = 'send it with "Content-Type: application/json"';

export const eventTooLarge = (): ApiError =>
  new ApiError('TOO_LARGE', `the event is larger than the limit of ${MAX_EVENT_BYTES} bytes; send less data`);

/** The error for a request that cannot be parsed, by the code that Node or its parser gives. */
export function brokenRequest(code: string | undefined): ApiError {
  if (code === 'ERR_HTTP_REQUEST_TIMEOUT')
    return new ApiError('REQUEST_TIMEOUT', 'the request took too long to arrive');
  if (code === 'HPE_HEADER_OVERFLOW') return new ApiError('HEADERS_TOO_LARGE', 'the headers are too large');
  return new ApiError('BAD_REQUEST', 'this is not a valid HTTP request');
}

export const notJson = (type: string): ApiError =>
  new ApiError(
    'UNSUPPORTED_MEDIA_TYPE',
    `the body must be JSON, but its Content-Type is ${JSON.stringify(printable(type).slice(0, 100))}: ${SEND_JSON}`,
  );

const LIBRARY_ERRORS: Readonly<Record<string, readonly [ApiErrorCode, string]>> = {
  FST_ERR_CTP_INVALID_MEDIA_TYPE: [
    'UNSUPPORTED_MEDIA_TYPE',
    `invalid Content-Type header: the body must be JSON, so ${SEND_JSON}`,
  ],
  FST_ERR_CTP_INVALID_CONTENT_LENGTH: ['BAD_REQUEST', 'the body length does not match Content-Length'],
  FST_ERR_MAX_PARAM_LENGTH: ['NOT_FOUND', 'not found: the id in the path is too long'],
  ERR_WORKER_OUT_OF_MEMORY: ['TOO_LARGE', 'the JSON needs too much memory to parse; nest it less deeply'],
  FST_ERR_BAD_URL: ['BAD_REQUEST', 'the path is not a valid URL path; percent-encode special characters'],
};

/** Converts a thrown value to a client error. Returns null for an internal error, whose cause is only logged. */
export function toApiError(error: unknown): ApiError | null {
  if (error instanceof ApiError) return error;
  if (error instanceof ArchiveUnavailableError)
    return failureToError({ code: 'UNAVAILABLE', message: error.message });
  if (!(error instanceof Error)) return null;
  const { code, statusCode } = error as Error & { code?: unknown; statusCode?: unknown };
  const known = typeof code === 'string' ? LIBRARY_ERRORS[code] : undefined;
  if (known !== undefined) return new ApiError(known[0], known[1]);
  // Fastify gives a 4xx status to errors that the client caused, such as an aborted or malformed body.
  if (typeof statusCode === 'number' && statusCode >= 400 && statusCode < 500) {
    return new ApiError('BAD_REQUEST', 'the request could not be read; send it again');
  }
  return null;
}

/** Writes an error response directly to the socket, bypassing Fastify, and closes the connection. */
export function respondAndClose(socket: Duplex, error: ApiError): void {
  socket.end(rawResponseOf(error), () => socket.destroy());
}

/** Serializes a complete HTTP response with `Connection: close`. */
export function rawResponseOf(error: ApiError): string {
  const body = JSON.stringify(error);
  const headers = {
    connection: 'close',
    'content-type': 'application/json',
    'content-length': String(Buffer.byteLength(body)),
    ...error.headers,
  };
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
  return `HTTP/1.1 ${error.statusCode} ${error.code}\r\n${lines.join('')}\r\n${body}`;
}
