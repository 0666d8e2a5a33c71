/** Decides which requests to the REST listener are direct calls. Pure. */
import type { IncomingHttpHeaders } from 'node:http';
import { INVOKE_ROUTE, InvokeEntry, needsRun, type Query } from './invoke/entry.ts';
import { LAMBDA_INVOKE, LAMBDA_STREAM, LambdaEntry } from './lambda/entry.ts';
import type { OpenEntry } from './serve.ts';

/**
 * Returns the entry for a POST to one of the REST listener's routes. Returns null if the request is no direct call.
 * @param name the route's parameter, decoded
 */
export function apiEntry(
  route: string,
  name: string,
  query: Query,
  headers: IncomingHttpHeaders,
): OpenEntry | null {
  if (route === INVOKE_ROUTE)
    return needsRun(headers, query)
      ? null
      : (exchange, control, requestId) => new InvokeEntry({ name, query, requestId }, exchange, control);
  const isLambda =
    route === LAMBDA_STREAM || (route === LAMBDA_INVOKE && headers['x-amz-invocation-type'] !== 'Event');
  return isLambda
    ? (exchange, control, requestId) => new LambdaEntry({ route, name, query, requestId }, exchange, control)
    : null;
}
