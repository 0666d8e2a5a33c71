/**
 * Copies every referenced blob to the cluster's current storage location, where new blobs are already being stored. It
 * stores no progress: a new master lists the target to learn which blobs are copied.
 */
import pMap from 'p-map';
import type { Logger } from '../../base/lib/ports.ts';
import type { BlobBackend } from '../../cluster/store/blobs/backend.ts';
import type { BlobSync } from '../../cluster/store/blobs/blob-sync.ts';

const CONCURRENCY = 4;
/** A migration pass ends after this many failures in a row, so that an outage does not cost one attempt per blob. */
const MAX_FAILURES = 16;
/**
 * A blob counts as lost only after this many migration passes have not found it. One pass is not enough, because a
 * failed disk read looks like a missing blob.
 */
const PASSES_UNTIL_LOST = 3;

export interface MigrationProgress {
  /** The number of referenced blobs. It is zero until the first pass has listed them. */
  readonly files: number;
  readonly bytes: number;
  readonly copiedFiles: number;
  readonly copiedBytes: number;
  /** The number of referenced blobs that exist nowhere. They do not prevent the migration from finishing. */
  readonly lostFiles: number;
  /** Why the last pass was incomplete. */
  readonly problem: string | null;
}

export interface BlobMigrationDependencies {
  readonly blobSync: Pick<BlobSync, 'referenced' | 'named' | 'fetch' | 'whyUnavailable'>;
  readonly target: Pick<BlobBackend, 'persist'>;
  /** Lists the blobs that the target already has. Rejects if the target cannot be listed. */
  readonly listTarget: () => Promise<Iterable<string>>;
  /** Blobs that were stored before the migration began and may still be committed. */
  readonly listUncommitted: () => Promise<Iterable<string>>;
  readonly isActive: () => boolean;
  readonly logger: Logger;
}

export class BlobMigration {
  readonly #deps: BlobMigrationDependencies;
  readonly #copied = new Set<string>();
  /** The number of passes that did not find each blob. */
  readonly #misses = new Map<string, number>();
  #uncommitted: readonly string[] | null = null;
  #referenced: ReadonlyMap<string, number> = new Map();
  #problem: string | null = null;

  constructor(dependencies: BlobMigrationDependencies) {
    this.#deps = dependencies;
  }

  get problem(): string | null {
    return this.#problem;
  }

  get progress(): MigrationProgress {
    const progress = {
      files: 0,
      bytes: 0,
      copiedFiles: 0,
      copiedBytes: 0,
      lostFiles: 0,
      problem: this.#problem,
    };
    for (const [sha256, size] of this.#referenced) {
      progress.files += 1;
      progress.bytes += size;
      if (this.#isLost(sha256)) progress.lostFiles += 1;
      if (!this.#copied.has(sha256)) continue;
      progress.copiedFiles += 1;
      progress.copiedBytes += size;
    }
    return progress;
  }

  /** Records a new blob that was stored in the target. */
  stored(sha256: string): void {
    this.#copied.add(sha256);
    this.#misses.delete(sha256);
  }

  /** Runs one pass of the migration. Returns true if the source locations are no longer needed. */
  async pass(): Promise<boolean> {
    const { blobSync, listTarget, listUncommitted } = this.#deps;
    let hasSkipped = false;
    try {
      if (this.#uncommitted === null) {
        for (const sha256 of await listTarget()) this.#copied.add(sha256);
        this.#uncommitted = [...(await listUncommitted())];
      }
      this.#referenced = await blobSync.referenced(({ sha256 }) => {
        hasSkipped ||= !this.#isLost(sha256);
        // Copy the unreadable archive segment again, to find out whether the segment is lost.
        this.#copied.delete(sha256);
        return true;
      });
      const all = new Set([...this.#referenced.keys(), ...this.#uncommitted]);
      this.#problem = await this.#copyAll([...all].filter((sha256) => !this.#isDone(sha256)));
      return !hasSkipped && [...all, ...blobSync.named()].every((sha256) => this.#isDone(sha256));
    } catch (error) {
      this.#problem = error instanceof Error ? error.message : String(error);
      return false;
    }
  }

  /** Copies the blobs. Returns the last failure, or null if there was none. */
  async #copyAll(names: readonly string[]): Promise<string | null> {
    let problem: string | null = null;
    let failures = 0;
    const copy = async (sha256: string): Promise<void> => {
      if (failures >= MAX_FAILURES || !this.#deps.isActive()) return;
      const failure = await this.#copy(sha256);
      failures = failure === null ? 0 : failures + 1;
      problem = failure ?? problem;
    };
    await pMap(names, copy, { concurrency: CONCURRENCY });
    return problem;
  }

  async #copy(sha256: string): Promise<string | null> {
    const { blobSync, target, logger } = this.#deps;
    const fetched = await blobSync.fetch(sha256, this.#referenced.get(sha256));
    if (fetched === 'unavailable') return blobSync.whyUnavailable(sha256);
    if (fetched === 'missing') {
      this.#misses.set(sha256, (this.#misses.get(sha256) ?? 0) + 1);
      if (this.#isLost(sha256) && this.#referenced.has(sha256))
        logger.error({ sha256 }, 'referenced blob exists nowhere and is not migrated');
      return null;
    }
    const persisted = await target.persist(sha256);
    if (!persisted.ok) return persisted.error.message;
    this.stored(sha256);
    return null;
  }

  #isDone(sha256: string): boolean {
    return this.#copied.has(sha256) || this.#isLost(sha256);
  }

  #isLost(sha256: string): boolean {
    return (this.#misses.get(sha256) ?? 0) >= PASSES_UNTIL_LOST;
  }
}
