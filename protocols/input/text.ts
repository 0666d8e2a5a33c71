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

/**
 * Decodes UTF-8 or UTF-16 text and drops the byte order mark. Line ends are unchanged. Legacy code pages are refused,
 * because the bytes do not identify the code page.
 */
export function readText(bytes: Uint8Array): Outcome<string, string> {
  const start = Buffer.from(bytes.subarray(0, 4)).toString('hex');
  if (start === '504b0304' || start === 'd0cf11e0')
    return fail('is a spreadsheet or an archive, not text; export it as UTF-8 text');
  if (start.startsWith('1f8b')) return fail('is compressed with gzip; decompress it first');
  const encoding = encodingOf(bytes);
  try {
    const text = new TextDecoder(encoding, { fatal: true }).decode(bytes);
    return text.includes('\0')
      ? fail(`contains NUL bytes (binary data, UTF-32 or mixed encodings); ${REMEDY}`)
      : succeed(text);
  } catch {
    if (encoding !== 'utf-8') return fail(`is not valid ${encoding.toUpperCase()} text; ${REMEDY}`);
    return fail(`is not valid UTF-8 text (line ${firstInvalidLine(bytes)}, perhaps Windows-1252); ${REMEDY}`);
  }
}

function firstInvalidLine(bytes: Uint8Array): number {
  const repaired = Buffer.from(Buffer.from(bytes).toString());
  let line = 1;
  for (let at = 0; at < bytes.length && bytes[at] === repaired[at]; at++) if (bytes[at] === 0x0a) line++;
  return line;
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
const MAX_EXAMINED_CHARACTERS = 65_536;

/**
 * Returns the likely remedy for invalid JSON, or null. The remedy never quotes the input, which may contain secrets.
 */
export function jsonMistake(text: string): string | null {
  const structure = text.slice(0, MAX_EXAMINED_CHARACTERS).replace(/"(?:[^"\\\n]|\\.)*"?/g, '""');
  return MISTAKES.find(([pattern]) => pattern.test(structure))?.[1] ?? null;
}
