/**
 * Replicates blobs to this node and collects unreferenced ones.
 *
 * Any node fetches a blob on demand for a run. Voters also fetch all referenced blobs in the background, so that a
 * blob acknowledged by a majority soon reaches every voter and a new voter catches up. Garbage collection removes
 * failed uploads, and the outputs and model weights that are no longer retained.
 */

import type { Segment } from '../../protocols/schema/archive.ts';
import type { BlobRef } from '../../protocols/schema/files.ts';
import type { Configuration, NodeId } from '../consensus/types.ts';
import { ArchiveUnavailableError } from '../history/lookup.ts';
import { loadSegment } from '../history/segment-reader.ts';
import type { Cancel, Clock, Logger } from '../lib/ports.ts';
import type { Mesh } from '../mesh/types.ts';
import { runBlobs } from '../state/blobs.ts';
import type { StateStore } from '../state/state-store.ts';
import type { BlobStore } from './blobs/blob-store.ts';

const PERIOD_MS = 10_000;
const COLLECT_PERIOD_MS = 600_000;
/** Grace period for an unreferenced blob, because a blob is stored before the entry that refers to it is committed. */
export const UNREFERENCED_MS = 3_600_000;

export interface BlobSyncOptions {
  /** Size limit for fetching a blob that the replicated state does not list yet. */
  readonly maxBytes: number;
}

export interface BlobSyncDependencies {
  readonly self: NodeId;
  readonly stateStore: StateStore;
  readonly shelf: Pick<BlobStore, 'has' | 'open' | 'looksWhole' | 'list' | 'remove'>;
  /** Whether this node has applied all committed entries. Stale state could make a blob appear unreferenced. */
  readonly caughtUp: () => boolean;
  readonly mesh: Pick<Mesh, 'fetchBlob' | 'peers'>;
  readonly configuration: () => Configuration;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class BlobKeeper {
  readonly #maxBytes: number;
  readonly #deps: BlobSyncDependencies;
  readonly #fetching = new Map<string, Promise<boolean>>();
  #stops: Cancel[] = [];
  #sweeping = false;
  /** Segments whose runs had all their blobs on this node. Checked again after each collection. */
  #complete = new WeakSet<Segment>();

  constructor(options: BlobSyncOptions, dependencies: BlobSyncDependencies) {
    this.#maxBytes = options.maxBytes;
    this.#deps = dependencies;
  }

  start(): void {
    this.#stops = [
      this.#deps.clock.every(PERIOD_MS, () => this.#try(() => this.sweep())),
      this.#deps.clock.every(COLLECT_PERIOD_MS, () => this.#try(() => this.collect())),
      this.#deps.stateStore.onApplied((command) => {
        if (command.type === 'task-create' || command.type === 'project-put' || command.type === 'model-put')
          this.#deps.clock.after(0, () => this.#try(() => this.sweep()));
      }),
      this.#deps.stateStore.onReplaced(() => this.#try(() => this.sweep())),
    ];
  }

  stop(): void {
    for (const stop of this.#stops.splice(0)) stop();
  }

  /**
   * Returns true once an intact copy is in the local store. Tries the voters first, then the other connected members.
   */
  ensure(sha256: string, size?: number): Promise<boolean> {
    const underWay = this.#fetching.get(sha256);
    if (underWay) return underWay;
    const fetching = this.#fetch(sha256, size).finally(() => this.#fetching.delete(sha256));
    this.#fetching.set(sha256, fetching);
    return fetching;
  }

  /** The SHA-256 of every blob that the replicated state refers to. */
  named(): Set<string> {
    return new Set([...this.#deps.stateStore.blobs()].map(({ sha256 }) => sha256));
  }

  /** The blobs of the runs in a segment. Null if no reachable node has the segment. */
  async blobsIn(segment: Segment): Promise<readonly BlobRef[] | null> {
    if (!segment.hasBlobs) return [];
    const ensureBlob = (sha256: string) => this.ensure(sha256, segment.size);
    return (await loadSegment(segment, { shelf: this.#deps.shelf, ensureBlob }))?.flatMap(runBlobs) ?? null;
  }

  async sweep(): Promise<void> {
    if (this.#sweeping || !this.#deps.configuration().voters.includes(this.#deps.self)) return;
    this.#sweeping = true;
    try {
      await this.#fetchMissing(this.#deps.stateStore.blobs());
      for (const segment of this.#deps.stateStore.archive.segments) {
        if (this.#stops.length === 0) return;
        const blobs = this.#complete.has(segment) ? null : await this.blobsIn(segment);
        if (blobs !== null && (await this.#fetchMissing(blobs))) this.#complete.add(segment);
      }
    } finally {
      this.#sweeping = false;
    }
  }

  /** Returns true if all the blobs are stored locally afterwards. */
  async #fetchMissing(blobs: Iterable<BlobRef>): Promise<boolean> {
    let isComplete = true;
    for (const { sha256, size } of blobs) {
      if (this.#stops.length === 0) return false;
      // Check metadata only. After a restart, hashing would read every blob from the disk that the log also uses.
      if (!(await this.#deps.shelf.looksWhole(sha256, size)) && !(await this.ensure(sha256, size)))
        isComplete = false;
    }
    return isComplete;
  }

  /** Logs a failure, such as a disk error. The next round retries the work. */
  #try(work: () => Promise<void>): void {
    work().catch((error: unknown) => {
      this.#deps.logger.error({ err: error }, 'blob maintenance failed');
    });
  }

  /**
   * Removes unreferenced blobs, on voters and non-voters alike. A blob that was recently reported as present is
   * retained, because an entry that refers to it may be in flight, for example when a deleted task is uploaded again.
   */
  async collect(): Promise<void> {
    if (!this.#deps.caughtUp()) return;
    this.#complete = new WeakSet();
    const wanted = this.named();
    const { segments } = this.#deps.stateStore.archive;
    const before = this.#deps.clock.nowMs() - UNREFERENCED_MS;
    const unused = new Set<string>();
    for (const { sha256, usedAtMs } of await this.#deps.shelf.list())
      if (!wanted.has(sha256) && usedAtMs <= before) unused.add(sha256);
    for (const segment of segments) {
      if (unused.size === 0) return;
      const blobs = await this.blobsIn(segment);
      // Any blob could belong to the unavailable segment, so none can be removed safely.
      if (blobs === null) throw new ArchiveUnavailableError(segment.sha256);
      for (const { sha256 } of blobs) unused.delete(sha256);
    }
    // The scan takes time, in which the same content may have been stored again.
    for (const sha256 of unused.difference(this.named())) {
      if (await this.#deps.shelf.remove(sha256, before))
        this.#deps.logger.info({ sha256 }, 'unreferenced blob removed');
    }
  }

  async #fetch(sha256: string, size?: number): Promise<boolean> {
    if (await this.#deps.shelf.has(sha256)) return true;
    const maxBytes =
      size ??
      [...this.#deps.stateStore.blobs()].find((blob) => blob.sha256 === sha256)?.size ??
      this.#maxBytes;
    const peers = this.#deps.mesh.peers().filter((peer) => peer.connected);
    const connected = new Set(peers.map(({ id }) => id));
    const { voters } = this.#deps.configuration();
    for (const source of new Set([...voters, ...connected])) {
      if (!connected.has(source)) continue;
      const outcome = await this.#deps.mesh.fetchBlob(source, sha256, maxBytes);
      if (outcome.ok) return true;
      this.#deps.logger.debug({ peer: source, sha256, reason: outcome.error.message }, 'blob fetch failed');
    }
    return false;
  }
}
