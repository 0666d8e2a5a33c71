/**
 * Decodes text and JSON as editors, shells and spreadsheets save them. Error messages are worded to follow "the file",
 * as in "is empty". Pure.
 */
import { fail, type Outcome, succeed } from '../schema/outcome.ts';

const REMEDY = 'save it as UTF-8';

/** UTF-16 is recognized by its byte order mark, or by the zero byte of a leading ASCII character. */
export function encodingOf([first, second]: Uint8Array): 'utf-8' | 'utf-16le' | 'utf-16be' {
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return 'utf-16le';
  if ((first === 0xfe && second === 0xff) || (first === 0 && second)) return 'utf-16be';
  return 'utf-8';
}

/** Moves an offset back to the start of its UTF-8 character, by at most three bytes. */
export function characterStart(bytes: Uint8Array, offset: number): number {
  let at = offset;
  while (at > 0 && at > offset - 3 && ((bytes[at] ?? 0) & 0xc0) === 0x80) at--;
  return at;
}

/**
 * Decodes UTF-8 or UTF-16 text and drops the byte order mark. Line ends are unchanged. Legacy code pages are refused,
 * because the bytes do not identify the code page.
 */
export function readText(bytes: Uint8Array): Outcome<string, string> {
  let whole = '';
  const reading = readTextInSteps(bytes, Number.POSITIVE_INFINITY, (text) => {
    whole = text;
  });
  const problem = reading.next().value;
  return typeof problem === 'string' ? fail(problem) : succeed(whole);
}

/** Like `readText`, but passes the text on in slices, and yields between them. Returns the problem, or null. */
export function* readTextInSteps(
  bytes: Uint8Array,
  sliceBytes: number,
  onSlice: (text: string) => void,
): Generator<void, string | null, void> {
  const start = Buffer.from(bytes.subarray(0, 4)).toString('hex');
  if (start === '504b0304' || start === 'd0cf11e0')
    return 'is a spreadsheet or an archive, not text; export it as UTF-8 text';
  if (start.startsWith('1f8b')) return 'is compressed with gzip; decompress it first';
  const encoding = encodingOf(bytes);
  const isUtf8 = encoding === 'utf-8';
  const decoder = new TextDecoder(encoding, { fatal: true, ignoreBOM: true });
  let hasNul = false;
  for (let at = 0; at < bytes.length;) {
    if (at > 0) yield;
    // UTF-8 is decoded much faster in whole characters than as a stream.
    const end = isUtf8 ? characterStart(bytes, at + sliceBytes) : at + sliceBytes;
    const slice = bytes.subarray(at, end);
    let text: string;
    try {
      text = decoder.decode(slice, { stream: !isUtf8 && end < bytes.length });
    } catch {
      if (!isUtf8) return `is not valid ${encoding.toUpperCase()} text; ${REMEDY}`;
      const line = yield* lineAt(bytes, at + firstInvalidOffset(slice), sliceBytes);
      return `is not valid UTF-8 text (line ${line}, perhaps Windows-1252); ${REMEDY}`;
    }
    hasNul ||= text.includes('\0');
    onSlice(at === 0 && text.startsWith('\uFEFF') ? text.slice(1) : text);
    at = end;
  }
  return hasNul ? `contains NUL bytes (binary data, UTF-32 or mixed encodings); ${REMEDY}` : null;
}

function firstInvalidOffset(bytes: Uint8Array): number {
  const repaired = Buffer.from(Buffer.from(bytes).toString());
  let at = 0;
  while (at < bytes.length && bytes[at] === repaired[at]) at++;
  return at;
}

function* lineAt(bytes: Uint8Array, offset: number, sliceBytes: number): Generator<void, number, void> {
  let line = 1;
  for (let at = 0; at < offset; at += sliceBytes) {
    if (at > 0) yield;
    line += countNewlines(bytes.subarray(at, Math.min(offset, at + sliceBytes)));
  }
  return line;
}

function countNewlines(bytes: Uint8Array): number {
  let count = 0;
  for (let at = 0; at < bytes.length; at++) if (bytes[at] === 0x0a) count++;
  return count;
}

export interface Json {
  /**
   * The JSON text as written, without surrounding white space. Unlike `value`, it keeps all digits of large numbers.
   */
  readonly text: string;
  readonly value: unknown;
}

