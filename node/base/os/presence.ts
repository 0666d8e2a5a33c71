/**
 * Detects whether another process on this machine is alive. A process id cannot show that, because it is meaningless
 * in another PID namespace. Instead, the process listens on a Unix socket. The kernel accepts connections while the
 * process exists, even if the process is stopped, and refuses them once the process has ended in any way (unix(7)).
 */
import { once } from 'node:events';
import { closeSync, existsSync, openSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { basename, dirname } from 'node:path';

const MAX_ADDRESS_BYTES = 100;

/**
 * Returns a usable address for the socket at `path`. Node silently truncates a long socket path, so a long path is
 * replaced by one through /proc/self/fd.
 */
export function socketAddressOf(path: string): { readonly path: string } & Disposable {
  if (Buffer.byteLength(path) <= MAX_ADDRESS_BYTES) return { path, [Symbol.dispose]: () => undefined };
  const fd = openSync(dirname(path), 'r');
  return { path: `/proc/self/fd/${fd}/${basename(path)}`, [Symbol.dispose]: () => closeSync(fd) };
}

/** Creates the socket, and returns a function that removes it. The socket does not keep this process running. */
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

/**
 * Whether a process listens on the socket. Also true if the check is inconclusive, such as when this process has no
 * free descriptors.
 */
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
