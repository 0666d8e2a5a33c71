/** The probe for load balancers in front of direct calls. Both listeners answer it. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { functionOfHost, hostNameOf } from '../../../../protocols/schema/function-url.ts';
import { ApiError, failureToError } from '../../../calls/http/errors.ts';
import { CALLS_PROBE, isRead } from '../../../calls/http/http-headers.ts';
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
 */
export function answerProbe(
  { method = '', url, headers }: IncomingMessage,
  response: ServerResponse,
  backend: Backend,
  { functionUrls }: Pick<RestOptions, 'functionUrls'>,
): boolean {
  if (url !== CALLS_PROBE || !isRead(method) || functionUrls === null) return false;
  const name = hostNameOf(headers.host ?? '');
  if (functionOfHost(name, functionUrls.domain) !== null || backend.domain(name) !== undefined) return false;
  const error = whyNotServing(backend);
  response.writeHead(error?.statusCode ?? 200, { ...error?.headers, 'content-type': 'application/json' });
  response.end(JSON.stringify(error ?? { status: 'ok' }));
  return true;
}
