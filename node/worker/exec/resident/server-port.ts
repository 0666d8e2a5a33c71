/** The daemon's connections to a web server, through the Unix socket on which its bridge relays them. */
import { closeSync, constants, fstatSync, openSync } from 'node:fs';
import { Agent } from 'node:http';
import { Socket } from 'node:net';
import { join } from 'node:path';
import { SOCKET_NAME } from '../../../runtimes/http/runtime.ts';
import type { ServerPort } from '../../handlers/process-port.ts';
import { O_PATH } from '../../workspace/untrusted-entry.ts';

/** A server runs its keep-alive timers as it thaws, and would close an older connection under the next request. */
const IDLE_MS = 900;

/**
 * The function can replace the socket, for example with a link to one that only the daemon may use. So the daemon
 * pins what is there, checks it, and connects through the descriptor.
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
 * @param directory the run directory of the process
 * @param uid its user
 */
export function openServerPort(directory: string, uid: number): ServerPort {
  const path = join(directory, SOCKET_NAME);
  const agent = new Agent({ keepAlive: true, timeout: IDLE_MS, maxFreeSockets: Number.POSITIVE_INFINITY });
  agent.createConnection = () => dial(path, uid, false);
  return { agent, connect: () => dial(path, uid, true) };
}
