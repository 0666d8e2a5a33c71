/**
 * Parses the JSON body of a management request. A ZipFile of tens of megabytes would block the event loop in
 * JSON.parse, so its text is cut out first and decoded in pieces.
 */
import { setImmediate } from 'node:timers/promises';
import { parseRequest } from '../../../../base/lib/json.ts';
import { runJob } from '../../../../base/os/payload-thread.ts';
import { ApiError } from '../../../../calls/http/errors.ts';
import { LambdaError } from '../../../../calls/http/lambda/errors.ts';
import type { BodyLimit } from '../raw-body.ts';

/** Lambda's limit, which allows a ZipFile of 50 MiB. */
export const MAX_CODE_REQUEST_BYTES = 70_167_211;
export const MAX_JSON_BYTES = 256 * 1024;
/**
 * Only a ZipFile value of at least this size is cut out of the JSON. Variables and tags are shorter, so a variable or
 * tag named ZipFile is never cut out.
 */
const MIN_CUT_BYTES = 64 * 1024;
const PIECE_BYTES = 256 * 1024;
const MAX_ESCAPE_BYTES = '\\u0000'.length;
const FIELD = '"ZipFile"';
const MAX_CANDIDATES = 8;

export interface ParsedBody {
  readonly body: Readonly<Record<string, unknown>>;
  readonly zipText: Buffer | null;
}

const requestTooLarge = (limit: number): ApiError =>
  new LambdaError(
    'TOO_LARGE',
    'RequestEntityTooLargeException',
    `the request is larger than ${limit} bytes; send less, or deploy large code with "fsched deploy"`,
  );

export const bodyLimitOf = (maxBytes: number): BodyLimit => ({
  maxBytes,
  tooLarge: () => requestTooLarge(maxBytes),
});

/** @throws ApiError */
export async function parseBody(bytes: Buffer, tenant: string): Promise<ParsedBody> {
  const [start, end] = findLargeZip(bytes) ?? [0, 0];
  if (bytes.length - (end - start) > MAX_JSON_BYTES) throw requestTooLarge(MAX_JSON_BYTES);
  const json = Buffer.concat([bytes.subarray(0, start), bytes.subarray(end)]);
  const parsed = await runJob({ tenant }, parseRequest, json, undefined);
  const text = parsed.ok ? (parsed.value?.text.trim() ?? '{}') : '';
  if (!text.startsWith('{'))
    throw new LambdaError('BAD_REQUEST', 'InvalidRequestContentException', 'the body must be a JSON object');
  // AWS treats a null field as an absent one.
  const body = JSON.parse(text, (_key, value) => value ?? undefined);
  return { body, zipText: end > 0 ? bytes.subarray(start, end) : null };
}

function findLargeZip(bytes: Buffer): readonly [start: number, end: number] | null {
  const head = bytes.subarray(0, MAX_JSON_BYTES);
  let at = head.indexOf(FIELD);
  for (let tried = 0; at >= 0 && tried < MAX_CANDIDATES; tried++) {
    const afterName = at + FIELD.length;
    const colon = /^\s*:\s*"/.exec(bytes.toString('latin1', afterName, afterName + 64));
    const start = afterName + (colon?.[0].length ?? 0);
    const end = colon ? bytes.indexOf('"', start) : start;
    if (end - start > MIN_CUT_BYTES) return [start, end];
    at = head.indexOf(FIELD, afterName);
  }
  return null;
}

/**
 * Checks that a base64 ZipFile starts with the ZIP signature, and returns its bytes, decoded on demand. @throws
 * ApiError
 */
export function decodeZip(text: Buffer): AsyncIterable<Uint8Array> {
  if (Buffer.from(text.toString('latin1', 0, 4), 'base64').toString('latin1', 0, 2) !== 'PK')
    throw new ApiError(
      'BAD_REQUEST',
      'ZipFile is not a zip archive; with the AWS CLI, use --zip-file fileb://FILE',
    );
  return decodePieces(text);
}

/** JSON encoders may escape "/", "+" and "=", and base64 encoders may break lines. */
const digitsOf = (json: string): string =>
  json
    .replace(/\\u([\da-fA-F]{4})/g, (_, code: string) => String.fromCharCode(Number.parseInt(code, 16)))
    .replace(/\\[nrt]?|\s/g, '');

async function* decodePieces(text: Buffer): AsyncGenerator<Uint8Array> {
  let pending = '';
  for (let at = 0; at < text.length;) {
    // A piece must not end inside an escape.
    const tail = at + PIECE_BYTES - MAX_ESCAPE_BYTES;
    const escapeAt = text.subarray(tail, at + PIECE_BYTES).indexOf('\\');
    const end = escapeAt < 0 ? at + PIECE_BYTES : tail + escapeAt;
    pending += digitsOf(text.toString('latin1', at, end));
    at = end;
    const whole = pending.length - (pending.length % 4);
    yield Buffer.from(pending.slice(0, whole), 'base64');
    pending = pending.slice(whole);
    // A piece may decode to almost nothing, and its reader would then not wait for the disk.
    await setImmediate();
  }
  yield Buffer.from(pending, 'base64');
}
