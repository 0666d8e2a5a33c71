/** Validates the parameters of Lambda's Invoke operation. */
import { hash } from 'node:crypto';
import type { IncomingHttpHeaders } from 'node:http';
import { isUnpublished } from '../../../../protocols/schema/lambda.ts';
import { isJson } from '../../../base/lib/json.ts';
import type { Pace } from '../../../base/lib/turns.ts';
import { runJob } from '../../../base/os/payload-thread.ts';
import { ApiError } from '../../http/errors.ts';
import { LambdaError } from '../../http/lambda/errors.ts';
import type { Principal } from '../../http/principal.ts';
import { tenantAccessOf } from '../../http/tenancy.ts';
import type { ResolvedTask } from '../../routing/types.ts';

const INVOCATION_TYPES = ['RequestResponse', 'Event', 'DryRun'] as const;
/** A name, a partial ARN or an ARN, with an optional qualifier. Region and account are ignored. */
const FUNCTION_NAME = /^(?:(?:arn:aws[a-z-]*:lambda:[^:]*:)?\d{12}:function:)?([^:]+)(?::([^:]+))?$/;
const LATEST = '$LATEST';

export interface InvokeRequest {
  /** NAME, NAME@VERSION or NAME@ALIAS. */
  readonly reference: string;
  readonly type: (typeof INVOCATION_TYPES)[number];
  readonly wantsLogTail: boolean;
  readonly event: Buffer;
}

/** @throws ApiError */
export async function parseInvoke(
  functionName: string,
  qualifier: string | undefined,
  { headers, principal }: { readonly headers: IncomingHttpHeaders; readonly principal: Principal | null },
  body: Buffer,
  pace?: Pace,
): Promise<InvokeRequest> {
  const type = choice('InvocationType', headers['x-amz-invocation-type'], INVOCATION_TYPES);
  const wantsLogTail = choice('LogType', headers['x-amz-log-type'], ['None', 'Tail']) === 'Tail';
  // Lambda itself ignores the client context of an asynchronous call.
  if (headers['x-amz-client-context'] && type !== 'Event')
    throw new ApiError('BAD_REQUEST', 'ClientContext is not supported; pass the data in the payload');
  const event = body.length === 0 ? Buffer.from('{}') : body;
  if (!(await runJob({ tenant: tenantAccessOf({ headers, principal }).own, pace }, isJson, event)))
    throw new LambdaError(
      'BAD_REQUEST',
      'InvalidRequestContentException',
      'the payload is not valid JSON in UTF-8 without a byte order mark; with AWS CLI version 2, add --cli-binary-format raw-in-base64-out',
    );
  return { reference: referenceOf(functionName, qualifier), type, wantsLogTail, event };
}

/** Validates that a parameter is one of `choices`, and returns it. The first choice is the default. */
function choice<T extends string>(parameter: string, given: unknown, choices: readonly T[]): T {
  const found = choices.find((each) => each === (given ?? choices[0]));
  if (found === undefined)
    throw new ApiError('BAD_REQUEST', `${parameter} must be one of ${choices.join(', ')}`);
  return found;
}

/** @throws ApiError */
export function referenceOf(functionName: string, qualifier: string | undefined): string {
  const [, name, suffix] = FUNCTION_NAME.exec(functionName) ?? [];
  if (name === undefined)
    throw new ApiError(
      'BAD_REQUEST',
      'FunctionName must be NAME, NAME:VERSION, NAME:ALIAS or the ARN of a function',
    );
  if (suffix && qualifier && suffix !== qualifier)
    throw new ApiError('BAD_REQUEST', 'the qualifier in FunctionName differs from Qualifier; give only one');
  const version = suffix || qualifier || LATEST;
  return version === LATEST ? name : `${name}@${version}`;
}

/**
 * Rejects a call that uses a version number to address the unpublished $LATEST version. fsched numbers every version
 * at once, but Lambda's clients must not see the number until the version is published.
 */
export function refuseUnpublished(task: ResolvedTask, qualifier = task.selection?.qualifier): void {
  if (isUnpublished(task) && qualifier === String(task.version))
    throw new ApiError(
      'NOT_FOUND',
      `${task.name} has no published version ${qualifier}; publish it, or use $LATEST`,
    );
}

/** Returns a key that is the same for all attempts of one SDK call, or null if the client sends no invocation id. */
export function retryKeyOf(
  { headers, url }: { readonly headers: IncomingHttpHeaders; readonly url: string },
  principal: Principal | null,
): string | null {
  const id = headers['amz-sdk-invocation-id'];
  return id === undefined
    ? null
    : hash('sha256', `${principal?.callers?.at(-1) ?? principal?.tokenId} ${url} ${id}`, 'base64url');
}
