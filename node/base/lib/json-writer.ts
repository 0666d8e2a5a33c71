/** Serializes a value like `JSON.stringify`, but in steps, and with parts that are produced only then. */
import type { Pausable } from './pacer.ts';

/** The characters or bytes that one step escapes or encodes. It is a multiple of 3, as base64 needs. */
export const PIECE_LENGTH = 12 * 1024;
/** Serializing a value takes as long as escaping this many characters. */
const VALUE_CHARACTERS = 32;
/** Deeper values are serialized whole, because thousands of nested generators would overflow the stack. */
const MAX_DEPTH = 8;

type Pieces = Iterable<string | Uint8Array>;

/** Stands for a value whose JSON text is produced piece by piece. */
class Deferred {
  readonly pieces: () => Pieces;

  constructor(pieces: () => Pieces) {
    this.pieces = pieces;
  }

  toJSON(): unknown {
    return JSON.parse(Buffer.concat(Array.from(this.pieces(), (piece) => Buffer.from(piece))).toString());
  }
}

/** The result has the type that the reader of the JSON gets. It is only fit to be serialized. */
const defer = <Value>(pieces: () => Pieces): Value => new Deferred(pieces) as Value;

/**
 * Embeds JSON text unchanged. Parsing and serializing it again would round large integers.
 * @param json valid JSON
 */
export const rawJson = (json: string | Uint8Array): unknown =>
  defer(() => (typeof json === 'string' ? textSlices(json) : [json]));

/** Stands for `items.map(present)`. */
export const deferredList = <Item, Json>(items: readonly Item[], present: (item: Item) => Json): Json[] =>
  defer(() => listPieces(items, present, 0));

/** Stands for the bytes as text, with U+FFFD for invalid UTF-8, or in base64. A short text is an ordinary string. */
export function deferredText(bytes: Uint8Array, encoding: 'utf8' | 'base64'): string {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  if (buffer.length <= PIECE_LENGTH) return buffer.toString(encoding);
  return defer(() => stringPieces(decodedSlices(buffer, encoding)));
}

function* decodedSlices(bytes: Buffer, encoding: 'utf8' | 'base64'): Generator<string> {
  const decoder = new TextDecoder('utf-8', { ignoreBOM: true });
  for (let at = 0; at < bytes.length; at += PIECE_LENGTH) {
    const slice = bytes.subarray(at, at + PIECE_LENGTH);
    const stream = at + PIECE_LENGTH < bytes.length;
    yield encoding === 'base64' ? slice.toString(encoding) : decoder.decode(slice, { stream });
  }
}

/** No slice ends inside a surrogate pair. */
function* textSlices(text: string): Generator<string> {
  for (let at = 0; at < text.length;) {
    const last = at + PIECE_LENGTH - 1;
    const end = (text.codePointAt(last) ?? 0) > 0xffff ? last : last + 1;
    yield text.slice(at, end);
    at = end;
  }
}

function* stringPieces(slices: Iterable<string>): Pieces {
  yield '"';
  for (const slice of slices) yield JSON.stringify(slice).slice(1, -1);
  yield '"';
}

function* listPieces<Item>(items: readonly Item[], present: (item: Item) => unknown, depth: number): Pieces {
  yield '[';
  for (const [at, item] of items.entries()) {
    if (at > 0) yield ',';
    yield* piecesOf(present(item), depth + 1);
  }
  yield ']';
}

function* objectPieces(object: object, depth: number): Pieces {
  yield '{';
  let comma = '';
  for (const [key, value] of Object.entries(object)) {
    if (value === undefined) continue;
    yield `${comma}${JSON.stringify(key)}:`;
    yield* piecesOf(value, depth + 1);
    comma = ',';
  }
  yield '}';
}

/** Returns what is left of `room` characters after the value. It stops counting once the result is negative. */
function roomAfter(value: unknown, room: number): number {
  if (value instanceof Deferred) return -1;
  let left = room - VALUE_CHARACTERS - (typeof value === 'string' ? value.length : 0);
  if (typeof value !== 'object' || value === null) return left;
  for (const part of Array.isArray(value) ? value : Object.values(value)) {
    if (left < 0) break;
    left = roomAfter(part, left);
  }
  return left;
}

function piecesOf(value: unknown, depth: number): Pieces {
  if (value instanceof Deferred) return value.pieces();
  if (depth > MAX_DEPTH || roomAfter(value, PIECE_LENGTH) >= 0) return [JSON.stringify(value) ?? 'null'];
  if (typeof value === 'string') return stringPieces(textSlices(value));
  return Array.isArray(value)
    ? listPieces(value, (item) => item, depth)
    : objectPieces(value as object, depth);
}

/**
 * Returns a short text whole, and a long one in parts.
 * @param value plain data, in which the results of this module's other functions may occur
 */
export function* writeJson(value: unknown): Pausable<string | Uint8Array[]> {
  const parts: Uint8Array[] = [];
  let text = '';
  for (const piece of piecesOf(value, 0)) {
    if (typeof piece === 'string') text += piece;
    if (typeof piece === 'string' && text.length < PIECE_LENGTH) continue;
    parts.push(Buffer.from(text));
    text = '';
    if (typeof piece !== 'string') parts.push(piece);
    yield;
  }
  return parts.length === 0 ? text : [...parts, Buffer.from(text)];
}
