/**
 * The name server of one tenant's confined processes. It forwards their queries, and reports each answer before they
 * get it, so that the firewall can allow its addresses. The table redirects port 53 to its ports (`ruleset.ts`).
 *
 * Each of its addresses forwards to one of the machine's servers. The process's own resolver therefore retries, rotates
 * and fails over as it does on the machine.
 */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import type { Clock } from '../../base/lib/ports.ts';
import { NAME_SERVERS } from '../../base/net/addresses.ts';
import { exchange, framed, GIVE_UP_MS, messagesIn, type Transport, type Upstream } from './dns-exchange.ts';
import { failureOf, isRequest, RCODES, readAnswer, readQuery } from './dns-message.ts';
import type { NameShare } from './name-shares.ts';

/** A connection is not read while this many of its queries are in progress, or have replies that it does not take. */
export const PIPELINED_QUERIES = 4;
const IDLE_MS = 2 * GIVE_UP_MS;

export interface Resolution {
  /** The name that was asked for, in lower case. The addresses may be those of its aliases. */
  readonly name: string;
  readonly addresses: readonly string[];
  /** How long the process may cache them. */
  readonly ttlMs: number;
}

export interface NameServerEvents {
  /** The server behind each of NAME_SERVERS. With none, no query leaves the node. */
  upstreams(): readonly Upstream[];
  /** The answer waits for this, and becomes a failure if it returns false. Must not reject. */
  onResolution(resolution: Resolution): Promise<boolean>;
}

export interface NameServer {
  /** In the order of NAME_SERVERS. */
  readonly ports: readonly Readonly<Record<Transport, number>>[];
  close(): void;
}

/** What serves one of the addresses. */
interface Forwarder {
  /** The index in NAME_SERVERS. */
  readonly server: number;
  readonly events: NameServerEvents;
  readonly share: NameShare;
  readonly clock: Pick<Clock, 'after'>;
}

/** Returns null if there is no reply, which ends a connection. Never rejects. */
async function answer(message: Buffer, transport: Transport, forwarder: Forwarder): Promise<Buffer | null> {
  const { server, events, share, clock } = forwarder;
  const query = readQuery(message);
  if (query === null) return isRequest(message) ? failureOf(message, RCODES.formatError) : null;
  const { name, questionEnd } = query;
  const failure = (): Buffer => failureOf(message, RCODES.serverFailure, questionEnd);
  const release = share.hold('queries', server);
  if (release === null) return failure();
  try {
    const received = await share.inTurn(() => {
      const upstream = events.upstreams()[server];
      return upstream === undefined ? 'unreachable' : exchange(message, transport, upstream, clock);
    });
    // Over TCP, glibc asks its next server after a closed connection, but not after a failure.
    if (received === 'unreachable' && transport === 'tcp') return null;
    if (typeof received === 'string') return failure();
    return await share.inTurn(async () => {
      const { reply, addresses, ttlMs } = readAnswer(received);
      if (name === null || addresses.length === 0) return reply;
      return (await events.onResolution({ name, addresses, ttlMs })) ? reply : failure();
    });
  } finally {
    release();
  }
}

/** Answers a connection's queries in any order (RFC 7766, section 6.2.1.1). Resolves when none is in progress. */
async function serve(socket: Socket, forwarder: Forwarder): Promise<void> {
  const pending = new Set<Promise<unknown>>();
  const respond = async (message: Buffer): Promise<void> => {
    const reply = await answer(message, 'tcp', forwarder);
    if (reply === null) socket.resetAndDestroy();
    else await new Promise((written) => socket.write(framed(reply), written));
  };
  try {
    for await (const message of messagesIn(socket.iterator({ destroyOnReturn: false }))) {
      await forwarder.share.pace('tcpQueries');
      if (socket.destroyed) break;
      const responded = respond(message).finally(() => pending.delete(responded));
      pending.add(responded);
      if (pending.size >= PIPELINED_QUERIES) await Promise.race(pending);
    }
  } catch {
    socket.destroy();
  }
  // The table cannot redirect the last packet of a socket that its process has closed, so a FIN would go unanswered.
  // A process that still waits for replies has closed only its own direction, and a reset could discard them.
  if (pending.size === 0) return void socket.resetAndDestroy();
  await Promise.all(pending);
  socket.end();
}

async function listen(
  address: string,
  forwarder: Forwarder,
  cleanup: DisposableStack,
): Promise<Record<Transport, number>> {
  const connections = new Set<Socket>();
  const tcp = createServer({ allowHalfOpen: true, noDelay: true }, async (socket) => {
    socket.on('error', () => undefined);
    const release = forwarder.share.hold('connections', forwarder.server);
    if (release === null) return void socket.resetAndDestroy();
    connections.add(socket);
    socket.setTimeout(IDLE_MS, () => socket.resetAndDestroy());
    await Promise.all([new Promise((closed) => socket.once('close', closed)), serve(socket, forwarder)]);
    connections.delete(socket);
    release();
  });
  let isOpen = true;
  const udp = createSocket('udp4', async (message, from) => {
    const reply = await answer(message, 'udp', forwarder);
    if (reply !== null && isOpen) udp.send(reply, from.port, from.address);
  });
  cleanup.defer(() => {
    isOpen = false;
    udp.close();
    tcp.close();
    for (const socket of connections) socket.destroy();
  });
  for (const each of [udp, tcp]) each.on('error', () => undefined);
  await Promise.all([once(udp.bind(0, address), 'listening'), once(tcp.listen(0, address), 'listening')]);
  return { udp: udp.address().port, tcp: (tcp.address() as AddressInfo).port };
}

/** @throws if the ports cannot be opened */
export async function openNameServer(
  events: NameServerEvents,
  share: NameShare,
  clock: Pick<Clock, 'after'>,
): Promise<NameServer> {
  using opening = new DisposableStack();
  const ports = await Promise.all(
    NAME_SERVERS.map((address, server) => listen(address, { server, events, share, clock }, opening)),
  );
  const opened = opening.move();
  return { ports, close: () => opened.dispose() };
}
