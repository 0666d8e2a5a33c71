/** The daemon's link to one gateway process. Tracks the gateway's connections, queries and borrowed processes. */
import type { Socket } from 'node:net';
import type { Clock, Logger } from '../lib/ports.ts';
import type { HandedConnection } from '../rest/handoff.ts';
import type { GatewayService } from './gateway-service.ts';
import type { Lender } from './loans/lender.ts';
import { MessageBatch } from './message-batch.ts';
import type { FromGateway, GatewaySettings, Notice, Query, ToGateway } from './messages.ts';

/**
 * A gateway that sends nothing for this many health checks is killed. If the daemon itself stalls, the whole stall
 * counts as a single check.
 */
export const MAX_SILENT_CHECKS = 10;

export interface GatewayProcess {
  /** Resolves with a description of how the process ended. */
  readonly exited: Promise<string>;
  /**
   * Sends messages, optionally with a socket. The daemon retains its descriptor of the socket but must not read from
   * the socket.
   */
  send(messages: readonly ToGateway[], socket?: Socket): void;
  kill(): void;
}

export type SpawnGateway = (onMessage: (message: FromGateway) => void) => GatewayProcess;

interface LinkDependencies {
  readonly spawn: SpawnGateway;
  readonly service: Pick<GatewayService, 'authorize' | 'resolve' | 'forward' | 'lender'>;
  readonly clock: Pick<Clock, 'soon'>;
  readonly logger: Logger;
}

export class GatewayLink {
  /** Resolves with the cause if the gateway failed, or with null if the daemon stopped the gateway. */
  readonly exited: Promise<string | null>;
  readonly #deps: LinkDependencies;
  readonly #process: GatewayProcess;
  readonly #batch: MessageBatch<ToGateway>;
  readonly #connections = new Map<string, HandedConnection>();
  readonly #lender: Lender;
  #state: 'starting' | 'open' | 'draining' | 'ended' = 'starting';
  #silentChecks = 0;
  #invalidations = 0;

  constructor(dependencies: LinkDependencies) {
    this.#deps = dependencies;
    this.#process = dependencies.spawn((message) => this.#receive(message));
    this.#batch = new MessageBatch((messages) => this.#process.send(messages), dependencies.clock);
    this.#lender = dependencies.service.lender((message) => this.#batch.add({ type: 'loan', message }));
    this.exited = this.#process.exited.then((cause) => {
      const isExpected = this.#state === 'ended';
      this.#state = 'ended';
      for (const { raw } of this.#connections.values()) raw.destroy();
      this.#lender.close();
      if (isExpected) return null;
      return this.#silentChecks > MAX_SILENT_CHECKS ? 'it stopped responding' : cause;
    });
  }

  get isOpen(): boolean {
    return this.#state === 'open';
  }

  get isDraining(): boolean {
    return this.#state === 'draining' || this.#state === 'ended';
  }

  get connections(): number {
    return this.#connections.size;
  }

  configure(settings: GatewaySettings): void {
    this.#batch.add({ type: 'settings', settings });
  }

  take(id: string, connection: HandedConnection): void {
    this.#connections.set(id, connection);
    connection.raw.once('close', () => {
      if (this.#connections.delete(id)) this.#batch.add({ type: 'close', connection: id });
      this.#endIfDrained();
    });
    this.#batch.flush();
    this.#process.send([{ type: 'connection', connection: id }], connection.raw);
  }

  acceptTunnel(id: string, tunnel: Socket): boolean {
    this.#connections.get(id)?.resumeThrough(tunnel);
    return this.#connections.has(id);
  }

  /**
   * Tells the gateway that the gateway's cached state is stale. The message is sent immediately, so that it precedes
   * the response to the request that changed the state.
   */
  invalidate(): void {
    this.#invalidations += 1;
    this.#batch.add({ type: 'invalidate' });
    this.#batch.flush();
  }

  /** Starts to drain the gateway, which exits once it has no connections or borrowed processes left. */
  drain(isStopping: boolean): void {
    if (this.#state === 'ended') return;
    this.#state = 'draining';
    this.#batch.add({ type: 'drain', isStopping });
    this.#endIfDrained();
  }

  kill(): void {
    this.#state = 'ended';
    this.#process.kill();
  }

  /** Kills the gateway if it has been unresponsive for too long. Call this about once a second. */
  checkHealth(): void {
    this.#silentChecks += 1;
    if (this.#silentChecks > MAX_SILENT_CHECKS) this.#process.kill();
    else this.#batch.add({ type: 'ping' });
  }

  #endIfDrained(): void {
    if (this.#state === 'draining' && this.#connections.size + this.#lender.count === 0) this.kill();
  }

  #receive(message: FromGateway): void {
    this.#silentChecks = 0;
    if ('id' in message) void this.#reply(message);
    else this.#note(message);
  }

  async #reply(query: Query): Promise<void> {
    const value = await this.#answer(query).catch((error: unknown) => {
      this.#deps.logger.error({ err: error, query: query.type }, "a gateway's query failed");
      return null;
    });
    this.#batch.add({ type: 'reply', id: query.id, value });
  }

  async #answer(query: Query): Promise<unknown> {
    const { service } = this.#deps;
    if (query.type === 'forward') {
      const connection = this.#connections.get(query.connection);
      return connection === undefined ? null : service.forward(query, connection.raw);
    }
    // Repeat the query if an invalidation was sent meanwhile, so that the reply never contains stale state.
    for (;;) {
      const before = this.#invalidations;
      const value = query.type === 'resolve' ? service.resolve(query) : await service.authorize(query);
      if (before === this.#invalidations) return value;
    }
  }

  #note(notice: Notice): void {
    switch (notice.type) {
      case 'alive':
        if (this.#state === 'starting') this.#state = 'open';
        break;
      case 'idle':
        this.#connections.get(notice.connection)?.setIdle(notice.isIdle);
        break;
      case 'closed':
        this.#remove(notice.connection)?.raw.destroy();
        break;
      case 'returned':
        this.#remove(notice.connection)?.resume(notice.bytes);
        break;
      case 'loan':
        this.#lender.receive(notice.message);
        break;
    }
    this.#endIfDrained();
  }

  #remove(id: string): HandedConnection | undefined {
    const connection = this.#connections.get(id);
    this.#connections.delete(id);
    return connection;
  }
}
