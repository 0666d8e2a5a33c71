import { functionOfHost } from '../../../../protocols/schema/function-url.ts';
import { ApiError, failureToError } from '../../../calls/http/errors.ts';
import type { RestOptions } from '../../../calls/http/options.ts';
import type { ApiServices } from '../../service/services.ts';

/** Returns why a load balancer should send no calls to this node, or null. */
export function whyNotServing({ localNode, invoker }: ApiServices): ApiError | null {
  const { leaving } = localNode.health();
  if (leaving !== null) return new ApiError('UNAVAILABLE', leaving);
  const refusal = invoker.lease.refusal('calls');
  return refusal && failureToError(refusal);
}

/**
 * Answers the probe on the function URL listener, or returns false if the request is no probe. Under the host name of
 * a function, every path belongs to that function.
 * @throws ApiError if the node should get no calls
 */
export function answerProbe(
  name: string,
  services: ApiServices,
  { functionUrls }: Pick<RestOptions, 'functionUrls'>,
): boolean {
  if (
    functionUrls === null ||
    functionOfHost(name, functionUrls.domain) !== null ||
    services.stateStore.domains.named(name) !== undefined
  )
    return false;
  const error = whyNotServing(services);
  if (error !== null) throw error;
  return true;
}
