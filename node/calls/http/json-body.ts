/**
 * Checks and parses JSON request bodies. Form-encoded and untyped bodies also count as JSON, because `curl -d` labels
 * its body as form-encoded and some clients send no content type. Pure.
 */
import type { IncomingHttpHeaders } from 'node:http';
import { jsonMistake, readText } from '../../../protocols/input/text.ts';
import { printable } from '../../../protocols/schema/text.ts';
import { ApiError, notJson } from './errors.ts';
import { hasBody } from './http-headers.ts';

const JSON_TYPES = /^application\/(json|x-www-form-urlencoded)\s*(;|$)/i;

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

/** Returns null for an empty body. @throws ApiError */
export function parseJsonBody(body: Buffer): { readonly value: unknown; readonly text: string } | null {
  const decoded = readText(body);
  if (!decoded.ok) throw new ApiError('BAD_REQUEST', `the body ${decoded.error}`);
  const text = decoded.value;
  if (text.trim() === '') return null;
  try {
    return { value: JSON.parse(text), text };
  } catch {
    // The parser's own message quotes the body, which may contain secrets.
    const hint = jsonMistake(text);
    throw new ApiError('BAD_REQUEST', `the body is not valid JSON${hint === null ? '' : `: ${hint}`}`);
  }
}
