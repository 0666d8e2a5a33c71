/** Saves a download, so that no incomplete copy ever has its name. */
import { randomUUID } from 'node:crypto';
import { rm, stat } from 'node:fs/promises';
import { renameDurably } from '../node/base/os/durable-file.ts';
import type { ApiFlags } from './api-command.ts';
import { CliError, EXIT } from './exit-codes.ts';
import { onInterrupt } from './signals.ts';

/** @param write must flush the draft to disk */
export async function saveCompletely<T>(
  file: string,
  write: (draft: string, signal: AbortSignal) => Promise<T>,
): Promise<T> {
  // The rename would replace a device.
  if ((await stat(file).catch(() => null))?.isFile() === false)
    throw new CliError(EXIT.USAGE, `${file} is not a regular file: give a path, or - for standard output`);
  const draft = `${file}.${randomUUID()}.part`;
  const interrupted = new AbortController();
  const { signal } = interrupted;
  const forget = onInterrupt(() => interrupted.abort());
  try {
    const result = await write(draft, signal);
    signal.throwIfAborted();
    await renameDurably(draft, file);
    return result;
  } catch (cause) {
    throw signal.aborted
      ? new CliError(EXIT.INTERRUPTED, 'interrupted: no backup was saved', { cause })
      : cause;
  } finally {
    forget();
    await rm(draft, { force: true });
  }
}

export function checkOutput({ json }: ApiFlags): void {
  const refuse = (why: string) => new CliError(EXIT.USAGE, `the backup goes to standard output: ${why}`);
  if (json) throw refuse('omit --json');
  if (process.stdout.isTTY) throw refuse('give a file name, or redirect it with | or >');
}
