/** Turns what a handler returned or threw into JSON. */
import type { HandlerException } from '../../../../protocols/schema/function.ts';
import { IS_LEGACY, refuseLossy } from './legacy.ts';

const MAX_TEXT = 16_384;
const MAX_CAUSES = 5;
const { stringify, rawJSON } = JSON as JSON & { rawJSON(text: string): unknown };

/** Creates an error for a failure that the runtime detects. The error has no stack frames. */
export const runtimeError = (name: string, message: string): Error =>
  Object.assign(new Error(message), { name, stack: `${name}: ${message}` });

/**
 * Wraps `cause` in an error with one of the runtime's error names, and preserves the original stack. Revision 1 reports
 * `cause` itself.
 */
export const retyped = (name: string, cause: unknown): unknown =>
  IS_LEGACY
    ? cause
    : Object.assign(new Error(isError(cause) ? `${cause.name}: ${cause.message}` : describe(cause).message), {
        name,
        stack: describe(cause).stack,
      });

/** A value that is already JSON. Parsing it would round its large numbers. */
export class JsonText {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/** Libraries have their own classes, and the first use of the global one loads Node's whole HTTP client. */
export const isResponse = (value: unknown): value is Response =>
  typeof Object(value).arrayBuffer === 'function' && typeof Object(value).status === 'number';

/** The responses whose bodies earlier calls have used up. */
const RETURNED = new WeakSet<Response>();

/** Returns a `Response` in the format of Lambda's function URLs. */
export async function resultOf(response: Response): Promise<object> {
  // As on Lambda, a handler may return what it has fetched and read. Any other used body fails the call.
  const wasRead = response.bodyUsed && Boolean(response.url) && !RETURNED.has(response);
  if (!wasRead) RETURNED.add(response);
  const body = Buffer.from(wasRead ? new ArrayBuffer(0) : await response.arrayBuffer());
  const isText = process.getBuiltinModule('node:buffer').isUtf8(body);
  // `fetch` has decompressed the body of a response that has a URL.
  const omitted = ['set-cookie', 'content-length', ...(response.url ? ['content-encoding'] : [])];
  return {
    statusCode: response.status,
    headers: Object.fromEntries([...response.headers].filter(([name]) => !omitted.includes(name))),
    cookies: response.headers.getSetCookie?.() ?? [],
    body: body.toString(isText ? 'utf8' : 'base64'),
    isBase64Encoded: !isText,
  };
}

const exactly = (value: unknown): unknown => (typeof value === 'bigint' ? rawJSON(String(value)) : value);

function toLegacyJson(value: unknown): string | undefined {
  const json = stringify(value, (key, each) => {
    refuseLossy(key, each);
    return exactly(each);
  });
  if (json === '{}' && value instanceof Error)
    throw new TypeError(`"${value}" was returned instead of thrown`);
  return json;
}

/**
 * Serializes a value. A replacer makes `stringify` several times slower, so it is used only for values with a BigInt.
 */
function toJson(value: unknown): string | undefined {
  if (IS_LEGACY) return toLegacyJson(value);
  try {
    return stringify(value);
  } catch (error) {
    if (!(error instanceof TypeError)) throw error;
    return stringify(value, (_key, each) => exactly(each));
  }
}

export function encodeValue(value: unknown, limit: number): string {
  let json: string | undefined;
  try {
    json = value instanceof JsonText ? value.text : toJson(value ?? null);
    if (json === undefined) throw new TypeError(`a ${typeof value} has no JSON form`);
  } catch (error) {
    throw runtimeError('Runtime.MarshalError', `the return value is not JSON: ${describe(error).message}`);
  }
  const bytes = Buffer.byteLength(json);
  if (bytes <= limit) return json;
  throw runtimeError(
    'Function.ResponseSizeTooLarge',
    `the return value has ${bytes} bytes, over the limit of ${limit}: write it to an output file`,
  );
}

/** Removes the runtime's own lines from a stack trace, and from the "Require stack" of a missing module. */
function withoutRuntimeFrames(text: string): string {
  const isRuntimeFrame = (line: string): boolean =>
    /^( +at |- )/.test(line) &&
    (line.includes(`${__dirname}/`) || /[( ]node:(internal\/|diagnostics_channel)/.test(line));
  return text
    .split('\n')
    .filter((line) => !isRuntimeFrame(line))
    .join('\n');
}

/** Like AWS's client, this treats any object with an error's fields as an error. */
const isError = (value: unknown): value is Error =>
  value instanceof Error ||
  ['name', 'message', 'stack'].every((key) => typeof Object(value)[key] === 'string');

function describe(thrown: unknown, depth = 0): HandlerException {
  if (!isError(thrown)) {
    const message =
      typeof thrown === 'string' ? thrown : process.getBuiltinModule('node:util').inspect(thrown);
    return { type: typeof thrown, message, stack: message };
  }
  const { name, message, stack, cause } = thrown;
  const causes =
    cause !== undefined && depth < MAX_CAUSES ? `\nCaused by: ${describe(cause, depth + 1).stack}` : '';
  return {
    type: String(IS_LEGACY && name === 'Error' ? thrown.constructor?.name || name : name),
    message: withoutRuntimeFrames(String(message)),
    stack: withoutRuntimeFrames(String(stack ?? thrown)) + causes,
  };
}

function shorten(text: string): string {
  const half = MAX_TEXT / 2 - 1;
  return text.length <= MAX_TEXT ? text : `${text.slice(0, half)}…${text.slice(-half)}`;
}

export function encodeException(thrown: unknown): string {
  try {
    const { type, message, stack } = describe(thrown);
    return stringify({ type: type.slice(0, 256), message: shorten(message), stack: shorten(stack) });
  } catch {
    return encodeException(runtimeError('Error', 'the handler threw a value that cannot be printed'));
  }
}
