/** Runs the helpers that page programs out and prefetch them. `../../launcher/paging.c` says how they work. */
import { type ChildProcessByStdio, spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Writable } from 'node:stream';
import { buffer, text } from 'node:stream/consumers';
import type { Logger } from '../../../base/lib/ports.ts';
import { NO_TENANT, TenantMutex } from '../../../base/lib/tenant-shares.ts';
import { startProcess } from '../../../base/os/start-process.ts';

/** A helper that has not ended by then would hold up all others. */
const TIMEOUT_MS = 120_000;
/** If the prefetcher has this much unread, it hangs, and a further list would come too late. */
const MAX_UNREAD_BYTES = 8 * 1024 ** 2;

export class PageTools {
  readonly #launcherPath: string;
  readonly #logger: Logger;
  readonly #pagingOut = new TenantMutex();
  #prefetcher: ChildProcessByStdio<Writable, null, null> | null = null;

  constructor(launcherPath: string, logger: Logger) {
    this.#launcherPath = launcherPath;
    this.#logger = logger;
  }

  /**
   * Reclaims the memory of a frozen cgroup. They take turns, so that the disk stays usable for wakes and for the log.
   * @param lists whether to return the pages that were in memory
   * @returns null if it failed or was cancelled
   */
  pageOut(cgroup: string, lists: boolean, cancel: AbortSignal, tenant: string): Promise<Buffer | null> {
    return this.#pagingOut.take(tenant, async () => {
      if (cancel.aborted) return null;
      if (lists) await this.#startPrefetcher();
      const words = ['--page-out', cgroup, ...(lists ? ['--list'] : [])];
      const started = await startProcess(() =>
        spawn(this.#launcherPath, words, {
          env: {},
          stdio: ['ignore', 'pipe', 'pipe'],
          timeout: TIMEOUT_MS,
          killSignal: 'SIGKILL',
        }),
      );
      if (!started.ok) return this.#warn(started.error.message);
      const helper = started.value;
      const kill = (): void => void helper.kill('SIGKILL');
      if (cancel.aborted) kill();
      cancel.addEventListener('abort', kill, { once: true });
      const [list, complaint, [status]] = await Promise.all([
        buffer(helper.stdout),
        text(helper.stderr),
        once(helper, 'exit'),
      ]);
      if (cancel.aborted) return null;
      return status === 0 ? list : this.#warn(complaint.trim() || 'its helper was killed');
    });
  }

  /** Begins to read the pages of a list. */
  prefetch(list: Buffer): void {
    const input = this.#prefetcher?.stdin;
    if (input === undefined) void this.#startPrefetcher();
    else if (input.writableLength < MAX_UNREAD_BYTES) input.write(list);
  }

  /** Call this once all processes have ended, which cancels the page-outs that wait. */
  async stop(): Promise<void> {
    await this.#pagingOut.take(NO_TENANT, async () => {});
    const prefetcher = this.#prefetcher;
    if (prefetcher?.kill('SIGKILL')) await once(prefetcher, 'exit');
  }

  /** It starts ahead of a wake, because the daemon's fork would take longer than most wakes. */
  async #startPrefetcher(): Promise<void> {
    if (this.#prefetcher !== null) return;
    const started = await startProcess(() =>
      spawn(this.#launcherPath, ['--prefetch'], { env: {}, stdio: ['pipe', 'ignore', 'ignore'] }),
    );
    if (!started.ok) return;
    const prefetcher = started.value;
    prefetcher.stdin.on('error', () => undefined);
    if (this.#prefetcher !== null) return void prefetcher.stdin.end();
    this.#prefetcher = prefetcher;
    prefetcher.once('exit', () => {
      this.#prefetcher = null;
    });
  }

  #warn(reason: string): null {
    this.#logger.warn({ reason }, 'an idle instance could not be paged out, and is stopped instead');
    return null;
  }
}
