/** The replicated part of the run archive: segment rows, hashes of expired ids, and pinned copies of parent runs. */

import {
  type ArchiveChange,
  DEFAULT_KEPT_RUNS,
  HASH_BYTES,
  MAX_SEGMENT_RUNS,
  runCount,
  type Segment,
} from '../../protocols/schema/archive.ts';
import type { BlobRef } from '../../protocols/schema/files.ts';
import type { Run } from '../../protocols/schema/run.ts';
import { runBlobs } from './blobs.ts';
import { hasHash, hashOf, packHashes, unpackHashes } from './hash-list.ts';
import type { RowOf } from './snapshot.ts';
import type { Table } from './table.ts';

type ArchiveRow = RowOf<'segment' | 'expired-runs' | 'pinned-run'>;

/** Grows with each change that a finished run can still have: a late result after a cancellation, or deleted files. */
export const revisionsOf = (runs: readonly Run[]): number =>
  runs.reduce((sum, run) => sum + Number(run.result !== null) + Number(run.filesDeleted === true), 0);

export const withoutFiles = (run: Run): Run =>
  run.result?.files === undefined
    ? run
    : { ...run, result: { ...run.result, files: [] }, filesDeleted: true };

export class ArchiveTable implements Table {
  readonly rowTypes = ['segment', 'expired-runs', 'pinned-run'] as const;
  #segments: Segment[] = [];
  /** By tenant, oldest first. */
  readonly #expired = new Map<string, Uint8Array[]>();
  /** Copies of runs that left the run table. They are neither listed nor counted. */
  readonly pinned = new Map<string, Run>();

  /** Oldest first. A change replaces the list, so a reader may keep it across an await. */
  get segments(): readonly Segment[] {
    return this.#segments;
  }

  get runCount(): number {
    return this.#segments.reduce((sum, segment) => sum + runCount(segment), 0);
  }

  get isEmpty(): boolean {
    return this.#segments.length === 0 && this.#expired.size === 0 && this.pinned.size === 0;
  }

  /** The tenant of an expired run. Call it only after the run was not found, because hashes can collide. */
  expiredIn(runId: string): string | null {
    const hash = hashOf(runId);
    for (const [tenant, lists] of this.#expired) if (lists.some((list) => hasHash(list, hash))) return tenant;
    return null;
  }

  /** False, without any effect, if the segment to remove is gone. */
  change({ tenant, remove, add, expired }: ArchiveChange): boolean {
    const at =
      remove === null ? this.#segments.length : this.#segments.findIndex(({ sha256 }) => sha256 === remove);
    if (at === -1) return false;
    this.#segments = this.#segments.toSpliced(at, 1, ...(add === null ? [] : [add]));
    if (expired.length > 0) this.#rememberExpired(tenant, expired);
    return true;
  }

  rows(): ArchiveRow[] {
    return [
      ...this.#segments.map((segment): ArchiveRow => ({ type: 'segment', segment })),
      ...[...this.#expired].flatMap(([tenant, lists]) =>
        lists.map((ids): ArchiveRow => ({ type: 'expired-runs', tenant, ids })),
      ),
      ...Array.from(this.pinned.values(), (run): ArchiveRow => ({ type: 'pinned-run', run })),
    ];
  }

  restore(row: ArchiveRow): void {
    if (row.type === 'segment') this.#segments.push(row.segment);
    else if (row.type === 'pinned-run') this.pinned.set(row.run.spec.id, row.run);
    else this.#expiredOf(row.tenant).push(row.ids);
  }

  /** Lists segments, but not the blobs of the runs in them, which blob synchronization reads from disk. */
  *blobs(): Iterable<BlobRef> {
    yield* this.#segments;
    for (const run of this.pinned.values()) yield* runBlobs(run);
  }

  clear(): void {
    this.#segments = [];
    this.#expired.clear();
    this.pinned.clear();
  }

  /** The content of a segment determines its row. */
  toJSON(): unknown {
    return [
      this.#segments.map(({ sha256 }) => sha256),
      Array.from(this.#expired, ([tenant, lists]) => [tenant, Buffer.concat(lists).toString('base64')]),
      [...this.pinned.values()],
    ];
  }

  #expiredOf(tenant: string): Uint8Array[] {
    const lists = this.#expired.get(tenant) ?? [];
    this.#expired.set(tenant, lists);
    return lists;
  }

  /** All lists but the last are full. */
  #rememberExpired(tenant: string, ids: Uint8Array): void {
    const lists = this.#expiredOf(tenant);
    const open = lists.at(-1)?.length === MAX_SEGMENT_RUNS * HASH_BYTES ? undefined : lists.pop();
    const hashes = [...(open ? unpackHashes(open) : []), ...unpackHashes(ids)];
    while (hashes.length > 0) lists.push(packHashes(hashes.splice(0, MAX_SEGMENT_RUNS)));
    if (lists.length > DEFAULT_KEPT_RUNS / MAX_SEGMENT_RUNS + 1) lists.shift();
  }
}
