/** Decides which requests to the REST listener are direct calls. Pure. */

import { parse as parseQuery } from 'node:querystring';
import { orNull } from '../../base/lib/or-null.ts';
import type { HttpHead } from '../http/exchange.ts';
import { INVOKE_ROUTE, InvokeEntry, needsRun, type Query } from './invoke/entry.ts';
import { LAMBDA_INVOKE, LAMBDA_STREAM, LambdaEntry } from './lambda/entry.ts';
import type { OpenEntry } from './serve.ts';

/** As in the daemon's router, a final slash is ignored. */
const ROUTES = [INVOKE_ROUTE, LAMBDA_INVOKE, LAMBDA_STREAM].map((route) => ({
  route,
  pattern: new RegExp(`^${route.replace(':name', '([^/?#]*)')}/?(?:[?#](.*))?$`),
}));
const MAX_NAME_LENGTH = 512;
const NO_QUERY: Query = {};

/** The router decodes all but the reserved characters before it compares a path. Returns '' for an invalid path. */
const withPlainPath = (url: string): string =>
  orNull(() => url.replace(/^[^?#]*/, (path) => decodeURI(path.replaceAll('%25', '%2525')))) ?? '';

/** Whether the request invokes a function, directly or as a run. */
export const isInvocation = ({ method, url }: HttpHead): boolean =>
  method === 'POST' && ROUTES.some(({ pattern }) => pattern.test(url));

/** Returns the entry for a request to the REST listener. Returns null if the request is no direct call. */
export function apiEntry({ method, url, headers }: HttpHead): OpenEntry | null {
  if (method !== 'POST') return null;
  const target = url.includes('%') ? withPlainPath(url) : url;
  for (const { route, pattern } of ROUTES) {
    const [, encoded, search] = pattern.exec(target) ?? [];
    const name = encoded?.includes('%') ? decodeURIComponent(encoded) : encoded;
    if (name === undefined || name.length > MAX_NAME_LENGTH) continue;
    const query = search === undefined ? NO_QUERY : parseQuery(search);
    if (route === INVOKE_ROUTE)
      return needsRun(headers, query)
        ? null
        : (exchange, control, requestId) => new InvokeEntry({ name, query, requestId }, exchange, control);
    return route === LAMBDA_INVOKE && headers['x-amz-invocation-type'] === 'Event'
      ? null
      : (exchange, control, requestId) =>
          new LambdaEntry({ route, name, query, requestId }, exchange, control);
  }
  return null;
}
