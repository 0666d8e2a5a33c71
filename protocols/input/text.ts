/**
 * Decodes text and JSON as editors, shells and spreadsheets save them. Error messages are worded to follow "the file",
 * as in "is empty". Pure.
 */
import { fail, type Outcome, succeed } from '../schema/outcome.ts';

/** Windows PowerShell saves UTF-16, and says so with a byte order mark. */
export function encodingOf([first, second]: Uint8Array): 'utf-8' | 'utf-16le' | 'utf-16be' {
  if (first === 0xff && second === 0xfe) return 'utf-16le';
  return first === 0xfe && second === 0xff ? 'utf-16be' : 'utf-8';
}

/** Decodes text and drops its byte order mark. Line ends are unchanged. */
export function readText(bytes: Uint8Array): Outcome<string, string> {
  const encoding = encodingOf(bytes);
  try {
    const text = new TextDecoder(encoding, { fatal: true }).decode(bytes);
    if (!text.includes('\0')) return succeed(text);
  } catch {
    // The error below says where the text ends.
  }
  const [before = ''] = new TextDecoder(encoding).decode(bytes).split(/[\0\ufffd]/, 1);
  const line = before.length - before.replaceAll('\n', '').length + 1;
  return fail(`is not UTF-8 text (line ${line}): it is binary or in another encoding; save it as UTF-8 text`);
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

export function parseJson(written: string): Outcome<Json, string> {
  const text = written.trim();
  if (text === '') return fail('is empty');
  try {
    // Leading line breaks stay, so that the parser reports the line that an editor shows.
    return succeed({ text, value: JSON.parse(written.replace(/^\uFEFF/, '').trimEnd()) });
  } catch (error) {
    return fail(`is not valid JSON: ${(error as SyntaxError).message}`);
  }
}
