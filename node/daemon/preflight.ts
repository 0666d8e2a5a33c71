/** Startup checks. Each error tells the operator what to do. */

import { chmod, stat } from 'node:fs/promises';
import { tokenProblem } from '../../protocols/schema/token.ts';
import { MOVE_AWAY } from '../../protocols/schema/volume-advice.ts';
import { succeeds } from '../base/lib/or-null.ts';
import type { Logger, Random } from '../base/lib/ports.ts';
import { StartError } from '../base/lib/start-error.ts';
import { writeDurably } from '../base/os/durable-file.ts';
import { newToken } from '../base/os/new-token.ts';
import { readSmallFile } from '../base/os/small-file.ts';

/** The error for a duplicate identity. `address` is the address of the other process that uses this node's key. */
export const duplicateIdentityError = (address: string): StartError =>
  new StartError(
    'TWIN',
    `another process with the identity of this node runs at ${address}, so one of the two data directories is a copy: stop the node that has the older data, ${MOVE_AWAY}, and let it join as a new node`,
  );

/**
 * Loads the node's own API token, which grants the same permissions as the node has.
 * @param isOwn whether this is the default file, which is created if it is missing
 */
export async function loadApiToken(file: string, isOwn: boolean, random: Random): Promise<string> {
  let token: string;
  try {
    token = (await readSmallFile(file)).trim();
  } catch (cause) {
    if (isOwn && (cause as NodeJS.ErrnoException).code === 'ENOENT') {
      const made = newToken('api', random);
      await writeDurably(file, `${made}\n`);
      return made;
    }
    throw new StartError(
      'API_TOKEN',
      `the API token file ${file} can't be read (${cause instanceof Error ? cause.message : String(cause)}); create it, or choose another file with --api-token-file`,
      cause,
    );
  }
  const fault = tokenProblem('api', token);
  if (fault === null) return token;
  throw new StartError(
    'API_TOKEN',
    `the API token file ${file} holds ${fault}; create a token, for example with: openssl rand -hex 32`,
  );
}

/**
 * Makes a token file private if every user can access it, as a shell's `>` leaves it. Warns if its group has been given
 * access, or if the mode cannot be changed. A missing file is ignored.
 */
export async function protectToken(file: string, what: string, logger: Logger): Promise<void> {
  const found = await stat(file).catch(() => null);
  if (!found?.isFile() || (found.mode & 0o077) === 0) return;
  if ((found.mode & 0o007) !== 0 && (await succeeds(chmod(file, found.mode & 0o700)))) return;
  const mode = (found.mode & 0o777).toString(8);
  logger.warn({ file, mode }, `other users can access the ${what}: chmod 600 ${file}`);
}

/**
 * Makes a data directory private if every user can list it, as `mkdir` leaves it. They could otherwise read the code in
 * the bundle cache. A sticky directory such as /tmp is shared on purpose, and stays as it is.
 */
export async function protectDirectory(directory: string): Promise<void> {
  const { mode } = await stat(directory);
  if ((mode & 0o1004) === 0o004) await succeeds(chmod(directory, 0o700));
}
