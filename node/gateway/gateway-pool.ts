/** Manages a node's gateway processes: starts them under load, assigns connections, and replaces failed gateways. */
import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import type { Cancel, Clock, Logger, Random } from '../lib/ports.ts';
import type { CallGateways, CallListener, HandedConnection } from '../rest/handoff.ts';
import { readCallHead } from './call-head.ts';
import { GatewayDemand } from './demand.ts';
import { GatewayLink, type SpawnGateway } from './gateway-link.ts';
import { GatewayService, type ServiceDependencies } from './gateway-service.ts';
import type { GatewaySettings } from './messages.ts';
import { openTunnels, type Tunnels } from './tunnels.ts';

const TICK_MS = 1000;
/**
 * A connection moves to a gateway only after this many calls. This bounds the cost of moving a connection that the
 * gateway then returns to the daemon.
 */
export const CALLS_BEFORE_MOVING = 32;
const MAX_RESTART_TICKS = 32;
/** After this many ticks without a gateway failure, the restart delay is reset. */
const STABLE_TICKS = 60;

export interface GatewayPoolOptions {
  readonly gateways: number | 'auto';
  readonly cpus: number;
  /** A directory that only the daemon can read. */
  readonly directory: string;
}

export interface GatewayPoolDependencies extends Omit<ServiceDependencies, 'listener' | 'onCalls'> {
  readonly spawn: SpawnGateway;
  /** Calls the listener when tokens, members or functions have changed. */
  readonly onChange: (listener: () => void) => Cancel;
  readonly clock: Clock;
  readonly random: Pick<Random, 'id'>;
  readonly logger: Logger;
}

export class GatewayPool implements CallGateways {
  readonly #options: GatewayPoolOptions;
  readonly #deps: GatewayPoolDependencies;
  readonly #listener: CallListener;
  readonly #service: GatewayService;
  readonly #demand: GatewayDemand;
  readonly #links = new Set<GatewayLink>();
  /** For each connection that the daemon serves, the number of consecutive calls that a gateway could have served. */
  readonly #streaks = new WeakMap<Socket, number>();
  #tunnels: Tunnels | null = null;
  #stops: readonly Cancel[] = [];
  #failures = { total: 0, delayTicks: 0, ticksAgo: STABLE_TICKS };

  constructor(options: GatewayPoolOptions, listener: CallListener, dependencies: GatewayPoolDependencies) {
    this.#options = options;
    this.#deps = dependencies;
    this.#listener = listener;
    this.#demand = new GatewayDemand(options.gateways, options.cpus);
    const onCalls = (calls: number): void => this.#demand.count(calls);
    this.#service = new GatewayService({ ...dependencies, listener, onCalls });
  }

  get status(): CallGateways['status'] {
    return { running: this.#links.size, failures: this.#failures.total, calls: this.#service.calls };
  }

  async start(): Promise<void> {
    const onTunnel = (id: string, tunnel: Socket): boolean =>
      this.#links.values().some((link) => link.acceptTunnel(id, tunnel));
    if (this.#listener.tls() !== null) this.#tunnels = await openTunnels(this.#options.directory, onTunnel);
    this.#stops = [
      this.#deps.clock.every(TICK_MS, () => this.#tick()),
      this.#deps.onChange(() => {
        for (const link of this.#links) link.invalidate();
      }),
    ];
    this.#resize();
  }

  /** Stops all gateways, and resolves when they have exited. Calls in progress get `stopTimeoutMs` to finish. */
  async stop(): Promise<void> {
    for (const stop of this.#stops) stop();
    const links = [...this.#links];
    for (const link of links) link.drain(true);
    const cancel = this.#deps.clock.after(this.#listener.options.stopTimeoutMs, () => {
      for (const link of links) link.kill();
    });
    await Promise.all(links.map(({ exited }) => exited));
    cancel();
    this.#tunnels?.close();
  }

  take(connection: HandedConnection): boolean {
    let best: GatewayLink | undefined;
    for (const link of this.#links)
      if (link.isOpen && (best === undefined || link.connections < best.connections)) best = link;
    best?.take(this.#deps.random.id(), connection);
    return best !== undefined;
  }

  shouldMove(request: IncomingMessage): boolean {
    const streak = (this.#streaks.get(request.socket) ?? 0) + 1;
    // A client's calls are usually alike, so only one in every CALLS_BEFORE_MOVING calls of a connection is checked.
    const isSampled = streak % CALLS_BEFORE_MOVING === 0;
    const isServable = isSampled && readCallHead(headOf(request)) !== null;
    this.#streaks.set(request.socket, isSampled ? 0 : streak);
    if (isServable) this.#demand.count(CALLS_BEFORE_MOVING);
    return isServable && this.#links.values().some(({ isOpen }) => isOpen);
  }

  reloadTls(): void {
    for (const link of this.#links) link.configure(this.#settings());
  }

  #settings(): GatewaySettings {
    const { headersTimeoutMs, responseRateWindowMs, keepAliveMs, keepAliveGraceMs } = this.#listener.options;
    const [pair, tunnels] = [this.#listener.tls(), this.#tunnels];
    const tls = pair && tunnels && { secureContext: pair.secureContext, tunnelPath: tunnels.path };
    return { headersTimeoutMs, responseRateWindowMs, keepAliveMs, keepAliveGraceMs, tls };
  }

  #tick(): void {
    this.#demand.tick();
    this.#failures.ticksAgo += 1;
    for (const link of this.#links) link.checkHealth();
    this.#resize();
  }

  #resize(): void {
    const { wanted } = this.#demand;
    const active = [...this.#links].filter(({ isDraining }) => !isDraining);
    for (const link of active.slice(wanted)) link.drain(false);
    if (this.#failures.ticksAgo < this.#failures.delayTicks) return;
    for (let count = active.length; count < wanted; count++) this.#startOne();
  }

  #startOne(): void {
    const { spawn, clock, logger } = this.#deps;
    const link = new GatewayLink({ spawn, clock, logger, service: this.#service });
    link.configure(this.#settings());
    this.#links.add(link);
    void link.exited.then((failure) => {
      this.#links.delete(link);
      if (failure === null) return;
      const { total, delayTicks, ticksAgo } = this.#failures;
      const next = ticksAgo < STABLE_TICKS ? Math.min(MAX_RESTART_TICKS, 2 * delayTicks) : 1;
      this.#failures = { total: total + 1, delayTicks: next, ticksAgo: 0 };
      logger.warn({ failure }, 'a gateway process failed: its connections were closed, and it is replaced');
    });
  }
}

function headOf({ method, url, httpVersion, rawHeaders }: IncomingMessage): string {
  const headers = rawHeaders.map((text, index) => (index % 2 === 0 ? `\r\n${text}: ` : text));
  return `${method} ${url} HTTP/${httpVersion}${headers.join('')}`;
}
