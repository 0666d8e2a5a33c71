/** Lets call links (protocols/call-link/) share the mesh's port, so that they need no further firewall rule. */
import type { Server, Socket } from 'node:net';
import type { Transport } from '@libp2p/interface';
import { isPreamble, passIdOf } from '../../../protocols/call-link/index.ts';

/** A connection that is silent for this long goes to libp2p, which limits unfinished handshakes. */
const FIRST_BYTES_MS = 250;

/** Takes ownership of the socket, from which this process reads nothing more. */
export type OnCallLink = (passId: string, socket: Socket) => void;

/** `pause` stops reading only once the stream's buffer is full, so this uses the socket's private handle. */
function stopReading(socket: Socket): void {
  const { _handle: handle } = socket as Socket & {
    readonly _handle?: { reading: boolean; readStop(): void } | null;
  };
  if (!handle) return;
  // A gateway inside the daemon gets this very socket, and TLS starts reading only if the flag is clear.
  handle.reading = false;
  handle.readStop();
}

/** @param maxSilent with more connections that have sent nothing, the oldest goes to libp2p at once */
export function divertCallLinks(
  server: Server,
  onCallLink: OnCallLink,
  maxSilent = Number.POSITIVE_INFINITY,
): void {
  const silent = new Set<() => void>();
  const listeners = server.listeners('connection');
  server.removeAllListeners('connection').on('connection', (socket) => {
    const passOn = (): void => {
      endWait();
      socket.off('data', onData);
      // libp2p throws at a connection that it gets after it has stopped listening.
      if (socket.destroyed || !server.listening) return void socket.destroy();
      for (const listener of listeners) listener.call(server, socket);
      socket.resume();
    };
    const onData = (bytes: Buffer): void => {
      socket.pause();
      if (!isPreamble(bytes)) {
        socket.unshift(bytes);
        return void passOn();
      }
      endWait();
      const passId = passIdOf(bytes);
      stopReading(socket);
      if (passId === null) socket.destroy();
      else onCallLink(passId, socket);
    };
    const timer = setTimeout(passOn, FIRST_BYTES_MS);
    const endWait = (): void => {
      clearTimeout(timer);
      silent.delete(passOn);
    };
    socket.on('error', () => undefined).once('data', onData);
    const [passOnOldest] = silent.add(passOn);
    if (silent.size > maxSilent) passOnOldest?.();
  });
}

/** The transport does not expose its servers, so this uses a private field of each listener. */
export function sharingPort<Components>(
  make: (components: Components) => Transport,
  onCallLink: OnCallLink | undefined,
  maxSilent?: number,
): (components: Components) => Transport {
  return (components) => {
    const transport = make(components);
    if (onCallLink === undefined) return transport;
    const createListener = transport.createListener.bind(transport);
    transport.createListener = (options) => {
      const listener = createListener(options);
      const { server } = listener as typeof listener & { readonly server?: Server };
      if (server === undefined) throw new Error('libp2p has other listeners than before');
      divertCallLinks(server, onCallLink, maxSilent);
      return listener;
    };
    return transport;
  };
}
