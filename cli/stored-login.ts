/**
 * The cluster and token that `fsched login` stores. A command uses them only if no other address is given, so the
 * token cannot reach another server.
 */
import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { orNull } from '../node/base/lib/or-null.ts';
import { writeDurably } from '../node/base/os/durable-file.ts';
import { readSmallFileSync } from '../node/base/os/small-file.ts';
import type { Environment } from '../node/daemon/config/config.ts';
import { isToken } from './api-token.ts';
import { configFile } from './clusters.ts';
import { CliError, EXIT } from './exit-codes.ts';

export interface Login {
  readonly api: string;
  readonly token: string;
  /** An absolute path. */
  readonly caFile?: string;
}

export const loginFile = (environment: Environment): string => configFile('login.json', environment);

/** False also if the directory is inaccessible, as another user's home directory is after `sudo -u`. */
export const hasLogin = (environment: Environment): boolean => existsSync(loginFile(environment));

/** Returns null if no login is stored. @throws CliError if the file is unreadable or invalid */
export function readLogin(environment: Environment): Login | null {
  if (!hasLogin(environment)) return null;
  const path = loginFile(environment);
  // A parser's error could quote the token.
  const stored: unknown = orNull(() => JSON.parse(readSmallFileSync(path)));
  if (isLogin(stored)) return stored;
  throw new CliError(
    EXIT.USAGE,
    `${path} is unreadable or invalid; run "fsched login URL" or "fsched logout"`,
  );
}

function isLogin(value: unknown): value is Login {
  const { api, token, caFile = '' } = (value ?? {}) as Record<string, unknown>;
  return typeof api === 'string' && typeof token === 'string' && isToken(token) && typeof caFile === 'string';
}

/** Replaces the stored login. Only the user can read the file. */
export async function storeLogin(login: Login, environment: Environment): Promise<void> {
  await writeDurably(loginFile(environment), `${JSON.stringify(login)}\n`).catch((cause: unknown) => {
    throw CliError.because(EXIT.FAILED, 'cannot store the login', cause);
  });
}

/** Returns whether a login was stored. */
export async function deleteLogin(environment: Environment): Promise<boolean> {
  if (!hasLogin(environment)) return false;
  await rm(loginFile(environment)).catch((cause: unknown) => {
    throw CliError.because(EXIT.FAILED, 'cannot delete the login', cause);
  });
  return true;
}
