/** Maps a return value in payload format 1.0 or 2.0 to an HTTP response. The value is untrusted. Pure. */

import type { Header } from '../../../../protocols/schema/call-stream.ts';
import type { PayloadFormat } from '../../../../protocols/schema/function-url.ts';
import { fail, type Outcome, succeed } from '../../../../protocols/schema/outcome.ts';
import { asBuffer, decodeBase64 } from '../../../base/lib/bytes.ts';
import { isObject, membersOf, trimJson } from '../../../base/lib/json-parts.ts';
import { isString, unescapeString } from '../../../base/lib/json-strings.ts';
import { finish, type Steps } from '../../../base/lib/steps.ts';
import type { ApiError } from '../../http/errors.ts';

export const MAX_HEADER_BYTES = 16 * 1024;
const HEADERS_TOO_LARGE = `headers and cookies must total at most ${MAX_HEADER_BYTES} bytes`;
const HEADER_FIELDS = ['headers', 'multiValueHeaders', 'cookies'];
const FIELDS = ['statusCode', ...HEADER_FIELDS, 'body', 'isBase64Encoded'];
const HEADERS_PER_STEP = 128;
/** The longer JSON of a header field takes a step of its own to parse. */
const QUICKLY_PARSED_LENGTH = 4096;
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
  readonly body: Buffer;
}

const JSON_TYPE: Header = ['content-type', 'application/json'];
const TEXT_TYPE: Header = ['content-type', 'text/plain; charset=utf-8'];
const BINARY_TYPE: Header = ['content-type', 'application/octet-stream'];
const BODILESS = new Set([204, 205, 304]);

/** The JSON of the members of a return value. */
type Fields = ReadonlyMap<string, Buffer>;

/** Returns enough of a field's JSON to recognize a keyword or a status. */
const startOf = (fields: Fields, name: string): string =>
  fields.get(name)?.toString('latin1', 0, 8) ?? 'null';

/**
 * @param value valid JSON. The response's body may share its memory.
 * @param isRoute whether the request came through a route, and not a function URL
 */
export function* decodeHttpResponse(
  value: Uint8Array,
  payload: PayloadFormat,
  isRoute: boolean,
): Steps<Outcome<HttpResponse, string>> {
  const json = yield* trimJson(asBuffer(value));
  const fields = yield* membersOf(json, FIELDS);
  const statusCode = startOf(fields, 'statusCode');
  if (payload === '2.0') fields.delete('multiValueHeaders');
  if (statusCode === 'null' && payload === '2.0') {
    const body = isString(json) ? yield* unescapeString(json) : asBuffer(value);
    return succeed({ status: 200, headers: [JSON_TYPE], body });
  }
  if (statusCode === 'null' && !fields.has('body'))
    return fail('payload format 1.0 needs an object with "statusCode" and "body"');
  const defaultType = isRoute && payload === '2.0' ? TEXT_TYPE : JSON_TYPE;
  const head = yield* headOf(statusCode, fields, defaultType);
  if (!head.ok) return head;
  const { status, headers } = head.value;
  const body = yield* bodyOf(fields);
  return body.ok ? succeed({ status, headers, body: body.value }) : body;
}

/** @param text valid JSON with the fields of payload format 2.0, all of them optional */
export function decodeStreamHead(text: string): Outcome<Omit<HttpResponse, 'body'>, string> {
  const json = Buffer.from(text.trim());
  if (!isObject(json)) return fail('the status and headers of a stream must be an object');
  const fields = finish(membersOf(json, FIELDS));
  const statusCode = startOf(fields, 'statusCode');
  // Go's library writes 0 for a status that was not set.
  return finish(headOf(statusCode === '0' ? 'null' : statusCode, fields, BINARY_TYPE));
}

function* headOf(
  statusCode: string,
  fields: Fields,
  defaultType: Header,
): Steps<Outcome<Omit<HttpResponse, 'body'>, string>> {
  const status = statusCode === 'null' ? 200 : Number(/^"?([2-5]\d\d)(\.0)?"?$/.exec(statusCode)?.[1] ?? 0);
  if (status === 0) return fail('"statusCode" must be an integer from 200 to 599');
  const parsed: unknown[] = [];
  let length = 0;
  for (const name of HEADER_FIELDS) {
    // The limit counts characters, which have up to three bytes. What is cut off here is over the limit anyway.
    const source = fields.get(name)?.toString('utf8', 0, 3 * MAX_HEADER_BYTES) ?? 'null';
    length += source.length;
    if (length > MAX_HEADER_BYTES) return fail(HEADERS_TOO_LARGE);
    if (length > QUICKLY_PARSED_LENGTH) yield;
    parsed.push(source === 'null' ? null : JSON.parse(source));
  }
  const [single, multiple, cookies] = parsed;
  const lists = yield* listsOf(single ?? {}, multiple ?? {}, cookies ?? []);
  const headers = lists.ok ? yield* headersOf(lists.value) : lists;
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

const isRecord = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && !Array.isArray(value);

function* listsOf(single: unknown, multiple: unknown, cookies: unknown): Steps<Outcome<List[], string>> {
  if (!isRecord(single)) return fail('"headers" must be an object');
  const notLists = fail('"multiValueHeaders" must be an object of arrays');
  if (!isRecord(multiple)) return notLists;
  const listed: List[] = [];
  const listedTexts = new Map<string, Set<string>>();
  let count = 0;
  for (const name of Object.keys(multiple)) {
    if (++count % HEADERS_PER_STEP === 0) yield;
    const values = multiple[name] ?? [];
    if (!Array.isArray(values)) return notLists;
    if (values.length > 0) listed.push([name, values]);
    const texts = listedTexts.get(name.toLowerCase()) ?? new Set();
    listedTexts.set(name.toLowerCase(), texts);
    for (const value of values) {
      if (++count % HEADERS_PER_STEP === 0) yield;
      if (typeof value !== 'object') texts.add(String(value));
    }
  }
  if (!Array.isArray(cookies)) return fail('"cookies" must be an array');
  if (cookies.length > 0) listed.push(['set-cookie', cookies]);
  const others: List[] = [];
  for (const name of Object.keys(single)) {
    if (++count % HEADERS_PER_STEP === 0) yield;
    const value = single[name];
    // A value that is in both `headers` and `multiValueHeaders` is sent once.
    const isListed = typeof value !== 'object' && listedTexts.get(name.toLowerCase())?.has(String(value));
    if (!isListed) others.push([name, [value]]);
  }
  return succeed(others.concat(listed));
}

function* headersOf(lists: readonly List[]): Steps<Outcome<Header[], string>> {
  const headers: Header[] = [];
  let count = 0;
  let nameBytes = 0;
  for (const [key, values] of lists) {
    if (!HEADER_NAME.test(key)) return fail('a header name has characters that HTTP does not allow');
    const name = key.toLowerCase();
    const isReserved = RESERVED.test(name);
    for (const value of values) {
      if (++count % HEADERS_PER_STEP === 0) yield;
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

function* bodyOf(fields: Fields): Steps<Outcome<Buffer, string>> {
  const isBase64 = startOf(fields, 'isBase64Encoded');
  if (!['true', 'false', 'null'].includes(isBase64)) return fail('"isBase64Encoded" must be true or false');
  const source = fields.get('body');
  if (source === undefined || startOf(fields, 'body') === 'null') return succeed(Buffer.alloc(0));
  const content = isString(source) ? yield* unescapeString(source) : source;
  const body = isBase64 === 'true' ? yield* decodeBase64(content) : content;
  return body === null ? fail('"body" must be valid base64 when "isBase64Encoded" is true') : succeed(body);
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
