/**
 * Connections between the processes and threads of one node. Each begins with a line of JSON that says what it is for.
 *
 * The Unix socket is unlinked at once, and is reached through a descriptor of its listener in /proc. So only the
 * listener's user can connect, a crash leaves no file, and the length of the directory's path does not matter.
 */

import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { chmodSync, closeSync, openSync, rmSync } from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';
import { O_PATH } from '../os/open-files.ts';

const BACKLOG = 4096;

export interface LocalListener extends Disposable {
  readonly path: string;
}

/** @param directory a directory that only this user can write to */
export async function listenLocally<Purpose>(
  directory: string,
  onConnection: (purpose: Purpose, socket: Socket) => void,
): Promise<LocalListener> {
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    const onData = (bytes: Buffer): void => {
      // The line is the first write, and much shorter than a read.
      const end = bytes.indexOf('\n');
      socket.pause();
      if (end < 0) return void socket.destroy();
      if (end + 1 < bytes.length) socket.unshift(bytes.subarray(end + 1));
      onConnection(JSON.parse(bytes.toString('utf8', 0, end)), socket);
      socket.resume();
    };
    sockets.add(socket);
    socket.on('error', () => undefined).once('data', onData);
    socket.once('close', () => sockets.delete(socket));
  });
  using opening = new DisposableStack();
  const name = `/proc/self/fd/${opening.adopt(openSync(directory, 'r'), closeSync)}/${randomUUID()}`;
  await once(server.listen({ path: name, backlog: BACKLOG }), 'listening');
  server.on('error', () => undefined);
  opening.defer(() => rmSync(name));
  chmodSync(name, 0o600);
  const fd = openSync(name, O_PATH);
  return {
    path: `/proc/${process.pid}/fd/${fd}`,
    [Symbol.dispose](): void {
      if (!server.listening) return;
      server.close();
      for (const socket of sockets) socket.destroy();
      closeSync(fd);
    },
  };
}

export function connectLocally<Purpose>(
  path: string,
  purpose: Purpose,
  dial: (path: string) => Socket = connect,
): Socket {
  const socket = dial(path).on('error', () => undefined);
  socket.write(`${JSON.stringify(purpose)}\n`);
  return socket;
}
