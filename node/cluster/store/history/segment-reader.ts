/** Loads segments from the local blob store or from other nodes, and caches the most recently used ones. */

import { buffer } from 'node:stream/consumers';
import { LRUCache } from 'lru-cache';
import type { BlobTransferStore } from '../../../../protocols/blob/index.ts';
import { ArchiveUnavailableError, type Segment } from '../../../../protocols/schema/archive.ts';
import type { Run } from '../../../../protocols/schema/run.ts';
import { withNamesOf } from './failed-events.ts';
import { decodeSegment } from './segment.ts';

export const CACHED_SEGMENTS = 8;

export interface SegmentSource {
  readonly blobStore: Pick<BlobTransferStore, 'open'>;
  /** Fetches a blob unless it is stored locally. Returns false if no reachable node has the blob. */
  readonly ensureBlob: (sha256: string) => Promise<boolean>;
}

/** Loads a segment's runs without the cache, for scans. Returns null if no reachable node has the segment. */
export async function loadSegment(
  { sha256 }: Segment,
  source: SegmentSource,
): Promise<readonly Run[] | null> {
  const blob = (await source.ensureBlob(sha256)) ? await source.blobStore.open(sha256) : null;
  return blob && decodeSegment(await buffer(blob.content));
}

export class SegmentReader {
  readonly #source: SegmentSource;
  /** Concurrent readers share one load. */
  readonly #cache = new LRUCache<string, Promise<readonly Run[] | null>>({ max: CACHED_SEGMENTS });

  constructor(source: SegmentSource) {
    this.#source = source;
  }

  /** The runs in the order in which they finished. @throws ArchiveUnavailableError */
  async read(segment: Segment): Promise<readonly Run[]> {
    const { sha256 } = segment;
    const loading = this.#cache.get(sha256) ?? loadSegment(segment, this.#source);
    this.#cache.set(sha256, loading);
    try {
      const runs = await loading;
      if (runs === null) throw new ArchiveUnavailableError(sha256);
      return withNamesOf(segment, runs);
    } catch (error) {
      this.#cache.delete(sha256);
      throw error;
    }
  }
}
