/**
 * Maps an HTTP request to an event. Format 1.0 is that of API Gateway's REST APIs, and 2.0 that of its HTTP APIs and
 * of Lambda's function URLs.
 */
import type { PayloadFormat } from '../../../../protocols/schema/function-url.ts';
import { DEFAULT_ROUTE, routeKeyOf } from '../../../../protocols/schema/route-set.ts';
import { type JobOwner, runJob } from '../../../base/os/payload-thread.ts';
import type { Principal } from '../../http/principal.ts';
import { authorizerContextOf, type Grant } from '../authorizers/grant.ts';
import { matchesIgnoringCase } from './cors.ts';
import type { RouteEndpoint } from './destination.ts';
import { withBody } from './event-body.ts';
import type { HttpRequest } from './request.ts';

export const ACCOUNT = '000000000000';
export const DEFAULT_STAGE = '$default';
const TEXT_TYPE = /^(text\/|application\/([\w.-]+\+)?(json|xml|javascript)\s*(;|$))/i;

interface EventFacts {
  readonly urlId: string;
  readonly payload: PayloadFormat;
  /** The matching route, or null for a function URL. */
  readonly match: RouteEndpoint['match'] | null;
  /** The custom domain at which the request arrived. */
  readonly domain?: string | undefined;
  readonly requestId: string;
  readonly nowMs: number;
  readonly body: Buffer;
  /** Null unless an authorizer admitted the request. */
  readonly grant: Grant | null;
}

/** Returns the event without its last fields, `body` and `isBase64Encoded`. Absent fields may be undefined. */
export const eventOf = (request: HttpRequest, facts: Omit<EventFacts, 'body'>): Record<string, unknown> =>
  facts.payload === '1.0' ? eventV1(request, facts) : eventV2(request, facts);

export function encodeEvent(
  request: HttpRequest,
  facts: EventFacts,
  owner: JobOwner,
): Uint8Array | Promise<Uint8Array> {
  const event = eventOf(request, facts);
  if (facts.body.length > 0)
    return runJob(owner, withBody, facts.body, JSON.stringify(event), mayBeText(request, facts));
  if (facts.payload === '1.0') event.body = null;
  event.isBase64Encoded = false;
  return Buffer.from(JSON.stringify(event));
}

function mayBeText({ headers }: HttpRequest, { payload, match }: EventFacts): boolean {
  const types = headers.get('content-type')?.values ?? [];
  if (payload === '2.0') return TEXT_TYPE.test(joined(types, ','));
  const binaryTypes = match?.set.binaryMediaTypes;
  if (!binaryTypes) return true;
  const [mediaType = ''] = (types.at(-1) ?? '').split(/[\s;]/, 1);
  return !binaryTypes.some((type) => type === '*/*' || matchesIgnoringCase(type, mediaType));
}

function eventV2(
  request: HttpRequest,
  { requestId, urlId, domain, nowMs, match, grant }: Omit<EventFacts, 'body'>,
): Record<string, unknown> {
  const { method, rawQuery, principal, protocol, sourceIp } = request;
  const headers = mapValues(request.headers, ({ values }, name) =>
    joined(values, name === 'cookie' ? '; ' : ','),
  );
  const path = match?.path ?? request.rawPath;
  const routeKey = match ? routeKeyOf(match.route) : DEFAULT_ROUTE;
  const iam = principal === null ? undefined : { iam: callerOf(principal) };
  return {
    version: '2.0',
    routeKey,
    rawPath: path,
    rawQueryString: rawQuery,
    cookies: headers.cookie
      ?.split(';')
      .map((cookie) => cookie.trim())
      .filter(Boolean),
    // API Gateway's HTTP APIs pass cookies only in the `cookies` list. Lambda's function URLs also keep the header.
    headers: match && headers.cookie !== undefined ? { ...headers, cookie: undefined } : headers,
    queryStringParameters:
      rawQuery === '' ? undefined : mapValues(queryOf(rawQuery), (all) => joined(all, ',')),
    stageVariables: match?.set.stageVariables ?? undefined,
    pathParameters: match?.parameters ?? undefined,
    requestContext: {
      accountId: principal === null && match === null ? 'anonymous' : ACCOUNT,
      apiId: urlId,
      authorizer: grant === null ? iam : authorizerContextOf(grant, '2.0'),
      domainName: domain ?? request.hostName,
      domainPrefix: domain?.split('.')[0] ?? urlId,
      http: { method, path, protocol, sourceIp, userAgent: headers['user-agent'] ?? '' },
      requestId,
      routeKey,
      stage: DEFAULT_STAGE,
      time: logTime(nowMs),
      timeEpoch: nowMs,
    },
  };
}

