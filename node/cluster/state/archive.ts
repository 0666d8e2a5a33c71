/** The replicated part of the run archive: segment rows, hashes of expired ids, and pinned copies of parent runs. */

import {
  type ArchiveChange,
  DEFAULT_KEPT_RUNS,
  HASH_BYTES,
  MAX_SEGMENT_RUNS,
  runCount,
  type Segment,
} from '../../../protocols/schema/archive.ts';
import type { BlobRef } from '../../../protocols/schema/files.ts';
import type { Run } from '../../../protocols/schema/run.ts';
import { runBlobs } from './blobs.ts';
import { hasHash, hashOf, packHashes, unpackHashes } from './hash-list.ts';
import { hasEvent } from './inputs.ts';
import type { RowOf } from './snapshot.ts';
import type { Table } from './table.ts';

type ArchiveRow = RowOf<'segment' | 'expired-runs' | 'pinned-run'>;

/**
 * Returns a number that grows whenever one of these finished runs changes. The only possible changes are a late result
 * after a cancellation, the deletion of output files, and the removal of an asynchronous event.
 */
export const revisionsOf = (runs: readonly Run[]): number =>
  runs.reduce((sum, run) => sum + changesOf(run), 0);

function changesOf({ spec, result, filesDeleted, isFailedEvent }: Run): number {
  const ofEvent = spec.asyncEvent ? Number(!isFailedEvent) + Number(!hasEvent(spec)) : 0;
  return Number(result !== null) + Number(filesDeleted === true) + ofEvent;
}

export const withoutFiles = (run: Run): Run =>
  run.result?.files === undefined
    ? run
    : { ...run, result: { ...run.result, files: [] }, filesDeleted: true };

export class ArchiveTable implements Table {
  readonly rowTypes = ['segment', 'expired-runs', 'pinned-run'] as const;
  #segments: Segment[] = [];
  /** Hash lists of expired run ids by tenant, oldest list first. */
  readonly #expired = new Map<string, Uint8Array[]>();
  /** Copies of parent runs that have left the run table. They appear in no run list or total. */
  readonly pinned = new Map<string, Run>();

  /** The segments, oldest first. A change replaces the list, so a reader may hold the list across an await. */
  get segments(): readonly Segment[] {
    return this.#segments;
  }

  get runCount(): number {
    return this.#segments.reduce((sum, segment) => sum + runCount(segment), 0);
  }

  get isEmpty(): boolean {
    return this.#segments.length === 0 && this.#expired.size === 0 && this.pinned.size === 0;
  }

  /**
   * Returns the tenant of an expired run, or null. Call this only after a lookup failed, because hashes can collide.
   */
  expiredIn(runId: string): string | null {
    const hash = hashOf(runId);
    for (const [tenant, lists] of this.#expired) if (lists.some((list) => hasHash(list, hash))) return tenant;
    return null;
  }

  /** Applies a change to the segments. Returns false and changes nothing if the segment to remove is gone. */
  change({ tenant, remove, add, expired }: ArchiveChange): boolean {
    const at =
      remove === null ? this.#segments.length : this.#segments.findIndex(({ sha256 }) => sha256 === remove);
    if (at === -1) return false;
    this.#segments = this.#segments.toSpliced(at, 1, ...(add === null ? [] : [add]));
    if (expired.length > 0) this.#rememberExpired(tenant, expired);
    return true;
  }

  mapSegments(change: (segment: Segment) => Segment): void {
    this.#segments = this.#segments.map(change);
  }

  deleteWhere(matches: (owned: { readonly tenant?: string }) => boolean): void {
    this.#segments = this.#segments.filter((segment) => !matches(segment));
    for (const tenant of this.#expired.keys()) if (matches({ tenant })) this.#expired.delete(tenant);
    for (const [id, { spec }] of this.pinned) if (matches(spec)) this.pinned.delete(id);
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

  /**
   * Lists the blobs of segments and pinned runs. Blob sync finds the blobs of archived runs by reading the segments.
   */
  *blobs(): Iterable<BlobRef> {
    yield* this.#segments;
    for (const run of this.pinned.values()) yield* runBlobs(run);
  }

  clear(): void {
    this.#segments = [];
    this.#expired.clear();
    this.pinned.clear();
  }

  /** Only a segment's hash is included, because the segment's content determines the rest of its row. */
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

  /** Adds hashes of expired run ids to the tenant's last list. All earlier lists are full. */
  #rememberExpired(tenant: string, ids: Uint8Array): void {
    const lists = this.#expiredOf(tenant);
    const open = lists.at(-1)?.length === MAX_SEGMENT_RUNS * HASH_BYTES ? undefined : lists.pop();
    const hashes = [...(open ? unpackHashes(open) : []), ...unpackHashes(ids)];
    while (hashes.length > 0) lists.push(packHashes(hashes.splice(0, MAX_SEGMENT_RUNS)));
    if (lists.length > DEFAULT_KEPT_RUNS / MAX_SEGMENT_RUNS + 1) lists.shift();
  }
}
