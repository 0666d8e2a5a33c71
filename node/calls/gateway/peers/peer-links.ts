/** A gateway's call links to other nodes. A link is opened when it is first wanted, and closed once it is not. */
import { connect, type Socket } from 'node:net';
import { secureOutbound } from '../../../../protocols/call-link/index.ts';
import { streamOf } from '../../../../protocols/call-link/socket-stream.ts';
import { InvokeClient } from '../../../../protocols/invoke/client.ts';
import type { LinkKind } from '../../../../protocols/schema/call-link.ts';
import type { NodeId } from '../../../../protocols/schema/fields.ts';
import { type Call, type CallResult, NODE_UNREACHABLE } from '../../../../protocols/schema/invocation.ts';
import { StreamClient } from '../../../../protocols/stream/client.ts';
import type { Clock, Logger } from '../../../base/lib/ports.ts';
import type { LinkOffer } from './link-passes.ts';
import { LINK_CLOSING, LINK_KEEP_ALIVE_MS } from './peer-host.ts';

export const UNUSED_LINK_MS = 2000;
/** A node without a gateway starts one when it is asked for a link. A blocked connection is unlikely to change soon. */
export const RETRY_MS = { refused: 1000, failed: 30_000 };

interface Link {
  readonly node: NodeId;
  readonly socket: Socket;
  readonly client: Pick<InvokeClient, 'call'>;
  calls: number;
  wantedAtMs: number;
}

interface Dependencies {
  readonly obtainPass: (node: NodeId, kind: LinkKind) => Promise<LinkOffer | null>;
  readonly clock: Clock;
  readonly logger: Pick<Logger, 'warn'>;
}

export const linkKindOf = ({ stream }: Call): LinkKind => (stream === undefined ? 'buffered' : 'streamed');

export class PeerLinks {
  readonly #deps: Dependencies;
  /** The links that take new calls, by kind and node. A number is the time of the next attempt to open one. */
  readonly #current = new Map<string, Link | number>();
  readonly #open = new Set<Link>();

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
  }

  /** Returns whether the link is open. If it is not, starts to open it. */
  want(node: NodeId, kind: LinkKind): boolean {
    const nowMs = this.#deps.clock.monotonicMs();
    const link = this.#current.get(`${kind} ${node}`) ?? nowMs;
    if (typeof link === 'object') link.wantedAtMs = nowMs;
    else if (nowMs >= link) void this.#dial(node, kind);
    return typeof link === 'object';
  }

  async call(node: NodeId, taskId: string, call: Call): Promise<CallResult> {
    const key = `${linkKindOf(call)} ${node}`;
    const link = this.#current.get(key);
    if (typeof link !== 'object') return NODE_UNREACHABLE;
    link.calls += 1;
    const result = await link.client.call(taskId, call);
    link.calls -= 1;
    if (result.type === 'not-started' && result.message === LINK_CLOSING) this.#retire(key, link);
    return result;
  }

  /** Closes the links that are no longer wanted and have no calls. Call this periodically. */
  sweep(): void {
    const sinceMs = this.#deps.clock.monotonicMs() - UNUSED_LINK_MS;
    for (const [key, link] of this.#current)
      if (typeof link === 'object' && link.calls === 0 && link.wantedAtMs <= sinceMs) this.#retire(key, link);
    const current = new Set(this.#current.values());
    for (const link of this.#open) if (link.calls === 0 && !current.has(link)) link.socket.destroy();
  }

  /** Called when the mesh has lost a node. The calls in progress there fail, as they would on the mesh. */
  drop(node: NodeId): void {
    for (const link of this.#open) if (link.node === node) link.socket.destroy();
  }

  #retire(key: string, link: Link): void {
    if (this.#current.get(key) === link) this.#current.delete(key);
  }

  async #dial(node: NodeId, kind: LinkKind): Promise<void> {
    const { obtainPass, clock, logger } = this.#deps;
    const key = `${kind} ${node}`;
    this.#current.set(key, Number.POSITIVE_INFINITY);
    try {
      const offer = await obtainPass(node, kind);
      if (offer === null) return void this.#current.set(key, clock.monotonicMs() + RETRY_MS.refused);
      const { host, port } = offer;
      const raw = connect({
        host,
        port,
        noDelay: true,
        keepAlive: true,
        keepAliveInitialDelay: LINK_KEEP_ALIVE_MS,
      });
      const socket = await secureOutbound(raw, offer);
      const client = new (kind === 'buffered' ? InvokeClient : StreamClient)(streamOf(socket), (task) =>
        clock.soon(task),
      );
      const link = { node, socket, client, calls: 0, wantedAtMs: clock.monotonicMs() };
      this.#current.set(key, link);
      this.#open.add(link);
      void client.closed.then(() => {
        this.#retire(key, link);
        this.#open.delete(link);
      });
    } catch (error) {
      this.#current.set(key, clock.monotonicMs() + RETRY_MS.failed);
      logger.warn(
        { peer: node, reason: String(error) },
        "a gateway could not reach a node's mesh port, so the daemon relays its calls",
      );
    }
  }
}
