/**
 * Extracts parts of a JSON text verbatim. Parsing and serializing again would change those parts: large numbers lose
 * digits, 1.0 becomes 1, and duplicate keys are dropped. All inputs must already have passed `JSON.parse`. Nothing is
 * recursive, so deep nesting is safe, and each call reads each character once.
 */

const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const COMMA = 0x2c;
const COLON = 0x3a;
const OPEN_OBJECT = 0x7b;
const CLOSE_OBJECT = 0x7d;
/** The bit by which `[` differs from `{`, and `]` from `}`. Setting it lets one comparison match both kinds. */
const CURLY = 0x20;

const opens = (code: number): boolean => (code | CURLY) === OPEN_OBJECT;
const closes = (code: number): boolean => (code | CURLY) === CLOSE_OBJECT;
const separates = (code: number): boolean => code <= 0x20 || code === COMMA || code === COLON;

/** A cursor over the keys and values of an array or an object. */
class Scanner {
  at = 0;
  /** The deepest nesting in the values that it has passed. */
  deepest = 0;
  readonly #text: string;

  constructor(text: string) {
    this.#text = text;
  }

  /** Advances to the next key or value. Returns false at the end of the array or object. */
  findValue(): boolean {
    while (separates(this.#text.charCodeAt(this.at))) this.at++;
    return this.at < this.#text.length && !closes(this.#text.charCodeAt(this.at));
  }

  /** Advances to the end of the value, and returns that offset. */
  endOfValue(): number {
    const text = this.#text;
    let { at } = this;
    for (let depth = 0; at < text.length;) {
      const code = text.charCodeAt(at++);
      if (code === QUOTE) {
        while (at < text.length && text.charCodeAt(at) !== QUOTE)
          at += text.charCodeAt(at) === BACKSLASH ? 2 : 1;
        at++;
      } else if (opens(code)) this.deepest = Math.max(this.deepest, ++depth);
      else if (closes(code)) depth--;
      if (depth === 0 && (separates(text.charCodeAt(at)) || closes(text.charCodeAt(at)))) break;
    }
    this.at = at;
    return at;
  }
}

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
  const scanner = enter(object, '{');
  while (scanner.findValue()) {
    const name = nameOf(object.slice(scanner.at, scanner.endOfValue()));
    scanner.findValue();
    yield { name, start: scanner.at, end: scanner.endOfValue() };
  }
}

export function elementSources(array: string): readonly string[] {
  const found: string[] = [];
  const scanner = enter(array, '[');
  while (scanner.findValue()) found.push(array.slice(scanner.at, scanner.endOfValue()));
  return found;
}

export function countElements(array: string): number {
  let count = 0;
  for (const scanner = enter(array, '['); scanner.findValue(); scanner.endOfValue()) count++;
  return count;
}

export function depthOf(json: string): number {
  const scanner = new Scanner(json);
  scanner.findValue();
  scanner.endOfValue();
  return scanner.deepest;
}

/** Decodes a key, which may contain escapes. */
const nameOf = (written: string): string =>
  written.includes('\\') ? JSON.parse(written) : written.slice(1, -1);

/** Returns a scanner that stands after the bracket with which the text must begin. */
function enter(text: string, bracket: '{' | '['): Scanner {
  const scanner = new Scanner(text);
  scanner.findValue();
  if (text[scanner.at] !== bracket)
    throw new Error(`no ${bracket} at ${scanner.at}: this is not the JSON that was checked`);
  scanner.at++;
  return scanner;
}
