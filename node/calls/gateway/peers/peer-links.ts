/**
 * A gateway's call links to other nodes. A link is opened when it is first wanted, and closed once it is not. Each
 * tenant has its own, so that no call waits behind another tenant's payloads.
 *
 * A link takes calls only after large packets have passed it. Once it is silent, the next call opens another, and the
 * old one stays open for its calls until they end or it is dead.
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
import { LinkWatch, type LinkWatchOptions } from '../../routing/link-watch.ts';
import type { Destination } from '../../routing/node-links.ts';
import { linkKindOf, openLinkClient } from '../call-links.ts';
import type { LinkOffer } from './link-passes.ts';
import { LINK_CLOSING, LINK_KEEP_ALIVE_MS } from './peer-host.ts';

/** An idle link costs only a socket, and opening one takes several round trips. */
export const UNUSED_LINK_MS = 3_600_000;
/** A node of release 0.3 or 0.4 starts a gateway when it is asked for a link. A blocked connection is unlikely to change soon. */
export const RETRY_MS = { refused: 1000, failed: 30_000 };
/** Health names a dead link until another works, or for this long after the last attempt to open one. */
export const BROKEN_MS = 2 * RETRY_MS.failed;

interface Link {
  readonly key: string;
  readonly node: NodeId;
  readonly socket: Socket;
  readonly watch: LinkWatch;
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
  readonly #options: LinkWatchOptions;
  readonly #deps: Dependencies;
  /** The links that take new calls. A promise is an attempt to open one, and resolves early if that takes long. */
  readonly #current = new Map<string, Link | Promise<void>>();
  readonly #open = new Set<Link>();
  /** By node, the time of the next attempt after a failure. */
  readonly #retryAtMs = new Map<NodeId, number>();
  readonly #brokenAtMs = new Map<NodeId, number>();
  #cancelSweeps: Cancel | null = null;

  constructor(options: LinkWatchOptions, dependencies: Dependencies) {
    this.#options = options;
    this.#deps = dependencies;
  }

