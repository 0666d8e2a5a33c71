/** Sends one DNS query to one of the machine's name servers (RFC 1035, section 4.2). */
import { createSocket } from 'node:dgram';
import { connect, isIP } from 'node:net';
import type { Clock } from '../../base/lib/ports.ts';
import { HEADER_BYTES } from './dns-message.ts';

export type Transport = 'udp' | 'tcp';
export interface Upstream {
  readonly host: string;
  readonly port: number;
}

/** Resolvers ask again after 5 s, and still accept the answer to their first query. */
export const GIVE_UP_MS = 10_000;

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

/** Never rejects. */
export async function exchange(
  query: Buffer,
  transport: Transport,
  server: Upstream,
  clock: Pick<Clock, 'after'>,
): Promise<Buffer | 'unreachable' | 'silent'> {
  const { promise, resolve } = Promise.withResolvers<Buffer | 'unreachable' | 'silent'>();
  using cleanup = new DisposableStack();
  cleanup.defer(clock.after(GIVE_UP_MS, () => resolve('silent')));
  cleanup.defer(
    SEND[transport](query, server, (reply) => {
      if (reply === null) resolve('unreachable');
      else if (reply.length >= HEADER_BYTES && reply.readUInt16BE() === query.readUInt16BE()) resolve(reply);
    }),
  );
  return await promise;
}
