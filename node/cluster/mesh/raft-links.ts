/**
 * Manages the outgoing links, which are the long-lived streams that carry Raft frames (see protocols/link). This node
 * has one link to each connected member, and reopens a link that breaks.
 */
import type { Connection } from '@libp2p/interface';
import { LinkSender } from '../../../protocols/link/client.ts';
import { FrameKind, LINK_PROTOCOL, MAX_PAYLOAD_BYTES } from '../../../protocols/link/index.ts';
import { type BackOffRange, backOff } from '../../base/lib/back-off.ts';
import type { Cancel, Clock, Logger } from '../../base/lib/ports.ts';
import type { NodeId } from '../consensus/types.ts';
import { openStream } from './open-stream.ts';

/**
 * Backoff for reopening a link. A member refuses the link until that member has learned that this node is a member.
 */
const RETRY: BackOffRange = { firstMs: 50, longestMs: 2000 };

interface Link {
  sender: LinkSender;
  failures: number;
  cancelRetry: Cancel;
}

export interface RaftLinksDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly connection: (id: NodeId) => Connection | null;
  /** Called when a link opens, so that the round-trip time can be measured. */
  readonly onOpen: (id: NodeId) => void;
}

export class RaftLinks {
  readonly #deps: RaftLinksDependencies;
  readonly #links = new Map<NodeId, Link>();

  constructor(dependencies: RaftLinksDependencies) {
    this.#deps = dependencies;
  }

  /** Opens a link to a connected member, and reopens the link whenever it breaks. */
  keep(id: NodeId): void {
    if (this.#links.has(id)) return;
    const link: Link = { sender: this.#sender(id), failures: 0, cancelRetry: () => {} };
    this.#links.set(id, link);
    void this.#open(id, link);
  }

  drop(id: NodeId): void {
    const link = this.#links.get(id);
    this.#links.delete(id);
    link?.cancelRetry();
    link?.sender.close();
  }

  stop(): void {
    for (const id of [...this.#links.keys()]) this.drop(id);
  }

  /** Sends a frame to a member. Returns false if the frame was dropped. */
  send(id: NodeId, kind: FrameKind, payload: Uint8Array): boolean {
    if (kind === FrameKind.RAFT && payload.length > MAX_PAYLOAD_BYTES) {
      this.#deps.logger.error({ peer: id, bytes: payload.length }, 'consensus frame over the limit, dropped');
      return false;
    }
    return this.#links.get(id)?.sender.send(kind, payload) ?? false;
  }

  /**
   * Resets the link's backoff. Called when the peer responds, which shows that the peer accepts this node's frames.
   */
  proved(id: NodeId): void {
    const link = this.#links.get(id);
    if (link !== undefined) link.failures = 0;
  }

  #sender(id: NodeId): LinkSender {
    const sender: LinkSender = new LinkSender({
      onBroken: () => {
        const link = this.#links.get(id);
        if (link?.sender === sender) this.#retry(id, link);
      },
    });
    return sender;
  }

  async #open(id: NodeId, link: Link): Promise<void> {
    const { sender } = link;
    const connection = this.#deps.connection(id);
    if (connection === null) return this.#retry(id, link);
    try {
      const stream = await openStream(connection, LINK_PROTOCOL, { clock: this.#deps.clock });
      if (this.#links.get(id) !== link || link.sender !== sender) {
        stream.abort(new Error('the link is no longer needed'));
        return;
      }
      sender.attach(stream);
      if (sender.attached) this.#deps.onOpen(id);
    } catch (error) {
      this.#deps.logger.debug({ peer: id, error }, 'link not opened');
      if (this.#links.get(id) === link && link.sender === sender) this.#retry(id, link);
    }
  }

  #retry(id: NodeId, link: Link): void {
    link.sender.close();
    link.sender = this.#sender(id);
    link.cancelRetry();
    const delayMs = backOff(RETRY, link.failures++);
    link.cancelRetry = this.#deps.clock.after(delayMs, () => void this.#open(id, link));
  }
}
