/**
 * Extracts parts of a JSON text verbatim. Parsing and serializing again would change those parts: large numbers lose
 * digits, 1.0 becomes 1, and duplicate keys are dropped. All inputs must already have passed `JSON.parse`. Nothing is
 * recursive, so deep nesting is safe, and each call reads each character once.
 */

/**
 * Returns the JSON text of an object's member, or null if it is absent. As in `JSON.parse`, the last duplicate wins.
 */
export function memberSource(object: string, key: string): string | null {
  const span = memberSpan(object, key);
  return span && object.slice(...span);
}

/** Returns the start and end offsets of a member's value. */
export function memberSpan(object: string, key: string): [number, number] | null {
  let found: [number, number] | null = null;
  for (const { name, start, end } of memberSpans(object)) if (name === key) found = [start, end];
  return found;
}

/** Lists the members of an object, with the offsets of their values. */
export function* memberSpans(object: string): Generator<{ name: string; start: number; end: number }, void> {
  for (let at = skipTo(object, 0, '{') + 1; ; ) {
    const name = skipSpace(object, at);
    if (object[name] !== '"') return;
    const nameEnd = endOfString(object, name);
    const start = skipSpace(object, skipTo(object, nameEnd, ':') + 1);
    const end = endOfValue(object, start);
    yield { name: nameOf(object.slice(name, nameEnd)), start, end };
    at = skipSpace(object, end) + 1;
  }
}

export function elementSources(array: string): readonly string[] {
  const found: string[] = [];
  let at = skipSpace(array, skipTo(array, 0, '[') + 1);
  while (at < array.length && array[at] !== ']') {
    const end = endOfValue(array, at);
    found.push(array.slice(at, end));
    at = skipSpace(array, skipSpace(array, end) + 1);
  }
  return found;
}

/** Decodes a key, which may contain escapes. */
const nameOf = (written: string): string =>
  written.includes('\\') ? JSON.parse(written) : written.slice(1, -1);

function skipSpace(text: string, from: number): number {
  let at = from;
  while (isSpace(text.charCodeAt(at))) at++;
  return at;
}

const isSpace = (code: number): boolean => code === 0x20 || (code >= 0x09 && code <= 0x0d);

/** Skips white space, after which the expected character must follow. */
function skipTo(text: string, from: number, character: string): number {
  const at = skipSpace(text, from);
  if (text[at] !== character)
    throw new Error(`no ${character} at ${at}: this is not the JSON that was checked`);
  return at;
}

function endOfString(text: string, from: number): number {
  let at = from + 1;
  while (at < text.length && text.charCodeAt(at) !== QUOTE) at += text.charCodeAt(at) === BACKSLASH ? 2 : 1;
  return at + 1;
}

const QUOTE = 0x22;
const BACKSLASH = 0x5c;
/**
 * The bit by which `[` differs from `{`, and `]` from `}`. Setting this bit lets one comparison match both kinds of
 * bracket.
 */
const CURLY = 0x20;
const OPEN = 0x7b;
const CLOSE = 0x7d;

function endOfValue(text: string, from: number): number {
  let at = from;
  let depth = 0;
  do {
    const code = text.charCodeAt(at);
    const isOpening = (code | CURLY) === OPEN;
    if (depth === 0 && !isOpening && code !== QUOTE) return endOfWord(text, at);
    if (isOpening) depth++;
    else if ((code | CURLY) === CLOSE) depth--;
    at = code === QUOTE ? endOfString(text, at) : at + 1;
  } while (depth > 0 && at < text.length);
  return at;
}

/** Finds the end of a number, true, false or null. */
function endOfWord(text: string, from: number): number {
  let at = from;
  while (at < text.length && !isSpace(text.charCodeAt(at)) && !',]}'.includes(text[at] as string)) at++;
  return at;
}
