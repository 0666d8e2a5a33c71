/** The daemon's link to one gateway. Tracks the gateway's health and load. */
import type { NodeId } from '../../../protocols/schema/fields.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { InstanceIdentity, Origin } from '../../worker/process/instance-apis.ts';
import { GatewayService, LEASE_MS, type ServiceDependencies } from './gateway-service.ts';
import { MessageBatch } from './message-batch.ts';
import type { FromGateway, GatewayLoad, GatewaySettings, SocketName, ToGateway } from './messages.ts';

/**
 * A gateway that sends nothing for this many health checks is killed. If the daemon itself stalls, the whole stall
 * counts as a single check.
 */
export const MAX_SILENT_CHECKS = 10;
/** Loading can be slow, because further gateways start exactly when the CPUs are busy. */
export const MAX_STARTING_CHECKS = 120;

/**
 * Node drops a message with a socket if the receiver has no free descriptor. After this long, a gateway that has neither
 * confirmed such a message nor been killed for its silence has not received it.
 */
export const LOST_AFTER_MS = (MAX_SILENT_CHECKS + 2) * 1000;

/** Each ping renews the gateway's lease. */
export const PING_MS = 0.75 * LEASE_MS;

export interface GatewayEnd {
  /** Whether the process has exited with status 0. */
  readonly isClean: boolean;
  readonly cause: string;
}

export interface GatewayProcess {
  readonly exited: Promise<GatewayEnd>;
  /** Sends messages, optionally with a listening socket, which both then have, or with a connection, which moves. */
  send(messages: readonly ToGateway[], handle?: object): void;
  kill(): void;
}

export type SpawnGateway = (onMessage: (message: FromGateway) => void) => GatewayProcess;

export interface LinkDependencies extends Omit<ServiceDependencies, 'gateway' | 'send'> {
  readonly spawn: SpawnGateway;
  /** Called when the gateway has become ready or crowded. */
  readonly onChange: () => void;
  readonly clock: Clock;
}

type Confirmed = Omit<Extract<FromGateway, { type: 'confirmed' }>, 'type' | 'id'>;
type Confirmation = Confirmed['error'];

export class GatewayLink {
  /** Resolves with the cause if the gateway failed, or with null if the daemon stopped the gateway. */
  readonly exited: Promise<string | null>;
  /** The gateway's local socket. Empty until it is ready. */
  address = '';
  isCrowded = false;
  unresponsive: readonly NodeId[] = [];
  /** The share of the time between its last two pings in which its event loop was busy. */
  busyShare = 0;
  /** The listeners on which it has been told to accept. */
  readonly listeners = new Set<SocketName>();
  readonly #deps: LinkDependencies;
  readonly #process: GatewayProcess;
  readonly #batch: MessageBatch<ToGateway>;
  readonly #service: GatewayService;
  readonly #unconfirmed = new Map<number, (reply: Confirmed) => void>();
  #lastId = 0;
  #state: 'starting' | 'open' | 'draining' | 'ended' = 'starting';
  #silentChecks = 0;
  /** The gateway's monotonic clock is at least this far ahead of the daemon's. */
  #aheadMs: number | null = null;
  #busy = { totalMs: 0, atMs: Number.NEGATIVE_INFINITY };

