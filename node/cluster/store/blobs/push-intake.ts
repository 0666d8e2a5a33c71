/**
 * Decides which blobs other members may push to this node. Only the master pushes: it stores a blob on a majority of
 * the voters before it commits the log entry that refers to the blob. That entry may never be committed, so
 * uncommitted blobs are limited in total size and in number. `BlobSync` removes blobs that stay unreferenced.
 */

import type { BlobFailure, PushGate } from '../../../../protocols/blob/index.ts';
import type { Clock } from '../../../base/lib/ports.ts';
import type { NodeId } from '../../consensus/types.ts';
import { UNREFERENCED_MS } from './backend.ts';
import type { BlobSync } from './blob-sync.ts';

/** The size limit for all uncommitted blobs together, as a multiple of the largest allowed blob. */
export const UNCOMMITTED_LARGEST = 4;
export const MAX_UNCOMMITTED = 4096;

export interface PushIntakeOptions {
  /** Size of the largest blob that this node accepts. */
  readonly maxBytes: number;
}

export interface PushIntakeDependencies {
  readonly blobSync: Pick<BlobSync, 'named'>;
  /** Whether `id` is the master. May wait briefly for this node to learn of a new master. */
  readonly isMaster: (id: NodeId) => Promise<boolean>;
  readonly clock: Clock;
}

interface Pushed {
  readonly size: number;
  readonly sinceMs: number;
  /** Number of pushes in progress. */
  pushes: number;
}

export class PushIntake implements PushGate {
  readonly #maxBytes: number;
  readonly #deps: PushIntakeDependencies;
  /** Blobs that were or are being pushed and are not known to be committed. */
  readonly #uncommitted = new Map<string, Pushed>();

  constructor(options: PushIntakeOptions, dependencies: PushIntakeDependencies) {
    this.#maxBytes = options.maxBytes;
    this.#deps = dependencies;
  }

  async refuse(from: NodeId, sha256: string, size: number): Promise<BlobFailure | null> {
    if (!(await this.#deps.isMaster(from))) {
      return refused('only the master may push files, and this node knows a different master');
    }
    if (size > this.#maxBytes) {
      return refused(
        `it has ${size} bytes, and this node takes at most ${this.#maxBytes} (--max-upload-bytes)`,
      );
    }
    const known = this.#uncommitted.get(sha256);
    if (known !== undefined) {
      known.pushes += 1;
      return null;
    }
    if (!this.#hasRoom(size)) this.#forget();
    if (!this.#hasRoom(size)) return refused('too many uncommitted files on this node; try again later');
    this.#uncommitted.set(sha256, { size, sinceMs: this.#deps.clock.monotonicMs(), pushes: 1 });
    return null;
  }

  settle(sha256: string, stored: boolean): void {
    const blob = this.#uncommitted.get(sha256);
    if (blob === undefined) return;
    blob.pushes -= 1;
    if (!stored && blob.pushes === 0) this.#uncommitted.delete(sha256);
  }

  /**
   * Marks blobs as committed. `#forget` would miss blobs that the state lists only briefly, such as archived outputs.
   */
  committed(blobs: readonly { readonly sha256: string }[]): void {
    for (const { sha256 } of blobs) this.#uncommitted.delete(sha256);
  }

  #hasRoom(size: number): boolean {
    if (this.#uncommitted.size >= MAX_UNCOMMITTED) return false;
    const bytes = [...this.#uncommitted.values()].reduce((sum, blob) => sum + blob.size, size);
    return bytes <= UNCOMMITTED_LARGEST * this.#maxBytes;
  }

  /** Stops counting blobs that were committed, or that are old enough for garbage collection. */
  #forget(): void {
    const named = this.#deps.blobSync.named();
    const before = this.#deps.clock.monotonicMs() - UNREFERENCED_MS;
    for (const [sha256, { sinceMs, pushes }] of this.#uncommitted) {
      if (pushes === 0 && (named.has(sha256) || sinceMs < before)) this.#uncommitted.delete(sha256);
    }
  }
}

const refused = (message: string): BlobFailure => ({ code: 'REFUSED', message });
