/**
 * `--secret` and `--secret-env`. Values come from files and never from the command line, where others could see them.
 */
import { isUtf8 } from 'node:buffer';
import { Option } from 'commander';
import { readSmallBytes, readSmallFile } from '../node/base/os/small-file.ts';
import { isValid } from '../protocols/schema/check.ts';
import { MAX_SECRET_BYTES, SECRET_NAME_RULE, SecretName, VARIABLE_RULE } from '../protocols/schema/secret.ts';
import { Variable } from '../protocols/schema/task.ts';
import { askHidden } from './confirm.ts';
import { CliError, EXIT } from './exit-codes.ts';

export interface SecretFlags {
  readonly secret?: readonly string[];
  readonly secretEnv?: readonly string[];
}

export const secretOption = (): Option =>
  new Option(
    '--secret <name=file>',
    'pass a secret as the file $FSCHED_SECRETS_DIR/NAME; FILE - reads standard input; repeatable',
  ).argParser((value: string, before: readonly string[] = []) => [...before, value]);

export const secretEnvOption = (): Option =>
  new Option(
    '--secret-env <name=file>',
    'pass the text of FILE as a variable that is stored encrypted and never shown; repeatable',
  ).argParser((value: string, before: readonly string[] = []) => [...before, value]);

interface SecretKind {
  readonly flag: string;
  readonly nameRule: string;
  readonly isName: (name: string) => boolean;
  readonly encode: (content: Buffer) => string;
}

const FILE: SecretKind = {
  flag: '--secret',
  nameRule: `is ${SECRET_NAME_RULE}`,
  isName: (name) => isValid(SecretName, name),
  encode: (content) => content.toString('base64'),
};

const VARIABLE: SecretKind = {
  flag: '--secret-env',
  nameRule: `has ${VARIABLE_RULE}`,
  isName: (name) => isValid(Variable, { name, value: '' }),
  encode(content) {
    if (!isUtf8(content) || content.includes(0))
      throw new Error('a variable must be UTF-8 text; save the file as that, or use --secret');
    // Strip the byte order mark and the final line break. Editors and `echo` add them, but they are not part of a
    // password.
    return content
      .toString()
      .replace(/^\ufeff/, '')
      .replace(/\r?\n$/, '');
  },
};

type Secrets = Record<string, string> | undefined;

/** Returns the secrets in their REST form, or undefined if there are none. */
export const readSecrets = ({ secret }: SecretFlags): Promise<Secrets> => readAll(FILE, secret);

export async function readFunctionSecrets({
  secret,
  secretEnv,
}: SecretFlags): Promise<{ secrets: Secrets; secret_environment: Secrets }> {
  requireOneInput(VARIABLE, [...(secret ?? []), ...(secretEnv ?? [])]);
  return { secrets: await readAll(FILE, secret), secret_environment: await readAll(VARIABLE, secretEnv) };
}

/** Reads the arguments of `secret set`. */
export async function readStoredSecrets(given: readonly string[]): Promise<Record<string, string>> {
  const files = given.map((each) => (each.includes('=') ? each : `${each}=-`));
  return withValues((await readAll({ ...VARIABLE, flag: 'secret set' }, files)) ?? {});
}

/** A failed command in a pipe gives an empty value, and so does a template of a `.env` file. */
function withValues(secrets: Record<string, string>): Record<string, string> {
  const empty = Object.keys(secrets).find((name) => secrets[name] === '');
  if (empty !== undefined)
    throw new CliError(EXIT.USAGE, `the value of ${empty} is empty; nothing was stored`);
  return secrets;
}

/** Reads a `.env` file. Errors name a line, but never quote it. */
export async function readSecretsFile(file: string): Promise<Record<string, string>> {
  const { parseEnvFile } = await import('./env-file.ts');
  const parsed = parseEnvFile(await readSecretText('secret import', file));
  if (!parsed.ok) throw new CliError(EXIT.USAGE, `${file}: ${parsed.error}; nothing was stored`);
  return withValues(parsed.value);
}

/**
 * The text of a file, or of standard input for "-", without its final line break.
 * @param isNew whether a person must type it twice, because nothing else would reveal a slip
 */
