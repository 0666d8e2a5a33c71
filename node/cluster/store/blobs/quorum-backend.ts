/** The embedded store: a blob is durable once a majority of the voters has it. Other voters catch up in `BlobSync`. */
import { type Answer, fail } from '../../../../protocols/schema/outcome.ts';
import { type Clock, certainMs, type Logger } from '../../../base/lib/ports.ts';
import type { Configuration, NodeId } from '../../consensus/types.ts';
import type { Mesh } from '../../mesh/types.ts';
import type { StateStore } from '../../state/state-store.ts';
import { storeOnMajority } from '../majority.ts';
import { type BlobBackend, type FetchResult, UNREFERENCED_MS } from './backend.ts';
import type { BlobStore } from './blob-store.ts';

export interface QuorumBackendOptions {
  /** Size limit for fetching a blob that the replicated state does not list. */
  readonly maxBytes: number;
}

export interface QuorumBackendDependencies {
  readonly self: NodeId;
  readonly stateStore: Pick<StateStore, 'blobs'>;
  readonly blobStore: Pick<BlobStore, 'list' | 'remove'>;
  readonly mesh: Pick<Mesh, 'pushBlob' | 'fetchBlob' | 'peers'>;
  readonly configuration: () => Configuration;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class QuorumBackend implements BlobBackend {
  readonly #maxBytes: number;
  readonly #deps: QuorumBackendDependencies;

  constructor(options: QuorumBackendOptions, dependencies: QuorumBackendDependencies) {
    this.#maxBytes = options.maxBytes;
    this.#deps = dependencies;
  }

  /** Resolves as soon as a majority has the blob. The remaining pushes continue. */
  async persist(sha256: string): Promise<Answer<void>> {
    const { self, configuration } = this.#deps;
    const { voters } = configuration();
    const outcome = await storeOnMajority({ voters, self }, (voter) => this.#push(voter, sha256));
    if (outcome.ok) return outcome;
    const message = `the file ${outcome.error}; nothing was changed, try again`;
    return fail({ code: 'UNAVAILABLE', message, retryAfterSeconds: 2 });
  }

  /** Tries the voters first, then the other connected members. */
  async fetch(sha256: string, size?: number): Promise<FetchResult> {
    const { self, stateStore, mesh, configuration, logger } = this.#deps;
    const maxBytes =
      size ?? stateStore.blobs().find((blob) => blob.sha256 === sha256)?.size ?? this.#maxBytes;
    const connected = new Set(mesh.peers().flatMap((peer) => (peer.connected ? peer.id : [])));
    const { voters } = configuration();
    let isCertain = voters.every((voter) => voter === self || connected.has(voter));
    for (const source of new Set([...voters, ...connected])) {
      if (!connected.has(source)) continue;
      const outcome = await mesh.fetchBlob(source, sha256, maxBytes);
      if (outcome.ok) return 'fetched';
      isCertain &&= outcome.error.isMissing === true;
      logger.debug({ peer: source, sha256, reason: outcome.error.message }, 'blob fetch failed');
    }
    return isCertain ? 'missing' : 'unavailable';
  }

  /**
   * Deletes unreferenced blobs from this node's own disk. A blob that was recently reported as present is retained,
   * because an entry that refers to it may be in flight, for example when a deleted task is uploaded again.
   */
  async collect(live: ReadonlySet<string>): Promise<void> {
    const { blobStore, clock, logger } = this.#deps;
    const beforeMs = certainMs(clock) - UNREFERENCED_MS;
    let count = 0;
    for (const { sha256, usedAtMs } of await blobStore.list())
      if (!live.has(sha256) && usedAtMs <= beforeMs && (await blobStore.remove(sha256, beforeMs))) count += 1;
    if (count > 0) logger.info({ count }, 'unreferenced blobs removed');
  }

  /** Pushes a blob to a voter. Returns the reason for a failure, or null on success. */
  async #push(voter: NodeId, sha256: string): Promise<string | null> {
    const outcome = await this.#deps.mesh.pushBlob(voter, sha256);
    if (outcome.ok) return null;
    const reason = outcome.error.message;
    this.#deps.logger.warn({ peer: voter, sha256, reason }, 'blob push failed');
    return reason;
  }
}
