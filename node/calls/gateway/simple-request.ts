/**
 * Reads the requests that a gateway serves: HTTP/1.1 calls with no body, or with a small one of known length.
 *
 * This is deliberately not an HTTP parser. It accepts only a strict subset that has a single interpretation, and never
 * rejects anything: every other request goes to the daemon's parser byte for byte. Pure.
 */
import { parse as parseQuery } from 'node:querystring';
import { orNull } from '../../base/lib/or-null.ts';
import { apiEntry } from '../entries/api-entries.ts';
import { INVOKE_ROUTE } from '../entries/invoke/entry.ts';
import { LAMBDA_INVOKE, LAMBDA_STREAM } from '../entries/lambda/entry.ts';
import type { OpenEntry } from '../entries/serve.ts';
import { urlEntry } from '../entries/urls/entry.ts';
import type { HttpHead } from '../http/exchange.ts';
import { CALLS_PROBE, isValidHost } from '../http/http-headers.ts';
import { isWebSocketHandshake } from '../http/upgrades.ts';
import type { ListenerName } from './handoff.ts';

export const MAX_HEAD_BYTES = 8192;
export const MAX_BODY_BYTES = 256 * 1024;

const HEAD = /^(GET|HEAD|POST|PUT|PATCH|DELETE|OPTIONS) (\/[!"$-~]*) HTTP\/1\.1(?:\r\n[\w-]+:[ -~]*)+$/;
/** What the first bytes of a request in the subset cannot contain. */
const NO_BEGINNING = /^[^A-Z]|[^\r]\n/;
/** Headers that change the framing, or that Node represents differently. */
const FOR_THE_DAEMON: ReadonlySet<string> = new Set([
  'transfer-encoding',
  'expect',
  'proxy-connection',
  'set-cookie',
  '__proto__',
]);
const API_ROUTES = [INVOKE_ROUTE, LAMBDA_INVOKE, LAMBDA_STREAM].map((route) => ({
  route,
  pattern: new RegExp(`^${route.replace(':name', '([\\w.@:%$-]{1,512})')}(?:\\?(.*))?$`),
}));

export interface SimpleHead {
  readonly head: HttpHead;
  readonly entry: OpenEntry;
  readonly bodyBytes: number;
  /** Whether no request may follow on the connection. */
  readonly isLast: boolean;
}

/**
 * Returns null for any request that the daemon must handle.
 * @param text the request line and the headers as Latin-1, without the empty line that ends them
 */
export function readHead(text: string, listener: ListenerName): SimpleHead | null {
  const [, method, url] = (text.length <= MAX_HEAD_BYTES && HEAD.exec(text)) || [];
  if (method === undefined || url === undefined || url === CALLS_PROBE) return null;
  const [headers, rawHeaders]: [Record<string, string>, string[]] = [{}, []];
  for (const line of text.split('\r\n').slice(1)) {
    const colon = line.indexOf(':');
    const [spelling, value] = [line.slice(0, colon), line.slice(colon + 1).trim()];
    const name = spelling.toLowerCase();
    if (name in headers || FOR_THE_DAEMON.has(name)) return null;
    headers[name] = value;
    rawHeaders.push(spelling, value);
  }
  const { host, connection = 'keep-alive', upgrade, 'content-length': length = '0' } = headers;
  if (!host || !isValidHost(host)) return null;
  if (!/^(0|[1-9]\d{0,5})$/.test(length) || Number(length) > MAX_BODY_BYTES) return null;
  const head: HttpHead = { method, url, httpVersion: '1.1', headers, rawHeaders };
  const persistence = connection.toLowerCase();
  const isKnown =
    upgrade === undefined
      ? persistence === 'keep-alive' || persistence === 'close'
      : /^(keep-alive, ?)?upgrade$/.test(persistence) && isWebSocketHandshake(head);
  const entry = !isKnown ? null : listener === 'urls' ? urlEntry : entryOfApi(head);
  return entry && { head, entry, bodyBytes: Number(length), isLast: persistence !== 'keep-alive' };
}

function entryOfApi({ method, url, headers }: HttpHead): OpenEntry | null {
  if (method !== 'POST') return null;
  for (const { route, pattern } of API_ROUTES) {
    const [, encoded, query] = pattern.exec(url) ?? [];
    const name = encoded === undefined ? null : orNull(() => decodeURIComponent(encoded));
    if (name !== null) return apiEntry(route, name, query === undefined ? {} : parseQuery(query), headers);
  }
  return null;
}

export interface SimpleRequest {
  readonly parsed: SimpleHead;
  readonly body: Buffer;
  /** The length of the whole request in bytes. */
  readonly length: number;
}

/** Reads the requests of one connection. Caches the last parsed head, because clients often repeat their headers. */
export class RequestReader {
  readonly #listener: ListenerName;
  #previous: { readonly text: string; readonly parsed: SimpleHead | null } = { text: '', parsed: null };

  constructor(listener: ListenerName) {
    this.#listener = listener;
  }

  /** Reads one request from `bytes`, which must start at the beginning of a request. */
  read(bytes: Buffer): SimpleRequest | 'incomplete' | 'other' {
    const headBytes = bytes.indexOf('\r\n\r\n');
    if (headBytes < 0)
      return bytes.length > MAX_HEAD_BYTES || NO_BEGINNING.test(bytes.toString('latin1'))
        ? 'other'
        : 'incomplete';
    const text = bytes.toString('latin1', 0, headBytes);
    if (text !== this.#previous.text) this.#previous = { text, parsed: readHead(text, this.#listener) };
    const { parsed } = this.#previous;
    if (parsed === null) return 'other';
    const length = headBytes + 4 + parsed.bodyBytes;
    return bytes.length < length
      ? 'incomplete'
      : { parsed, body: bytes.subarray(headBytes + 4, length), length };
  }
}
