/** Finds the API token to send to a node. */

import { statSync } from 'node:fs';
import { join } from 'node:path';
import { orNull } from '../node/base/lib/or-null.ts';
import { isLoopback, unbracket } from '../node/base/net/addresses.ts';
import { listAddresses } from '../node/base/os/interfaces.ts';
import { readSmallFileSync } from '../node/base/os/small-file.ts';
import { SocketOwners } from '../node/base/os/socket-owners.ts';
import { defaultDataDir, type Environment, readHost } from '../node/daemon/config/config.ts';
import { parseSwitch } from '../node/daemon/config/values.ts';
import { listenersOf, nodeIn } from '../node/daemon/doctor/listeners.ts';
import { CliError, EXIT } from './exit-codes.ts';
import { note } from './output.ts';

/**
 * The sources of a token, in order of precedence. No flag takes the token itself, because all local users can see
 * command lines.
 */
export interface TokenSources {
  /** `--api-token-file`. */
  readonly file: string | null;
  readonly environment: Environment;
  /** The token of the stored login, if the request goes to that login's address. */
  readonly stored?: string | undefined;
}

/** @throws CliError if an explicitly configured token cannot be read, or would cross the network unencrypted */
export async function findToken(api: URL, sources: TokenSources): Promise<string | null> {
  const token = givenToken(sources);
  if (token === null) return isLoopback(api.hostname) ? localNodeToken(api, sources.environment) : null;
  requireSafeLink(api, sources.environment);
  return token;
}

function givenToken({ file, environment, stored }: TokenSources): string | null {
  if (file !== null) return readToken('--api-token-file', file);
  const { FSCHED_API_TOKEN: given, FSCHED_API_TOKEN_FILE: named } = environment;
  if (given) return checkToken('FSCHED_API_TOKEN', given.trim());
  return named ? readToken('FSCHED_API_TOKEN_FILE', named) : (stored ?? null);
}

/** @throws CliError if a token for this address would leave the machine unencrypted, without the user's consent */
export function requireSafeLink(api: URL, environment: Environment): void {
  if (api.protocol === 'https:' || isLoopback(api.hostname)) return;
  // A node that listens on all addresses prints the unspecified one, which leads to this machine.
  if (['0.0.0.0', '::', ...listAddresses()].includes(unbracket(api.hostname))) return;
  const consent = parseSwitch(environment.FSCHED_ALLOW_PLAIN_HTTP || 'off');
  if (consent.ok && consent.value) return;
  throw new CliError(
    EXIT.USAGE,
    `the token would reach ${api.origin} unencrypted: use https://, or set FSCHED_ALLOW_PLAIN_HTTP=on if a VPN or a private network protects the connection`,
  );
}

export function readToken(what: string, path: string): string {
  let token: string;
  try {
    token = readSmallFileSync(path).trim();
  } catch (cause) {
    throw CliError.because(EXIT.USAGE, `${what}: cannot read the token`, cause);
  }
  return checkToken(`${what}: ${path}`, token);
}

export const isToken = (text: string): boolean => /^[\x21-\x7e]+$/.test(text);

export function checkToken(what: string, token: string): string {
  if (isToken(token)) return token;
  throw new CliError(EXIT.USAGE, `${what} must contain one token of printable ASCII characters`);
}

/**
 * Returns the local node's token, if it is readable. While that node is down, any user can listen on its port, so the
 * token is sent only to a listener that runs as the token's owner or as root.
 */
async function localNodeToken(api: URL, environment: Environment): Promise<string | null> {
  const dataDir = environment.FSCHED_DATA_DIR || defaultDataDir(environment, readHost());
  const file = join(dataDir, 'api-token');
  const found = orNull(() => statSync(file));
  const token = found?.isFile() ? orNull(() => readToken('', file)) : null;
  if (!found || token === null) return null;
  const port = Number(api.port) || (api.protocol === 'https:' ? 443 : 80);
  // The user did not choose the default data directory, so use that directory's token only if the directory's node
  // listens on this port. Another local port may belong to a different cluster.
  if (!environment.FSCHED_DATA_DIR && !(await nodeListensOn(dataDir, port))) return null;
  const listeners = await new SocketOwners().listenersOn(port).catch(() => null);
  const otherUser = listeners?.find((user) => user !== 0 && user !== found.uid);
  // Send nothing if there is no listener, since any user could bind the port next. A retry checks again.
  if (listeners?.length === 0) return null;
  if (listeners === null || otherUser !== undefined) {
    note(
      `not sending the token in ${file} to ${api.host}: the server there runs as user ${otherUser ?? 'unknown'}`,
    );
    return null;
  }
  return token;
}

async function nodeListensOn(dataDir: string, port: number): Promise<boolean> {
  const pid = await nodeIn(dataDir);
  return pid !== null && (await listenersOf(pid)).some((listener) => listener.port === port);
}
