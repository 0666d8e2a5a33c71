/** Sends one DNS query to the machine's name servers (RFC 1035, section 4.2). */
import { createSocket } from 'node:dgram';
import { connect, isIP } from 'node:net';
import type { Clock } from '../../base/lib/ports.ts';

export type Transport = 'udp' | 'tcp';
export interface Upstream {
  readonly host: string;
  readonly port: number;
}

/** The next server is asked too after this time. An answer of an earlier one still counts. */
export const NEXT_SERVER_MS = 2_000;
/** Resolvers ask again after 5 s, and still accept the answer to their first query. */
export const GIVE_UP_MS = 10_000;
const HEADER_BYTES = 12;
/** SERVFAIL, NOTIMP and REFUSED, after which resolvers ask their next server. */
const FAILURES = [2, 4, 5];

/** Over TCP, a message follows its length. */
export function framed(message: Buffer): Buffer {
  const frame = Buffer.concat([Buffer.alloc(2), message]);
  frame.writeUInt16BE(message.length);
  return frame;
}

export async function* messagesIn(stream: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let rest = Buffer.alloc(0);
  for await (const chunk of stream) {
    rest = Buffer.concat([rest, chunk]);
    while (rest.length >= 2 && rest.length >= 2 + rest.readUInt16BE()) {
      const end = 2 + rest.readUInt16BE();
      yield rest.subarray(2, end);
      rest = rest.subarray(end);
    }
  }
}

/** `onReply` gets null if the server cannot be reached. Returns a function that closes the socket. */
type Send = (query: Buffer, to: Upstream, onReply: (reply: Buffer | null) => void) => () => void;

const SEND: Readonly<Record<Transport, Send>> = {
  // A socket for each query gives it a random port, which makes an answer hard to forge (RFC 5452).
  udp(query, { host, port }, onReply) {
    const socket = createSocket(isIP(host) === 6 ? 'udp6' : 'udp4');
    socket.on('error', () => onReply(null)).on('message', onReply);
    socket.once('connect', () => socket.send(query)).connect(port, host);
    return () => socket.close();
  },
  tcp(query, { host, port }, onReply) {
    const socket = connect(port, host);
    socket.write(framed(query));
    messagesIn(socket)
      .next()
      .then(
        ({ value }) => onReply(value ?? null),
        () => onReply(null),
      );
    return () => socket.destroy();
  },
};

/** Resolves with the first usable reply, or else with the last failure, or null. Never rejects. */
export async function exchange(
  query: Buffer,
  transport: Transport,
  servers: readonly Upstream[],
  clock: Pick<Clock, 'after'>,
): Promise<Buffer | null> {
  const { promise, resolve } = Promise.withResolvers<Buffer | null>();
  const waiting = [...servers];
  const asked = new Set<Upstream>();
  let failure: Buffer | null = null;
  using cleanup = new DisposableStack();
  const askNext = (): void => {
    if (cleanup.disposed) return;
    const server = waiting.shift();
    if (server === undefined) return void (asked.size === 0 && resolve(failure));
    asked.add(server);
    const cancel = clock.after(NEXT_SERVER_MS, askNext);
    cleanup.defer(cancel);
    cleanup.defer(
      SEND[transport](query, server, (reply) => {
        if (reply !== null && (reply.length < HEADER_BYTES || reply.readUInt16BE() !== query.readUInt16BE()))
          return;
        if (reply !== null && !FAILURES.includes(reply.readUInt8(3) & 0xf)) return resolve(reply);
        failure = reply ?? failure;
        cancel();
        if (asked.delete(server)) askNext();
      }),
    );
  };
  cleanup.defer(clock.after(GIVE_UP_MS, () => resolve(failure)));
  askNext();
  return await promise;
}
