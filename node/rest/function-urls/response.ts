/** Maps a return value in payload format 2.0 to an HTTP response. The value is untrusted. Pure. */
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { memberSources } from '../../lib/json-source.ts';

const MAX_HEADER_BYTES = 16 * 1024;
const FIELDS = ['statusCode', 'headers', 'cookies', 'body', 'isBase64Encoded'];
const HEADER_NAME = /^[\w!#$%&'*+.^`|~-]+$/;
const HEADER_VALUE = /^[\t\x20-\x7e\x80-\xff]*$/;
/** Headers that frame the message, instruct a reverse proxy, affect other hosts, or belong to the listener. */
const RESERVED =
  /^(connection|keep-alive|te|trailer|transfer-encoding|upgrade|content-length|alt-svc|clear-site-data|x-sendfile|(proxy|x-accel|x-amzn|fsched)-.*)$/;

export interface HttpResponse {
  readonly status: number;
  readonly headers: readonly Header[];
  readonly body: Buffer;
}
type Header = readonly [name: string, value: string];

const JSON_TYPE: Header = ['content-type', 'application/json'];

/** @param value valid JSON. Only small or flat parts are parsed, since deep nesting would stall the event loop. */
export function decodeHttpResponse(value: Uint8Array): Outcome<HttpResponse, string> {
  const bytes = Buffer.from(value.buffer, value.byteOffset, value.length);
  const text = bytes.toString();
  const fields = /^\s*\{/.test(text) ? memberSources(text, FIELDS) : new Map<string, string>();
  const field = (name: string): string => fields.get(name) ?? 'null';
  if (field('statusCode') === 'null') return succeed({ status: 200, headers: [JSON_TYPE], body: bytes });
  const status = /^"?([2-5]\d\d)(\.0)?"?$/.exec(field('statusCode'))?.[1];
  if (status === undefined) return fail('"statusCode" must be an integer from 200 to 599');
  if (field('headers').length + field('cookies').length > MAX_HEADER_BYTES)
    return fail(`"headers" and "cookies" must total at most ${MAX_HEADER_BYTES} bytes`);
  const headers = headersOf(JSON.parse(field('headers')) ?? {}, JSON.parse(field('cookies')) ?? []);
  if (!headers.ok) return headers;
  const body = bodyOf(field('body'), field('isBase64Encoded'));
  return body.ok ? succeed({ status: Number(status), headers: headers.value, body: body.value }) : body;
}

function headersOf(given: object, cookies: unknown): Outcome<Header[], string> {
  if (typeof given !== 'object' || Array.isArray(given)) return fail('"headers" must be an object');
  if (!Array.isArray(cookies)) return fail('"cookies" must be an array');
  const headers: Header[] = [];
  for (const [key, value] of [
    ...Object.entries(given),
    ...cookies.map((cookie) => ['set-cookie', cookie] as const),
  ]) {
    if (!HEADER_NAME.test(key)) return fail('a header name has characters that HTTP does not allow');
    const name = key.toLowerCase();
    if (value === null || RESERVED.test(name)) continue;
    const text = typeof value === 'object' ? null : Buffer.from(String(value)).toString('latin1');
    if (text === null || !HEADER_VALUE.test(text))
      return fail(`the header ${name} must be a string without control characters`);
    // With a Domain attribute, a cookie would also be sent to other functions.
    headers.push([name, name === 'set-cookie' ? text.replace(/;\s*domain\s*=[^;]*/gi, '') : text]);
  }
  return succeed(headers.some(([name]) => name === 'content-type') ? headers : [...headers, JSON_TYPE]);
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
