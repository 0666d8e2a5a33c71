/** Converts between JSON strings and their content, in steps. A `source` is a valid JSON string with its quotes. */
import { characterStart } from '../../../protocols/input/text.ts';
import { concat } from './bytes.ts';
import { BULK_BYTES, SLICE_BYTES, type Steps } from './steps.ts';

const QUOTE = 0x22;
const BACKSLASH = 0x5c;
/** The length of `\uXXXX`. */
const MAX_ESCAPE_BYTES = 6;

export const isString = (json: Buffer | undefined): json is Buffer & { 0: typeof QUOTE } =>
  json?.[0] === QUOTE;

/** Returns valid UTF-8 escaped as by `JSON.stringify`, between a short prefix and suffix that have the quotes. */
export function* escapeString(prefix: Buffer, content: Buffer, suffix: Buffer): Steps<Buffer> {
  const pieces = [prefix];
  for (let at = 0; at < content.length; at += SLICE_BYTES) {
    if (at > 0) yield;
    const slice = content.subarray(at, at + SLICE_BYTES);
    // Only ASCII is escaped, so the other bytes can pass as Latin-1, even those of half a character.
    const quoted = JSON.stringify(slice.toString('latin1'));
    pieces.push(quoted.length === slice.length + 2 ? slice : Buffer.from(quoted.slice(1, -1), 'latin1'));
  }
  return yield* concat([...pieces, suffix]);
}

/** Returns an offset near `limit` that is inside neither an escape nor a character. `start` is such an offset. */
function borderNear(source: Buffer, start: number, limit: number): number {
  let last = limit - 1;
  while (last > limit - MAX_ESCAPE_BYTES && source[last] !== BACKSLASH) last--;
  if (source[last] !== BACKSLASH) return characterStart(source, limit);
  let first = last;
  while (first > start && source[first - 1] === BACKSLASH) first--;
  // In a run of backslashes, every other one starts an escape.
  return last - ((last - first) % 2);
}

const endsInsidePair = (text: string): boolean => (text.charCodeAt(text.length - 1) & 0xfc00) === 0xd800;

/** Passes the content of a string to `onSlice`. No slice ends inside a surrogate pair. */
export function* readString(source: Buffer, onSlice: (text: string) => void): Steps<void> {
  let at = 1;
  while (source.length - at > SLICE_BYTES) {
    const end = borderNear(source, at, at + SLICE_BYTES);
    const text: string = JSON.parse(`"${source.toString('utf8', at, end)}"`);
    const isSplit = endsInsidePair(text);
    onSlice(isSplit ? text.slice(0, -1) : text);
    at = isSplit ? end - MAX_ESCAPE_BYTES : end;
    yield;
  }
  onSlice(JSON.parse(`"${source.toString('utf8', at)}`));
}

export function* parseString(source: Buffer): Steps<string> {
  let text = '';
  yield* readString(source, (slice) => {
    text += slice;
  });
  return text;
}

function* hasEscapes(source: Buffer): Steps<boolean> {
  for (let at = 0; at < source.length; at += BULK_BYTES) {
    if (at > 0) yield;
    if (source.subarray(at, at + BULK_BYTES).includes(BACKSLASH)) return true;
  }
  return false;
}

/** Returns the content of a string in UTF-8. It may share the memory of `source`. */
export function* unescapeString(source: Buffer): Steps<Buffer> {
  if (source.length <= SLICE_BYTES)
    return source.includes(BACKSLASH) ? Buffer.from(JSON.parse(source.toString())) : source.subarray(1, -1);
  if (!(yield* hasEscapes(source))) return source.subarray(1, -1);
  // No escape is shorter than its character.
  const content = Buffer.allocUnsafe(source.length);
  let length = 0;
  yield* readString(source, (text) => {
    length += content.write(text, length);
  });
  return content.subarray(0, length);
}
