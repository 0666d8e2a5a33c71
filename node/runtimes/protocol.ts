/**
 * The worker's end of the runtime protocol. A frame is a header line, followed by LENGTH bytes of JSON:
 *
 *     call:      ID DEADLINE TRACEPARENT LENGTH
 *     response:  ID value|exception LENGTH
 *
 * The function can write anything to the response channel, so nothing in a response is trusted.
 */

import { type HandlerException, MAX_VALUE_BYTES } from '../../protocols/schema/function.ts';
import { fail, type Outcome, succeed } from '../../protocols/schema/outcome.ts';
import { isJson } from './json-syntax.ts';
import { readErrorDocument } from './provided/error-document.ts';

export const MAX_HEADER_BYTES = 512;
export const MAX_EXCEPTION_BYTES = 256 * 1024;
export const MAX_RESPONSE_BYTES = MAX_HEADER_BYTES + MAX_VALUE_BYTES;

export interface Call {
  readonly id: string;
  /** Milliseconds since the epoch. */
  readonly deadlineMs: number;
  /** JSON text. Null is sent as `{}`. */
  readonly event: string | null;
  readonly traceparent?: string | null | undefined;
}

export type HandlerResponse = { readonly value: Uint8Array } | { readonly exception: HandlerException };

export const headerField = (text: string): string => text.replace(/[^!-~]/g, '_') || '-';

export function encodeCall({ id, deadlineMs, event, traceparent }: Call): string {
  const body = event?.trim() || '{}';
  const header = [
    headerField(id),
    Math.floor(deadlineMs),
    headerField(traceparent ?? ''),
    Buffer.byteLength(body),
  ];
  return `${header.join(' ')}\n${body}`;
}

/** Keeps both ends, because Python prints the innermost frame last and Node prints it first. */
function shorten(text: string, limit: number): string {
  const half = limit / 2 - 1;
  return (text.length <= limit ? text : `${text.slice(0, half)}…${text.slice(-half)}`).toWellFormed();
}

export const invalid = (problem: string) =>
  fail(
    `the handler's response ${problem}: the function must not write to or close descriptors that it did not open`,
  );

function decodeException(body: Buffer): Outcome<HandlerResponse, string> {
  const sent = JSON.parse(body.toString()) ?? {};
  const { type, message, stack } =
    typeof sent.document === 'string' ? readErrorDocument(sent.type, sent.document) : sent;
  if (typeof type !== 'string' || typeof message !== 'string' || typeof stack !== 'string')
    return invalid('has an exception without type, message or stack');
  return succeed({
    exception: { type: shorten(type, 256), message: shorten(message, 4096), stack: shorten(stack, 16_384) },
  });
}

/** Decodes exactly one frame. A value is valid UTF-8 JSON, byte for byte as the runtime wrote it. */
export function decodeResponse(bytes: Uint8Array, id: string): Outcome<HandlerResponse, string> {
  if (bytes.length === 0) return fail('the process exited before the handler returned: see its logs');
  const frame = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const header = /^([!-~]+) (value|exception) (\d{1,15})\n/.exec(
    frame.toString('latin1', 0, MAX_HEADER_BYTES),
  );
  if (header === null) return invalid('has no valid header');
  const [line, respondsTo, kind] = header;
  const length = Number(header[3]);
  const limit = kind === 'value' ? MAX_VALUE_BYTES : MAX_EXCEPTION_BYTES;
  const body = frame.subarray(line.length);
  if (respondsTo !== headerField(id)) return invalid('belongs to another call');
  if (length > limit) return invalid(`has ${length} bytes, over the limit of ${limit}`);
  if (body.length < length)
    return fail(`the handler's response ends after ${body.length} of ${length} bytes: see its logs`);
  if (body.length > length) return invalid('is followed by other data');
  return decodeBody(kind === 'value' ? kind : 'exception', body);
}

export function decodeBody(kind: 'value' | 'exception', body: Buffer): Outcome<HandlerResponse, string> {
  if (!isJson(body)) return invalid('is not valid JSON');
  return kind === 'value' ? succeed({ value: body }) : decodeException(body);
}
