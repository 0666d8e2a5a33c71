/** Reads an event from the command line: JSON, `@FILE`, or `@-` for standard input. */
import { createReadStream } from 'node:fs';
import { readJson } from '../protocols/input/text.ts';
import { MAX_RUN_EVENT_BYTES } from '../protocols/schema/async-event.ts';
import { CliError, EXIT } from './exit-codes.ts';

/** Reads an event, and returns its JSON text as written. `label` names the argument in error messages. */
export async function readEvent(
  label: string,
  written: string,
  maxBytes = MAX_RUN_EVENT_BYTES,
): Promise<string> {
  const path = written.startsWith('@') ? written.slice(1) : null;
  const text = readJson(path === null ? Buffer.from(written) : await readBounded(label, path, maxBytes));
  if (text.ok) return text.value.text;
  const problem =
    path === null
      ? `expected JSON such as '{"input_size": 1000}', or @FILE, not ${written}`
      : `${path} ${text.error}`;
  throw new CliError(EXIT.USAGE, `${label}: ${problem}`);
}

async function readBounded(label: string, path: string, maxBytes: number): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let size = 0;
  try {
    for await (const chunk of path === '-' ? process.stdin : createReadStream(path)) {
      chunks.push(chunk);
      size += chunk.length;
      // Allow twice the limit, because a UTF-16 file takes twice the bytes. The node applies the exact limit.
      if (size > 2 * maxBytes)
        throw new Error(`an event is limited to ${maxBytes / 1024} KiB; pass larger data with --input`);
    }
  } catch (cause) {
    throw CliError.because(EXIT.USAGE, `${label}: ${path} cannot be used`, cause);
  }
  return Buffer.concat(chunks);
}
