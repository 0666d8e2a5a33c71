/** The parts of an HTTP request that a function may see, independent of the payload format. */
import { isUtf8 } from 'node:buffer';
import type { Header, RequestHead } from '../../../../protocols/schema/call-stream.ts';
import { isLoopback } from '../../../base/net/addresses.ts';
import { bodyLengthOf, isEndToEnd } from '../../../base/net/hop-by-hop.ts';
import type { Exchange } from '../../http/exchange.ts';
import { hasBody } from '../../http/http-headers.ts';
import type { Principal } from '../../http/principal.ts';
import { isWebSocketHandshake } from '../../http/upgrades.ts';
import { GRANT_HEADER, type Grant, grantHeaderOf } from '../authorizers/grant.ts';

/** Frameworks trust these headers, so only a reverse proxy may send them. */
const PROXY_HEADERS = ['forwarded', 'x-forwarded-host', 'x-forwarded-prefix', 'x-real-ip', 'x-request-id'];
/** These change the path that gunicorn serves, so not even a proxy may send them once a route has checked that path. */
const PATH_HEADERS = ['script_name', 'path_info'];
/** CGI and WSGI servers and adapters take these for a proxy's headers, but a proxy does not remove them. */
const LOOK_ALIKE = /^(?=.*[_.])x[-_.](forwarded[-_.]|real[-_.]ip$|request[-_.]id$)/;
const OWN_CREDENTIALS = /^Bearer +fsa_|fs[aj]_[\da-f]{64}|Credential=FS/i;
/**
 * No client may send these, however it punctuates them, because CGI and WSGI servers merge such names. fsched's own
 * name a grant or a calling function, or mark an event (node/code/runtimes/http/events.c). Code for the Lambda Web
 * Adapter and for aws-serverless-express trusts the others to hold an authorizer's claims.
 */
const RESERVED = /^x-(fsched-|amzn-(request|lambda)-context$|apigateway-(event|context)$)/;
/** Proxies that sign users in name them in these. */
const IDENTITY =
  /^(remote-(user|email|groups|name)$|cf-access-authenticated-|x-(amzn-(oidc|mtls)-|goog-authenticated-|ms-client-principal|auth-request-|forwarded-(user|email|groups|preferred-username|client-cert)$))/;
/** A quick test that most headers fail. */
const MAY_BE_FORGED = /^(x|cf|remote)[^a-z\d]/;
const PORT = /:(\d*)$/;

function isForged(name: string, isBelieved: boolean): boolean {
  if (!MAY_BE_FORGED.test(name)) return false;
  const plain = name.replace(/[^a-z\d]/g, '-');
  return (
    RESERVED.test(plain) || LOOK_ALIKE.test(name) || (IDENTITY.test(plain) && !(isBelieved && plain === name))
  );
}

/** Whether a value holds a token or a signature for the cluster. */
export const isOwnCredential = (value: string): boolean => OWN_CREDENTIALS.test(value);

export interface RequestHeader {
  /** The name as the client first spelled it. */
  readonly spelling: string;
  readonly values: readonly string[];
}

export interface HttpRequest {
  readonly method: string;
  readonly rawPath: string;
  readonly rawQuery: string;
  /** The headers, keyed by lower-case name. */
  readonly headers: ReadonlyMap<string, RequestHeader>;
  readonly hostName: string;
  readonly protocol: string;
  readonly sourceIp: string;
  readonly principal: Principal | null;
}

type Incoming = Pick<Exchange, 'head' | 'client'>;

/** A proxy on this machine needs no `--trusted-proxy` for its headers to reach a function. */
const isFromProxy = ({ isProxied, address }: Incoming['client']): boolean => isProxied || isLoopback(address);

export function describeRequest(
  request: Incoming,
  principal: Principal | null,
  url: string = request.head.url,
): HttpRequest {
  const { method, httpVersion, headers } = request.head;
  const queryAt = url.indexOf('?');
  return {
    method,
    rawPath: queryAt < 0 ? url : url.slice(0, queryAt),
    rawQuery: queryAt < 0 ? '' : url.slice(queryAt + 1),
    headers: headersOf(request, principal, textOf),
    hostName: (headers.host ?? '').replace(PORT, ''),
    protocol: `HTTP/${httpVersion}`,
    sourceIp: request.client.address,
    principal,
  };
}

