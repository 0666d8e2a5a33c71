/** The table of runs that are not archived: records, idempotency keys and the order in which runs finished. */

import type { BlobRef } from '../../../protocols/schema/files.ts';
import { isTerminal, MAX_KEPT_RUNS, type Run } from '../../../protocols/schema/run.ts';
import { ActiveRuns } from './active-runs.ts';
import { runBlobs } from './blobs.ts';
import { recordBytes } from './record-size.ts';
import { IDS_PER_ROW, type RowOf } from './snapshot.ts';
import type { Table } from './table.ts';

const KEPT_FINISHED_BYTES = 64 * 1024 * 1024;

/** Limits on finished runs in a cluster that has no archive yet. */
export interface RunRetention {
  readonly keptFinishedRuns?: number;
  readonly keptFinishedBytes?: number;
}

export class RunTable implements Table {
  readonly rowTypes = ['run', 'finished'] as const;
  readonly active = new ActiveRuns();
  readonly #runs = new Map<string, Run>();
  readonly #idByKey = new Map<string, string>();
  readonly #finished = new Set<string>();
  retention: RunRetention = {};
  /**
   * An iterator over finished runs. It is reused between evictions, because a new iterator would first have to skip
   * every deleted entry.
   */
  #oldest: Iterator<string, undefined> | null = null;
  #finishedBytes = 0;

  get finishedSize(): { readonly count: number; readonly bytes: number } {
    return { count: this.#finished.size, bytes: this.#finishedBytes };
  }

  /** Returns the runs in creation order. */
  all(): IterableIterator<Run> {
    return this.#runs.values();
  }

  get(id: string): Run | undefined {
    return this.#runs.get(id);
  }

  withKey(idempotencyKey: string | null): Run | undefined {
    const id = idempotencyKey === null ? undefined : this.#idByKey.get(idempotencyKey);
    return id === undefined ? undefined : this.#runs.get(id);
  }

  /** Yields the finished runs in the order in which they finished. */
  *finished(): Generator<Run> {
    for (const id of this.#finished) {
      const run = this.#runs.get(id);
      if (run) yield run;
    }
  }

  /** Adds or replaces a record. */
  put(run: Run): void {
    this.#store(run);
    if (isTerminal(run)) this.#finished.add(run.spec.id);
  }

  /** Removes a finished run. */
  forget(id: string): void {
    const run = this.#runs.get(id);
    if (run) this.#finishedBytes -= recordBytes(run);
    const key = run?.spec.idempotencyKey ?? null;
    if (key !== null) this.#idByKey.delete(key);
    this.#finished.delete(id);
    this.#runs.delete(id);
  }

  /** Removes the finished runs that match. */
  deleteWhere(matches: (spec: Run['spec']) => boolean): void {
    for (const { spec } of this.finished()) if (matches(spec)) this.forget(spec.id);
  }

  /** Removes the runs that finished first, until the retention limits are met. */
  evictOldest(): void {
    const { keptFinishedRuns = MAX_KEPT_RUNS, keptFinishedBytes = KEPT_FINISHED_BYTES } = this.retention;
    while (
      this.#finished.size > keptFinishedRuns ||
      (this.#finishedBytes > keptFinishedBytes && this.#finished.size > 1)
    ) {
      this.#oldest ??= this.#finished.values();
      const { value: id } = this.#oldest.next();
      if (id === undefined) return;
      this.forget(id);
    }
  }

  /**
   * Gives each existing run a serial number. Later runs use the table's version as their serial, which is always
   * higher because the version exceeds the number of runs.
   */
  beginHistory(): void {
    // Drop the iterator, because an idle iterator keeps the set's outgrown hash tables in memory.
    this.#oldest = null;
    for (const [serial, run] of [...this.#runs.values()].entries()) this.#store({ ...run, serial });
  }

  *rows(): Iterable<RowOf<'run' | 'finished'>> {
    for (const run of this.#runs.values()) yield { type: 'run', run };
    const ids = [...this.#finished];
    for (let at = 0; at < ids.length; at += IDS_PER_ROW)
      yield { type: 'finished', ids: ids.slice(at, at + IDS_PER_ROW) };
  }

  restore(row: RowOf<'run' | 'finished'>): void {
    if (row.type === 'run') this.#store(row.run);
    else for (const id of row.ids) this.#finished.add(id);
  }

  *blobs(): Iterable<BlobRef> {
    for (const run of this.#runs.values()) yield* runBlobs(run);
  }

  clear(): void {
    for (const index of [this.#runs, this.#idByKey, this.#finished, this.active]) index.clear();
    this.#oldest = null;
    this.#finishedBytes = 0;
  }

  #store(run: Run): void {
    const { id, idempotencyKey } = run.spec;
    const before = this.#runs.get(id);
    this.#runs.set(id, run);
    if (before === undefined && idempotencyKey !== null) this.#idByKey.set(idempotencyKey, id);
    if (before !== undefined && isTerminal(before)) this.#finishedBytes -= recordBytes(before);
    if (isTerminal(run)) {
      this.active.delete(id);
      this.#finishedBytes += recordBytes(run);
    } else this.active.put(run);
  }
}
