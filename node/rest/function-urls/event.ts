/** Maps an HTTP request to payload format 2.0: https://docs.aws.amazon.com/lambda/latest/dg/urls-invocation.html */
import { isUtf8 } from 'node:buffer';
import type { FastifyRequest } from 'fastify';
import { isLoopback } from '../../net/addresses.ts';
import { endToEndHeaders } from '../http-headers.ts';
import type { Principal } from '../principal.ts';

const ACCOUNT = '000000000000';
const TEXT_TYPE = /^(text\/|application\/([\w.-]+\+)?(json|xml|javascript)\s*(;|$))/i;

interface RequestFacts {
  readonly requestId: string;
  readonly urlId: string;
  readonly nowMs: number;
  readonly body: Buffer;
}

export function encodeEvent(
  request: FastifyRequest,
  { requestId, urlId, nowMs, body }: RequestFacts,
): Buffer {
  const { raw, method, principal } = request;
  const [rawPath, ...query] = request.originalUrl.split('?');
  const rawQueryString = query.join('?');
  const sourceIp = (raw.socket.remoteAddress ?? '').replace(/^::ffff:(?=\d+\.)/, '');
  const headers = headersOf(request, sourceIp);
  const isBase64Encoded = body.length > 0 && !(TEXT_TYPE.test(headers['content-type'] ?? '') && isUtf8(body));
  const [, day, month, year, time] = new Date(nowMs).toUTCString().split(' ');
  const event = {
    version: '2.0',
    routeKey: '$default',
    rawPath,
    rawQueryString,
    cookies: headers.cookie
      ?.split(';')
      .map((cookie) => cookie.trim())
      .filter(Boolean),
    headers,
    ...(rawQueryString !== '' && { queryStringParameters: parametersOf(rawQueryString) }),
    requestContext: {
      accountId: principal === null ? 'anonymous' : ACCOUNT,
      apiId: urlId,
      ...(principal !== null && { authorizer: { iam: callerOf(principal) } }),
      domainName: request.hostname,
      domainPrefix: urlId,
      http: {
        method,
        path: rawPath,
        protocol: `HTTP/${raw.httpVersion}`,
        sourceIp,
        userAgent: headers['user-agent'] ?? '',
      },
      requestId,
      routeKey: '$default',
      stage: '$default',
      time: `${day}/${month}/${year}:${time} +0000`,
      timeEpoch: nowMs,
    },
    ...(body.length > 0 && { body: body.toString(isBase64Encoded ? 'base64' : 'utf8') }),
    isBase64Encoded,
  };
  return Buffer.from(JSON.stringify(event));
}

function headersOf(
  { raw, principal, protocol, port }: FastifyRequest,
  sourceIp: string,
): Record<string, string> {
  // Functions are untrusted, so they never see credentials for the cluster, not even through a public URL.
  const hasCredentials =
    principal !== null || /^Bearer +fsa_|Credential=FS/i.test(raw.headers.authorization ?? '');
  const sent = Object.fromEntries(
    Object.entries(endToEndHeaders(raw, hasCredentials ? ['authorization'] : [])).map(([name, values]) => [
      name,
      [values].flat().join(name === 'cookie' ? '; ' : ','),
    ]),
  );
  const fromProxy = isLoopback(sourceIp) ? sent : {};
  const scheme = fromProxy['x-forwarded-proto'] ?? protocol;
  return {
    ...sent,
    'x-forwarded-for': fromProxy['x-forwarded-for'] ?? sourceIp,
    'x-forwarded-proto': scheme,
    'x-forwarded-port': String(port || (scheme === 'https' ? 443 : 80)),
  };
}

function parametersOf(query: string): Record<string, string> {
  const joined = new Map<string, string>();
  for (const [name, value] of new URLSearchParams(query))
    joined.set(name, joined.has(name) ? `${joined.get(name)},${value}` : value);
  return Object.fromEntries(joined);
}

const callerOf = ({ tokenId, who }: Principal): Record<string, string | null> => ({
  accessKey: tokenId,
  accountId: ACCOUNT,
  callerId: tokenId,
  cognitoIdentity: null,
  principalOrgId: null,
  userArn: `arn:aws:iam::${ACCOUNT}:user/${who}`,
  userId: tokenId,
});
