/** Parses the error document that a bootstrap posts to the Runtime API. The bridge forwards the document unparsed. */
import type { HandlerException } from '../../../../protocols/schema/function.ts';
import { orNull } from '../../../base/lib/or-null.ts';

/**
 * @param headerType the Lambda-Runtime-Function-Error-Type header
 * @param document the request body, one character per byte; it need not be JSON
 */
export function readErrorDocument(headerType: string, document: string): HandlerException {
  const text = Buffer.from(document, 'latin1').toString();
  const { errorType, errorMessage, trace, stackTrace = trace } = orNull(() => JSON.parse(text)) ?? {};
  return {
    type: typeof errorType === 'string' ? errorType : headerType,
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
