/** Reads the body of an `exception` frame, which is untrusted. Pure. */
import { isUtf8 } from 'node:buffer';
import type { HandlerException } from '../../../protocols/schema/function.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { parseOrUndefined } from '../../base/lib/json.ts';

const MAX_LENGTHS = { type: 256, message: 4096, stack: 16_384 };

/** The error follows "the handler's response". */
export function readException(body: Buffer): Outcome<HandlerException, string> {
  const json = isUtf8(body) ? parseOrUndefined(body.toString()) : undefined;
  if (json === undefined) return fail('is not valid JSON');
  const { document, ...fields } = Object(json) as Record<string, unknown>;
  if (typeof document === 'string') Object.assign(fields, readErrorDocument(document));
  const exception = { type: '', message: '', stack: '' };
  for (const name of ['type', 'message', 'stack'] as const) {
    const text = fields[name];
    if (typeof text !== 'string') return fail('has an exception without type, message or stack');
    exception[name] = shorten(text, MAX_LENGTHS[name]);
  }
  return succeed(exception);
}

/**
 * Reads the error document that a bootstrap posts to the Runtime API. The message of a document without one is its
 * whole text.
 * @param document the request body, one character per byte; it need not be JSON
 */
function readErrorDocument(document: string): Partial<HandlerException> {
  const text = Buffer.from(document, 'latin1').toString();
  const { errorType, errorMessage, trace, stackTrace = trace } = Object(parseOrUndefined(text));
  return {
    ...(typeof errorType === 'string' && { type: errorType }),
    message: typeof errorMessage === 'string' ? errorMessage : text,
    stack: Array.isArray(stackTrace) ? stackTrace.map(describeFrame).join('\n') : '',
  };
}

/** Go reports a frame as an object with path, line and label. */
const describeFrame = (frame: unknown): string =>
  typeof frame === 'string'
    ? frame.trimEnd()
    : Object.values(frame ?? {})
        .filter((part) => typeof part !== 'object')
        .join(':');

/**
 * Cuts out the middle of a long text. Both ends stay, because Python prints the innermost stack frame last and Node
 * prints it first.
 */
function shorten(text: string, limit: number): string {
  const half = limit / 2 - 1;
  return (text.length <= limit ? text : `${text.slice(0, half)}…${text.slice(-half)}`).toWellFormed();
}