/** One JSON value, in any encoding that `readText` accepts. */
export function readJson(bytes: Uint8Array): Outcome<Json, string> {
  const text = readText(bytes);
  return text.ok ? parseJson(text.value) : text;
}

/** Parses one JSON value. For common mistakes in hand-written JSON, the error includes a remedy. */
export function parseJson(written: string): Outcome<Json, string> {
  const text = written.trim();
  if (text === '') return fail('is empty');
  try {
    // Leading line breaks stay, so that the parser reports the line that an editor shows.
    return succeed({ text, value: JSON.parse(written.replace(/^\uFEFF/, '').trimEnd()) });
  } catch (error) {
    const hint = jsonMistake(text);
    return fail(`is not valid JSON: ${(error as SyntaxError).message}${hint === null ? '' : `; ${hint}`}`);
  }
}

const MISTAKES: readonly (readonly [RegExp, string])[] = [
  [/^```/, 'remove the Markdown fence'],
  [/[“”]/, 'replace typographic quotes with straight ones'],
  [/(?:^|[\s,{[])(?:\/[/*]|#)/, 'remove the comments'],
  [/'/, 'put strings in double quotes, not single quotes'],
  [/,\s*[}\]]/, 'remove the comma before the closing bracket'],
  [/\b(?:True|False|None)\b/, 'write true, false and null'],
  [/\b(?:NaN|Infinity)\b/, 'JSON has no NaN or Infinity'],
  [/[{,]\s*\w+\s*:/, 'put keys in double quotes (a shell may have removed them)'],
  [/^\{.*\}\r?\n\s*\{/, 'write one JSON value, not one per line'],
  [/\u00a0/, 'replace non-breaking spaces with ordinary ones'],
];
export const MAX_EXAMINED_CHARACTERS = 65_536;
/** Matches a string, which may be unfinished. */
const STRING = /"[^"\\\n]*(?:\\.[^"\\\n]*)*"?/g;

/**
 * Returns the likely remedy for invalid JSON, or null. The remedy never quotes the input, which may contain secrets.
 */
export const jsonMistake = (text: string): string | null =>
  jsonMistakeInSteps(text, Number.POSITIVE_INFINITY).next().value ?? null;

/** Like `jsonMistake`, but yields after each `sliceLength` characters of work. */
export function* jsonMistakeInSteps(text: string, sliceLength: number): Generator<void, string | null, void> {
  const structure = yield* structureOf(text.slice(0, MAX_EXAMINED_CHARACTERS), sliceLength);
  if (structure.length <= sliceLength)
    return MISTAKES.find(([pattern]) => pattern.test(structure))?.[1] ?? null;
  for (const [pattern, remedy] of MISTAKES) {
    // This finds the matches that start in one slice, wherever they end.
    const inSlice = new RegExp(`[^]{0,${sliceLength}}?(?:${pattern.source})`, 'y');
    for (let at = 0; at < structure.length; at += sliceLength) {
      yield;
      inSlice.lastIndex = at;
      if (inSlice.test(structure)) return remedy;
    }
  }
  return null;
}

/** Empties the strings, and shortens long white space to the parts that `MISTAKES` can tell apart. */
function* structureOf(text: string, sliceLength: number): Generator<void, string, void> {
  const shorten = (space: string): string =>
    space.slice(0, 2) + (space.includes('\u00a0') ? ' \u00a0' : '') + (/^.*$/.test(space) ? '' : ' \n');
  let structure = '';
  // If a slice ends inside a string, the next one starts with a quote, and with any unfinished escape.
  let reopening = '';
  for (let at = 0; at < text.length; at += sliceLength) {
    if (at > 0) yield;
    const slice = reopening + text.slice(at, at + sliceLength);
    // A letter after the slice disappears if it is inside a string, and a backslash if it completes an escape.
    const swallows = (probe: string): boolean => !(slice + probe).replace(STRING, '""').endsWith(probe);
    const isOpen = at + sliceLength < text.length && swallows('x');
    const isInEscape = isOpen && slice.endsWith('\\') && swallows('\\');
    const stripped = (isInEscape ? slice.slice(0, -1) : slice).replace(STRING, '""');
    structure += stripped.slice(reopening === '' ? 0 : 2).replace(/\s{16,}/g, shorten);
    reopening = isInEscape ? '"\\' : isOpen ? '"' : '';
  }
  return structure;
}