function eventV1(
  request: HttpRequest,
  { requestId, urlId, domain, nowMs, match, grant }: Omit<EventFacts, 'body'>,
): Record<string, unknown> {
  const { method, rawPath: path, principal } = request;
  const headers = new Map<string, readonly string[]>();
  for (const { spelling, values } of request.headers.values()) headers.set(spelling, values);
  const query = queryOf(request.rawQuery);
  const { resource, pathParameters } = resourceOf(path, match);
  const caller = principal && callerOf(principal);
  return {
    resource,
    path,
    httpMethod: method,
    headers: mapValues(headers, (values) => values.at(-1)),
    multiValueHeaders: mapValues(headers, (values) => values),
    queryStringParameters: query.size > 0 ? mapValues(query, (values) => values.at(-1)) : null,
    multiValueQueryStringParameters: query.size > 0 ? mapValues(query, (values) => values) : null,
    pathParameters,
    stageVariables: match?.set.stageVariables ?? null,
    requestContext: {
      accountId: ACCOUNT,
      apiId: urlId,
      authorizer: grant === null ? undefined : authorizerContextOf(grant, '1.0'),
      domainName: domain ?? request.hostName,
      domainPrefix: domain?.split('.')[0] ?? urlId,
      extendedRequestId: requestId,
      httpMethod: method,
      identity: {
        accessKey: caller?.accessKey ?? null,
        accountId: caller?.accountId ?? null,
        caller: caller?.callerId ?? null,
        cognitoAuthenticationProvider: null,
        cognitoAuthenticationType: null,
        cognitoIdentityId: null,
        cognitoIdentityPoolId: null,
        principalOrgId: null,
        sourceIp: request.sourceIp,
        user: caller?.userId ?? null,
        userAgent: request.headers.get('user-agent')?.values.at(-1) ?? null,
        userArn: caller?.userArn ?? null,
      },
      path,
      protocol: request.protocol,
      requestId,
      requestTime: logTime(nowMs),
      requestTimeEpoch: nowMs,
      resourceId: resource,
      resourcePath: resource,
      stage: match?.set.stage ?? DEFAULT_STAGE,
    },
  };
}

/**
 * Returns the resource of a format 1.0 event. API Gateway's REST APIs have no default route, so a function that serves
 * every path is reported as the resources / and /{proxy+}.
 */
function resourceOf(path: string, match: EventFacts['match']) {
  if (match && match.route.path !== DEFAULT_ROUTE)
    return { resource: match.route.path, pathParameters: match.parameters };
  const proxy = path.split('/').filter(Boolean).join('/');
  return proxy === ''
    ? { resource: '/', pathParameters: null }
    : { resource: '/{proxy+}', pathParameters: { proxy } };
}

export function queryOf(rawQuery: string): Map<string, string[]> {
  const query = new Map<string, string[]>();
  // URLSearchParams drops one leading "?". Add one, so that a query that itself starts with "?" keeps that character.
  for (const [name, value] of new URLSearchParams(`?${rawQuery}`))
    if (query.get(name)?.push(value) === undefined) query.set(name, [value]);
  return query;
}

/** Most names have one value, for which `join` is slow. */
const joined = (values: readonly string[], separator: string): string =>
  values.length === 1 ? (values[0] as string) : values.join(separator);

function mapValues<T, U>(
  map: ReadonlyMap<string, T>,
  change: (value: T, key: string) => U,
): Record<string, U> {
  // Assigning to `__proto__` would set no property.
  if (map.has('__proto__'))
    return Object.fromEntries(map.entries().map(([key, value]) => [key, change(value, key)]));
  const record: Record<string, U> = {};
  for (const [key, value] of map) record[key] = change(value, key);
  return record;
}

let logged = { second: Number.NaN, text: '' };

/** The Common Log Format, in UTC. */
function logTime(nowMs: number): string {
  const second = Math.floor(nowMs / 1000);
  if (second === logged.second) return logged.text;
  const [, day, month, year, time] = new Date(nowMs).toUTCString().split(' ');
  logged = { second, text: `${day}/${month}/${year}:${time} +0000` };
  return logged.text;
}

const callerOf = ({ tokenId, who }: Principal) => ({
  accessKey: tokenId,
  accountId: ACCOUNT,
  callerId: tokenId,
  cognitoIdentity: null,
  principalOrgId: null,
  userArn: `arn:aws:iam::${ACCOUNT}:user/${who}`,
  userId: tokenId,
});
