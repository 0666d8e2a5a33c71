/** The errors of the on-disk log. Each message includes a remedy. */
import { MOVE_AWAY } from '../../../protocols/schema/volume-advice.ts';
import { isOutOfDescriptors } from '../../base/os/open-files.ts';
import { LogStoreError, type LogStoreErrorCode } from '../consensus/log-store.ts';

export const foreign = (directory: string, detail: string): LogStoreError =>
  new LogStoreError(
    'FOREIGN',
    `${directory} is not a log of this version of fsched: ${detail}; choose another data directory`,
  );

/**
 * The error for a damaged log. The node no longer knows what it acknowledged, so it must not vote or count towards a
 * quorum with the remaining log.
 */
export const damaged = (directory: string, detail: string, cause?: unknown): LogStoreError =>
  new LogStoreError(
    'DAMAGED',
    `the log in ${directory} is damaged (${detail}), and acknowledged entries may be missing; ` +
      'if other members are up, remove this node there ("fsched node list", "fsched node remove ID"), ' +
      `${MOVE_AWAY}, and join with a new token ("fsched token create --join"); ` +
      'if no others are left, salvage the log with: fsched recover',
    { cause },
  );

export const outOfDescriptors = (directory: string, cause?: unknown): LogStoreError =>
  new LogStoreError(
    'DESCRIPTORS',
    `the log in ${directory} has too few file descriptors: raise the node's limit on open files`,
    { cause },
  );

/** The error codes of `level` and of the system in the cause chain, innermost first. */
function codesOf(error: unknown): string[] {
  const codes: string[] = [];
  for (let at: unknown = error; at instanceof Error; at = at.cause) {
    if ('code' in at && typeof at.code === 'string') codes.unshift(at.code);
  }
  return codes;
}

export function openFailure(directory: string, error: unknown): LogStoreError {
  if (codesOf(error).includes('LEVEL_LOCKED') && !isOutOfDescriptors(innermostMessage(error))) {
    return new LogStoreError(
      'LOCKED',
      `${directory} is in use by another process; stop the other daemon or give this one a data directory of its own`,
      { cause: error },
    );
  }
  return storeFailure(directory, error);
}

export function storeFailure(directory: string, error: unknown): LogStoreError {
  if (error instanceof LogStoreError) return error;
  const codes = codesOf(error);
  const detail = innermostMessage(error);
  // Check these first, because the name of the file that could not be written may match the corruption pattern.
  if (isOutOfDescriptors(detail)) return outOfDescriptors(directory, error);
  if (/no space left|quota exceeded/i.test(detail)) {
    return new LogStoreError(
      'FULL',
      `the log in ${directory} can't be written (${detail}): free some space on its disk`,
      { cause: error },
    );
  }
  const isDamage = codes.includes('LEVEL_CORRUPTION') || /corrupt|manifest|CURRENT|checksum/i.test(detail);
  if (isDamage) return damaged(directory, detail, error);
  const code: LogStoreErrorCode = codes.includes('LEVEL_DATABASE_NOT_OPEN') ? 'CLOSED' : 'DISK';
  return new LogStoreError(
    code,
    `the log in ${directory} can't be read or written (${detail}); check that its disk works and that this user may write there`,
    { cause: error },
  );
}

function innermostMessage(error: unknown): string {
  let at: unknown = error;
  while (at instanceof Error && at.cause instanceof Error) at = at.cause;
  return at instanceof Error ? at.message : String(at);
}
