/**
 * The connections of the daemon or a gateway to a function's web server. They go through a Unix socket, from which a bridge process
 * relays them to the server.
 */

import { closeSync, constants, fstatSync, openSync } from 'node:fs';
import { type OnReadOpts, Socket } from 'node:net';
import type { Cancel, Clock } from '../../../base/lib/ports.ts';
import { O_PATH } from '../../../base/os/open-files.ts';
import { SOCKET_NAME } from '../../../code/runtimes/http/runtime.ts';
import type { ServerAddress, ServerConnection, ServerPort } from '../../process/process-port.ts';
import { HttpConnection } from './server-connection.ts';

/**
 * How long an idle connection may be reused. A frozen server runs its keep-alive timers when it thaws, and would close
 * an older connection just as the next request arrives.
 */
export const IDLE_MS = 900;

/**
 * Connects to the bridge's socket. The function could replace the socket, for example with a link to a socket that
 * only the daemon may use. The daemon therefore opens the path with O_PATH, checks the file, and connects through that
 * descriptor.
 */
export function dial({ path, uid }: ServerAddress, onread?: OnReadOpts): Socket {
  const socket = new Socket({ allowHalfOpen: true, ...(onread && { onread }) });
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

export class PooledServerPort implements ServerPort {
  readonly address: ServerAddress;
  readonly #clock: Pick<Clock, 'monotonicMs' | 'after'>;
  /** The most recently used connection is last. */
  readonly #idle: { readonly connection: HttpConnection; readonly sinceMs: number }[] = [];
  #cancelSweep: Cancel | null = null;

  constructor(address: ServerAddress, clock: Pick<Clock, 'monotonicMs' | 'after'>) {
    this.address = address;
    this.#clock = clock;
  }

  take(): ServerConnection {
    const oldestMs = this.#clock.monotonicMs() - IDLE_MS;
    for (let last = this.#idle.pop(); last !== undefined; last = this.#idle.pop()) {
      if (last.connection.isOpen && last.sinceMs > oldestMs) return last.connection;
      last.connection.destroy();
    }
    return new HttpConnection((onread) => dial(this.address, onread), this.#onIdle);
  }

  keepIdle(count: number): void {
    for (const { connection } of this.#idle.splice(0, this.#idle.length - count)) connection.destroy();
    if (this.#idle.length > 0) return;
    this.#cancelSweep?.();
    this.#cancelSweep = null;
  }

  readonly #onIdle = (connection: HttpConnection): void => {
    this.#idle.push({ connection, sinceMs: this.#clock.monotonicMs() });
    this.#cancelSweep ??= this.#clock.after(IDLE_MS, () => this.#sweep());
  };

  #sweep(): void {
    const oldestMs = this.#clock.monotonicMs() - IDLE_MS;
    this.keepIdle(this.#idle.filter(({ sinceMs }) => sinceMs > oldestMs).length);
    const [first] = this.#idle;
    if (first) this.#cancelSweep = this.#clock.after(first.sinceMs - oldestMs, () => this.#sweep());
  }
}
