/** Repairs a log on a copy, which replaces the original only after the repair has finished. */
import { cp, rename, rm } from 'node:fs/promises';

interface Repaired<T> {
  readonly value: T;
  /** The original is retained as `log.before-` plus this suffix. Null discards the copy and changes nothing. */
  readonly backupSuffix: string | null;
}

/**
 * Runs a repair on a copy of the log.
 * @param log the log directory; the log's mark file is in the same parent directory
 */
export async function repairOnCopy<T>(
  log: string,
  repair: (copy: string) => Promise<Repaired<T>>,
): Promise<T> {
  const copy = `${log}.recovered`;
  try {
    for (const end of ['', '.mark']) {
      await rm(copy + end, { recursive: true, force: true });
      await cp(log + end, copy + end, { recursive: true, force: true }).catch(unlessMissing);
    }
    const { value, backupSuffix } = await repair(copy);
    if (backupSuffix === null) return value;
    const backupPath = `${log}.before-${backupSuffix}`;
    await rm(backupPath, { recursive: true, force: true });
    await rename(log, backupPath);
    await rename(copy, log);
    // Rename the mark file, which records how far the log was written, last. The old mark file stays valid until then,
    // because the new log's sequence number is higher than the one in the old mark file.
    await rename(`${copy}.mark`, `${log}.mark`);
    return value;
  } finally {
    for (const end of ['', '.mark']) await rm(copy + end, { recursive: true, force: true });
  }
}

function unlessMissing(error: NodeJS.ErrnoException): void {
  if (error.code !== 'ENOENT') throw error;
}