  /** The nodes to which a link has stopped responding. */
  get unresponsive(): NodeId[] {
    const waiting = [...this.#open].flatMap(({ node, watch }) => (watch.isUnresponsive ? node : []));
    return [...new Set([...waiting, ...this.#brokenAtMs.keys().filter((node) => this.#isBroken(node))])];
  }

  /** Returns whether the link is open, or a promise if it is worth waiting for. */
  want(node: NodeId, kind: LinkKind, payer: Payer): boolean | Promise<void> {
    const { clock } = this.#deps;
    const nowMs = clock.monotonicMs();
    const key = keyOf(node, kind, payer);
    if (!this.#current.has(key) && nowMs >= (this.#retryAtMs.get(node) ?? nowMs))
      this.#current.set(key, within(this.#dial(node, kind, payer), this.#options.peerTimeoutMs, clock));
    const link = this.#current.get(key);
    if (link instanceof Promise) return !this.#isBroken(node) && link;
    if (link !== undefined) link.wantedAtMs = nowMs;
    return link !== undefined;
  }

  /** See `LinkWatch.call`. */
  async call(to: Destination, payer: Payer, taskId: string, call: Call): Promise<CallResult> {
    const kind = linkKindOf(call);
    const key = keyOf(to.node, kind, payer);
    const send = async (link: Link | Promise<void> | undefined): Promise<CallResult> => {
      if (link === undefined || link instanceof Promise) return NODE_UNREACHABLE;
      const result = await link.watch.call(to.timeLimitMs, taskId, call);
      this.#closeIfDone(link);
      return result;
    };
    const link = this.#current.get(key);
    const result = await send(link);
    if (result !== NODE_UNREACHABLE || link instanceof Promise || !link?.watch.mayBeSlow) return result;
    // On a slow network, payloads that went to the mesh instead would delay Raft.
    await this.want(to.node, kind, payer);
    return send(this.#current.get(key));
  }

  /** Closes the links to one node, or with null to all. The calls in progress there fail, as they would on the mesh. */
  drop(node: NodeId | null): void {
    if (node !== null) for (const failures of [this.#retryAtMs, this.#brokenAtMs]) failures.delete(node);
    for (const link of this.#open) if (node === null || link.node === node) link.socket.destroy();
  }

  #isBroken(node: NodeId): boolean {
    const sinceMs = this.#brokenAtMs.get(node) ?? Number.NEGATIVE_INFINITY;
    return this.#deps.clock.monotonicMs() - sinceMs < BROKEN_MS;
  }

  #sweep(): void {
    const sinceMs = this.#deps.clock.monotonicMs() - UNUSED_LINK_MS;
    for (const link of this.#open) if (link.watch.isIdle && link.wantedAtMs <= sinceMs) link.socket.destroy();
  }

  #retire(link: Link): void {
    if (this.#current.get(link.key) === link) this.#current.delete(link.key);
  }

  #closeIfDone(link: Link): void {
    if (link.watch.isIdle && this.#current.get(link.key) !== link) link.socket.destroy();
  }

  async #dial(node: NodeId, kind: LinkKind, payer: Payer): Promise<void> {
    const { obtainPass, clock, logger } = this.#deps;
    let raw: Socket | undefined;
    let proven: Link | undefined;
    try {
      const offer = await obtainPass(node, kind);
      if (offer === null) return void this.#retryAtMs.set(node, clock.monotonicMs() + RETRY_MS.refused);
      const { host, port } = offer;
      raw = connect({
        host,
        port,
        noDelay: true,
        keepAlive: true,
        keepAliveInitialDelay: LINK_KEEP_ALIVE_MS,
      });
      const link = this.#add(node, kind, payer, raw, await secureOutbound(raw, offer));
      const proof = await link.watch.prove(kind === 'streamed');
      if (isClosing(proof)) return void link.socket.destroy();
      if (link.watch.isSilent) throw new Error('the link closed before large packets had passed it');
      proven = link;
      this.#brokenAtMs.delete(node);
    } catch (error) {
      // A port that never answers is normal behind NAT. One that stops in the handshake drops its large packets.
      const hasStalled = Boolean(raw?.bytesRead) && Object(error).cause?.name === 'TimeoutError';
      if (hasStalled || this.#isBroken(node)) this.#brokenAtMs.set(node, clock.monotonicMs());
      this.#retryAtMs.set(node, clock.monotonicMs() + RETRY_MS.failed);
      logger.warn(
        { peer: node, reason: String(error) },
        "a gateway could not reach a node's mesh port, so the daemon relays its calls",
      );
    } finally {
      if (proven === undefined) this.#current.delete(keyOf(node, kind, payer));
      else this.#current.set(proven.key, proven);
    }
  }

  #add(node: NodeId, kind: LinkKind, payer: Payer, raw: Socket, socket: Socket): Link {
    const { newPace, clock, logger } = this.#deps;
    const key = keyOf(node, kind, payer);
    const client = openLinkClient(pacedDuplex(socket, newPace(payer)), kind, clock);
    const invoke = async (taskId: string, call: Call): Promise<CallResult> => {
      const result = await client.call(taskId, call);
      if (isClosing(result)) this.#retire(link);
      return result;
    };
    const onDead = (): void => {
      if (socket.destroyed || raw.destroyed) return;
      logger.warn({ peer: node }, 'a call link stopped responding, and was closed');
      const successor = this.#current.get(key);
      if (successor === undefined || successor instanceof Promise)
        this.#brokenAtMs.set(node, clock.monotonicMs());
      // After a plain close, the kernel would go on sending calls that have long been reported as lost.
      raw.resetAndDestroy();
    };
    const watch = new LinkWatch(this.#options, {
      invoke,
      socket: {
        bytes: socket,
        onSilent: () => this.#retire(link),
        onDead,
        onIdle: () => this.#closeIfDone(link),
      },
      clock,
    });
    const link: Link = { key, node, socket, watch, wantedAtMs: clock.monotonicMs() };
    this.#open.add(link);
    this.#cancelSweeps ??= clock.every(UNUSED_LINK_MS / 2, () => this.#sweep());
    socket.once('close', () => {
      this.#retire(link);
      this.#open.delete(link);
      if (this.#open.size > 0) return;
      this.#cancelSweeps?.();
      this.#cancelSweeps = null;
    });
    return link;
  }
}

const isClosing = (result: CallResult): boolean =>
  // biome-ignore lint/plugin: The other node may run an earlier release, which sends only this text.
  result.type === 'not-started' && result.message === LINK_CLOSING;

function within(work: Promise<void>, limitMs: number, clock: Pick<Clock, 'after'>): Promise<void> {
  return new Promise((resolve) => {
    const cancel = clock.after(limitMs, resolve);
    void work.then(cancel).then(resolve);
  });
}
