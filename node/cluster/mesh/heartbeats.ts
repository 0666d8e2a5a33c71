/**
 * Sends an unchanged node status straight to each member, which costs a fraction of gossip: a link is authenticated, so
 * nothing is signed, verified or forwarded.
 *
 * Only gossip gets around a broken link. Each heartbeat therefore says whether its sender receives those of all
 * members, like OSPF's two-way check (RFC 2328, section 10.5). Unless all say so, the status must be gossiped.
 */
import { FrameKind, HEARTBEAT_MS } from '../../../protocols/link/index.ts';
import { Heartbeat } from '../../../protocols/schema/capacity.ts';
import { decode, encode } from '../../../protocols/wire/codec.ts';
import type { Clock, Logger } from '../../base/lib/ports.ts';
import type { NodeId } from '../consensus/types.ts';
import type { GossipGuard } from './gossip-guard.ts';
import type { RaftLinks } from './raft-links.ts';
import type { MeshHandlers, NodeStatus } from './types.ts';

/** After a one-way fault, gossip then resumes within 3.5 s, before the sender counts as unresponsive. */
const OVERDUE_MS = 1.5 * HEARTBEAT_MS;

export interface HeartbeatsDependencies {
  readonly table: { members(): readonly { readonly id: NodeId }[] };
  readonly links: Pick<RaftLinks, 'send'>;
  readonly guard: Pick<GossipGuard, 'mayAccept' | 'mayPublish' | 'mayLog'>;
  readonly handlers: Pick<MeshHandlers, 'onCapacity' | 'onDigest'>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly logger: Pick<Logger, 'warn' | 'error'>;
}

export class Heartbeats {
  readonly #deps: HeartbeatsDependencies;
  /** Each member's latest heartbeat, until it is overdue. */
  readonly #latest = new Map<NodeId, { readonly atMs: number; readonly receivesAll: boolean }>();

  constructor(dependencies: HeartbeatsDependencies) {
    this.#deps = dependencies;
  }

  /**
   * Sends a heartbeat to each member. Returns whether it had the status, which it has only if all links work.
   * @param readStatus null for a heartbeat without the status
   */
  send(readStatus: (() => NodeStatus) | null): boolean {
    const { table, links, guard, clock } = this.#deps;
    const members = table.members();
    const overdueMs = clock.monotonicMs() - OVERDUE_MS;
    for (const [id, { atMs }] of this.#latest) if (atMs < overdueMs) this.#latest.delete(id);
    const status = members.every(({ id }) => this.#latest.get(id)?.receivesAll) ? readStatus?.() : undefined;
    if (members.length === 0) return status !== undefined;
    const receivesAll = members.every(({ id }) => this.#latest.has(id));
    const withStatus = status && this.#encodeStatus(receivesAll, status);
    const bytes = withStatus ?? encode(Heartbeat, { receivesAll });
    if (!guard.mayPublish(bytes.length)) return false;
    for (const { id } of members) links.send(id, FrameKind.HEARTBEAT, bytes);
    return withStatus !== undefined;
  }

  #encodeStatus(receivesAll: boolean, status: NodeStatus): Uint8Array | undefined {
    try {
      return encode(Heartbeat, { receivesAll, ...status });
    } catch (error) {
      this.#deps.logger.error({ error }, 'the status cannot be encoded, so the heartbeat lacks it');
      return undefined;
    }
  }

  /** @throws WireError if the heartbeat is malformed */
  receive(from: NodeId, bytes: Uint8Array): void {
    const { guard, handlers, clock, logger } = this.#deps;
    if (!guard.mayAccept(from, bytes.length)) return;
    const { receivesAll, notice, digest } = decode(Heartbeat, bytes);
    if ((notice?.node ?? from) !== from || (digest?.master ?? from) !== from) {
      if (guard.mayLog(from)) logger.warn({ peer: from }, 'a heartbeat describes another node, ignored');
      return;
    }
    this.#latest.set(from, { atMs: clock.monotonicMs(), receivesAll });
    if (notice) handlers.onCapacity(notice);
    if (digest) handlers.onDigest(digest);
  }
}