interface Admission {
  readonly principal: Principal | null;
  readonly requestId: string;
  readonly grant: Grant | null;
}

/** Returns the request line and headers for a function that is a web server. Header bytes are not re-encoded. */
export function requestHeadOf(
  request: Incoming,
  { principal, requestId, grant }: Admission,
  routedTarget?: string,
): RequestHead {
  const { head, client } = request;
  const named = headersOf(request, principal, (value) => value);
  const isBelieved = isFromProxy(client);
  const headers: Header[] = grant === null ? [] : [[GRANT_HEADER, grantHeaderOf(grant)]];
  const host = head.headers.host ?? '';
  named.forEach(({ spelling, values }, name) => {
    const isHidden =
      // The listener has already handled `Expect`.
      name === 'expect' ||
      name === 'content-length' ||
      (!isBelieved && PROXY_HEADERS.includes(name)) ||
      ((!isBelieved || routedTarget !== undefined) && PATH_HEADERS.includes(name));
    if (!isHidden) for (const value of values) headers.push([spelling, value]);
  });
  if (!named.has('host')) headers.push(['Host', host]);
  if (!isBelieved || !named.has('x-forwarded-host')) headers.push(['X-Forwarded-Host', host]);
  if (!isBelieved || !named.has('x-request-id')) headers.push(['X-Request-Id', requestId]);
  const length = bodyLengthOf(head.headers);
  if (typeof length === 'number') headers.push(['Content-Length', String(length)]);
  const input = isWebSocketHandshake(head) ? 'websocket' : hasBody(head) ? 'body' : 'none';
  return { method: head.method, target: routedTarget ?? head.url, headers, input };
}

function headersOf(
  { head, client }: Incoming,
  principal: Principal | null,
  decode: (latin1: string) => string,
): Map<string, RequestHeader> {
  const { rawHeaders } = head;
  const isBelieved = isFromProxy(client);
  const isPassed = isEndToEnd(head.headers);
  const headers = new Map<string, { readonly spelling: string; readonly values: string[] }>();
  for (let at = 0; at < rawHeaders.length; at += 2) {
    const spelling = rawHeaders[at] as string;
    const name = spelling.toLowerCase();
    if (!isPassed(name) || isForged(name, isBelieved)) continue;
    const value = decode(rawHeaders[at + 1] as string);
    if (headers.get(name)?.values.push(value) === undefined) headers.set(name, { spelling, values: [value] });
  }
  // Functions are untrusted, so they never see credentials for the cluster, not even through a public URL.
  if (principal !== null || headers.get('authorization')?.values.some(isOwnCredential))
    headers.delete('authorization');
  const fromProxy = (name: string): string | undefined =>
    isBelieved ? headers.get(name)?.values.join(',') : undefined;
  const scheme = fromProxy('x-forwarded-proto') ?? (client.isTls ? 'https' : 'http');
  const port = Number(PORT.exec(head.headers.host ?? '')?.[1]) || (scheme === 'https' ? 443 : 80);
  const forwardedFor = fromProxy('x-forwarded-for') ?? client.address;
  return headers
    .set('x-forwarded-for', { spelling: 'X-Forwarded-For', values: [forwardedFor] })
    .set('x-forwarded-proto', { spelling: 'X-Forwarded-Proto', values: [scheme] })
    .set('x-forwarded-port', { spelling: 'X-Forwarded-Port', values: [String(port)] });
}

/**
 * Decodes a header value as UTF-8 if it is valid UTF-8. Node reads header bytes as Latin-1, but response headers are
 * written as UTF-8.
 */
function textOf(latin1: string): string {
  if (!/[\x80-\xff]/.test(latin1)) return latin1;
  const bytes = Buffer.from(latin1, 'latin1');
  return isUtf8(bytes) ? bytes.toString() : latin1;
}
