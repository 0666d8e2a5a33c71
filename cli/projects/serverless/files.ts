/** Reads the optional files beside a serverless.yml. */
import { readText } from '../../../protocols/input/text.ts';
import { NotAFile } from '../reading/document.ts';
import type { Inputs } from '../reading/reading.ts';

/** Returns a file's text, or undefined if there is no such file. A directory, such as a `.env` of Python, is none. */
export function textAt({ read }: Inputs, path: string): string | undefined {
  try {
    const bytes = read(path);
    if (bytes === null) return undefined;
    const text = readText(bytes);
    return text.ok ? text.value : Buffer.from(bytes).toString();
  } catch (error) {
    if (error instanceof NotAFile) return undefined;
    throw error;
  }
}
