/** Gives every request one host and a path, as RFC 9112, section 3.2, requires of a server. */
import type { IncomingMessage } from 'node:http';
import { ApiError } from '../http/errors.ts';

const ABSOLUTE = /^https?:\/\/([^/?#@]+)([/?].*)?$/i;

/**
 * Rewrites an absolute request target to its path and query, and puts its authority in place of the Host header.
 * Returns an error if the request's host is ambiguous.
 */
export function normalizeTarget(
  request: Pick<IncomingMessage, 'url' | 'headers' | 'rawHeaders'>,
): ApiError | null {
  const { url = '/', rawHeaders } = request;
  let hostAt = -1;
  for (let at = 0; at < rawHeaders.length; at += 2) {
    const name = rawHeaders[at] as string;
    if (name.length !== 4 || name.toLowerCase() !== 'host') continue;
    if (hostAt >= 0) return new ApiError('BAD_REQUEST', 'the request has several Host headers; send one');
    hostAt = at;
  }
  if (url.startsWith('/') || url === '*') return null;
  const [, authority, rest = ''] = ABSOLUTE.exec(url) ?? [];
  if (authority === undefined)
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
