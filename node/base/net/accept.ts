/**
 * Accepts connections that read into one shared buffer. Node's own server has no such option, and allocates 64 KiB for
 * each read. Node does not document the handle that this uses.
 */
import { type Server, Socket, type SocketConstructorOpts } from 'node:net';
import { MAX_SLICE_BYTES } from '../lib/paced-reader.ts';

const SHARED = Buffer.allocUnsafe(MAX_SLICE_BYTES);

interface Handles {
  readonly _handle?: { onconnection?: (status: number, handle: object) => void } | null;
}

/**
 * Takes over the connections of a listening server. They allow a half-close, and send without delay.
 * @param sharesBuffer whether the bytes of a `data` event may be overwritten after that event
 */
export function acceptFrom(
  server: Server,
  sharesBuffer: () => boolean,
  onSocket: (socket: Socket) => void,
): void {
  const { _handle: listening } = server as Handles;
  if (!listening) return;
  listening.onconnection = (status, handle) => {
    if (status !== 0) return;
    const callback = (length: number): boolean => {
      socket.emit('data', SHARED.subarray(0, length));
      return true;
    };
    const onread = sharesBuffer() ? { buffer: SHARED, callback } : undefined;
    const socket = new Socket({ handle, allowHalfOpen: true, onread } as SocketConstructorOpts);
    onSocket(socket.setNoDelay());
  };
}
