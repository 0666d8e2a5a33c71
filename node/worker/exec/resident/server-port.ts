/**
 * The daemon's connections to a function's web server. They go through a Unix socket, from which a bridge process
 * relays them to the server.
 */
import { closeSync, constants, fstatSync, openSync } from 'node:fs';
import { Agent } from 'node:http';
import { Socket } from 'node:net';
import { join } from 'node:path';
import { SOCKET_NAME } from '../../../runtimes/http/runtime.ts';
import type { ServerPort } from '../../handlers/process-port.ts';
import { O_PATH } from '../../workspace/untrusted-entry.ts';

/**
 * How long an idle connection may be reused. A frozen server runs its keep-alive timers when it thaws, and would close
 * an older connection just as the next request arrives.
 */
const IDLE_MS = 900;

/**
 * Connects to the bridge's socket. The function could replace the socket, for example with a link to a socket that
 * only the daemon may use. The daemon therefore opens the path with O_PATH, checks the file, and connects through that
 * descriptor.
 */
function dial(path: string, uid: number, allowHalfOpen: boolean): Socket {
  const socket = new Socket({ allowHalfOpen });
  try {
    using pinned = new DisposableStack();
    const fd = pinned.adopt(openSync(path, O_PATH | constants.O_NOFOLLOW), closeSync);
    const stats = fstatSync(fd);
    if (!stats.isSocket() || stats.uid !== uid) throw new Error(`the server has replaced ${SOCKET_NAME}`);
    // `connect` makes its system call synchronously, so the descriptor may be closed afterwards.
    return socket.connect(`/proc/self/fd/${fd}`);
  } catch (error) {
    return socket.destroy(error as Error);
  }
}

/**
 * Opens the daemon's connection point to a web server.
 * @param directory the run directory of the server process
 * @param uid the user of the server process
 */
export function openServerPort(directory: string, uid: number): ServerPort {
  const path = join(directory, SOCKET_NAME);
  const agent = new Agent({ keepAlive: true, timeout: IDLE_MS, maxFreeSockets: Number.POSITIVE_INFINITY });
  agent.createConnection = () => dial(path, uid, false);
  return { agent, connect: () => dial(path, uid, true) };
}
