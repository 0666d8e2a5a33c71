/** Manages a node's gateway processes: starts them under load, assigns connections, and replaces failed gateways. */
import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import type { LinkKind, LinkPass } from '../../../protocols/schema/call-link.ts';
import { supports } from '../../../protocols/schema/features.ts';
import type { NodeId } from '../../../protocols/schema/fields.ts';
import { type BackOffRange, backOff } from '../../base/lib/back-off.ts';
import type { Cancel, Clock, Random } from '../../base/lib/ports.ts';
import { GatewayDemand, START_CALLS_PER_SECOND } from './demand.ts';
import { GatewayLink, type SpawnGateway } from './gateway-link.ts';
import type { NodeDependencies } from './gateway-service.ts';
import type { CallGateways, CallListeners, HandedConnection, ListenerName } from './handoff.ts';
import type { GatewaySettings } from './messages.ts';
import { LinkPasses } from './peers/link-passes.ts';
import { readHead } from './simple-request.ts';
import { openTunnels, type Tunnels } from './tunnels.ts';

const TICK_MS = 1000;
/**
 * A connection moves to a gateway only after this many calls. This bounds the cost of moving a connection that the
 * gateway then returns to the daemon.
 */
export const CALLS_BEFORE_MOVING = 32;
const RESTART: BackOffRange = { firstMs: TICK_MS, longestMs: 32 * TICK_MS };
/** After this many ticks without a gateway failure, the restart delay is reset. */
const STABLE_TICKS = 60;

export interface GatewayPoolOptions extends Pick<GatewaySettings, 'tracing' | 'peerTimeoutMs'> {
  readonly gateways: number | 'auto';
  readonly cpus: number;
  /** A directory that only the daemon can read. */
  readonly directory: string;
}

export interface GatewayPoolDependencies extends NodeDependencies {
  readonly spawn: SpawnGateway;
  /** Calls the listener when the cluster state has changed in a way that may affect calls. */
  readonly onChange: (listener: () => void) => Cancel;
  readonly clock: Clock;
  readonly random: Pick<Random, 'id'>;
}

export class GatewayPool implements CallGateways {
  readonly #options: GatewayPoolOptions;
  readonly #deps: GatewayPoolDependencies;
  readonly #listeners: CallListeners;
  readonly #calls = { borrowed: 0, forwarded: 0, sent: 0, received: 0 };
  readonly #passes: LinkPasses;
  /** The call links from other nodes, each with its node. */
  readonly #callLinks = new Map<Socket, NodeId>();
  readonly #demand: GatewayDemand;
  readonly #links = new Set<GatewayLink>();
  /** For each connection that the daemon serves, the number of its calls. */
  readonly #streaks = new WeakMap<Socket, number>();
  #directCalls = 0;
  #tunnels: Tunnels | null = null;
  #stops: readonly Cancel[] = [];
  #failures = { total: 0, repeats: 0, ticksAgo: STABLE_TICKS };

  constructor(options: GatewayPoolOptions, listeners: CallListeners, dependencies: GatewayPoolDependencies) {
    this.#options = options;
    this.#deps = dependencies;
    this.#listeners = listeners;
    this.#passes = new LinkPasses(dependencies.clock);
    this.#demand = new GatewayDemand(options.gateways, options.cpus);
  }

  get status(): CallGateways['status'] {
    return { running: this.#links.size, failures: this.#failures.total, calls: this.#calls };
  }

  async start(): Promise<void> {
    const onTunnel = (id: string, tunnel: Socket): boolean =>
      this.#links.values().some((link) => link.acceptTunnel(id, tunnel));
    if (this.#listeners.tls() !== null) this.#tunnels = await openTunnels(this.#options.directory, onTunnel);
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
    const cancel = this.#deps.clock.after(this.#listeners.options.stopTimeoutMs, () => {
      for (const link of links) link.kill();
    });
    await Promise.all(links.map(({ exited }) => exited));
    cancel();
    this.#tunnels?.close();
  }

