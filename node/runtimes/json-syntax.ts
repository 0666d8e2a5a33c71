/**
 * Checks JSON syntax (RFC 8259) without building the value. `JSON.parse` would allocate millions of objects on the
 * event loop for a few megabytes of `[{},{},…]`.
 */
import { isUtf8 } from 'node:buffer';

const INVALID = -1;
const LITERAL = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?|true|false|null/y;
const ESCAPE = /\\(?:["\\/bfnrt]|u[\da-fA-F]{4})/y;

// Each of these functions returns the position after what it skips, or INVALID.

function skipMatch(pattern: RegExp, text: string, start: number): number {
  pattern.lastIndex = start;
  return pattern.test(text) ? pattern.lastIndex : INVALID;
}

function skipSpace(text: string, start: number): number {
  for (let at = start; ; at++) {
    const character = text[at];
    if (character !== ' ' && character !== '\n' && character !== '\r' && character !== '\t') return at;
  }
}

function skipString(text: string, start: number): number {
  if (text[start] !== '"') return INVALID;
  let at = start + 1;
  while (text.charCodeAt(at) >= 0x20) {
    if (text[at] === '"') return at + 1;
    at = text[at] === '\\' ? skipMatch(ESCAPE, text, at) : at + 1;
  }
  return INVALID;
}

function skipKey(text: string, start: number): number {
  const colon = skipSpace(text, skipString(text, skipSpace(text, start)));
  return text[colon] === ':' ? colon + 1 : INVALID;
}

export function isJson(bytes: Buffer): boolean {
  if (!isUtf8(bytes)) return false;
  const text = bytes.toString('latin1');
  /** For each open container, from index 1: 1 for an object, 0 for an array. */
  const isObject = new Uint8Array(text.length + 1);
  let depth = 0;
  for (let at = 0; ; ) {
    at = skipSpace(text, isObject[depth] ? skipKey(text, at) : at);
    if (at === INVALID) return false;
    const first = text[at];
    if (first === '{' || first === '[') {
      isObject[++depth] = first === '{' ? 1 : 0;
      at = skipSpace(text, at + 1);
      if (text[at] !== (first === '{' ? '}' : ']')) continue;
    } else {
      at = skipSpace(text, first === '"' ? skipString(text, at) : skipMatch(LITERAL, text, at));
    }
    for (; depth > 0 && text[at] === (isObject[depth] ? '}' : ']'); depth--) at = skipSpace(text, at + 1);
    if (depth === 0) return at === text.length;
    if (text[at++] !== ',') return false;
  }
}
