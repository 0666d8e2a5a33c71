/**
 * What a destination gets, in Lambda's formats. Pure.
 * https://docs.aws.amazon.com/lambda/latest/dg/invocation-async-retain-records.html
 */

import type { HandlerException } from '../../../protocols/schema/function.ts';
import type { EarlierAttempt, Run } from '../../../protocols/schema/run.ts';
import { formatIso } from '../../base/lib/format.ts';
import { errorDocumentOf } from '../../calls/entries/lambda/invoke-result.ts';
import type { QueueMessage } from '../../calls/sources/types.ts';

const MAX_ERROR_BYTES = 1024;

export interface Outcome {
  readonly run: Run;
  /** JSON text; null if there is none. Both are embedded as text, because parsing would round large integers. */
  readonly event: string | null;
  readonly value: string | null;
  /** The version that ran, as a direct call reports it, if it is still known. */
  readonly version: string | undefined;
  /** Hides the run's secrets, because a destination does not know them and so could not hide them itself. */
  readonly mask: (error: HandlerException) => HandlerException;
}

/** False for an attempt that a node refused or lost before it started. */
const hasRun = ({ state, startedAtMs }: EarlierAttempt): boolean => state !== 'lost' || startedAtMs !== null;

export const invocationsOf = ({ attempts, earlierAttempts = [] }: Run): number =>
  attempts - earlierAttempts.filter((each) => !hasRun(each)).length;

const hasExpired = ({ state, result }: Run): boolean => state === 'timed_out' && result === null;

/** Describes why the run ended. For an expired event, that is the last attempt that ran. */
function errorOf({ run, mask }: Outcome): ReturnType<typeof errorDocumentOf> {
  const { state, error, result } = hasExpired(run) ? (run.earlierAttempts?.findLast(hasRun) ?? run) : run;
  const exception = result?.exception ?? { type: 'Error', message: error ?? state, stack: '' };
  const failure = state === 'timed_out' ? 'timeout' : result?.exception ? 'exception' : 'crash';
  // Such a run has only fsched's own reason, which stays readable after its version has been deleted.
  const isOwnText = state === 'cancelled' && result === null;
  return errorDocumentOf(failure, isOwnText ? exception : mask(exception), run.spec.id);
}

function conditionOf(run: Run): string {
  if (run.state === 'succeeded') return 'Success';
  return hasExpired(run) ? 'EventAgeExceeded' : 'RetriesExhausted';
}

export function recordOf(outcome: Outcome): string {
  const { run, event, value, version } = outcome;
  const { spec, state, finishedAtMs } = run;
  const attempts = invocationsOf(run);
  const { qualifier = '$LATEST' } = spec;
  const hasFailed = state !== 'succeeded';
  const requestContext = {
    requestId: spec.id,
    functionArn: `arn:aws:lambda:local:000000000000:function:${spec.functionName}:${qualifier}`,
    condition: conditionOf(run),
    approximateInvokeCount: attempts,
  };
  const responseContext = {
    statusCode: 200,
    executedVersion: version ?? qualifier,
    ...(hasFailed && { functionError: 'Unhandled' }),
  };
  const head = { version: '1.0', timestamp: formatIso(finishedAtMs ?? 0), requestContext };
  const request = `${JSON.stringify(head).slice(0, -1)},"requestPayload":${event ?? '{}'}`;
  if (attempts === 0) return `${request}}`;
  const payload = hasFailed ? JSON.stringify(errorOf(outcome)) : (value ?? 'null');
  return `${request},"responseContext":${JSON.stringify(responseContext)},"responsePayload":${payload}}`;
}

/** SQS refuses these two characters. In JSON they occur only inside strings, where an escape means the same. */
export const messageOfJson = (json: string): QueueMessage => ({
  body: json.replace(/[\ufffe\uffff]/g, (each) => `\\u${each.charCodeAt(0).toString(16)}`),
  attributes: {},
});

export function deadLetterOf(outcome: Outcome): QueueMessage {
  const { run, event } = outcome;
  const text = errorOf(outcome)
    .errorMessage.slice(0, MAX_ERROR_BYTES)
    .toWellFormed()
    .replace(/[^\t\n\r -\ufffd\u{10000}-\u{10ffff}]/gu, '\ufffd');
  const error = text.slice(0, new TextEncoder().encodeInto(text, new Uint8Array(MAX_ERROR_BYTES)).read);
  return {
    ...messageOfJson(event ?? '{}'),
    attributes: {
      RequestID: run.spec.id,
      ErrorCode: invocationsOf(run) === 0 ? 429 : 200,
      ErrorMessage: error || run.state,
    },
  };
}
