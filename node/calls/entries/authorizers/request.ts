/** What an authorizer sees of a request: its identity sources, its method ARN and its event. Pure. */
import {
  type Authorizer,
  type ContextVariable,
  eventFormatOf,
  sourcesOf,
} from '../../../../protocols/schema/authorizer.ts';
import { routeKeyOf } from '../../../../protocols/schema/route-set.ts';
import { ApiError } from '../../http/errors.ts';
import { TOO_MANY_READINGS } from '../urls/ambiguity.ts';
import type { RouteEndpoint } from '../urls/destination.ts';
import { ACCOUNT, DEFAULT_STAGE, eventOf, queryOf } from '../urls/event.ts';
import { hasDotSegment } from '../urls/path-readings.ts';
import { type HttpRequest, isOwnCredential } from '../urls/request.ts';
import { foldCase, viewOf } from '../urls/router.ts';
import { ARN_PREFIX, type Resource } from './policy.ts';
import { noIdentity } from './refusals.ts';

/** API Gateway's limit. */
const MAX_ARN_LENGTH = 1600;
/** These bound the time that a policy's evaluation takes. */
const MAX_LOOSE_ARNS = 32;
const MAX_LOOSE_LENGTH = 4 * MAX_ARN_LENGTH;

export interface GuardedRequest
  extends Pick<RouteEndpoint, 'urlId' | 'match' | 'domain' | 'readings' | 'otherMatches'> {
  readonly authorizer: Authorizer;
  readonly http: HttpRequest;
  readonly requestId: string;
}

const stageOf = ({ authorizer, match }: GuardedRequest): string =>
  (eventFormatOf(authorizer) === '1.0' ? match.set.stage : undefined) ?? DEFAULT_STAGE;

const CONTEXT: Readonly<Record<ContextVariable, (request: GuardedRequest) => string | undefined>> = {
  accountId: () => ACCOUNT,
  apiId: ({ urlId }) => urlId,
  domainName: ({ http, domain }) => domain?.name ?? http.hostName,
  httpMethod: ({ http }) => http.method,
  'identity.sourceIp': ({ http }) => http.sourceIp,
  'identity.userAgent': ({ http }) => http.headers.get('user-agent')?.values.join(','),
  path: ({ http }) => http.rawPath,
  resourceId: ({ match }) => match.route.path,
  resourcePath: ({ match }) => match.route.path,
  routeKey: ({ match }) => routeKeyOf(match.route),
  stage: stageOf,
};

function valuesOf(source: string, request: GuardedRequest): readonly (string | undefined)[] {
  const { http, match } = request;
  const [, place, name = ''] = /^\$(?:request\.)?(\w+)\.(.*)$/.exec(source) ?? [];
  if (place === 'querystring') return queryOf(http.rawQuery).get(name) ?? [];
  if (place === 'context') return [CONTEXT[name as ContextVariable](request)];
  if (place === 'stageVariables') return [new Map(Object.entries(match.set.stageVariables ?? {})).get(name)];
  const values = http.headers.get(name.toLowerCase())?.values ?? [];
  return name.toLowerCase() === 'cookie' ? [values.join('; ')] : values;
}

/**
 * Returns the value of each identity source. A repeated one is refused, because the authorizer and the function could
 * read different values.
 * @throws ApiError UNAUTHORIZED
 */
export function identityOf(request: GuardedRequest): string[] {
  const { authorizer } = request;
  const isOptional = authorizer.type === 'request' && authorizer.payload === '1.0' && !authorizer.ttlSeconds;
  return sourcesOf(authorizer).map((source) => {
    const [value = '', ...others] = valuesOf(source, request);
    const what = source.replace(/^\$request\./, '').replace('.', ' ');
    if (others.length > 0) throw noIdentity(`the ${what} is repeated`);
    if (isOwnCredential(value))
      throw noIdentity('send an fsched token only as "Authorization: Bearer TOKEN"');
    // A REST API checks the sources of a request authorizer only if they are the key of a cache.
    if (value === '' && !isOptional) throw noIdentity(`this route needs the ${what}`);
    return value;
  });
}

/**
 * Returns the ARNs that a policy is evaluated against. All spellings of a path that the router treats alike have the
 * same ARN. Wildcards are escaped, because many functions return the ARN as their policy's resource.
 * @throws ApiError BAD_REQUEST
 */
export function resourceOf(request: GuardedRequest): Resource {
  const { http, match, urlId, readings } = request;
  if (readings === null) throw new ApiError('BAD_REQUEST', TOO_MANY_READINGS);
  // The function may decide by the path, and would not expect these segments.
  if (readings.some(hasDotSegment))
    throw new ApiError('BAD_REQUEST', 'the path of this route cannot have the segments "." and ".."');
  const stage = `${ARN_PREFIX}${ACCOUNT}:${urlId}/${stageOf(request)}`;
  const escaped = (segment: string): string =>
    segment.replace(/[%/*?]/g, (each) => `%${each.charCodeAt(0).toString(16).toUpperCase()}`);
  const arnOf = (path: string): string =>
    `${stage}/${http.method}/${viewOf(path, match.route.payload).texts.map(escaped).join('/')}`;
  const arn = arnOf(http.rawPath);
  if (arn.length > MAX_ARN_LENGTH)
    throw new ApiError(
      'BAD_REQUEST',
      `the path makes the method ARN longer than ${MAX_ARN_LENGTH} characters`,
    );
  const readingArns = [...new Set(readings.map(arnOf))];
  const paths = readings
    .map((each) => viewOf(each, '2.0').path)
    .flatMap((path) => [path, path.replace(/(?!^)\/$/, '')]);
  const methods = http.method === 'HEAD' && match.route.method !== 'HEAD' ? ['HEAD', 'GET'] : [http.method];
  const unescaped = methods.flatMap((method) => paths.map((path) => `${stage}/${method}${path}`));
  const looseArns = [...new Set([...readingArns, ...unescaped].map(foldCase))];
  if (looseArns.length > MAX_LOOSE_ARNS || looseArns.join('').length > MAX_LOOSE_LENGTH)
    throw new ApiError('BAD_REQUEST', TOO_MANY_READINGS);
  return { arn, readingArns, looseArns };
}

/** The event of an authorizer function. Format 1.0 has the fields of both REST APIs and HTTP APIs. */
export function authorizerEventOf(
  request: GuardedRequest,
  identity: readonly string[],
  arn: string,
  nowMs: number,
): object {
  const { authorizer, http, match, urlId, requestId } = request;
  if (authorizer.type === 'token') return { type: 'TOKEN', authorizationToken: identity[0], methodArn: arn };
  const payload = eventFormatOf(authorizer);
  const facts = {
    urlId,
    domain: request.domain?.name,
    payload,
    match,
    requestId,
    nowMs,
    grant: null,
  };
  const event = eventOf(http, facts);
  if (payload === '2.0') return { ...event, type: 'REQUEST', routeArn: arn, identitySource: identity };
  const maps = [
    'queryStringParameters',
    'multiValueQueryStringParameters',
    'pathParameters',
    'stageVariables',
  ];
  // Unlike in a handler's event, an empty map is not null.
  for (const key of maps) event[key] ??= {};
  const joined = identity.join(',');
  return {
    ...event,
    version: '1.0',
    type: 'REQUEST',
    methodArn: arn,
    identitySource: joined,
    authorizationToken: joined,
  };
}
