/**
 * The checks of a request's head that precede routing. It needs one host, a path and a known framing (RFC 9112, sections
 * 3.2 and 6.1).
 */
import type { IncomingMessage } from 'node:http';
import { MAX_SECRETS_JSON_BYTES } from '../../../protocols/schema/secret.ts';
import { hasOtherCoding, isNamed } from '../../base/net/hop-by-hop.ts';
import { ApiError } from './errors.ts';
import { isValidHost } from './http-headers.ts';
import type { RestOptions } from './options.ts';

const ABSOLUTE = /^https?:\/\/([^/?#@]+)([/?].*)?$/i;

/**
 * Rewrites an absolute request target to its path and query, and puts its authority in place of the Host header.
 * Returns an error if the request's host is invalid or ambiguous.
 */
export function normalizeTarget(
  request: Pick<IncomingMessage, 'method' | 'url' | 'headers' | 'rawHeaders'>,
): ApiError | null {
  const { url = '/', rawHeaders } = request;
  let hostAt = -1;
  for (let at = 0; at < rawHeaders.length; at += 2) {
    if (!isNamed(rawHeaders[at] as string, 'host')) continue;
    if (hostAt >= 0) return new ApiError('BAD_REQUEST', 'the request has several Host headers; send one');
    hostAt = at;
  }
  if (!isValidHost(request.headers.host ?? ''))
    return new ApiError('BAD_REQUEST', 'the Host header is invalid; send a host name with an optional port');
  if (url.startsWith('/') || (url === '*' && request.method === 'OPTIONS')) return null;
  const [, authority, rest = ''] = ABSOLUTE.exec(url) ?? [];
  if (authority === undefined || !isValidHost(authority))
    return new ApiError(
      'BAD_REQUEST',
      'the request target must be a path, or an HTTP URL without a user name',
    );
  request.url = rest.startsWith('/') ? rest : `/${rest}`;
  request.headers.host = authority;
  if (hostAt < 0) rawHeaders.push('Host', authority);
  else rawHeaders[hostAt + 1] = authority;
  return null;
}

export function framingError({
  headers,
  httpVersion,
}: Pick<IncomingMessage, 'headers' | 'httpVersion'>): ApiError | null {
  const codings = headers['transfer-encoding'];
  if (codings === undefined) return null;
  if (httpVersion === '1.0' || !/chunked$/i.test(codings))
    return new ApiError('BAD_REQUEST', 'a Transfer-Encoding needs HTTP/1.1, and must end with "chunked"');
  const message = 'only the transfer coding "chunked" is supported; name a compression in Content-Encoding';
  return hasOtherCoding(codings) ? new ApiError('NOT_IMPLEMENTED', message) : null;
}

/** The allowance for boundaries, part headers and fields, in addition to the file. */
const FORM_OVERHEAD_BYTES = 64 * 1024 + MAX_SECRETS_JSON_BYTES;

export const isFileUpload = (url = ''): boolean => /^\/files\/?(\?|$)/.test(url);

export const isVolumeImport = ({ method, url = '' }: Pick<IncomingMessage, 'method' | 'url'>): boolean =>
  method === 'PUT' && /^\/volumes\/[\w-]+\/?(\?|$)/.test(url);

/** Whether the request's Content-Length exceeds the limit of an upload, which also applies to other routes. */
export function isOversized(
  { method, url = '', headers }: Pick<IncomingMessage, 'method' | 'url' | 'headers'>,
  options: Pick<RestOptions, 'maxFileBytes' | 'maxUploadBytes'>,
): boolean {
  // A volume's node limits its archive.
  if (isVolumeImport({ method, url })) return false;
  const limit = isFileUpload(url) ? options.maxFileBytes : options.maxUploadBytes + FORM_OVERHEAD_BYTES;
  return Number(headers['content-length'] ?? 0) > limit;
}
