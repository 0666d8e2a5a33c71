/** A gateway's connections to one process of a web server. */

import { type Outcome, succeed } from '../../../../protocols/schema/outcome.ts';
import type { Clock } from '../../../base/lib/ports.ts';
import type { ConnectionFailure, ServerConnection, ServerPort } from '../../process/process-port.ts';
import type { ServerSockets } from './dialer.ts';
import { HttpConnection } from './server-connection.ts';

/**
 * A server's keep-alive timer may close a connection just as a request arrives. Such timers last at least a second, so
 * a request that cannot be sent again takes only a connection that has been idle for less than this.
 */
export const FRESH_MS = 900;

export class PooledServerPort implements ServerPort {
  readonly #connect: () => ServerSockets;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /** The most recently used connection is last. */
  readonly #idle: { readonly connection: HttpConnection; readonly sinceMs: number }[] = [];
  #sockets: ServerSockets | undefined;

  constructor(connect: () => ServerSockets, clock: Pick<Clock, 'monotonicMs'>) {
    this.#connect = connect;
    this.#clock = clock;
  }

  take(hasSideEffects: boolean): ServerConnection | null {
    for (let last = this.#idle.pop(); last !== undefined; last = this.#idle.pop()) {
      const isRisky = hasSideEffects && this.#clock.monotonicMs() - last.sinceMs >= FRESH_MS;
      if (last.connection.isOpen && !isRisky) return last.connection;
      last.connection.destroy();
    }
    return null;
  }

  async open(hasSideEffects: boolean): Promise<Outcome<ServerConnection, ConnectionFailure>> {
    if (!this.#sockets?.isOpen) this.#sockets = this.#connect();
    const opened = await this.#sockets.open(hasSideEffects);
    return opened.ok ? succeed(new HttpConnection(opened.value, this.#onIdle)) : opened;
  }

  keepIdle(count: number): void {
    for (const { connection } of this.#idle.splice(0, this.#idle.length - count)) connection.destroy();
  }

  close(): void {
    this.keepIdle(0);
    this.#sockets?.close();
  }

  readonly #onIdle = (connection: HttpConnection): void => {
    this.#idle.push({ connection, sinceMs: this.#clock.monotonicMs() });
  };
}
