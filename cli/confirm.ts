/** Questions to a person at a terminal: a confirmation before a change that cannot be undone, or a secret. */
import { createInterface } from 'node:readline/promises';
import { Option } from 'commander';
import { printable } from '../protocols/schema/text.ts';
import { CliError, EXIT } from './exit-codes.ts';
import { note } from './output.ts';

/** Scripts pass `--yes` to every command that removes something, also if it has no question. */
export const needlessYes = (): Option => new Option('--yes').hideHelp();

export const canAsk = (): boolean => process.stdin.isTTY === true && process.stderr.isTTY === true;

/**
 * Throws an error with the message `refusal` unless a person at a terminal answers yes. Without a terminal, it always
 * throws. The caller's command must have `--yes`, and skips this call if it is given.
 */
export async function confirm(question: string, refusal: string): Promise<void> {
  if (!canAsk())
    throw new CliError(EXIT.USAGE, `${refusal}: no terminal can answer "${question}"; add --yes to confirm`);
  const terminal = createInterface({ input: process.stdin, output: process.stderr, terminal: false });
  const closed = new Promise<string>((resolve) => terminal.once('close', () => resolve('')));
  note('--yes skips this question');
  const answer = await Promise.race([terminal.question(`${printable(question)} [y/N] `), closed]);
  terminal.close();
  if (!/^y(es)?$/i.test(answer.trim())) throw new CliError(EXIT.FAILED, refusal);
}

/** The pieces of a pasted text are assumed to arrive at most this far apart. */
const PASTE_MS = 200;

/**
 * Reads a line from the terminal without showing it, or all the lines of a pasted text, which then ends with a line
 * break. Otherwise the shell would show and run the rest of a key. Returns an empty line if the input ends.
 */
export async function askHidden(prompt: string): Promise<string> {
  // Readline turns off the terminal's echo, and has no output to which it could echo the line itself.
  const terminal = createInterface({ input: process.stdin, terminal: true, historySize: 0 });
  const lines: string[] = [];
  let pause: NodeJS.Timeout | undefined;
  process.stderr.write(printable(prompt));
  try {
    await new Promise<void>((resolve, reject) => {
      terminal.on('line', (line) => {
        lines.push(line);
        clearTimeout(pause);
        pause = setTimeout(() => terminal.line === '' && resolve(), PASTE_MS);
      });
      terminal.once('close', resolve);
      terminal.once('SIGINT', () => reject(new CliError(EXIT.INTERRUPTED, 'interrupted')));
    });
    while (lines.at(-1) === '') lines.pop();
    return lines.length > 1 ? `${lines.join('\n')}\n` : lines.join('');
  } finally {
    clearTimeout(pause);
    terminal.close();
    process.stderr.write('\n');
  }
}
