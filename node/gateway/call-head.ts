/**
 * Recognizes the one kind of request that a gateway serves: a direct call with a bearer token and a small JSON body.
 *
 * This is deliberately not an HTTP parser. It accepts only a strict subset that has a single interpretation, and never
 * rejects anything: every other request goes to the daemon's parser byte for byte. Pure.
 */
import { readTraceParent, type TraceParent } from '../../protocols/schema/trace.ts';
import { isJson } from '../runtimes/json-syntax.ts';
import type { Credentials } from './messages.ts';

export const MAX_HEAD_BYTES = 8192;
export const MAX_BODY_BYTES = 256 * 1024;
const CALL_PREFIX = 'POST /functions/';

export interface CallHead extends Credentials {
  readonly name: string;
  readonly bodyBytes: number;
  readonly traceparent: TraceParent | undefined;
}

const REQUEST_LINE = /^POST \/functions\/(\w[\w.@-]{0,127})\/invoke HTTP\/1\.1$/;
const HEADER_LINE = /^[\w-]+:[\x20-\x7e]*$/;
/** The daemon treats form-encoded bodies as JSON too, because `curl -d` sends that content type. */
const JSON_TYPE = /^application\/(json|x-www-form-urlencoded)(; ?charset=utf-8)?$/i;
/**
 * Headers that only the daemon handles. Each of these headers changes the HTTP framing or makes the call a durable
 * run.
 */
const FOR_THE_DAEMON: ReadonlySet<string> = new Set([
  'transfer-encoding',
  'content-encoding',
  'expect',
  'upgrade',
  'proxy-connection',
  'idempotency-key',
  'prefer',
]);

/**
 * Parses the head of a direct call. Returns null for any request that the daemon must handle.
 * @param head the request line and the headers as Latin-1, without the empty line that ends them
 */
export function readCallHead(head: string): CallHead | null {
  const [first = '', ...lines] = head.split('\r\n');
  const name = REQUEST_LINE.exec(first)?.[1];
  if (name === undefined || head.length > MAX_HEAD_BYTES) return null;
  const headers = new Map<string, string>();
  for (const line of lines) {
    if (!HEADER_LINE.test(line)) return null;
    const colon = line.indexOf(':');
    const key = line.slice(0, colon).toLowerCase();
    if (headers.has(key) || FOR_THE_DAEMON.has(key)) return null;
    headers.set(key, line.slice(colon + 1).trim());
  }
  const [authorization, length = ''] = [headers.get('authorization'), headers.get('content-length')];
  if (authorization === undefined || !headers.has('host')) return null;
  if (!/^[1-9]\d{0,5}$/.test(length) || Number(length) > MAX_BODY_BYTES) return null;
  if (!JSON_TYPE.test(headers.get('content-type') ?? 'application/json')) return null;
  if ((headers.get('connection') ?? 'keep-alive').toLowerCase() !== 'keep-alive') return null;
  return {
    name,
    authorization,
    tenantHeader: headers.get('fsched-tenant'),
    bodyBytes: Number(length),
    traceparent: readTraceParent(headers.get('traceparent')) ?? undefined,
  };
}

export interface CallRequest {
  readonly head: CallHead;
  readonly event: Buffer;
  /** The length of the whole request in bytes. */
  readonly length: number;
}

/** Reads the requests of one connection. Caches the last parsed head, because clients usually repeat their headers. */
export class CallReader {
  #previous: { readonly text: string; readonly head: CallHead | null } = { text: '', head: null };

  /** Reads one request from `bytes`, which must start at the beginning of a request. */
  read(bytes: Buffer): CallRequest | 'incomplete' | 'other' {
    const headBytes = bytes.indexOf('\r\n\r\n');
    if (headBytes < 0) {
      const mayBeCall = CALL_PREFIX.startsWith(bytes.toString('latin1', 0, CALL_PREFIX.length));
      return mayBeCall && bytes.length <= MAX_HEAD_BYTES ? 'incomplete' : 'other';
    }
    const text = bytes.toString('latin1', 0, headBytes);
    if (text !== this.#previous.text) this.#previous = { text, head: readCallHead(text) };
    const { head } = this.#previous;
    if (head === null) return 'other';
    const length = headBytes + 4 + head.bodyBytes;
    if (bytes.length < length) return 'incomplete';
    const event = bytes.subarray(headBytes + 4, length);
    return isJson(event) ? { head, event, length } : 'other';
  }
}
