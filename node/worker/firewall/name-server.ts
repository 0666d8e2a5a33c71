/**
 * The name server of one tenant's confined processes. It forwards their queries, and reports each answer before they
 * get it, so that the firewall can allow its addresses. The table redirects port 53 to its ports (`ruleset.ts`).
 */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import dns, { type Packet } from 'dns-packet';
import { orNull } from '../../base/lib/or-null.ts';
import type { Clock } from '../../base/lib/ports.ts';
import { NAME_SERVER } from '../../base/net/addresses.ts';
import { exchange, framed, GIVE_UP_MS, messagesIn, type Transport, type Upstream } from './dns-exchange.ts';

/** Each query in progress holds a socket. The table limits packets, so a connection carries only a few queries. */
export const LIMITS = { queries: 256, connections: 64, queriesOfConnection: 4 };
const SERVFAIL = 2;

export interface Resolution {
  /** The name that was asked for, in lower case. The addresses may be those of its aliases. */
  readonly name: string;
  readonly addresses: readonly string[];
  /** How long the process may cache them. */
  readonly ttlMs: number;
}

export interface NameServerEvents {
  /** With none, no query leaves the node. */
  upstreams(): readonly Upstream[];
  /** The answer waits for this, and becomes a failure if it returns false. Must not reject. */
  onResolution(resolution: Resolution): Promise<boolean>;
}

export interface NameServer {
  readonly ports: Readonly<Record<Transport, number>>;
  close(): void;
}

const nameIn = (query: Buffer): string | undefined => orNull(() => dns.decode(query))?.questions?.[0]?.name;

function resolutionIn(reply: Buffer, name: string): Resolution | null {
  const records = (orNull(() => dns.decode(reply))?.answers ?? []).flatMap((each) =>
    each.type === 'A' || each.type === 'AAAA' ? each : [],
  );
  if (records.length === 0) return null;
  const ttlMs = 1000 * Math.max(...records.map(({ ttl = 0 }) => ttl));
  return { name: name.toLowerCase(), addresses: records.map(({ data }) => data), ttlMs };
}

/** @throws if the ports cannot be opened */
export async function openNameServer(
  events: NameServerEvents,
  clock: Pick<Clock, 'after'>,
): Promise<NameServer> {
  let queries = 0;
  /** Returns null for what is not a query. */
  const answer = async (message: Buffer, transport: Transport): Promise<Buffer | null> => {
    const query = orNull((): Packet => dns.decode(message));
    const [question, ...others] = query?.questions ?? [];
    if (query?.type !== 'query' || question === undefined || others.length > 0) return null;
    const { id, flags, additionals = [] } = query;
    const questions = [question];
    // The upstream server gets the name as it was understood here, although a label may contain a dot.
    const options = additionals.filter(({ type }) => type === 'OPT');
    const forwarded = orNull(() => dns.encode({ type: 'query', id, flags, questions, additionals: options }));
    // An empty label would end the name early, and the answer for another name would pass for this one's.
    if (forwarded === null || nameIn(forwarded) !== question.name) return null;
    const failure = (): Buffer =>
      dns.encode({ type: 'response', id, flags: dns.RECURSION_AVAILABLE | SERVFAIL, questions });
    if (queries >= LIMITS.queries) return failure();
    queries += 1;
    try {
      const reply = await exchange(forwarded, transport, events.upstreams(), clock);
      if (reply === null) return failure();
      const resolution = question.class === 'IN' ? resolutionIn(reply, question.name) : null;
      return resolution === null || (await events.onResolution(resolution)) ? reply : failure();
    } finally {
      queries -= 1;
    }
  };

  const connections = new Set<Socket>();
  const serve = async (socket: Socket): Promise<void> => {
    let left = LIMITS.queriesOfConnection;
    for await (const message of messagesIn(socket.iterator({ destroyOnReturn: false }))) {
      const reply = await answer(message, 'tcp');
      if (reply !== null) socket.write(framed(reply));
      if (reply === null || --left === 0) return void socket.end();
    }
    // The table cannot redirect the last packet of a socket that its process has closed, so a FIN would go unanswered.
    socket.resetAndDestroy();
  };
  const tcp = createServer({ allowHalfOpen: true, noDelay: true }, (socket) => {
    connections.add(socket);
    socket.on('error', () => undefined).on('close', () => connections.delete(socket));
    socket.setTimeout(GIVE_UP_MS, () => socket.resetAndDestroy());
    serve(socket).catch(() => socket.destroy());
  });
  tcp.maxConnections = LIMITS.connections;
  let isOpen = true;
  const udp = createSocket('udp4', async (message, { port, address }) => {
    const reply = await answer(message, 'udp');
    if (reply !== null && isOpen) udp.send(reply, port, address);
  });
  const close = (): void => {
    isOpen = false;
    udp.close();
    tcp.close();
    for (const socket of connections) socket.destroy();
  };
  for (const each of [udp, tcp]) each.on('error', () => undefined);
  await Promise.all([
    once(udp.bind(0, NAME_SERVER), 'listening'),
    once(tcp.listen(0, NAME_SERVER), 'listening'),
  ]).catch((error: unknown) => {
    close();
    throw error;
  });
  return { ports: { udp: udp.address().port, tcp: (tcp.address() as AddressInfo).port }, close };
}
