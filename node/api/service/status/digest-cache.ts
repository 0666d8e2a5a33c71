/**
 * Caches the latest digest, the summary of the cluster that the master gossips. A digest is accepted only from the
 * known leader, in the current term, and only if it is not older than the cached digest. Otherwise a replayed digest
 * could convince a lagging node that it has caught up.
 */
import type { ClusterDigest } from '../../../../protocols/schema/capacity.ts';
import type { Clock } from '../../../base/lib/ports.ts';
import type { ConsensusStatus } from '../../../cluster/consensus/types.ts';

/** Half the master's heartbeat interval (see gossiper.ts). An unchanged digest within this time is a duplicate. */
const REPEAT_MS = 500;

export interface DigestCacheDependencies {
  readonly status: () => Pick<ConsensusStatus, 'leader' | 'term' | 'appliedIndex'>;
  readonly clock: Clock;
}

export class DigestCache {
  readonly #deps: DigestCacheDependencies;
  #newest: ClusterDigest | null = null;
  #receivedAtMs = 0;
  /** The last time at which this node was known to have applied all committed entries. Null if never. */
  #caughtUpAtMs: number | null = null;

  constructor(dependencies: DigestCacheDependencies) {
    this.#deps = dependencies;
  }

  get newest(): ClusterDigest | null {
    return this.#newest;
  }

  /** Stores a digest. Returns false if it is rejected or is a recent duplicate. */
  receive(digest: ClusterDigest): boolean {
    const { status, clock } = this.#deps;
    const { leader, term } = status();
    if (digest.master !== leader || digest.term !== term) return false;
    const now = clock.monotonicMs();
    const known = this.#newest;
    if (known?.master === leader && known.term === term) {
      if (digest.commitIndex < known.commitIndex) return false;
      const isRepeated = digest.commitIndex === known.commitIndex;
      if (isRepeated && now - this.#receivedAtMs < REPEAT_MS) return false;
    }
    this.#newest = digest;
    this.#receivedAtMs = now;
    this.#recordCaughtUp();
    return true;
  }

  /** An upper bound on how stale this node's state is, in milliseconds. Null if unknown. */
  staleMs(): number | null {
    this.#recordCaughtUp();
    return this.#caughtUpAtMs === null ? null : this.#deps.clock.monotonicMs() - this.#caughtUpAtMs;
  }

  #recordCaughtUp(): void {
    if (this.isCaughtUp()) this.#caughtUpAtMs = this.#receivedAtMs;
  }

  /**
   * Whether this node has applied the commit index in the current master's digest. Digests of earlier terms don't
   * count.
   */
  isCaughtUp(): boolean {
    const { leader, term, appliedIndex } = this.#deps.status();
    const newest = this.#newest;
    const isFromMaster = leader !== null && newest?.master === leader && newest.term === term;
    return isFromMaster && newest.commitIndex <= appliedIndex;
  }
}
