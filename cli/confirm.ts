/** Asks a person at a terminal before a change that cannot be undone. */
import { createInterface } from 'node:readline/promises';
import { printable } from '../protocols/schema/text.ts';
import { CliError, EXIT } from './exit-codes.ts';
import { note } from './output.ts';

export const canAsk = (): boolean => process.stdin.isTTY === true && process.stderr.isTTY === true;

/** Throws an error with the message `refusal` unless the answer is yes. Without a terminal, it asks nothing. */
export async function confirm(question: string, refusal: string): Promise<void> {
  if (!canAsk()) return;
  const terminal = createInterface({ input: process.stdin, output: process.stderr, terminal: false });
  const closed = new Promise<string>((resolve) => terminal.once('close', () => resolve('')));
  note('--yes skips this question');
  const answer = await Promise.race([terminal.question(`${printable(question)} [y/N] `), closed]);
  terminal.close();
  if (!/^y(es)?$/i.test(answer.trim())) throw new CliError(EXIT.FAILED, refusal);
}
