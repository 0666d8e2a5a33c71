/** The response headers for CORS settings: https://fetch.spec.whatwg.org/#http-cors-protocol. Pure. */
import type { IncomingHttpHeaders } from 'node:http';
import type { Header } from '../../../../protocols/schema/call-stream.ts';
import { type Cors, isOpenOrigin } from '../../../../protocols/schema/cors.ts';
import { matchesWildcard } from '../../../base/lib/wildcard.ts';

/** The method that a preflight request asks for. Null for any other request. */
export const preflightMethodOf = (method: string, headers: IncomingHttpHeaders): string | null =>
  method === 'OPTIONS' && headers.origin !== undefined
    ? (headers['access-control-request-method'] ?? null)
    : null;

/** Replaces the CORS headers of a response with those that the settings give to this request. */
export function withCors(
  response: readonly Header[],
  cors: Cors,
  method: string,
  request: IncomingHttpHeaders,
): Header[] {
  const asked = preflightMethodOf(method, request);
  const vary =
    asked === null ? 'Origin' : 'Origin, Access-Control-Request-Method, Access-Control-Request-Headers';
  const granted = Object.entries(grants(cors, asked, request)).flatMap(([name, value]): Header[] =>
    value ? [[`access-control-${name}`, value]] : [],
  );
  return [...response.filter(([name]) => !name.startsWith('access-control-')), ...granted, ['vary', vary]];
}

function grants(
  cors: Cors,
  askedMethod: string | null,
  { origin, 'access-control-request-headers': askedHeaders }: IncomingHttpHeaders,
): Record<string, string | undefined> {
  const { allowOrigins = [], allowHeaders } = cors;
  const matching = allowOrigins.filter((each) => origin !== undefined && matchesIgnoringCase(each, origin));
  if (matching.length === 0) return {};
  // Earlier releases stored settings that `corsProblem` refuses.
  const allowCredentials = cors.allowCredentials && !matching.every(isOpenOrigin);
  const common = {
    // In a request with credentials, browsers do not treat "*" as a wildcard.
    'allow-origin': allowOrigins.includes('*') && !allowCredentials ? '*' : origin,
    'allow-credentials': allowCredentials ? 'true' : undefined,
  };
  if (askedMethod === null) return { ...common, 'expose-headers': cors.exposeHeaders?.join(',') };
  const methods = cors.allowMethods?.map((method) => method.toUpperCase()) ?? [];
  if (methods.length > 0 && !methods.includes('*') && !methods.includes(askedMethod)) return {};
  return {
    ...common,
    'allow-methods': methods.includes('*') ? askedMethod : methods.join(','),
    // "*" never covers the Authorization header, so return the requested header names instead.
    'allow-headers': allowHeaders?.includes('*') ? askedHeaders : allowHeaders?.join(','),
    'max-age': cors.maxAgeSeconds?.toString(),
  };
}

export const matchesIgnoringCase = (pattern: string, value: string): boolean =>
  matchesWildcard(pattern.toLowerCase(), value.toLowerCase());
