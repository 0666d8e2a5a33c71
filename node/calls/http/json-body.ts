/**
 * Checks and parses JSON request bodies. Form-encoded and untyped bodies also count as JSON, because `curl -d` labels
 * its body as form-encoded and some clients send no content type. Pure.
 */
import type { IncomingHttpHeaders } from 'node:http';
import {
  encodingOf,
  jsonMistakeInSteps,
  MAX_EXAMINED_CHARACTERS,
  readTextInSteps,
} from '../../../protocols/input/text.ts';
import { printable } from '../../../protocols/schema/text.ts';
import { concat } from '../../base/lib/bytes.ts';
import { SLICE_BYTES, type Steps } from '../../base/lib/steps.ts';
import { checkJson } from '../../code/runtimes/json-syntax.ts';
import { ApiError, notJson } from './errors.ts';
import { hasBody } from './http-headers.ts';

const JSON_TYPES = /^application\/(json|x-www-form-urlencoded)\s*(;|$)/i;
/** The search for a hint is several times slower than the syntax check. */
const HINT_SLICE_LENGTH = 2048;
const UTF8_MARK = Buffer.from('\uFEFF');

/** @throws ApiError */
export function checkJsonType({ 'content-type': type }: IncomingHttpHeaders): void {
  if (type !== undefined && !JSON_TYPES.test(type)) throw notJson(type);
}

/** Rejects a compressed body, which would otherwise fail with a misleading parse error. @throws ApiError */
export function checkEncoding(message: { readonly headers: IncomingHttpHeaders }): void {
  const encoding = message.headers['content-encoding'];
  if (encoding === undefined || encoding.toLowerCase() === 'identity' || !hasBody(message)) return;
  throw new ApiError(
    'UNSUPPORTED_MEDIA_TYPE',
    `unsupported Content-Encoding: ${printable(encoding).slice(0, 100)}; send the body uncompressed`,
    { 'accept-encoding': 'identity' },
  );
}

const unreadable = (problem: string): ApiError => new ApiError('BAD_REQUEST', `the body ${problem}`);
const invalidJson = (hint: string | null): ApiError =>
  unreadable(`is not valid JSON${hint === null ? '' : `: ${hint}`}`);

/** Returns the body as valid JSON in UTF-8, or null for an empty body. @throws ApiError */
export function* readJsonBody(body: Buffer): Steps<Buffer | null> {
  if (body.length === 0) return null;
  if (yield* checkJson(body)) return body;
  const isUtf8 = encodingOf(body) === 'utf-8';
  const pieces: Buffer[] = [];
  let start = '';
  let isBlank = true;
  const problem = yield* readTextInSteps(body, SLICE_BYTES, (text) => {
    if (!isUtf8) pieces.push(Buffer.from(text));
    if (start.length < MAX_EXAMINED_CHARACTERS) start += text;
    isBlank &&= text.trim() === '';
  });
  if (problem !== null) throw unreadable(problem);
  if (isBlank) return null;
  if (!isUtf8 || body.subarray(0, UTF8_MARK.length).equals(UTF8_MARK)) {
    const json = isUtf8 ? body.subarray(UTF8_MARK.length) : yield* concat(pieces);
    if (yield* checkJson(json)) return json;
  }
  throw invalidJson(yield* jsonMistakeInSteps(start, HINT_SLICE_LENGTH));
}