export async function readPassword(file: string, isNew = false): Promise<string> {
  try {
    const password = await readSecretFile(file, 'Password');
    if (isNew && isTerminal(file) && !password.equals(await readSecretFile(file, 'Password again')))
      throw new CliError(EXIT.USAGE, 'the two passwords differ; nothing was changed');
    return VARIABLE.encode(password);
  } catch (cause) {
    if (cause instanceof CliError) throw cause;
    // Do not echo the name of a missing file, because the user may have typed the password itself.
    if ((cause as NodeJS.ErrnoException).code === 'ENOENT')
      throw new CliError(
        EXIT.USAGE,
        '--password-file: there is no such file; give a file and not the password',
      );
    throw CliError.because(EXIT.USAGE, '--password-file: cannot read the file', cause);
  }
}

/** The text of the file that a flag names, or of standard input for "-". */
export async function readSecretText(flag: string, file: string): Promise<string> {
  try {
    return file === '-' || isTerminal(file)
      ? String(await readSecretFile(file, flag))
      : await readSmallFile(file);
  } catch (cause) {
    throw cause instanceof CliError
      ? cause
      : CliError.because(EXIT.USAGE, `${flag}: cannot read the file`, cause);
  }
}

const isTerminal = (file: string): boolean =>
  ['-', '/dev/stdin', '/dev/fd/0', '/dev/tty'].includes(file) && process.stdin.isTTY === true;

/** @param label what to ask for at a terminal */
async function readSecretFile(file: string, label: string): Promise<Buffer> {
  if (!isTerminal(file))
    return file === '-' ? readStandardInput() : readSmallBytes(file, { maxBytes: MAX_SECRET_BYTES });
  const typed = await askHidden(`${label} (hidden): `);
  if (typed === '') throw new CliError(EXIT.USAGE, `${label}: nothing was entered`);
  return Buffer.from(typed);
}

function requireOneInput({ flag }: SecretKind, given: readonly string[]): void {
  if (given.filter((written) => /^[^=]*=-$/.test(written)).length > 1)
    throw new CliError(
      EXIT.USAGE,
      `${flag}: only one secret can come from standard input: use files for the others`,
    );
}

async function readAll(kind: SecretKind, given: readonly string[] | undefined): Promise<Secrets> {
  if (given === undefined) return undefined;
  const { flag } = kind;
  const files = new Map<string, string>();
  for (const written of given) {
    const [, name, file] = /^([^=]*)=(.+)$/s.exec(written) ?? [];
    // Do not echo the argument, because the user may have written the secret itself.
    if (name === undefined || file === undefined)
      throw new CliError(EXIT.USAGE, `${flag}: expected NAME=FILE, where FILE contains the secret`);
    if (!kind.isName(name))
      throw new CliError(EXIT.USAGE, `${flag}: a name ${kind.nameRule}; write NAME=FILE`);
    if (files.has(name)) throw new CliError(EXIT.USAGE, `${flag}: ${name} is given more than once`);
    files.set(name, file);
  }
  requireOneInput(kind, given);
  const secrets: [string, string][] = [];
  for (const [name, file] of files) secrets.push([name, await readSecret(kind, name, file)]);
  return Object.fromEntries(secrets);
}

async function readSecret({ flag, encode }: SecretKind, name: string, file: string): Promise<string> {
  try {
    return encode(await readSecretFile(file, `${flag} ${name}`));
  } catch (cause) {
    if (cause instanceof CliError) throw cause;
    // Do not echo the name of a missing file, because the user may have typed the secret itself.
    if (encode === VARIABLE.encode && (cause as NodeJS.ErrnoException).code === 'ENOENT')
      throw new CliError(
        EXIT.USAGE,
        `${flag} ${name}: there is no such file; give NAME=FILE and not the value`,
      );
    throw CliError.because(EXIT.USAGE, `${flag} ${name}: cannot read the file`, cause);
  }
}

/** There is no timeout, because the writer may be asking the user for a passphrase. */
export async function readStandardInput(): Promise<Buffer> {
  const pieces: Buffer[] = [];
  let size = 0;
  for await (const piece of process.stdin) {
    size += piece.length;
    if (size > MAX_SECRET_BYTES) throw new Error(`it exceeds ${MAX_SECRET_BYTES} bytes`);
    pieces.push(piece);
  }
  return Buffer.concat(pieces);
}
