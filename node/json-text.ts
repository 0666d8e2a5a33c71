/** Reads JSON files as editors and shells save them. Pure. */
import { fail, type Outcome, succeed } from '../protocols/schema/outcome.ts';

/** The text of valid JSON in UTF-8, or in UTF-16 with a byte order mark. The error completes "the file …". */
export function readJsonText(bytes: Uint8Array): Outcome<string, string> {
  const mark = Buffer.from(bytes.subarray(0, 2)).toString('hex');
  const encoding = mark === 'fffe' ? 'utf-16le' : mark === 'feff' ? 'utf-16be' : 'utf-8';
  try {
    const text = new TextDecoder(encoding, { fatal: true }).decode(bytes).trim();
    if (text === '') return fail('is empty');
    JSON.parse(text);
    return succeed(text);
  } catch (error) {
    if (error instanceof SyntaxError) return fail(`is not valid JSON: ${error.message}`);
    return fail(`is not valid ${encoding.toUpperCase()} text; save it as UTF-8`);
  }
}
