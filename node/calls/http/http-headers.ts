/** Reads request headers, and filters those of forwarded messages (RFC 9110, section 7.6.1). */
import type { IncomingMessage, OutgoingHttpHeaders } from 'node:http';
import { MAX_LOGGED_PATH } from '../../../protocols/schema/request-log.ts';
import { printable } from '../../../protocols/schema/text.ts';
import { bodyLengthOf, endToEndPairs } from '../../base/net/hop-by-hop.ts';

/** Marks a response to a forwarded request: this node is not the master, so the sender should try the next master. */
export const NOT_MASTER_HEADER = 'fsched-not-master';

/** Tells the master the address of the client that has sent a forwarded request. */
export const CLIENT_ADDRESS_HEADER = 'fsched-client-address';

/** Tells the daemon and the master which function has sent a request. Only a gateway or a member can set it. */
export const CLAIM_HEADER = 'fsched-claim';

/** Returns all headers except hop-by-hop ones and those in `drop`. Repeated headers are not merged. */
export function endToEndHeaders(message: IncomingMessage, drop: readonly string[]): OutgoingHttpHeaders {
  // A Map, because `constructor` and `__proto__` are valid header names.
  const kept = new Map<string, string[]>();
  for (const [name, value] of endToEndPairs(message)) {
    if (drop.includes(name)) continue;
    const values = kept.get(name) ?? [];
    values.push(value);
    kept.set(name, values);
  }
  // Node rejects an array for single-valued headers such as content-length.
  return Object.fromEntries(
    [...kept].map(([name, values]) => [name, values.length === 1 ? values[0] : values]),
  );
}

export const hasBody = ({ headers }: Pick<IncomingMessage, 'headers'>): boolean =>
  (bodyLengthOf(headers) ?? 0) !== 0;

export const isRead = (method: string): boolean => method === 'GET' || method === 'HEAD';

const SENSITIVE_WORDS = ['token', 'secret', 'authorization'];

/**
 * Redacts everything that looks like a token, so that the URL can be logged. The input is untrusted, so this must run
 * in linear time.
 */
export function loggable(url: string): string {
  const query = url.indexOf('?') + 1;
  const shown =
    query === 0 ? url : url.slice(0, query) + url.slice(query).split('&').map(withoutSecret).join('&');
  return shown.replace(/fs[aij]_\w+/g, '…');
}

/** Returns a bounded, printable path without the query, tokens, or path parameters such as `;jsessionid=`. */
export function loggablePath(url: string): string {
  const [path = ''] = url.slice(0, MAX_LOGGED_PATH + 1).split(/[?#]/, 1);
  const bounded = path.length > MAX_LOGGED_PATH ? `${path.slice(0, MAX_LOGGED_PATH - 1)}…` : path;
  return printable(loggable(bounded).replace(/;[^/]+/g, ';…'));
}

function withoutSecret(parameter: string): string {
  const value = parameter.indexOf('=') + 1;
  const name = parameter.slice(0, value).toLowerCase();
  return SENSITIVE_WORDS.some((word) => name.includes(word)) ? `${parameter.slice(0, value)}…` : parameter;
}

/**
 * Returns the wait in ms that the client requests with `Prefer: respond-async` (RFC 7240). Null means wait until the
 * run has finished.
 */
export function preferredWaitMs({ headers }: Pick<IncomingMessage, 'headers'>): number | null {
  const preferences = [headers.prefer ?? []].flat().flatMap((each) => each.toLowerCase().split(/\s*[,;]\s*/));
  if (!preferences.includes('respond-async')) return null;
  const wait = preferences.find((each) => /^wait=\d{1,5}$/.test(each));
  return wait === undefined ? 0 : 1000 * Number(wait.slice('wait='.length));
}

/** Whether a Host header has the form of RFC 9110, section 7.2. */
export const isValidHost = (host: string): boolean =>
  /^[\w.-]*(?::\d*)?$/.test(host) ||
  /^(\[[\w:.%~-]+\]|([\w.~!$&'()*+,;=-]|%[\da-f]{2})*)(:\d*)?$/i.test(host);

/** The path of the probe that tells whether a node serves calls. Only the daemon answers it. */
export const CALLS_PROBE = '/readyz/calls';
