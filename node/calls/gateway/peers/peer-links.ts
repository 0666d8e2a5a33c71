/**
 * A gateway's call links to other nodes. A link is opened when it is first wanted, and closed once it is not. Each
 * tenant has its own, so that no call waits behind another tenant's payloads.
 */

import type { Socket } from 'node:net';
import { connect } from 'node:net';
import { secureOutbound } from '../../../../protocols/call-link/index.ts';
import type { LinkKind } from '../../../../protocols/schema/call-link.ts';
import type { NodeId } from '../../../../protocols/schema/fields.ts';
import type { Call, CallResult } from '../../../../protocols/schema/invocation.ts';
import { NODE_UNREACHABLE } from '../../../../protocols/schema/invocation.ts';
import type { Cancel, Clock, Logger } from '../../../base/lib/ports.ts';
import type { Pace } from '../../../base/lib/turns.ts';
import { pacedDuplex } from '../../../base/net/paced-duplex.ts';
import type { Payer } from '../../entries/control.ts';
import type { LinkClient } from '../call-links.ts';
import { linkKindOf, openLinkClient } from '../call-links.ts';
import type { LinkOffer } from './link-passes.ts';
import { LINK_CLOSING, LINK_KEEP_ALIVE_MS } from './peer-host.ts';

export const UNUSED_LINK_MS = 60_000;
/** A node of release 0.3 or 0.4 starts a gateway when it is asked for a link. A blocked connection is unlikely to change soon. */
export const RETRY_MS = { refused: 1000, failed: 30_000 };

interface Link {
  readonly node: NodeId;
  readonly socket: Socket;
  readonly client: LinkClient;
  calls: number;
  wantedAtMs: number;
}

interface Dependencies {
  readonly obtainPass: (node: NodeId, kind: LinkKind) => Promise<LinkOffer | null>;
  readonly newPace: (payer: Payer) => Pace;
  readonly clock: Clock;
  readonly logger: Pick<Logger, 'warn'>;
}

export const keyOfPayer = ({ tenant, hasTarget }: Payer): string => `${hasTarget} ${tenant}`;
const keyOf = (node: NodeId, kind: LinkKind, payer: Payer): string => `${node} ${kind} ${keyOfPayer(payer)}`;

export class PeerLinks {
  readonly #deps: Dependencies;
  /** The links that take new calls. A promise is an attempt to open one. */
  readonly #current = new Map<string, Link | Promise<void>>();
  readonly #open = new Set<Link>();
  /** By node, the time of the next attempt after a failure. */
  readonly #retryAtMs = new Map<NodeId, number>();
  #cancelSweeps: Cancel | null = null;

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
  }

  /** Returns whether the link is open, or a promise while it is being opened. */
  want(node: NodeId, kind: LinkKind, payer: Payer): boolean | Promise<void> {
    const nowMs = this.#deps.clock.monotonicMs();
    const key = keyOf(node, kind, payer);
    const link = this.#current.get(key);
    if (link instanceof Promise) return link;
    if (link !== undefined) link.wantedAtMs = nowMs;
    if (link !== undefined || nowMs < (this.#retryAtMs.get(node) ?? nowMs)) return link !== undefined;
    const opening = this.#dial(node, kind, payer);
    this.#current.set(key, opening);
    return opening;
  }

  async call(node: NodeId, payer: Payer, taskId: string, call: Call): Promise<CallResult> {
    const key = keyOf(node, linkKindOf(call), payer);
    const link = this.#current.get(key);
    if (link === undefined || link instanceof Promise) return NODE_UNREACHABLE;
    link.calls += 1;
    const result = await link.client.call(taskId, call);
    link.calls -= 1;
    if (result.type === 'not-started' && result.message === LINK_CLOSING) this.#retire(key, link);
    if (link.calls === 0 && this.#current.get(key) !== link) link.socket.destroy();
    return result;
  }

  /** Closes the links to one node, or with null to all. The calls in progress there fail, as they would on the mesh. */
  drop(node: NodeId | null): void {
    if (node !== null) this.#retryAtMs.delete(node);
    for (const link of this.#open) if (node === null || link.node === node) link.socket.destroy();
  }

  #sweep(): void {
    const sinceMs = this.#deps.clock.monotonicMs() - UNUSED_LINK_MS;
    for (const link of this.#open) if (link.calls === 0 && link.wantedAtMs <= sinceMs) link.socket.destroy();
  }

  #retire(key: string, link: Link): void {
    if (this.#current.get(key) === link) this.#current.delete(key);
  }

  async #dial(node: NodeId, kind: LinkKind, payer: Payer): Promise<void> {
    const { obtainPass, newPace, clock, logger } = this.#deps;
    const key = keyOf(node, kind, payer);
    let link: Link | null = null;
    try {
      const offer = await obtainPass(node, kind);
      if (offer === null) return void this.#retryAtMs.set(node, clock.monotonicMs() + RETRY_MS.refused);
      const { host, port } = offer;
      const raw = connect({
        host,
        port,
        noDelay: true,
        keepAlive: true,
        keepAliveInitialDelay: LINK_KEEP_ALIVE_MS,
      });
      const socket = await secureOutbound(raw, offer);
      const client = openLinkClient(pacedDuplex(socket, newPace(payer)), kind, clock);
      link = { node, socket, client, calls: 0, wantedAtMs: clock.monotonicMs() };
    } catch (error) {
      this.#retryAtMs.set(node, clock.monotonicMs() + RETRY_MS.failed);
      logger.warn(
        { peer: node, reason: String(error) },
        "a gateway could not reach a node's mesh port, so the daemon relays its calls",
      );
    } finally {
      if (link === null) this.#current.delete(key);
      else this.#add(key, link);
    }
  }

  #add(key: string, link: Link): void {
    this.#current.set(key, link);
    this.#open.add(link);
    this.#cancelSweeps ??= this.#deps.clock.every(UNUSED_LINK_MS / 2, () => this.#sweep());
    link.socket.once('close', () => {
      this.#retire(key, link);
      this.#open.delete(link);
      if (this.#open.size > 0) return;
      this.#cancelSweeps?.();
      this.#cancelSweeps = null;
    });
  }
}
