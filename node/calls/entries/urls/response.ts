/** Maps a return value in payload format 1.0 or 2.0 to an HTTP response. The value is untrusted. Pure. */

import type { Header } from '../../../../protocols/schema/call-stream.ts';
import type { PayloadFormat } from '../../../../protocols/schema/function-url.ts';
import { fail, type Outcome, succeed } from '../../../../protocols/schema/outcome.ts';
import { memberSource } from '../../../base/lib/json-source.ts';
import { orNull } from '../../../base/lib/or-null.ts';
import type { ApiError } from '../../http/errors.ts';

export const MAX_HEADER_BYTES = 16 * 1024;
const HEADERS_TOO_LARGE = `headers and cookies must total at most ${MAX_HEADER_BYTES} bytes`;
const HEADER_NAME = /^[\w!#$%&'*+.^`|~-]+$/;
const ASCII_VALUE = /^[\t\x20-\x7e]*$/;
const HEADER_VALUE = /^[\t\x20-\x7e\x80-\xff]*$/;
/**
 * Headers that a function may not set. They frame the message, instruct a reverse proxy, affect other hosts, or are
 * set by the listener.
 */
const RESERVED =
  /^(connection|keep-alive|te|trailer|transfer-encoding|upgrade|alt-svc|clear-site-data|x-sendfile|(proxy|x-accel|x-amzn|fsched)-.*)$/;

export interface HttpResponse {
  readonly status: number;
  /** Names are in lower case. `content-length` is what the function declared; `frame` replaces it. */
  readonly headers: readonly Header[];
  readonly body: Uint8Array;
}

const JSON_TYPE: Header = ['content-type', 'application/json'];
const TEXT_TYPE: Header = ['content-type', 'text/plain; charset=utf-8'];
const BINARY_TYPE: Header = ['content-type', 'application/octet-stream'];
const BODILESS = new Set([204, 205, 304]);

type Fields = Record<string, unknown>;

const isRecord = (value: unknown): value is Fields =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/**
 * @param value valid JSON
 * @param isRoute whether the request came through a route, and not a function URL
 */
export function decodeHttpResponse(
  value: Buffer,
  payload: PayloadFormat,
  isRoute: boolean,
): Outcome<HttpResponse, string> {
  const text = value.toString();
  const parsed: unknown = JSON.parse(text);
  const fields = isRecord(parsed) ? parsed : {};
  if (payload === '2.0') fields.multiValueHeaders = null;
  if (fields.statusCode == null && payload === '2.0') {
    const body = typeof parsed === 'string' ? Buffer.from(parsed) : value;
    return succeed({ status: 200, headers: [JSON_TYPE], body });
  }
  if (fields.statusCode == null && fields.body === undefined)
    return fail('payload format 1.0 needs an object with "statusCode" and "body"');
  const head = headOf(fields, isRoute && payload === '2.0' ? TEXT_TYPE : JSON_TYPE);
  if (!head.ok) return head;
  const body = bodyOf(fields, text);
  return body.ok ? succeed({ ...head.value, body: body.value }) : body;
}

/** @param fields those of payload format 2.0, all of them optional */
export function decodeStreamHead(fields: unknown): Outcome<Omit<HttpResponse, 'body'>, string> {
  if (!isRecord(fields)) return fail('the status and headers of a stream must be an object');
  // Go's library writes 0 for a status that was not set.
  return headOf(fields.statusCode === 0 ? { ...fields, statusCode: null } : fields, BINARY_TYPE);
}

function headOf(fields: Fields, defaultType: Header): Outcome<Omit<HttpResponse, 'body'>, string> {
  const { statusCode = null, headers: single = null, multiValueHeaders = null, cookies = null } = fields;
  const written = typeof statusCode === 'object' ? '' : String(statusCode);
  const status = statusCode === null ? 200 : Number(/^([2-5]\d\d)(\.0)?$/.exec(written)?.[1] ?? 0);
  if (status === 0) return fail('"statusCode" must be an integer from 200 to 599');
  // A value that is too deeply nested to be serialized is too large as well.
  const json = orNull(() =>
    [single, multiValueHeaders, cookies].map((part) => JSON.stringify(part)).join(''),
  );
  if (json === null || json.length > MAX_HEADER_BYTES) return fail(HEADERS_TOO_LARGE);
  const lists = listsOf(single ?? {}, multiValueHeaders ?? {}, cookies ?? []);
  const headers = lists.ok ? headersOf(lists.value) : lists;
  if (!headers.ok) return headers;
  // Add no default Content-Type to a response without a body, because a cache would copy a 304's Content-Type onto its
  // stored response.
  if (!BODILESS.has(status) && !headers.value.some(([name]) => name === 'content-type'))
    headers.value.push(defaultType);
  return succeed({ status, headers: headers.value });
}

/** Returns the headers that a function may send. */
export const permittedHeaders = (headers: readonly Header[]): Header[] =>
  headers.filter(
    ([name, value]) => !RESERVED.test(name) && HEADER_NAME.test(name) && HEADER_VALUE.test(value),
  );

const isLength = ([name, value]: Header): boolean => name === 'content-length' && /^\d{1,15}$/.test(value);

/** Like `frame`, for a streamed body that has not arrived yet. The returned `length` is null if it is unknown. */
export function frameStream(
  status: number,
  headers: readonly Header[],
  method: string,
): { readonly headers: readonly Header[]; readonly length: number | null; readonly hasBody: boolean } {
  const hasBody = method !== 'HEAD' && !BODILESS.has(status);
  const given = status === 204 || status === 304 ? undefined : headers.find(isLength);
  const declared: Header | undefined = status === 205 ? ['content-length', '0'] : given;
  const framed = headers.filter(([name]) => name !== 'content-length');
  if (declared !== undefined) framed.push(declared);
  // Without this header, nginx delays streamed events until its buffer is full.
  else if (hasBody) framed.push(['x-accel-buffering', 'no']);
  return { headers: framed, length: declared === undefined ? null : Number(declared[1]), hasBody };
}

/** Gives a response the `Content-Length` and the body that HTTP allows for its status and the request's method. */
export function frame({ status, headers, body }: HttpResponse, method: string): HttpResponse {
  const content = BODILESS.has(status) ? Buffer.alloc(0) : body;
  const declared = headers.find(isLength);
  const measured: Header = ['content-length', String(content.length)];
  // Frameworks answer HEAD with an empty body and the length that GET would have.
  const length = method === 'HEAD' && content.length === 0 ? declared : measured;
  // Put Content-Length last, because Node re-encodes a non-ASCII Content-Disposition header that follows it.
  const framed = headers.filter(([name]) => name !== 'content-length');
  if (length !== undefined && status !== 204 && status !== 304) framed.push(length);
  return { status, headers: framed, body: content };
}

/** A header's name as the function wrote it, and at least one value. */
type List = readonly [name: string, values: readonly unknown[]];

function listsOf(single: unknown, multiple: unknown, cookies: unknown): Outcome<List[], string> {
  if (!isRecord(single)) return fail('"headers" must be an object');
  const notLists = fail('"multiValueHeaders" must be an object of arrays');
  if (!isRecord(multiple)) return notLists;
  const listed: List[] = [];
  const listedTexts = new Map<string, Set<string>>();
  for (const name of Object.keys(multiple)) {
    const values = multiple[name] ?? [];
    if (!Array.isArray(values)) return notLists;
    if (values.length > 0) listed.push([name, values]);
    const texts = listedTexts.get(name.toLowerCase()) ?? new Set();
    listedTexts.set(name.toLowerCase(), texts);
    for (const value of values) if (typeof value !== 'object') texts.add(String(value));
  }
  if (!Array.isArray(cookies)) return fail('"cookies" must be an array');
  if (cookies.length > 0) listed.push(['set-cookie', cookies]);
  const others: List[] = [];
  for (const name of Object.keys(single)) {
    const value = single[name];
    // A value that is in both `headers` and `multiValueHeaders` is sent once.
    const isListed = typeof value !== 'object' && listedTexts.get(name.toLowerCase())?.has(String(value));
    if (!isListed) others.push([name, [value]]);
  }
  return succeed(others.concat(listed));
}

function headersOf(lists: readonly List[]): Outcome<Header[], string> {
  const headers: Header[] = [];
  let nameBytes = 0;
  for (const [key, values] of lists) {
    if (!HEADER_NAME.test(key)) return fail('a header name has characters that HTTP does not allow');
    const name = key.toLowerCase();
    const isReserved = RESERVED.test(name);
    for (const value of values) {
      if (value === null || isReserved) continue;
      const text = typeof value === 'object' ? null : headerValueOf(String(value));
      if (text === null) return fail(`the header ${name} must be a string without control characters`);
      headers.push([name, text]);
      nameBytes += name.length;
    }
  }
  // Check the total size of the names, because `multiValueHeaders` gives a name once but it is sent with every value.
  return nameBytes > MAX_HEADER_BYTES ? fail(HEADERS_TOO_LARGE) : succeed(headers);
}

/** Returns a text with one character per byte of UTF-8, or null if it has control characters. */
function headerValueOf(text: string): string | null {
  if (ASCII_VALUE.test(text)) return text;
  const bytes = Buffer.from(text).toString('latin1');
  return HEADER_VALUE.test(bytes) ? bytes : null;
}

/** A body that is no string is sent as it was written in `text`, because parsing has rounded its large numbers. */
function bodyOf({ body = null, isBase64Encoded = null }: Fields, text: string): Outcome<Buffer, string> {
  if (isBase64Encoded !== null && typeof isBase64Encoded !== 'boolean')
    return fail('"isBase64Encoded" must be true or false');
  if (body === null) return succeed(Buffer.alloc(0));
  const content = typeof body === 'string' ? body : (memberSource(text, 'body') as string);
  if (!isBase64Encoded) return succeed(Buffer.from(content));
  // Unlike `Buffer.from`, `atob` rejects invalid input.
  const binary = orNull(() => atob(content));
  return binary === null
    ? fail('"body" must be valid base64 when "isBase64Encoded" is true')
    : succeed(Buffer.from(binary, 'latin1'));
}

export const errorResponse = (
  status: number,
  code: string,
  message: string,
  headers: ApiError['headers'] = {},
): HttpResponse => ({
  status,
  headers: Object.entries({ ...headers, 'content-type': 'application/json' }),
  body: Buffer.from(JSON.stringify({ message, code })),
});
