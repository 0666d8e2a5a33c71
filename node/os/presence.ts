/**
 * Tells whether another process of this machine is alive, without its process id, which means nothing in another PID
 * namespace. The process listens on a Unix socket. The kernel accepts connections for as long as it exists, even if it
 * is stopped, and refuses them once it has ended in any way (unix(7)).
 */
import { once } from 'node:events';
import { closeSync, existsSync, openSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { basename, dirname } from 'node:path';

const MAX_ADDRESS_BYTES = 100;

/** Node silently truncates a long socket path, so a long path is shortened through a descriptor of its directory. */
export function socketAddressOf(path: string): { readonly path: string } & Disposable {
  if (Buffer.byteLength(path) <= MAX_ADDRESS_BYTES) return { path, [Symbol.dispose]: () => undefined };
  const fd = openSync(dirname(path), 'r');
  return { path: `/proc/self/fd/${fd}/${basename(path)}`, [Symbol.dispose]: () => closeSync(fd) };
}

/** Creates the socket, and returns a function that removes it. It does not keep this process running. */
export async function announcePresence(path: string): Promise<() => void> {
  using opening = new DisposableStack();
  const address = opening.use(socketAddressOf(path));
  const server = createServer((socket) => socket.destroy()).unref();
  await once(server.listen(address.path), 'listening');
  // A failed accept is harmless, because the peer's connect has already succeeded.
  server.on('error', () => undefined);
  opening.defer(() => void server.close());
  const opened = opening.move();
  return () => opened.dispose();
}

/** True in case of doubt, as when this process is out of descriptors. */
export async function isPresent(path: string): Promise<boolean> {
  try {
    using address = socketAddressOf(path);
    const socket = connect(address.path);
    await once(socket, 'connect');
    socket.on('error', () => undefined).destroy();
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== 'ECONNREFUSED' && existsSync(path);
  }
}
