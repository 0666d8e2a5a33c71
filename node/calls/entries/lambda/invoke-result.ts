/** Builds the response to a synchronous Invoke call that may have started. The status is always 200. Pure. */
import type { HandlerException } from '../../../../protocols/schema/function.ts';
import {
  type CallFailure,
  type ExecutedCall,
  LOG_TAIL_BYTES,
} from '../../../../protocols/schema/invocation.ts';
import { cacheHeader } from '../cache-header.ts';

/** Lambda's names for the failures that the platform detects. */
const ERROR_TYPES: Partial<Record<CallFailure, string>> = {
  timeout: 'Sandbox.Timedout',
  crash: 'Runtime.ExitError',
  memory: 'Runtime.OutOfMemory',
};

export interface InvokeResult {
  readonly headers: Readonly<Record<string, string>>;
  readonly payload: Uint8Array;
}

export interface CallFacts {
  readonly requestId: string;
  readonly version: string;
  readonly wantsLogTail: boolean;
}

export const errorDocumentOf = (
  failure: CallFailure,
  { type, message, stack }: HandlerException,
  requestId: string,
) => ({
  errorMessage: message,
  errorType: ERROR_TYPES[failure] ?? type,
  requestId,
  stackTrace: stack.split('\n').filter((line) => line !== ''),
});

export function presentResult(call: ExecutedCall, facts: CallFacts): InvokeResult {
  const { requestId, version, wantsLogTail } = facts;
  const headers = {
    'content-type': 'application/json',
    'x-amzn-requestid': requestId,
    'x-amz-executed-version': version,
    ...cacheHeader(call),
    ...(wantsLogTail && { 'x-amz-log-result': logTail(call, facts).toString('base64') }),
  };
  if (call.type === 'value') return { headers, payload: call.value };
  const error = errorDocumentOf(call.failure, call.error, requestId);
  return {
    headers: { ...headers, 'x-amz-function-error': 'Unhandled' },
    payload: Buffer.from(JSON.stringify(error)),
  };
}

/** The last event of InvokeWithResponseStream. */
export function completionOf(call: ExecutedCall, facts: CallFacts): object {
  const log = facts.wantsLogTail && { LogResult: logTail(call, facts).toString('base64') };
  if (call.type === 'value') return { ...log };
  const ErrorDetails = Buffer.from(presentResult(call, facts).payload).toString();
  return { ErrorCode: ERROR_TYPES[call.failure] ?? call.error.type, ErrorDetails, ...log };
}

function logTail(call: ExecutedCall, { requestId, version }: CallFacts): Buffer {
  const output = Buffer.from(call.logTail ?? [])
    .toString()
    .replace(/[^\n]$/, '$&\n');
  const init = call.coldStartMs === undefined ? '' : `Init Duration: ${call.coldStartMs.toFixed(2)} ms\t`;
  const tail = Buffer.from(
    `START RequestId: ${requestId} Version: ${version}\n${output}END RequestId: ${requestId}\n` +
      `REPORT RequestId: ${requestId}\tDuration: ${call.durationMs.toFixed(2)} ms\t${init}\n`,
  ).subarray(-LOG_TAIL_BYTES);
  // Clients decode the log tail as UTF-8, so the tail must not start inside a character.
  return tail.subarray(tail.findIndex((byte) => (byte & 0xc0) !== 0x80));
}
