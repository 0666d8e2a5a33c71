/**
 * Allocates users to this node's runs. A per-run user is cleaned up before it is reused. A failed cleanup is retried
 * with backoff, and a health warning reports it in the meantime.
 */

import { setMaxListeners } from 'node:events';
import pMap from 'p-map';
import { backOff } from '../../base/lib/back-off.ts';
import { pause } from '../../base/lib/pause.ts';
import type { Cancel, Clock, Logger } from '../../base/lib/ports.ts';
import { FlockError } from '../../base/os/flock.ts';
import { UidPool, type UidRange } from '../../base/os/uid-range.ts';
import type { RunUser, UidLease } from './types.ts';
import { type Orphan, UidClaims } from './uid-claims.ts';
import { UidSharing } from './uid-sharing.ts';
import { type UserSweep, userSweep } from './user-sweep.ts';

export interface RunUsers {
  /** Allocates a user for the run in `directory`. Returns null if no user is free or clean. Throws on disk errors. */
  allocate(directory: string): Promise<UidLease | null>;
  /** How many users this node should release, because another node of the machine has too few. */
  countOwed(): number;
  /**
   * Cleans up after crashed daemons, including this node's previous process. Their users stay claimed meanwhile, so
   * runs need not wait for this. Never rejects.
   */
  recover(): Promise<void>;
  /** A health warning for the operator, or null. */
  readonly healthWarning: string | null;
  /** Stops all cleanups. The claims of their users remain, so the next daemon to start repeats them. */
  stop(): void;
}

/** Returns an allocator that gives every run the same user. */
export function oneUser(user: RunUser): RunUsers {
  const lease = { user, own: false, release: async () => undefined };
  return {
    allocate: async () => lease,
    countOwed: () => 0,
    recover: async () => undefined,
    healthWarning: null,
    stop: () => undefined,
  };
}

export interface PerRunUsersOptions {
  readonly range: UidRange;
  /** An existing directory that only root can access. */
  readonly claimsDirectory: string;
  readonly searchPath: string;
  /** Whether runs can write to the machine's world-writable directories. */
  readonly reachesShared: boolean;
  /** The position in the range of the first uid. Daemons that start apart rarely try each other's uids. @default 0 */
  readonly offset?: number;
}

export interface PerRunUsersDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  /** @default userSweep */
  readonly sweep?: UserSweep;
}

const RETRY = { firstMs: 10_000, longestMs: 3_600_000 };
const RETRIES_AT_A_TIME = 4;
/** How long a release waits for the search of the world-writable directories. A shutdown waits for releases. */
const SCAN_PATIENCE_MS = 2000;
/** How long an allocation waits for a cleanup if no user is free. */
const ALLOCATION_PATIENCE_MS = 15_000;

export class PerRunUsers implements RunUsers {
  readonly #options: PerRunUsersOptions;
  readonly #pool: UidPool;
  readonly #claims: UidClaims;
  readonly #sharing: UidSharing;
  /** The number of uids that this daemon has claimed. */
  #held = 0;
  readonly #deps: Required<PerRunUsersDependencies>;
  /** Releases in progress, by uid. A second concurrent sweep could kill the user's next run. */
  readonly #releases = new Map<number, Promise<void>>();
  /** This daemon's users that could not be cleaned up. */
  readonly #stuck = new Map<number, Orphan>();
  /** The users of crashed daemons that could not be cleaned up. */
  #orphans: readonly Orphan[] = [];
  /** Whether the last recovery could not take the lock, and so must be repeated. */
  #isRecoveryDue = false;
  #recovery: Promise<void> | null = null;
  /** Resolves when the next release ends, including one that has not started yet. */
  #nextRelease = Promise.withResolvers<void>();
  #retrying: Promise<void> | null = null;
  #failures = 0;
  #cancel: Cancel | null = null;
  readonly #stopped = new AbortController();

  constructor(options: PerRunUsersOptions, dependencies: PerRunUsersDependencies) {
    this.#options = options;
    this.#pool = new UidPool(options.range, options.offset);
    this.#sharing = new UidSharing({ ...options, directory: options.claimsDirectory }, dependencies.clock);
    this.#claims = new UidClaims({ ...options, directory: options.claimsDirectory });
    const { signal } = this.#stopped;
    setMaxListeners(0, signal);
    this.#deps = { sweep: userSweep({ ...dependencies, signal }), ...dependencies };
  }

