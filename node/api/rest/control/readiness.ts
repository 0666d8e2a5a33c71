import { functionOfHost } from '../../../../protocols/schema/function-url.ts';
import { ApiError, failureToError } from '../../../calls/http/errors.ts';
import type { RestOptions } from '../../../calls/http/options.ts';
import type { RestBackend } from '../backend.ts';

type Backend = Pick<RestBackend, 'invoker' | 'localHealth' | 'domain'>;

/** Returns why a load balancer should send no calls to this node, or null. */
export function whyNotServing(backend: Backend): ApiError | null {
  const { leaving } = backend.localHealth();
  if (leaving !== null) return new ApiError('UNAVAILABLE', leaving);
  const refusal = backend.invoker.lease.refusal('calls');
  return refusal && failureToError(refusal);
}

/**
 * Answers the probe on the function URL listener, or returns false if the request is no probe. Under the host name of
 * a function, every path belongs to that function.
 * @throws ApiError if the node should get no calls
 */
export function answerProbe(
  name: string,
  backend: Backend,
  { functionUrls }: Pick<RestOptions, 'functionUrls'>,
): boolean {
  if (
    functionUrls === null ||
    functionOfHost(name, functionUrls.domain) !== null ||
    backend.domain(name) !== undefined
  )
    return false;
  const error = whyNotServing(backend);
  if (error !== null) throw error;
  return true;
}
