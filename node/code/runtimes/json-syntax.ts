/**
 * Checks JSON syntax (RFC 8259) without building the value. `JSON.parse` would allocate millions of objects on the
 * event loop for a few megabytes of `[{},{},…]`.
 */
import { isUtf8 } from 'node:buffer';

const INVALID = -1;
const [QUOTE, BACKSLASH, COLON, COMMA, OPEN_OBJECT, CLOSE_OBJECT, OPEN_ARRAY, CLOSE_ARRAY] =
  Buffer.from('"\\:,{}[]');
const [MINUS, PLUS, ZERO, POINT, SMALL_E, CAPITAL_E, SMALL_U] = Buffer.from('-+0.eEu');
const KEYWORDS = ['true', 'false', 'null'].map((word) => Buffer.from(word));

const byteSet = (characters: string): Uint8Array =>
  Uint8Array.from({ length: 256 }, (_, byte) => Number(characters.includes(String.fromCharCode(byte))));
const SPACE = byteSet(' \t\r\n');
const DIGIT = byteSet('0123456789');
const HEX = byteSet('0123456789abcdefABCDEF');
const ESCAPE = byteSet('"\\/bfnrtu');

// Each of these functions returns the position after what it skips, or INVALID.

function skipAll(set: Uint8Array, bytes: Uint8Array, start: number): number {
  let at = start;
  while (set[bytes[at] ?? 0]) at++;
  return at;
}

const skipDigits = (bytes: Uint8Array, start: number): number =>
  DIGIT[bytes[start] ?? 0] ? skipAll(DIGIT, bytes, start + 1) : INVALID;

function skipNumber(bytes: Uint8Array, start: number): number {
  let at = bytes[start] === MINUS ? start + 1 : start;
  at = bytes[at] === ZERO ? at + 1 : skipDigits(bytes, at);
  if (bytes[at] === POINT) at = skipDigits(bytes, at + 1);
  if (bytes[at] !== SMALL_E && bytes[at] !== CAPITAL_E) return at;
  return skipDigits(bytes, bytes[at + 1] === PLUS || bytes[at + 1] === MINUS ? at + 2 : at + 1);
}

function skipString(bytes: Uint8Array, start: number): number {
  if (bytes[start] !== QUOTE) return INVALID;
  for (let at = start + 1; (bytes[at] ?? 0) >= 0x20; at++) {
    if (bytes[at] === QUOTE) return at + 1;
    if (bytes[at] !== BACKSLASH) continue;
    if (!ESCAPE[bytes[++at] ?? 0] || (bytes[at] === SMALL_U && skipAll(HEX, bytes, at + 1) < at + 5)) break;
  }
  return INVALID;
}

function skipScalar(bytes: Uint8Array, start: number): number {
  const first = bytes[start] ?? 0;
  if (first === QUOTE) return skipString(bytes, start);
  if (first === MINUS || DIGIT[first]) return skipNumber(bytes, start);
  for (const word of KEYWORDS) {
    let length = 0;
    while (length < word.length && word[length] === bytes[start + length]) length++;
    if (length === word.length) return start + length;
  }
  return INVALID;
}

function skipKey(bytes: Uint8Array, start: number): number {
  const colon = skipAll(SPACE, bytes, skipString(bytes, skipAll(SPACE, bytes, start)));
  return bytes[colon] === COLON ? colon + 1 : INVALID;
}

export function isJson(bytes: Uint8Array): boolean {
  if (!isUtf8(bytes)) return false;
  /** For each open container, from index 1: 1 for an object, 0 for an array. */
  const isObject = new Uint8Array(bytes.length + 1);
  let depth = 0;
  for (let at = 0; ; ) {
    at = skipAll(SPACE, bytes, isObject[depth] ? skipKey(bytes, at) : at);
    const first = bytes[at];
    if (first === OPEN_OBJECT || first === OPEN_ARRAY) {
      isObject[++depth] = first === OPEN_OBJECT ? 1 : 0;
      at = skipAll(SPACE, bytes, at + 1);
      if (bytes[at] !== (isObject[depth] ? CLOSE_OBJECT : CLOSE_ARRAY)) continue;
    } else {
      at = skipAll(SPACE, bytes, skipScalar(bytes, at));
    }
    for (; depth > 0 && bytes[at] === (isObject[depth] ? CLOSE_OBJECT : CLOSE_ARRAY); depth--)
      at = skipAll(SPACE, bytes, at + 1);
    if (depth === 0) return at === bytes.length;
    if (bytes[at++] !== COMMA) return false;
  }
}