  get healthWarning(): string | null {
    const [first] = [...this.#stuck.values(), ...this.#orphans];
    if (first === undefined) return null;
    const count = this.#stuck.size + this.#orphans.length;
    const what = count === 1 ? 'the user id of a finished run' : `${count} user ids of finished runs`;
    return `${what} can't be reused, such as ${first.uid}, because processes or files remain: the log says why, and the node retries`;
  }

  async allocate(directory: string): Promise<UidLease | null> {
    if (this.#held >= this.#sharing.allowance(this.#held)) return null;
    const found = await this.#allocate(directory);
    if (found !== null) return found;
    this.#sharing.request(this.#held);
    // Try to free some uids: another daemon may have crashed while holding many uids, and a cleanup that failed
    // earlier may succeed now.
    void this.recover();
    void this.#retryStuck();
    const late = Promise.withResolvers<'late'>();
    using timer = new DisposableStack();
    timer.defer(this.#deps.clock.after(ALLOCATION_PATIENCE_MS, () => late.resolve('late')));
    for (;;) {
      // List the cleanups first, because one may end during the search for a uid.
      const pending = [...this.#releases.values(), this.#retrying, this.#recovery].filter(
        (each) => each !== null,
      );
      const next = this.#nextRelease.promise;
      const freed = await this.#allocate(directory);
      if (freed !== null || pending.length === 0) return freed;
      // Wait only for the first cleanup, because one free uid is enough.
      if ((await Promise.race([late.promise, next, ...pending])) === 'late') return null;
    }
  }

  countOwed(): number {
    return Math.max(0, this.#held - this.#sharing.allowance(this.#held));
  }

  recover(): Promise<void> {
    this.#recovery ??= this.#recover().finally(() => {
      this.#recovery = null;
    });
    return this.#recovery;
  }

  stop(): void {
    this.#stopped.abort();
    this.#claims.close();
    this.#sharing.close();
    this.#cancel?.();
  }

  async #recover(): Promise<void> {
    const { sweep, logger } = this.#deps;
    try {
      this.#orphans = await this.#claims.recover((orphans) => {
        logger.info({ uids: orphans.length, event: 'user-cleanup' }, 'cleaning up user ids left by a crash');
        // Whether the runs of the crashed daemons had a sandbox is unknown, so also clean the shared directories.
        return sweep(orphans, true);
      });
      this.#isRecoveryDue = false;
    } catch (err) {
      this.#isRecoveryDue = true;
      // Another daemon holds the lock for as long as it cleans up.
      const isBusy = err instanceof FlockError && err.code === 'FLOCK_TIMEOUT';
      logger[isBusy ? 'debug' : 'warn']({ err }, 'user ids left by a crashed daemon could not be cleaned up');
    }
    this.#schedule();
  }

  async #allocate(directory: string): Promise<UidLease | null> {
    for (let left = this.#pool.size; left > 0; left--) {
      const uid = this.#pool.take();
      if (uid === null) break;
      let claimed = false;
      try {
        claimed = await this.#claims.claim({ uid, directory });
      } finally {
        if (!claimed) this.#pool.release(uid);
      }
      if (!claimed) continue;
      this.#held++;
      let released: Promise<void> | null = null;
      return {
        user: { name: String(uid), uid, gid: uid },
        own: true,
        release: (isGone = false) => {
          released ??= this.#releaseLease({ uid, directory, isGone });
          return released;
        },
      };
    }
    return null;
  }

  async #releaseLease(orphan: Orphan): Promise<void> {
    const scanning = Promise.withResolvers<void>();
    const ended = new AbortController();
    await Promise.race([
      this.#release(orphan, scanning.resolve),
      scanning.promise.then(() => pause(this.#deps.clock, SCAN_PATIENCE_MS, ended.signal)),
    ]);
    ended.abort(null);
  }

  #release(orphan: Orphan, onScan?: () => void): Promise<void> {
    const { uid } = orphan;
    const pending = this.#releases.get(uid);
    if (pending !== undefined) return pending;
    const release = this.#sweepAndFree(orphan, onScan).finally(() => {
      this.#releases.delete(uid);
      this.#nextRelease.resolve();
      this.#nextRelease = Promise.withResolvers();
    });
    this.#releases.set(uid, release);
    return release;
  }

  /** The uid returns to the pool only when all its processes and files are gone. */
  async #sweepAndFree(orphan: Orphan, onScan?: () => void): Promise<void> {
    const { uid } = orphan;
    try {
      if ((await this.#deps.sweep([orphan], this.#options.reachesShared, onScan)).length > 0) {
        await this.#claims.withdraw(uid);
        this.#held--;
        this.#stuck.delete(uid);
        this.#pool.release(uid);
        return;
      }
    } catch (err) {
      this.#deps.logger.warn({ err, ...orphan }, 'user id of a run could not be released');
    }
    if (!this.#stuck.has(uid)) {
      this.#failures = 0;
      this.#cancel?.();
      this.#cancel = null;
    }
    this.#stuck.set(uid, orphan);
    this.#schedule();
  }

  #retryStuck(): Promise<void> {
    const stuck = [...this.#stuck.values()];
    this.#retrying ??= pMap(stuck, (orphan) => this.#release(orphan), { concurrency: RETRIES_AT_A_TIME })
      .then(() => undefined)
      .finally(() => {
        this.#retrying = null;
      });
    return this.#retrying;
  }

  #schedule(): void {
    if (this.#stopped.signal.aborted || this.#cancel !== null) return;
    if (this.#stuck.size + this.#orphans.length === 0 && !this.#isRecoveryDue) return;
    this.#cancel = this.#deps.clock.after(backOff(RETRY, this.#failures++), () => {
      this.#cancel = null;
      void this.recover();
      void this.#retryStuck();
    });
  }
}
