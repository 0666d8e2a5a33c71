/**
 * Moves queued records to disk in the background, and enforces the limits on age and size. It has one file operation
 * in progress at a time, which leaves the thread pool to the Raft log. A caller never waits: a full queue drops the
 * record.
 */
import { Mutex } from '../../base/lib/mutex.ts';
import { type Cancel, type Clock, certainMs, type Logger } from '../../base/lib/ports.ts';
import { TenantPool } from '../../base/lib/tenant-shares.ts';
import type { Budget, FunctionFiles } from './function-files.ts';
import { lineOf, type Position, type Series } from './series.ts';

/** The limits on stored logs. They are read at each use, so that a configuration reload takes effect. */
export interface LogRetention {
  readonly keepLogsFor: number;
  /** The size limit for each tenant. */
  readonly keepLogsBytes: number;
}

export interface WriterDependencies {
  readonly all: () => readonly FunctionFiles[];
  /** Returns false if writing would use the disk space that must stay free. */
  readonly hasRoom: () => boolean;
  readonly clock: Pick<Clock, 'nowMs' | 'certainMs' | 'after'>;
  readonly logger: Logger;
}

const DELAY_MS = 200;
const RETRY_MS = 2_000;
const MAX_SEGMENT_BYTES = 1024 ** 2;
/**
 * A series (one function's logs or statistics) may always queue `assured` bytes, so that floods from other functions
 * cannot crowd out its records.
 */
export const QUEUE_BYTES = { assured: 16 * 1024, series: 4 * 1024 ** 2, node: 32 * 1024 ** 2 };
/** Requests get this part of the node's queue and of a tenant's size limit, in addition. */
export const REQUESTS_SHARE = 0.25;
const SHARES: Readonly<Record<Budget, number>> = { output: 1, requests: REQUESTS_SHARE };

const emptyQueues = (): Record<Budget, TenantPool> => ({
  output: new TenantPool(QUEUE_BYTES.node),
  requests: new TenantPool(REQUESTS_SHARE * QUEUE_BYTES.node),
});

export class Writer {
  /** The number of records lost since the node started, by cause. */
  readonly dropped = { overload: 0, disk: 0 };
  /** The last sequence number that was assigned. */
  sequence = 0;
  readonly #retention: LogRetention;
  readonly #deps: WriterDependencies;
  readonly #mutex = new Mutex();
  readonly #dirty = new Set<FunctionFiles>();
  #queued = emptyQueues();
  #timer: Cancel | null = null;
  #failure: string | null = null;
  #isStopped = false;

  constructor(retention: LogRetention, dependencies: WriterDependencies) {
    this.#retention = retention;
    this.#deps = dependencies;
  }

  /** The longest time that one segment covers. */
  get spanMs(): number {
    return this.#retention.keepLogsFor / 8;
  }

  append(files: FunctionFiles, series: Series, atMs: number, fields: readonly unknown[]): void {
    this.sequence = Math.max(this.sequence + 1, atMs * 1000);
    const at: Position = { sequence: this.sequence, atMs };
    const queued = this.#queued[files.budgetOf(series)];
    const limit = queued.remaining(files.tenant) > 0 ? QUEUE_BYTES.series : QUEUE_BYTES.assured;
    const before = series.queuedBytes;
    if (before < limit) series.append(lineOf(at, fields));
    else {
      series.drop(at);
      this.dropped[this.#failure === null ? 'overload' : 'disk'] += 1;
    }
    queued.add(files.tenant, series.queuedBytes - before);
    this.touch(files);
  }

  /** Schedules a write of the function's directory. */
  touch(files: FunctionFiles): void {
    this.#dirty.add(files);
    if (this.#timer !== null || this.#isStopped) return;
    this.#timer = this.#deps.clock.after(this.#failure === null ? DELAY_MS : RETRY_MS, async () => {
      await this.flush();
      this.#timer = null;
      const [next] = this.#dirty;
      if (next !== undefined) this.touch(next);
    });
  }

  /** Writes what is queued, as far as the disk allows. It never rejects. */
  flush(): Promise<void> {
    return this.#mutex.take(async () => {
      const due = [...this.#dirty];
      this.#dirty.clear();
      let failure: string | null = null;
      for (const files of due) {
        const problem = await this.#write(files);
        if (problem !== null || (!files.isDeleted && files.series.some(({ queuedBytes }) => queuedBytes > 0)))
          this.#dirty.add(files);
        failure ??= problem;
      }
      await this.#trim(new Set(due.map(({ tenant }) => tenant)));
      this.#queued = emptyQueues();
      for (const files of this.#dirty)
        for (const series of files.series)
          this.#queued[files.budgetOf(series)].add(files.tenant, series.queuedBytes);
      if (due.length > 0) this.#report(failure);
    });
  }

  /** Applies the limits to all tenants. It never rejects. */
  sweep(): Promise<void> {
    return this.#mutex.take(() => this.#trim(null));
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#timer?.();
    await this.flush();
    // The first flush may have left unwritten counts of dropped records, and changes to owner files.
    await this.flush();
  }

  /** Writes one function's files. Returns the reason for a failure, or null on success. */
  async #write(files: FunctionFiles): Promise<string | null> {
    const { keepLogsBytes } = this.#retention;
    const limits = { bytes: Math.min(MAX_SEGMENT_BYTES, keepLogsBytes / 16), spanMs: this.spanMs };
    try {
      if (files.isDeleted) await files.remove();
      else if (!this.#deps.hasRoom()) return 'the disk is almost down to its reserve';
      else {
        await files.saveOwner();
        for (const series of files.series) await series.write(limits);
      }
      return null;
    } catch (error) {
      files.forgetSaved();
      return String(error);
    }
  }

  /**
   * Enforces the age and size limits. A tenant over its size limit loses the oldest segment of its largest series, so
   * a function that floods the log displaces its own entries first.
   */
  async #trim(tenants: ReadonlySet<string> | null): Promise<void> {
    const { keepLogsBytes, keepLogsFor } = this.#retention;
    const { clock } = this.#deps;
    const expiredMs = certainMs(clock) - keepLogsFor;
    const affected = this.#deps.all().filter(({ tenant }) => tenants?.has(tenant) ?? true);
    for (const owned of Map.groupBy(affected, ({ tenant }) => tenant).values()) {
      const all = owned.flatMap((files) => files.series.map((series) => ({ files, series })));
      for (const { files, series } of all)
        while (series.oldestEndMs(clock.nowMs()) < expiredMs) await this.#evict(files, series);
      for (const [budget, some] of Map.groupBy(all, ({ files, series }) => files.budgetOf(series)))
        while (some.reduce((sum, { series }) => sum + series.diskBytes, 0) > SHARES[budget] * keepLogsBytes) {
          const { files, series } = some.reduce((a, b) => (b.series.diskBytes > a.series.diskBytes ? b : a));
          await this.#evict(files, series);
        }
    }
  }

  async #evict(files: FunctionFiles, series: Series): Promise<void> {
    await series
      .evict(this.#deps.clock.nowMs())
      .catch((err) => this.#deps.logger.warn({ err }, 'old function logs were not deleted'));
    this.touch(files);
  }

  #report(failure: string | null): void {
    const { logger } = this.#deps;
    if (failure !== null && this.#failure === null)
      logger.warn({ reason: failure }, 'function logs cannot be written');
    if (failure === null && this.#failure !== null) logger.info({}, 'function logs are written again');
    this.#failure = failure;
  }
}