  take(listener: ListenerName, connection: HandedConnection): boolean {
    // Until all members support instances, the daemon executes every call as a durable run.
    if (!supports(this.#deps.featureLevel(), 'instances')) return false;
    const best = this.#leastBusy();
    best?.take({ type: 'connection', connection: this.#deps.random.id(), listener }, connection);
    return best !== undefined;
  }

  /** Returns null while no gateway can take the link. The request starts gateways, so that a later one succeeds. */
  issuePass(member: NodeId, kind: LinkKind): LinkPass | null {
    this.#demand.count(START_CALLS_PER_SECOND);
    return this.#leastBusy() === undefined ? null : this.#passes.issue(member, kind);
  }

  /** Hands a call link to a gateway, or closes it. */
  takeLink(ticket: string, raw: Socket): void {
    const [pass, best] = [this.#passes.redeem(ticket), this.#leastBusy()];
    if (pass === null || best === undefined) return void raw.destroy();
    this.#callLinks.set(raw, pass.member);
    raw.once('close', () => this.#callLinks.delete(raw));
    const never = (): void => undefined;
    const message = { type: 'link', connection: this.#deps.random.id(), pass } as const;
    best.take(message, { raw, setIdle: never, resume: never, resumeThrough: never });
  }

  /** Closes the call links to and from a node, because the mesh has lost it or it is no longer a member. */
  dropLinks(node: NodeId): void {
    this.#passes.revoke(node);
    for (const [raw, member] of this.#callLinks) if (member === node) raw.destroy();
    for (const link of this.#links) link.dropLinksTo(node);
  }

  /** Calls are usually alike, so only one in every CALLS_BEFORE_MOVING is checked: of the node, and of a connection. */
  shouldMove(listener: ListenerName, request: IncomingMessage): boolean {
    const isServable = (): boolean => readHead(headOf(request), listener) !== null;
    if (++this.#directCalls % CALLS_BEFORE_MOVING === 0 && isServable())
      this.#demand.count(CALLS_BEFORE_MOVING);
    const streak = (this.#streaks.get(request.socket) ?? 0) + 1;
    this.#streaks.set(request.socket, streak);
    return (
      streak % CALLS_BEFORE_MOVING === 0 && this.#links.values().some(({ isOpen }) => isOpen) && isServable()
    );
  }

  async sync(): Promise<void> {
    await Promise.all([...this.#links].map((link) => link.sync()));
  }

  reloadTls(): void {
    for (const link of this.#links) link.configure(this.#settings());
  }

  #leastBusy(): GatewayLink | undefined {
    let best: GatewayLink | undefined;
    for (const link of this.#links)
      if (link.isOpen && (best === undefined || link.connections < best.connections)) best = link;
    return best;
  }

  #settings(): GatewaySettings {
    const [pair, tunnels] = [this.#listeners.tls(), this.#tunnels];
    const tls = pair && tunnels && { secureContext: pair.secureContext, tunnelPath: tunnels.path };
    const { tracing, peerTimeoutMs } = this.#options;
    return { options: this.#listeners.options, tls, tracing, peerTimeoutMs };
  }

  #tick(): void {
    if (this.#callLinks.size > 0) this.#demand.count(START_CALLS_PER_SECOND);
    this.#demand.tick();
    this.#failures.ticksAgo += 1;
    for (const link of this.#links) link.checkHealth();
    this.#resize();
  }

  #resize(): void {
    const { wanted } = this.#demand;
    const active = [...this.#links].filter(({ isDraining }) => !isDraining);
    for (const link of active.slice(wanted)) link.drain(false);
    if (this.#failures.ticksAgo * TICK_MS < backOff(RESTART, this.#failures.repeats)) return;
    for (let count = active.length; count < wanted; count++) this.#startOne();
  }

  #startOne(): void {
    const { logger } = this.#deps;
    const { controls, metrics } = this.#listeners;
    const link = new GatewayLink({
      ...this.#deps,
      controls,
      onCalls: (path, count) => {
        this.#calls[path] += count;
      },
      onServed: ({ method, route, status, seconds, count, refusal }) => {
        if (refusal !== undefined) this.#deps.invocations.recordRefusal(refusal, status, count);
        this.#demand.count(count);
        metrics.observeRequest(method, route, status, seconds, count);
      },
    });
    link.configure(this.#settings());
    this.#links.add(link);
    void link.exited.then((failure) => {
      this.#links.delete(link);
      if (failure === null) return;
      const { total, repeats, ticksAgo } = this.#failures;
      this.#failures = { total: total + 1, repeats: ticksAgo < STABLE_TICKS ? repeats + 1 : 0, ticksAgo: 0 };
      logger.warn({ failure }, 'a gateway process failed: its connections were closed, and it is replaced');
    });
  }
}

function headOf({ method, url, httpVersion, rawHeaders }: IncomingMessage): string {
  const headers = rawHeaders.map((text, index) => (index % 2 === 0 ? `\r\n${text}: ` : text));
  return `${method} ${url} HTTP/${httpVersion}${headers.join('')}`;
}
