/**
 * Batches the writes of one event loop iteration into one system call. libp2p writes each multiplexer frame
 * separately: several for a short RPC, and hundreds when a member opens many streams.
 */
import type { Socket } from 'node:net';

type Secure = (connection: never) => unknown;

/** The transport does not expose its sockets, so this uses a private field of the connection. */
function cork(connection: unknown): void {
  const { socket } = connection as { readonly socket?: Pick<Socket, 'cork' | 'uncork' | 'writableCorked'> };
  if (socket === undefined) throw new Error('libp2p has other connections than before');
  const holder = socket as typeof socket & { write: (...args: unknown[]) => boolean };
  const write = holder.write.bind(socket);
  holder.write = (...args) => {
    if (socket.writableCorked === 0) {
      socket.cork();
      setImmediate(() => socket.uncork());
    }
    return write(...args);
  };
}

/** Wraps the encrypter, because it receives every inbound and outbound connection before the first write. */
export function corked<Components, Encrypter extends Record<'secureInbound' | 'secureOutbound', Secure>>(
  make: (components: Components) => Encrypter,
): (components: Components) => Encrypter {
  return (components) => {
    const encrypter = make(components);
    for (const side of ['secureInbound', 'secureOutbound'] as const) {
      const secure = encrypter[side].bind(encrypter) as (...args: unknown[]) => unknown;
      Object.defineProperty(encrypter, side, {
        value: (connection: unknown, ...rest: unknown[]) => {
          cork(connection);
          return secure(connection, ...rest);
        },
      });
    }
    return encrypter;
  };
}
