/** The responses of authorizers. Callers are strangers, so these reveal nothing about functions or providers. */
import type { ApiFailure } from '../../../../protocols/schema/outcome.ts';
import { ApiError, failureToError } from '../../http/errors.ts';

/** `error` is an error code from RFC 6750, section 3.1. */
const challenge = (error?: string) => ({ 'www-authenticate': error ? `Bearer error="${error}"` : 'Bearer' });

export const noIdentity = (message: string): ApiError => new ApiError('UNAUTHORIZED', message, challenge());

export const invalidToken = (problem: string): ApiError =>
  new ApiError('UNAUTHORIZED', `the token was refused: ${problem}`, challenge('invalid_token'));

export const lacksScope = (code: 'UNAUTHORIZED' | 'FORBIDDEN', scopes: readonly string[]): ApiError =>
  new ApiError(
    code,
    `the token needs one of the scopes ${scopes.join(', ')}`,
    challenge('insufficient_scope'),
  );

export const denied = (): ApiError => new ApiError('FORBIDDEN', 'the authorizer denied this request');

export const authorizerFailed = (problem: string): ApiError =>
  new ApiError('INTERNAL', `the authorizer's function ${problem}`);

/** The cause could tell a stranger about the node's network, so only the function's statistics have it. */
export function noKeys(failure: ApiFailure): ApiError {
  const message = `the keys of the token's issuer cannot be fetched; "fsched stats" has the cause`;
  return Object.assign(failureToError({ ...failure, message }), { cause: failure.message });
}
