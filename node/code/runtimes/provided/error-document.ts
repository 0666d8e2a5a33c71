/** Parses the error document that a bootstrap posts to the Runtime API. The bridge forwards the document unparsed. */
import { StringDecoder } from 'node:string_decoder';
import type { HandlerException } from '../../../../protocols/schema/function.ts';
import { concat } from '../../../base/lib/bytes.ts';
import { isArray, joinElements, membersOf, trimJson } from '../../../base/lib/json-parts.ts';
import { isString, parseString, readString } from '../../../base/lib/json-strings.ts';
import type { Steps } from '../../../base/lib/steps.ts';
import { checkJson } from '../json-syntax.ts';

const FIELDS = ['errorType', 'errorMessage', 'stackTrace', 'trace'];
const MAX_FRAME_BYTES = 2048;

/**
 * Returns the fields that the document has. The message of a document without one is its whole text.
 * @param source a JSON string with the request body, one character per byte; the body need not be JSON
 */
export function* readErrorDocument(source: Buffer): Steps<Partial<HandlerException>> {
  const decoder = new StringDecoder();
  const pieces: Buffer[] = [];
  let text = '';
  const append = (decoded: string): void => {
    text += decoded;
    pieces.push(Buffer.from(decoded));
  };
  yield* readString(source, (slice) => append(decoder.write(Buffer.from(slice, 'latin1'))));
  append(decoder.end());
  const json = yield* concat(pieces);
  if (!(yield* checkJson(json))) return { message: text, stack: '' };
  const fields = yield* membersOf(yield* trimJson(json), FIELDS);
  const type = fields.get('errorType');
  const message = fields.get('errorMessage');
  const trace = fields.get('stackTrace') ?? fields.get('trace');
  return {
    ...(isString(type) && { type: yield* parseString(type) }),
    message: isString(message) ? yield* parseString(message) : text,
    stack: isArray(trace) ? yield* joinElements(trace, describeFrame, '\n') : '',
  };
}

/** Go reports a frame as an object with path, line and label. An object that is too large for one step is left out. */
function* describeFrame(frame: Buffer): Steps<string> {
  if (isString(frame)) return (yield* parseString(frame)).trimEnd();
  if (frame.length > MAX_FRAME_BYTES) return '';
  return Object.values(JSON.parse(frame.toString()) ?? {})
    .filter((part) => typeof part !== 'object')
    .join(':');
}