  constructor(settings: GatewaySettings, dependencies: LinkDependencies) {
    this.#deps = dependencies;
    this.#process = dependencies.spawn((message) => this.#receive(message));
    this.#batch = new MessageBatch((messages) => this.#process.send(messages), dependencies.clock);
    this.#service = new GatewayService({
      ...dependencies,
      gateway: this,
      send: (message) => this.#batch.add(message),
    });
    const stopPings = dependencies.clock.every(PING_MS, () => this.#ping());
    this.exited = this.#process.exited.then(({ isClean, cause }) => {
      stopPings();
      const isExpected = this.#state === 'ended' || (this.#state === 'draining' && isClean);
      this.#state = 'ended';
      this.#service.close();
      for (const confirm of this.#unconfirmed.values())
        confirm({ error: { message: `the gateway has ended: ${cause}` } });
      if (isExpected) return null;
      return this.#isOverdue ? 'it stopped responding' : cause;
    });
    this.#process.send([{ type: 'settings', settings }]);
  }

  get isOpen(): boolean {
    return this.#state === 'open';
  }

  get isDraining(): boolean {
    return this.#state === 'draining' || this.#state === 'ended';
  }

  get #isOverdue(): boolean {
    return this.#silentChecks > (this.address === '' ? MAX_STARTING_CHECKS : MAX_SILENT_CHECKS);
  }

  /** Sends a message at once, unless the gateway is not ready. It then has no state that the message could change. */
  send(message: ToGateway, handle?: object): void {
    if (this.address === '' || this.#state === 'ended') return;
    this.#batch.flush();
    this.#process.send([message], handle);
  }

  /** Resolves with the error if the gateway cannot listen. */
  async listen(listener: SocketName, handle: object): Promise<Confirmation> {
    this.listeners.add(listener);
    const error = await this.#giveSocket((id) => ({ type: 'listen', id, listener }), handle);
    if (error !== undefined) this.listeners.delete(listener);
    return error;
  }

  /** Like `listen`, for the endpoint of a process. */
  serveInstance(identity: InstanceIdentity, handle: object): Promise<Confirmation> {
    return this.#giveSocket((id) => ({ type: 'instance', id, identity }), handle);
  }

  /** The gateway's calls in progress in a process. A gateway that does not answer within its lease has none. */
  async originsOf(instance: string): Promise<readonly Origin[]> {
    if (this.address === '' || this.#state === 'ended') return [];
    const { origins = [] } = await this.#request(
      (id) => this.#batch.add({ type: 'origins', id, instance }),
      LEASE_MS,
      {},
    );
    return origins;
  }

  unlisten(listener: SocketName): void {
    if (this.listeners.delete(listener)) this.send({ type: 'unlisten', listener });
  }

  /**
   * Resolves when the gateway has acted on every earlier invalidation, or has sent its reports. If it does not respond,
   * this waits until its lease has ended: the next lease reaches it only after those invalidations.
   */
  async sync(what: 'access' | 'reports'): Promise<void> {
    if (this.address === '' || this.#state === 'ended') return;
    await this.#request((id) => this.#batch.add({ type: 'sync', id, what }), LEASE_MS, {});
  }

  /** Starts to drain the gateway, which exits once it has no work left. */
  drain(isStopping: boolean): void {
    if (this.address === '') return void this.kill();
    if (this.#state === 'ended') return;
    this.#state = 'draining';
    this.send({ type: 'drain', isStopping });
  }

  kill(): void {
    this.#state = 'ended';
    this.#process.kill();
  }

  /** Kills the gateway if it has been unresponsive for too long. Call this about once a second. */
  checkHealth(): void {
    this.#silentChecks += 1;
    if (this.#isOverdue) this.#process.kill();
  }

  #ping(): void {
    if (this.#aheadMs === null) return void this.send({ type: 'ping' });
    const fromMs = this.#deps.clock.monotonicMs() + this.#aheadMs;
    this.send({ type: 'ping', lease: { ...this.#service.lease(), fromMs } });
  }

  async #giveSocket(messageOf: (id: number) => ToGateway, handle: object): Promise<Confirmation> {
    const lost = { error: { message: 'the gateway did not receive the socket' } };
    return (await this.#request((id) => this.send(messageOf(id), handle), LOST_AFTER_MS, lost)).error;
  }

  /** Resolves with `overdue` if no reply has come after `withinMs`. */
  #request(send: (id: number) => void, withinMs: number, overdue: Confirmed): Promise<Confirmed> {
    const id = ++this.#lastId;
    return new Promise((resolve) => {
      const confirm = (reply: Confirmed): void => {
        cancel();
        this.#unconfirmed.delete(id);
        resolve(reply);
      };
      const cancel = this.#deps.clock.after(withinMs, () => confirm(overdue));
      this.#unconfirmed.set(id, confirm);
      send(id);
    });
  }

  #receive(message: FromGateway): void {
    this.#silentChecks = 0;
    if (message.type === 'confirmed') this.#unconfirmed.get(message.id)?.(message);
    else if (message.type === 'alive') this.#noteLoad(message.load, message.atMs);
    else if (message.type !== 'ready') this.#service.receive(message);
    else if (this.#state === 'starting') {
      this.address = message.address;
      this.#state = 'open';
      this.#deps.onChange();
    }
  }

  #noteLoad({ busyMs, isCrowded, unresponsive }: GatewayLoad, sentAtMs: number | undefined): void {
    const atMs = this.#deps.clock.monotonicMs();
    if (sentAtMs !== undefined) this.#aheadMs = sentAtMs - atMs;
    const isNews = isCrowded && !this.isCrowded;
    this.isCrowded = isCrowded;
    this.unresponsive = unresponsive;
    if (isNews) return void this.#deps.onChange();
    this.busyShare = (busyMs - this.#busy.totalMs) / Math.max(1, atMs - this.#busy.atMs);
    this.#busy = { totalMs: busyMs, atMs };
  }
}
