/** Reads the arguments that name a repository of backups, and a time in it. */
import { resolve } from 'node:path';
import type { Environment } from '../node/daemon/config/config.ts';
import {
  isInBucket,
  RepositoryAddress,
  type RepositoryCredentials,
} from '../protocols/schema/backup-plan.ts';
import { isValid } from '../protocols/schema/check.ts';
import { ageMs } from './api-command.ts';
import { CliError, EXIT } from './exit-codes.ts';
import { readPassword } from './secrets.ts';

const ADDRESSES =
  'a directory, or s3:https://HOST/BUCKET/PREFIX, as in s3:https://s3.amazonaws.com/backups/fsched';

export const AT_OPTION = [
  '--at <time>',
  'use the newest backup that was finished by this time (2025-01-31T12:00:00Z) or age (2d)',
] as const;

export function timeOf(text: string): number {
  if (!/^\d{4}-/.test(text)) return Date.now() - ageMs('--at', text);
  // Without a zone, the user and the node may mean different times.
  const [, day] = /^(\d{4}-\d\d-\d\d)[T ]\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d:\d\d)$/.exec(text) ?? [];
  const atMs = Date.parse(text);
  if (day === undefined || Number.isNaN(atMs) || !new Date(day).toISOString().startsWith(day))
    throw new CliError(
      EXIT.USAGE,
      '--at: give a time with its zone, such as 2025-01-31T12:00:00Z, or an age such as 2d',
    );
  return atMs;
}

export const hasScheme = (text: string): boolean => /^[a-z][a-z\d]+:/i.test(text);

export async function readRepository(
  given: string,
  passwordFile: string,
  environment: Environment,
  { mayBeNew = false } = {},
): Promise<{ readonly address: string; readonly credentials: RepositoryCredentials }> {
  const address = hasScheme(given) || given === '' ? given : resolve(given);
  if (!isValid(RepositoryAddress, address)) throw new CliError(EXIT.USAGE, `a repository is ${ADDRESSES}`);
  // restic reads a password file in the same way, so the same file opens the repository without fsched.
  const password = (await readPassword(passwordFile, mayBeNew)).trim();
  if (password === '') throw new CliError(EXIT.USAGE, '--password-file: the file is empty');
  if (!isInBucket(address)) return { address, credentials: { password } };
  const { AWS_ACCESS_KEY_ID: id, AWS_SECRET_ACCESS_KEY: key, AWS_SESSION_TOKEN: token } = environment;
  if (!id || !key)
    throw new CliError(EXIT.USAGE, 'set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY for the bucket');
  if (token)
    throw new CliError(
      EXIT.USAGE,
      'AWS_SESSION_TOKEN is set, but the master keeps the credentials: use a key that does not expire',
    );
  const region = environment.AWS_REGION || environment.AWS_DEFAULT_REGION;
  return {
    address,
    credentials: { password, access_key_id: id, secret_access_key: key, ...(region && { region }) },
  };
}
