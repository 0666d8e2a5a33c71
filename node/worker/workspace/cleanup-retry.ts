/**
 * Removes the directories of finished runs. A directory that cannot be removed at once is moved aside and retried with
 * backoff, and again when the node restarts. A health warning reports it in the meantime.
 */
import { setMaxListeners } from 'node:events';
import { lstat, rm } from 'node:fs/promises';
import { backOff } from '../../base/lib/back-off.ts';
import type { Cancel, Clock, Logger } from '../../base/lib/ports.ts';
import { removeTree } from '../../base/os/remove-tree.ts';
import { liesAside, moveAside, removeAside } from '../isolation/aside.ts';
import { countsFileOf, dialerPathOf } from '../isolation/work-directory.ts';

export interface CleanupRetryDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  /** @default removeTree */
  readonly remove?: (path: string, signal: AbortSignal) => Promise<void>;
}

const RETRY = { firstMs: 10_000, longestMs: 3_600_000 };

export class CleanupRetry {
  readonly #deps: Required<CleanupRetryDependencies>;
  /** Maps each leftover path to the timer of its next retry. */
  readonly #pending = new Map<string, Cancel>();
  readonly #stopped = new AbortController();

  constructor(dependencies: CleanupRetryDependencies) {
    this.#deps = { remove: removeTree, ...dependencies };
    setMaxListeners(0, this.#stopped.signal);
  }

  /** A health warning for the operator, or null if nothing is left over. */
  get healthWarning(): string | null {
    const [first] = this.#pending.keys();
    if (first === undefined) return null;
    const count = this.#pending.size;
    const what = count === 1 ? 'a directory of a finished run' : `${count} directories of finished runs`;
    return `${what} can't be removed, such as ${first}: its log says why, and the node tries again`;
  }

  /**
   * Removes a run directory, or one that was moved aside, and the files beside it. Never rejects. Returns
   * whether the directory is now gone or out of reach of programs.
   */
  async remove(directory: string): Promise<boolean> {
    const { signal } = this.#stopped;
    const isAside = liesAside(directory);
    const [tree] = await Promise.allSettled([
      isAside ? this.#removeAside(directory) : this.#deps.remove(directory, signal),
      rm(countsFileOf(directory), { force: true }),
      rm(dialerPathOf(directory), { force: true }),
    ]);
    if (tree.status === 'fulfilled') return true;
    if (signal.aborted) return isAside;
    const path = isAside ? directory : await moveAside(directory);
    this.#deps.logger.warn(
      { err: tree.reason, directory: path ?? directory },
      'working directory could not be removed',
    );
    if (path === null) this.#retryMove(directory, await identify(directory), 0);
    else this.#retryRemove(path, 0);
    return path !== null;
  }

  /** Stops all removals. The node's next start repeats them. */
  stop(): void {
    this.#stopped.abort();
    for (const cancel of this.#pending.values()) cancel();
  }

  async #removeAside(path: string): Promise<void> {
    await removeAside(path, (tree) => this.#deps.remove(tree, this.#stopped.signal));
  }

  /**
   * Retries moving a directory aside, which can fail on a full disk. By then another attempt may be using its name.
   */
  #retryMove(directory: string, identity: string | null, failures: number): void {
    if (this.#stopped.signal.aborted) return;
    const retry = async (): Promise<void> => {
      if (identity !== null && (await identify(directory)) === identity) {
        const path = await moveAside(directory);
        if (path === null) return this.#retryMove(directory, identity, failures + 1);
        this.#retryRemove(path, 0);
      }
      this.#pending.delete(directory);
    };
    this.#pending.set(
      directory,
      this.#deps.clock.after(backOff(RETRY, failures), () => void retry()),
    );
  }

  #retryRemove(path: string, failures: number): void {
    const { clock, logger } = this.#deps;
    if (this.#stopped.signal.aborted) return;
    const cancel = clock.after(backOff(RETRY, failures), () => {
      void this.#removeAside(path).then(
        () => {
          this.#pending.delete(path);
          logger.info({ directory: path }, 'working directory removed on retry');
        },
        () => this.#retryRemove(path, failures + 1),
      );
    });
    this.#pending.set(path, cancel);
  }
}

/**
 * Returns a value that distinguishes a directory from a later one with the same name, or null if it does not exist.
 */
async function identify(path: string): Promise<string | null> {
  const found = await lstat(path, { bigint: true }).catch(() => null);
  return found && `${found.dev} ${found.ino} ${found.birthtimeNs}`;
}
