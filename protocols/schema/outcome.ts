/** Expected failures are returned as values. Exceptions are for violated invariants. */
import type { OfferedCandidate, Symptoms } from './candidates.ts';

/** The result of an operation that can fail. */
export type Outcome<T, E> =
  { readonly ok: true; readonly value: T } | { readonly ok: false; readonly error: E };

export const succeed = <T>(value: T): { readonly ok: true; readonly value: T } => ({ ok: true, value });
export const fail = <E>(error: E): { readonly ok: false; readonly error: E } => ({ ok: false, error });

export const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error));

/** The base of a module's error class, whose `code` tells callers what went wrong. */
export abstract class CodedError<Code extends string> extends Error {
  readonly code: Code;

  constructor(code: Code, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }
}

/** The API's error codes and their HTTP statuses. `docs/reference/errors.md` gives the remedies. */
export const FAILURE_STATUS = {
  BAD_REQUEST: 400,
  FORBIDDEN: 403,
  NOT_FOUND: 404,
  CONFLICT: 409,
  /** This is 404 and not 410, because released clients expect 404 for a run that is no longer retained. */
  EXPIRED: 404,
  TOO_LARGE: 413,
  /** The request was valid, but the program failed, as in a benchmark. */
  UNPROCESSABLE: 422,
  QUEUE_FULL: 429,
  /** The original fsched API documents this status. */
  WORKER_UNRESPONSIVE: 500,
  NO_MASTER: 503,
  UNAVAILABLE: 503,
  DISK_FULL: 507,
} as const;

/** The causes of a failed deployment that a client can act on. */
export type FailureReason = 'NOTHING_DETECTED' | 'BUILD_FAILED' | 'START_FAILED';

/** An error that is returned to a client. `message` includes the remedy. */
export interface ApiFailure {
  readonly code: keyof typeof FAILURE_STATUS;
  readonly message: string;
  /** Replaces a `message` that only operators may see. The routes of backups send it to a tenant. */
  readonly tenantMessage?: string;
  readonly retryAfterSeconds?: number;
  /** The function that made a project's deployment fail. */
  readonly functionName?: string;
  readonly reason?: FailureReason;
  /** The other ways to start the project of a failed deployment. */
  readonly candidates?: readonly OfferedCandidate[];
  readonly symptoms?: Symptoms;
}
export type Answer<T> = Outcome<T, ApiFailure>;

export const badRequest = (message: string) => fail({ code: 'BAD_REQUEST', message } as const);
export const notFound = (message: string) => fail({ code: 'NOT_FOUND', message } as const);
export const conflict = (message: string) => fail({ code: 'CONFLICT', message } as const);
export const unprocessable = (message: string) => fail({ code: 'UNPROCESSABLE', message } as const);

/** Adds advice to the first line of a failure. Only that line stays in view if a command's output follows it. */
export const withHeadline = (error: ApiFailure, advice: readonly string[]): Answer<never> =>
  fail({ ...error, message: error.message.replace(/:?$/m, (colon) => ['', ...advice].join('; ') + colon) });
