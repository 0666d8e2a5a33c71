/**
 * Checks and parses JSON request bodies. Form-encoded and untyped bodies also count as JSON, because `curl -d` labels
 * its body as form-encoded and some clients send no content type.
 */
import type { IncomingHttpHeaders } from 'node:http';
import { printable } from '../../../protocols/schema/text.ts';
import { isJson, jsonTextOf } from '../../base/lib/json.ts';
import { type JobOwner, runJob } from '../../base/os/payload-thread.ts';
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

export const unreadable = (problem: string): ApiError => new ApiError('BAD_REQUEST', `the body ${problem}`);

/** Returns the body as valid JSON in UTF-8, or null for a blank body. @throws ApiError */
export async function readJsonBody(body: Buffer, owner: JobOwner): Promise<Buffer | null> {
  if (body.length === 0) return null;
  if (await runJob(owner, isJson, body)) return body;
  const text = await runJob(owner, jsonTextOf, body);
  if (!text.ok) throw unreadable(text.error);
  return text.value === null ? null : Buffer.from(text.value);
}
