/** A gateway's connections to one process of a web server. */

import { type Outcome, succeed } from '../../../../protocols/schema/outcome.ts';
import type { Cancel, Clock } from '../../../base/lib/ports.ts';
import type { ConnectionFailure, ServerConnection, ServerPort } from '../../process/process-port.ts';
import type { ServerSockets } from './dialer.ts';
import { HttpConnection } from './server-connection.ts';

/**
 * How long an idle connection is kept. A server's keep-alive timer lasts at least a second, and may close the connection
 * just as a request arrives. Meanwhile a single-threaded server answers nobody else, not even its health check.
 */
export const IDLE_MS = 900;

export class PooledServerPort implements ServerPort {
  readonly #connect: () => ServerSockets;
  readonly #clock: Pick<Clock, 'monotonicMs' | 'after'>;
  /** The most recently used connection is last. */
  readonly #idle: { readonly connection: HttpConnection; readonly sinceMs: number }[] = [];
  #sockets: ServerSockets | undefined;
  #cancelSweep: Cancel | null = null;

  constructor(connect: () => ServerSockets, clock: Pick<Clock, 'monotonicMs' | 'after'>) {
    this.#connect = connect;
    this.#clock = clock;
  }

  take(): ServerConnection | null {
    const oldestMs = this.#clock.monotonicMs() - IDLE_MS;
    for (let last = this.#idle.pop(); last !== undefined; last = this.#idle.pop()) {
      if (last.connection.isOpen && last.sinceMs > oldestMs) return last.connection;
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
    if (this.#idle.length > 0) return;
    this.#cancelSweep?.();
    this.#cancelSweep = null;
  }

  close(): void {
    this.keepIdle(0);
    this.#sockets?.close();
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
