/** The HTTP response to a direct call. The REST server and the gateways both send it. Pure. */
import type { ExecutedCall } from '../../protocols/schema/invocation.ts';
import { cacheHeader } from './cache-header.ts';
import type { ApiError } from './errors.ts';

export const INVOKE_ROUTE = '/functions/:name/invoke';
export const JSON_TYPE = 'application/json; charset=utf-8';

export interface CallResponse {
  readonly status: number;
  /** The names are in lower case, and the values are ASCII. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array;
}

export function presentCall(result: ExecutedCall, requestId: string, version: number): CallResponse {
  const { coldStartMs, durationMs, logTail } = result;
  const coldStart = coldStartMs === undefined ? '' : `, cold-start;dur=${coldStartMs.toFixed(1)}`;
  const headers: Record<string, string> = {
    'fsched-request-id': requestId,
    'fsched-version': String(version),
    'server-timing': `handler;dur=${durationMs.toFixed(3)}${coldStart}`,
    'content-type': JSON_TYPE,
    ...cacheHeader(result),
  };
  if (logTail !== undefined) headers['fsched-log-tail'] = Buffer.from(logTail).toString('base64');
  if (result.type === 'value') return { status: 200, headers, body: result.value };
  const { failure, error } = result;
  const message = `${error.type}: ${error.message}`;
  const body = { code: 'UNPROCESSABLE', message, request_id: requestId, failure, exception: error };
  return { status: 422, headers, body: Buffer.from(JSON.stringify(body)) };
}

export const presentRefusal = (error: ApiError, requestId: string): CallResponse => ({
  status: error.statusCode,
  headers: { 'fsched-request-id': requestId, 'content-type': JSON_TYPE, ...error.headers },
  body: Buffer.from(JSON.stringify(error)),
});
