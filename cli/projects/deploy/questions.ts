/** Obtains the values that a project file cannot resolve, from flags or by prompting at the terminal. */
import { createInterface } from 'node:readline/promises';
import { Writable } from 'node:stream';
import { singleQuoted } from '../../../node/base/lib/shell-quote.ts';
import { printable } from '../../../protocols/schema/text.ts';
import { CliError, EXIT } from '../../exit-codes.ts';
import { readSecretText } from '../../secrets.ts';
import type { Answer, Question } from '../reading/reading.ts';

export interface AnswerFlags {
  readonly param?: readonly string[];
  readonly secretParam?: readonly string[];
}

export async function answersOf({ param = [], secretParam = [] }: AnswerFlags): Promise<Map<string, Answer>> {
  const answers = new Map<string, Answer>();
  for (const [key, value] of param.map((each) => split(each, '--param: expected KEY=VALUE')))
    answers.set(key, { value, secret: false });
  for (const [key, file] of secretParam.map((each) => split(each, '--secret-param: expected KEY=FILE'))) {
    const text = await readSecretText(`--secret-param ${key}`, file);
    const value = text.replace(/\r?\n$/, '');
    if (value === '') throw new CliError(EXIT.USAGE, `--secret-param ${key}: the file is empty`);
    answers.set(key, { value, secret: true });
  }
  return answers;
}

function split(written: string, usage: string): readonly [string, string] {
  const at = written.indexOf('=');
  if (at < 1) throw new CliError(EXIT.USAGE, usage);
  return [written.slice(0, at), written.slice(at + 1)];
}

/** Asks until the answer is not empty. A secret is not shown while it is typed. */
export async function prompt({ key, about, secret }: Question): Promise<Answer> {
  const output = secret ? new Writable({ write: (_chunk, _encoding, done) => done() }) : process.stderr;
  const lines = createInterface({ input: process.stdin, output, terminal: true, historySize: 0 });
  const text = printable(`${key} (${about}): `);
  try {
    for (;;) {
      if (secret) process.stderr.write(text);
      const value = await lines.question(text);
      if (secret) process.stderr.write('\n');
      if (value.trim() !== '') return { value: secret ? value : value.trim(), secret };
    }
  } catch (cause) {
    // Ctrl-C and Ctrl-D both reject the question.
    throw new CliError(EXIT.INTERRUPTED, 'interrupted; nothing was deployed', { cause });
  } finally {
    lines.close();
  }
}

export function flagFor({ key, about, secret }: Question): string {
  const pair = `${key}=${secret ? 'FILE' : 'VALUE'}`;
  const quoted = /^[\w.:/=-]+$/.test(pair) ? pair : singleQuoted(pair);
  return `${secret ? '--secret-param' : '--param'} ${quoted}  (${about})`;
}
