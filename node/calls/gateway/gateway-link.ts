/** The daemon's link to one gateway process. Tracks the gateway's health and its connections. */
import type { Socket } from 'node:net';
import type { NodeId } from '../../../protocols/schema/fields.ts';
import { pause } from '../../base/lib/pause.ts';
import type { Clock } from '../../base/lib/ports.ts';
import {
  GatewayService,
  LEASE_MS,
  type NodeDependencies,
  type ServiceDependencies,
} from './gateway-service.ts';
import type { CallListeners, HandedConnection } from './handoff.ts';
import { MessageBatch } from './message-batch.ts';
import type { ChannelName, FromGateway, GatewaySettings, RequestGroup, ToGateway } from './messages.ts';

/**
 * A gateway that sends nothing for this many health checks is killed. If the daemon itself stalls, the whole stall
 * counts as a single check.
 */
export const MAX_SILENT_CHECKS = 10;
/** Loading takes seconds of CPU time, and gateways start exactly when the CPUs are busy. */
export const MAX_STARTING_CHECKS = 120;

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

interface LinkDependencies
  extends NodeDependencies,
    Pick<CallListeners, 'controls'>,
    Pick<ServiceDependencies, 'onCalls'> {
  readonly spawn: SpawnGateway;
  readonly onServed: (group: RequestGroup) => void;
  readonly clock: Clock;
}

export class GatewayLink {
  /** Resolves with the cause if the gateway failed, or with null if the daemon stopped the gateway. */
  readonly exited: Promise<string | null>;
  readonly #deps: LinkDependencies;
  readonly #process: GatewayProcess;
  readonly #batch: MessageBatch<ToGateway>;
  readonly #connections = new Map<string, HandedConnection>();
  readonly #services: Readonly<Record<ChannelName, GatewayService>>;
  /** Ends the wait for each `sync` that the gateway has not confirmed yet. */
  readonly #syncs = new Map<number, AbortController>();
  #lastSync = 0;
  #state: 'starting' | 'open' | 'draining' | 'ended' = 'starting';
  #silentChecks = 0;
  #maxSilentChecks = MAX_STARTING_CHECKS;

  constructor(dependencies: LinkDependencies) {
    this.#deps = dependencies;
    this.#process = dependencies.spawn((message) => this.#receive(message));
    this.#batch = new MessageBatch((messages) => this.#process.send(messages), dependencies.clock);
    this.#services = {
      api: this.#openService('api'),
      urls: this.#openService('urls'),
      peers: this.#openService('peers'),
    };
    this.exited = this.#process.exited.then((cause) => {
      const isExpected = this.#state === 'ended';
      this.#state = 'ended';
      for (const { raw } of this.#connections.values()) raw.destroy();
      for (const service of Object.values(this.#services)) service.close();
      for (const wait of this.#syncs.values()) wait.abort();
      if (isExpected) return null;
      return this.#silentChecks > this.#maxSilentChecks ? 'it stopped responding' : cause;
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

  take(message: Extract<ToGateway, { type: 'connection' | 'link' }>, connection: HandedConnection): void {
    const id = message.connection;
    this.#connections.set(id, connection);
    connection.raw.once('close', () => {
      if (this.#connections.delete(id)) this.#batch.add({ type: 'close', connection: id });
      this.#endIfDrained();
    });
    this.#batch.flush();
    this.#process.send([message], connection.raw);
  }

  acceptTunnel(id: string, tunnel: Socket): boolean {
    this.#connections.get(id)?.resumeThrough(tunnel);
    return this.#connections.has(id);
  }

  /** Tells the gateway that its cached state is stale. The message can wait behind handovers of connections. */
  invalidate(): void {
    this.#batch.add({ type: 'invalidate' });
    this.#batch.flush();
  }

  /**
   * Resolves when the gateway has acted on every earlier invalidation. If it does not respond, this waits until its
   * lease has ended: the next lease reaches it only after those invalidations.
   */
  async sync(): Promise<void> {
    // Connections also reach it only after them.
    if (this.#state === 'starting') return;
    const id = ++this.#lastSync;
    const wait = new AbortController();
    this.#syncs.set(id, wait);
    this.#batch.add({ type: 'sync', id });
    await pause(this.#deps.clock, LEASE_MS, wait.signal);
    this.#syncs.delete(id);
  }

  dropLinksTo(node: NodeId): void {
    this.#batch.add({ type: 'peer-lost', node });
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
    if (this.#silentChecks > this.#maxSilentChecks) this.#process.kill();
    else this.#batch.add({ type: 'ping' });
  }

  #openService(channel: ChannelName): GatewayService {
    return new GatewayService({
      ...this.#deps,
      control: this.#deps.controls[channel === 'peers' ? 'api' : channel],
      isForPeers: channel === 'peers',
      send: (message) => this.#batch.add({ type: 'channel', channel, message }),
      socketOf: (id) => this.#connections.get(id)?.raw,
    });
  }

  #endIfDrained(): void {
    if (this.#state !== 'draining' || this.#connections.size > 0) return;
    if (Object.values(this.#services).some(({ loans }) => loans > 0)) return;
    this.#state = 'ended';
    this.#batch.add({ type: 'exit' });
  }

  #receive(message: FromGateway): void {
    this.#silentChecks = 0;
    switch (message.type) {
      case 'channel':
        this.#services[message.channel].receive(message.message);
        break;
      case 'alive':
        this.#maxSilentChecks = MAX_SILENT_CHECKS;
        if (this.#state === 'starting') this.#state = 'open';
        break;
      case 'synced':
        this.#syncs.get(message.id)?.abort();
        break;
      case 'idle':
        this.#connections.get(message.connection)?.setIdle(message.isIdle);
        break;
      case 'closed':
        this.#remove(message.connection)?.raw.destroy();
        break;
      case 'returned':
        this.#remove(message.connection)?.resume(message.bytes);
        break;
      case 'served':
        message.groups.forEach(this.#deps.onServed);
        break;
      case 'log':
        this.#deps.logger[message.level](message.fields, message.text);
    }
    this.#endIfDrained();
  }

  #remove(id: string): HandedConnection | undefined {
    const connection = this.#connections.get(id);
    this.#connections.delete(id);
    return connection;
  }
}
