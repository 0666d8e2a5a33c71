/** Both ends of a connection that carries calls with their payloads: between two nodes, or within one. */

import { once } from 'node:events';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { streamOf } from '../../../protocols/call-link/socket-stream.ts';
import { InvokeClient } from '../../../protocols/invoke/client.ts';
import type { InvokeHandlerDependencies } from '../../../protocols/invoke/handler.ts';
import { serveInvocations } from '../../../protocols/invoke/handler.ts';
import type { LinkKind } from '../../../protocols/schema/call-link.ts';
import type { Call, CallResult } from '../../../protocols/schema/invocation.ts';
import { notStarted } from '../../../protocols/schema/invocation.ts';
import { StreamClient } from '../../../protocols/stream/client.ts';
import { serveStreams } from '../../../protocols/stream/handler.ts';
import { ByteBudget } from '../../../protocols/wire/budget.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { Pace } from '../../base/lib/turns.ts';
import { connectLocally } from '../../base/net/local-socket.ts';
import { pacedDuplex } from '../../base/net/paced-duplex.ts';
import type { Purpose } from './messages.ts';

const UNFINISHED_BYTES = 64 * 1024 ** 2;

export type LinkClient = Pick<InvokeClient, 'call' | 'closed'>;

export const linkKindOf = ({ stream }: Call): LinkKind => (stream === undefined ? 'buffered' : 'streamed');

export const openLinkClient = (socket: Duplex, kind: LinkKind, clock: Pick<Clock, 'soon'>): LinkClient =>
  new (kind === 'buffered' ? InvokeClient : StreamClient)(streamOf(socket), (task) => clock.soon(task));

/** Serves one link until it closes. Never rejects. */
export async function serveLink(
  socket: Duplex,
  kind: LinkKind,
  { onCall, clock }: Pick<InvokeHandlerDependencies, 'onCall'> & { readonly clock: Pick<Clock, 'soon'> },
): Promise<void> {
  await (kind === 'buffered' ? serveInvocations : serveStreams)(streamOf(socket), {
    soon: (task) => clock.soon(task),
    budget: new ByteBudget(UNFINISHED_BYTES),
    onCall,
  }).catch(() => socket.destroy());
}

interface LinkPayer {
  readonly key: string;
  readonly pace: Pace;
}

/** Links to the daemon and to the gateways of this node. Each is opened on first use. */
export class LocalLinks {
  readonly #clock: Pick<Clock, 'soon'>;
  readonly #dial: ((path: string) => Socket) | undefined;
  readonly #links = new Map<string, Promise<LinkClient | null>>();
  readonly #sockets = new Set<Socket>();

  constructor(clock: Pick<Clock, 'soon'>, dial?: (path: string) => Socket) {
    this.#clock = clock;
    this.#dial = dial;
  }

  /** @param payer whose link the call takes, so that it does not wait behind another tenant's payloads */
  call(address: string, taskId: string, call: Call, payer?: LinkPayer): Promise<CallResult> {
    const purpose: Purpose = { type: 'calls', kind: linkKindOf(call) };
    return this.#call(address, purpose, taskId, call, payer);
  }

  /** Lets a gateway select the version. The call has no stream. */
  callByName(
    address: string,
    callee: { readonly tenant: string; readonly reference: string },
    call: Call,
  ): Promise<CallResult> {
    return this.#call(address, { type: 'source', ...callee }, 'named', call);
  }

  async #call(
    address: string,
    purpose: Purpose,
    taskId: string,
    call: Call,
    payer?: LinkPayer,
  ): Promise<CallResult> {
    const key = JSON.stringify([address, purpose, payer?.key]);
    const link =
      this.#links.get(key) ??
      this.#open(key, connectLocally(address, purpose, this.#dial), linkKindOf(call), payer?.pace);
    this.#links.set(key, link);
    return (await link)?.call(taskId, call) ?? notStarted('a gateway of the node has ended');
  }

  close(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  async #open(
    key: string,
    socket: Socket,
    kind: LinkKind,
    pace: Pace | undefined,
  ): Promise<LinkClient | null> {
    this.#sockets.add(socket);
    socket.once('close', () => {
      this.#sockets.delete(socket);
      this.#links.delete(key);
    });
    const isConnected = await once(socket, 'connect').then(Boolean, () => false);
    return isConnected ? openLinkClient(pace ? pacedDuplex(socket, pace) : socket, kind, this.#clock) : null;
  }
}
