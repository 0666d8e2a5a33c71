/**
 * Finds the parts of valid JSON in steps, without building or copying them. `json-source.ts` does the same at once for
 * strings, and also runs in browsers.
 */
import { SLICE_BYTES, type Steps } from './steps.ts';

const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const COMMA = 0x2c;
const COLON = 0x3a;
const OPEN_ARRAY = 0x5b;
const CLOSE_ARRAY = 0x5d;
const OPEN_OBJECT = 0x7b;
const CLOSE_OBJECT = 0x7d;
/** Outside its strings, valid JSON has no bytes up to this one but white space. */
const SPACE = 0x20;
/** A call of `JSON.parse` takes about as long as scanning this many bytes. */
const PARSE_COST = 64;
/** Converting a byte of an element may take as long as scanning this many. */
const CONVERSION_COST = 8;

export const isObject = (json: Buffer | undefined): json is Buffer & { 0: typeof OPEN_OBJECT } =>
  json?.[0] === OPEN_OBJECT;
export const isArray = (json: Buffer | undefined): json is Buffer & { 0: typeof OPEN_ARRAY } =>
  json?.[0] === OPEN_ARRAY;

/** Removes the white space around a value. The other functions expect that, and return their parts without any. */
export function* trimJson(json: Buffer): Steps<Buffer> {
  let start = 0;
  let end = json.length;
  while (start < end && (json[start] as number) <= SPACE) if (++start % SLICE_BYTES === 0) yield;
  while (start < end && (json[end - 1] as number) <= SPACE)
    if ((json.length - --end) % SLICE_BYTES === 0) yield;
  return end - start === json.length ? json : json.subarray(start, end);
}

/** A cursor over the elements of an array, or over the alternating keys and values of an object. */
class Parts {
  /** The offsets of the part that `next` has found. */
  start = 0;
  end = 0;
  /** The offset at which the current step ends. Lower it to account for other work. */
  stepEnd = SLICE_BYTES;
  readonly #json: Buffer;
  #at = 1;
  /** The number of open containers inside the outermost one. */
  #depth = 0;
  #isInString = false;
  #isInPart = false;

  constructor(json: Buffer) {
    this.#json = json;
  }

  next(): 'part' | 'pause' | 'end' {
    const json = this.#json;
    const limit = Math.min(this.stepEnd, json.length);
    let at = this.#isInString ? this.#skipString(this.#at, limit) : this.#at;
    while (at < limit) {
      const byte = json[at++] as number;
      if (byte <= SPACE) continue;
      if (this.#depth === 0 && (byte === COMMA || byte === COLON || at === json.length)) {
        if (!this.#isInPart) continue;
        this.#isInPart = false;
        this.#at = at;
        return 'part';
      }
      if (!this.#isInPart) this.start = at - 1;
      this.#isInPart = true;
      this.end = at;
      if (byte === QUOTE) at = this.#skipString(at, limit);
      else if (byte === OPEN_ARRAY || byte === OPEN_OBJECT) this.#depth++;
      else if (byte === CLOSE_ARRAY || byte === CLOSE_OBJECT) this.#depth--;
    }
    this.#at = at;
    this.stepEnd = at + SLICE_BYTES;
    return at < json.length ? 'pause' : 'end';
  }

  #skipString(from: number, limit: number): number {
    const json = this.#json;
    let at = from;
    while (at < limit && json[at] !== QUOTE) at += json[at] === BACKSLASH ? 2 : 1;
    this.#isInString = at >= limit;
    this.end = this.#isInString ? at : at + 1;
    return this.end;
  }
}

/** Whether the bytes from `start` to `end` are ASCII without escapes, and so equal to the text that they encode. */
function isLiteral(json: Buffer, start: number, end: number): boolean {
  for (let at = start; at < end; at++)
    if (json[at] === BACKSLASH || (json[at] as number) > 0x7f) return false;
  return true;
}

function spells(json: Buffer, start: number, text: string): boolean {
  for (let at = 0; at < text.length; at++) if (json[start + at] !== text.charCodeAt(at)) return false;
  return true;
}

/** Returns which of `keys` the current part is. */
function keyAt(json: Buffer, parts: Parts, keys: readonly string[]): string | undefined {
  const { start, end } = parts;
  const length = end - start - 2;
  // An escape takes up to six bytes for one character.
  if (!keys.some((key) => length >= key.length && length <= 6 * key.length)) return undefined;
  if (isLiteral(json, start, end))
    return keys.find((key) => key.length === length && spells(json, start + 1, key));
  parts.stepEnd -= PARSE_COST;
  const key: string = JSON.parse(json.toString('utf8', start, end));
  return keys.includes(key) ? key : undefined;
}

/** Returns the JSON of the members with these keys, or none if the value is no object. The last duplicate wins. */
export function* membersOf(json: Buffer, keys: readonly string[]): Steps<Map<string, Buffer>> {
  const members = new Map<string, Buffer>();
  if (!isObject(json)) return members;
  const spans = new Map<string, readonly [number, number]>();
  const parts = new Parts(json);
  let key: string | undefined;
  let count = 0;
  for (let found = parts.next(); found !== 'end'; found = parts.next()) {
    if (found === 'pause') yield;
    else if (count++ % 2 === 0) key = keyAt(json, parts, keys);
    else if (key !== undefined) spans.set(key, [parts.start, parts.end]);
  }
  for (const [name, [start, end]] of spans) members.set(name, json.subarray(start, end));
  return members;
}

export function* countElements(array: Buffer): Steps<number> {
  const parts = new Parts(array);
  let count = 0;
  for (let found = parts.next(); found !== 'end'; found = parts.next()) {
    if (found === 'pause') yield;
    else count++;
  }
  return count;
}

/** Converts each element of an array to a text, and joins the texts. */
export function* joinElements(
  array: Buffer,
  convert: (element: Buffer) => Steps<string>,
  separator: string,
): Steps<string> {
  const parts = new Parts(array);
  // Join the texts of each step at once, because there may be too many of them for one step at the end.
  const joined: string[] = [];
  let texts: string[] = [];
  for (let found = parts.next(); found !== 'end'; found = parts.next()) {
    if (found === 'part') {
      texts.push(yield* convert(array.subarray(parts.start, parts.end)));
      parts.stepEnd -= PARSE_COST + CONVERSION_COST * (parts.end - parts.start);
      continue;
    }
    if (texts.length > 0) joined.push(texts.join(separator));
    texts = [];
    yield;
  }
  return [...joined, ...texts].join(separator);
}
