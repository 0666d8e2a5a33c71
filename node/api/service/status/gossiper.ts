/**
 * Gossips this node's capacity and, while this node is the master, a summary of the cluster (the digest). Each message
 * supersedes the previous one. Between changes, a small cluster sends both as heartbeats instead.
 */

import { HEARTBEAT_MS } from '../../../../protocols/link/index.ts';
import type { Cancel, Clock } from '../../../base/lib/ports.ts';
import type { Signal } from '../../../base/lib/signal.ts';
import type { NodeStatusCache } from '../../../cluster/membership/node-status-cache.ts';
import { LONGEST_GOSSIP_MS, MAX_DIRECT_MEMBERS, spacingMs } from '../../../cluster/membership/pace.ts';
import type { Mesh, NodeStatus } from '../../../cluster/mesh/types.ts';
import type { NodeStatusReporter } from './node-status.ts';

/** Changes within this time are coalesced into one message, because outbound gossip has no backpressure. */
const COALESCE_MS = 50;
export interface GossiperDependencies {
  readonly mesh: Pick<Mesh, 'publishCapacity' | 'publishDigest' | 'sendHeartbeat'>;
  readonly statusCache: NodeStatusCache;
  readonly self: Pick<NodeStatusReporter, 'capacity' | 'digest'>;
  /** Raised when the node's status changes. The gossiper then publishes the status soon. */
  readonly changed: Signal;
  /** The number of members. */
  readonly members: () => number;
  readonly clock: Clock;
}

export class Gossiper {
  readonly #deps: GossiperDependencies;
  #sequence = 0;
  #publishedAtMs = Number.NEGATIVE_INFINITY;
  #cancelPublish: Cancel | null = null;
  #stops: Cancel[] = [];

  constructor(dependencies: GossiperDependencies) {
    this.#deps = dependencies;
  }

  start(): void {
    const { clock, changed } = this.#deps;
    this.#stops = [clock.every(HEARTBEAT_MS, () => this.#tick()), changed.on(() => this.#publishSoon())];
    this.publish();
  }

  stop(): void {
    this.#cancelPublish?.();
    this.#cancelPublish = null;
    for (const stop of this.#stops.splice(0)) stop();
  }

  /** The digest is published every second. Capacity is published less often as the cluster grows. */
  #tick(): void {
    const { mesh, members, clock } = this.#deps;
    if (members() <= MAX_DIRECT_MEMBERS) {
      const mustGossip = clock.monotonicMs() - this.#publishedAtMs >= LONGEST_GOSSIP_MS;
      if (mesh.sendHeartbeat(mustGossip ? null : () => this.#takeStatus())) return;
    }
    if (this.#dueInMs() <= 0) this.publish();
    else this.#publishDigest();
  }

  #dueInMs(): number {
    const { clock, members } = this.#deps;
    return this.#publishedAtMs + spacingMs(members()) - clock.monotonicMs();
  }

  #publishSoon(): void {
    if (this.#cancelPublish !== null) return;
    this.#cancelPublish = this.#deps.clock.after(Math.max(COALESCE_MS, this.#dueInMs()), () =>
      this.publish(),
    );
  }

  publish(): void {
    const { mesh, clock } = this.#deps;
    this.#cancelPublish?.();
    this.#cancelPublish = null;
    this.#publishedAtMs = clock.monotonicMs();
    const { notice, digest } = this.#takeStatus();
    mesh.publishCapacity(notice);
    if (digest) mesh.publishDigest(digest);
  }

  #takeStatus(): NodeStatus {
    const { self, statusCache } = this.#deps;
    this.#sequence += 1;
    const notice = { ...self.capacity(), sequence: this.#sequence };
    statusCache.receive(notice);
    const digest = self.digest();
    return digest ? { notice, digest } : { notice };
  }

  #publishDigest(): void {
    const { self, mesh } = this.#deps;
    const digest = self.digest();
    if (digest) mesh.publishDigest(digest);
  }
}
