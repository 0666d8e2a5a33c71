/** The parts of an HTTP request that a function may see, independent of the payload format. */
import { isUtf8 } from 'node:buffer';
import type { FastifyRequest } from 'fastify';
import type { Header, RequestHead } from '../../../protocols/schema/call-stream.ts';
import { isLoopback } from '../../net/addresses.ts';
import { endToEndHeaders, hasBody } from '../http-headers.ts';
import type { Principal } from '../principal.ts';
import { isWebSocketHandshake } from '../upgrades.ts';

/** Frameworks trust these headers, so only a reverse proxy on this machine may send them. */
const PROXY_HEADERS = ['forwarded', 'x-forwarded-host', 'x-forwarded-prefix', 'x-real-ip', 'x-request-id'];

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

export function describeRequest(request: FastifyRequest): HttpRequest {
  const { raw, method, principal, hostname } = request;
  const [rawPath = '', ...query] = request.originalUrl.split('?');
  const sourceIp = sourceIpOf(request);
  return {
    method,
    rawPath,
    rawQuery: query.join('?'),
    headers: headersOf(request, sourceIp, textOf),
    hostName: hostname,
    protocol: `HTTP/${raw.httpVersion}`,
    sourceIp,
    principal,
  };
}

/** Returns the request line and headers for a function that is a web server. Header bytes are not re-encoded. */
export function requestHeadOf(request: FastifyRequest, requestId: string): RequestHead {
  const { raw, method, originalUrl: target } = request;
  const sourceIp = sourceIpOf(request);
  const named = headersOf(request, sourceIp, String);
  // The listener has already handled `Expect`.
  named.delete('expect');
  if (!isLoopback(sourceIp)) for (const name of PROXY_HEADERS) named.delete(name);
  for (const [spelling, value] of [
    ['Host', raw.headers.host ?? ''],
    ['X-Forwarded-Host', raw.headers.host ?? ''],
    ['X-Request-Id', requestId],
  ] as const)
    if (!named.has(spelling.toLowerCase())) named.set(spelling.toLowerCase(), { spelling, values: [value] });
  const headers = [...named.values()].flatMap(({ spelling, values }) =>
    values.map((value): Header => [spelling, value]),
  );
  const input = isWebSocketHandshake(raw) ? 'websocket' : hasBody(raw) ? 'body' : 'none';
  return { method, target, headers, input };
}

const sourceIpOf = ({ raw }: FastifyRequest): string =>
  (raw.socket.remoteAddress ?? '').replace(/^::ffff:(?=\d+\.)/, '');

function headersOf(
  { raw, principal, protocol, port }: FastifyRequest,
  sourceIp: string,
  decode: (latin1: string) => string,
): Map<string, RequestHeader> {
  // Functions are untrusted, so they never see credentials for the cluster, not even through a public URL.
  const hasCredentials =
    principal !== null || /^Bearer +fsa_|Credential=FS/i.test(raw.headers.authorization ?? '');
  const passed = endToEndHeaders(raw, hasCredentials ? ['authorization'] : []);
  const headers = new Map<string, RequestHeader>();
  for (let at = 0; at < raw.rawHeaders.length; at += 2) {
    const spelling = raw.rawHeaders[at] ?? '';
    const name = spelling.toLowerCase();
    if (headers.has(name) || !Object.hasOwn(passed, name)) continue;
    headers.set(name, { spelling, values: [passed[name]].flat().map((value) => decode(String(value))) });
  }
  const fromProxy = (name: string): string | undefined =>
    isLoopback(sourceIp) ? headers.get(name)?.values.join(',') : undefined;
  const scheme = fromProxy('x-forwarded-proto') ?? protocol;
  for (const [spelling, value] of [
    ['X-Forwarded-For', fromProxy('x-forwarded-for') ?? sourceIp],
    ['X-Forwarded-Proto', scheme],
    ['X-Forwarded-Port', String(port || (scheme === 'https' ? 443 : 80))],
  ] as const)
    headers.set(spelling.toLowerCase(), { spelling, values: [value] });
  return headers;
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
