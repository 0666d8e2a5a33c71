/** Maps a return value in payload format 1.0 or 2.0 to an HTTP response. The value is untrusted. Pure. */
import type { Header } from '../../../../protocols/schema/call-stream.ts';
import type { PayloadFormat } from '../../../../protocols/schema/function-url.ts';
import { fail, type Outcome, succeed } from '../../../../protocols/schema/outcome.ts';
import { memberSources } from '../../../base/lib/json-source.ts';

export const MAX_HEADER_BYTES = 16 * 1024;
const HEADERS_TOO_LARGE = `headers and cookies must total at most ${MAX_HEADER_BYTES} bytes`;
const HEADER_FIELDS = ['headers', 'multiValueHeaders', 'cookies'];
const FIELDS = ['statusCode', ...HEADER_FIELDS, 'body', 'isBase64Encoded'];
const HEADER_NAME = /^[\w!#$%&'*+.^`|~-]+$/;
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
const BODILESS = new Set([204, 205, 304]);

/**
 * @param value valid JSON. Only small or flat parts are parsed, since deep nesting would stall the event loop.
 * @param isRoute whether the request came through a route, and not a function URL
 */
export function decodeHttpResponse(
  value: Uint8Array,
  payload: PayloadFormat,
  isRoute: boolean,
): Outcome<HttpResponse, string> {
  const bytes = Buffer.from(value.buffer, value.byteOffset, value.length);
  const text = bytes.toString();
  const fields = /^\s*\{/.test(text) ? memberSources(text, FIELDS) : new Map<string, string>();
  if (payload === '2.0') fields.delete('multiValueHeaders');
  const field = (name: string): string => fields.get(name) ?? 'null';
  if (field('statusCode') === 'null') {
    if (payload === '2.0') {
      const body = /^\s*"/.test(text) ? Buffer.from(JSON.parse(text)) : bytes;
      return succeed({ status: 200, headers: [JSON_TYPE], body });
    }
    if (!fields.has('body')) return fail('payload format 1.0 needs an object with "statusCode" and "body"');
    fields.set('statusCode', '200');
  }
  const head = headOf(field);
  if (!head.ok) return head;
  const { status, headers } = head.value;
  // Add no default Content-Type to a response without a body, because a cache would copy a 304's Content-Type onto its
  // stored response.
  if (!BODILESS.has(status) && !headers.some(([name]) => name === 'content-type'))
    headers.push(isRoute && payload === '2.0' ? TEXT_TYPE : JSON_TYPE);
  const body = bodyOf(field('body'), field('isBase64Encoded'));
  return body.ok ? succeed({ status, headers, body: body.value }) : body;
}

/** @param json valid JSON with the fields of payload format 2.0, all of them optional */
export function decodeStreamHead(json: string): Outcome<Omit<HttpResponse, 'body'>, string> {
  if (!/^\s*\{/.test(json)) return fail('the status and headers of a stream must be an object');
  const fields = memberSources(json, FIELDS);
  // Go's library writes 0 for a status that was not set.
  if (/^(null|0)$/.test(fields.get('statusCode') ?? 'null')) fields.set('statusCode', '200');
  const head = headOf((name) => fields.get(name) ?? 'null');
  if (
    head.ok &&
    !BODILESS.has(head.value.status) &&
    !head.value.headers.some(([name]) => name === 'content-type')
  )
    head.value.headers.push(['content-type', 'application/octet-stream']);
  return head;
}

function headOf(field: (name: string) => string): Outcome<{ status: number; headers: Header[] }, string> {
  const status = Number(/^"?([2-5]\d\d)(\.0)?"?$/.exec(field('statusCode'))?.[1] ?? 0);
  if (status === 0) return fail('"statusCode" must be an integer from 200 to 599');
  const sources = HEADER_FIELDS.map(field);
  if (sources.join('').length > MAX_HEADER_BYTES) return fail(HEADERS_TOO_LARGE);
  const [single, multiple, cookies] = sources.map((source): unknown => JSON.parse(source));
  const pairs = pairsOf(single ?? {}, multiple ?? {}, cookies ?? []);
  const headers = pairs.ok ? headersOf(pairs.value) : pairs;
  return headers.ok ? succeed({ status, headers: headers.value }) : headers;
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

type Pair = readonly [name: string, value: unknown];

const isRecord = (value: unknown): value is object => typeof value === 'object' && !Array.isArray(value);

function pairsOf(single: unknown, multiple: unknown, cookies: unknown): Outcome<Pair[], string> {
  if (!isRecord(single)) return fail('"headers" must be an object');
  if (!isRecord(multiple) || Object.values(multiple).some((values) => !Array.isArray(values ?? [])))
    return fail('"multiValueHeaders" must be an object of arrays');
  if (!Array.isArray(cookies)) return fail('"cookies" must be an array');
  const listed = Object.entries(multiple).flatMap(([name, values]: [string, unknown[] | null]) =>
    (values ?? []).map((value): Pair => [name, value]),
  );
  // A value that is in both `headers` and `multiValueHeaders` is sent once.
  const keyOf = ([name, value]: Pair): string => `${name.toLowerCase()}:${value}`;
  const isFlat = ([, value]: Pair): boolean => typeof value !== 'object';
  const known = new Set(listed.filter(isFlat).map(keyOf));
  const others = Object.entries(single).filter((pair) => !isFlat(pair) || !known.has(keyOf(pair)));
  return succeed([...others, ...listed, ...cookies.map((cookie): Pair => ['set-cookie', cookie])]);
}

function headersOf(pairs: readonly Pair[]): Outcome<Header[], string> {
  const headers: Header[] = [];
  for (const [key, value] of pairs) {
    if (!HEADER_NAME.test(key)) return fail('a header name has characters that HTTP does not allow');
    const name = key.toLowerCase();
    if (value === null || RESERVED.test(name)) continue;
    const text = typeof value === 'object' ? null : Buffer.from(String(value)).toString('latin1');
    if (text === null || !HEADER_VALUE.test(text))
      return fail(`the header ${name} must be a string without control characters`);
    headers.push([name, text]);
  }
  // Check the total size of the names, because `multiValueHeaders` gives a name once but it is sent with every value.
  const nameBytes = headers.reduce((sum, [name]) => sum + name.length, 0);
  return nameBytes > MAX_HEADER_BYTES ? fail(HEADERS_TOO_LARGE) : succeed(headers);
}

function bodyOf(source: string, isBase64: string): Outcome<Buffer, string> {
  const text: string = source === 'null' ? '' : source.startsWith('"') ? JSON.parse(source) : source;
  if (isBase64 === 'false' || isBase64 === 'null') return succeed(Buffer.from(text));
  if (isBase64 !== 'true') return fail('"isBase64Encoded" must be true or false');
  try {
    // Unlike Buffer.from, atob rejects invalid input.
    return succeed(Buffer.from(atob(text), 'latin1'));
  } catch {
    return fail('"body" must be valid base64 when "isBase64Encoded" is true');
  }
}
