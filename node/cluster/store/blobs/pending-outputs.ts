/**
 * Tracks the outputs of this node's runs until their results are committed. Until then this node may have the only
 * copy, so neither eviction nor garbage collection may remove an output. The wait lasts as long as the cluster has no
 * master or cannot reach its bucket.
 */

import type { Clock } from '../../../base/lib/ports.ts';
import type { NodeId } from '../../consensus/types.ts';
import { resultBlobs } from '../../state/blobs.ts';
import type { StateStore } from '../../state/state-store.ts';
import { UNREFERENCED_MS } from './backend.ts';

export interface PendingOutputsDependencies {
  readonly self: NodeId;
  readonly stateStore: Pick<StateStore, 'activeRuns' | 'onApplied'>;
  readonly clock: Clock;
}

export class PendingOutputs {
  readonly #deps: PendingOutputsDependencies;
  readonly #storedAtMs = new Map<string, number>();

  constructor(dependencies: PendingOutputsDependencies) {
    this.#deps = dependencies;
    dependencies.stateStore.onApplied((command, { ok }) => {
      if (!ok || this.#storedAtMs.size === 0) return;
      for (const { sha256 } of resultBlobs(command)) this.#storedAtMs.delete(sha256);
    });
  }

  add(sha256: string): void {
    this.#storedAtMs.set(sha256, this.#deps.clock.nowMs());
  }

  /**
   * Returns the outputs to retain. An output older than every unfinished run of this node is dropped, because its
   * attempt ended without committing it. The grace period absorbs the difference between this node's clock and the
   * master's.
   */
  held(): Iterable<string> {
    const { self, stateStore, clock } = this.#deps;
    let oldestMs = clock.nowMs();
    for (const { assignment } of stateStore.activeRuns())
      if (assignment?.node === self) oldestMs = Math.min(oldestMs, assignment.atMs);
    for (const [sha256, atMs] of this.#storedAtMs)
      if (atMs < oldestMs - UNREFERENCED_MS) this.#storedAtMs.delete(sha256);
    return this.#storedAtMs.keys();
  }
}
