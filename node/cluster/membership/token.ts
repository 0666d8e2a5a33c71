/** Join token files. Any node that has a token can become a member. The founding node generates the first token. */
import { randomBytes } from 'node:crypto';
import { fail, messageOf, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { tokenProblem } from '../../../protocols/schema/token.ts';
import { writeDurably } from '../../base/os/durable-file.ts';
import { readSmallFile } from '../../base/os/small-file.ts';

const TOKEN_BYTES = 32;

export interface TokenFailure {
  readonly code: 'MISSING' | 'TOO_SHORT' | 'UNREADABLE';
  readonly message: string;
}

/** Reads the token, ignoring surrounding whitespace. With `create`, a missing file is generated with mode 0600. */
export async function loadToken(file: string, create: boolean): Promise<Outcome<string, TokenFailure>> {
  let text: string;
  try {
    text = (await readSmallFile(file)).trim();
  } catch (cause) {
    const missing = cause instanceof Error && 'code' in cause && cause.code === 'ENOENT';
    if (missing && create) return succeed(await createToken(file));
    return fail(
      missing
        ? {
            code: 'MISSING',
            message: `there is no join token at ${file}; create one on a member with: fsched token create --join, and pass its file with --token-file`,
          }
        : {
            code: 'UNREADABLE',
            message: `the join token ${file} can't be read: ${messageOf(cause)}`,
          },
    );
  }
  const fault = tokenProblem('join', text);
  if (fault !== null)
    return fail({ code: 'TOO_SHORT', message: `the join token file ${file} holds ${fault}` });
  return succeed(text);
}

async function createToken(file: string): Promise<string> {
  const token = randomBytes(TOKEN_BYTES).toString('hex');
  await writeDurably(file, `${token}\n`);
  return token;
}
