/**
 * Manages a node's gateways: starts them, gives them the listening sockets, and replaces failed ones. The daemon keeps
 * those sockets open but never accepts on them, so new connections wait in the kernel while a gateway is replaced.
 */

import type { Socket } from 'node:net';
import type { LinkKind, LinkPass } from '../../../protocols/schema/call-link.ts';
import type { NodeId } from '../../../protocols/schema/fields.ts';
import type { Call, CallResult } from '../../../protocols/schema/invocation.ts';
import type { Cancel, Clock } from '../../base/lib/ports.ts';
import type { BoundSocket } from '../../base/net/bound-socket.ts';
import { listenLocally } from '../../base/net/local-socket.ts';
import { isOutOfDescriptors } from '../../base/os/open-files.ts';
import { InstanceApis } from '../../worker/process/instance-apis.ts';
import type { Endpoints } from '../http/client.ts';
import type { RestOptions } from '../http/options.ts';
import type { TlsPair } from '../http/tls.ts';
import { serveLink } from './call-links.ts';
import { GatewayDemand, shouldAccept } from './demand.ts';
import { GatewayLink, type SpawnGateway } from './gateway-link.ts';
import type { GatewayControl, NodeDependencies } from './gateway-service.ts';
import { EndpointOwners } from './instances/endpoint-owners.ts';
import type { CallPath, GatewayReport, GatewaySettings, Purpose, SocketName } from './messages.ts';
import { LinkPasses } from './peers/link-passes.ts';

const TICK_MS = 1000;
/** After this many failed starts in a row, the daemon runs a gateway itself, because its API needs one. */
export const MAX_FAILED_STARTS = 3;
/** A gateway that fails this soon after the previous one is replaced only at the next tick. */
const STABLE_MS = 1000;
export const RECONNECT_TICKS = 5;

export interface GatewayPoolOptions extends Omit<GatewaySettings, 'options' | 'daemonAddress'> {
  /** 0 runs one gateway inside the daemon. */
  readonly gateways: number | 'auto';
  readonly cpus: number;
}

export interface GatewayPoolDependencies extends NodeDependencies {
  readonly spawn: SpawnGateway;
  readonly spawnInDaemon: SpawnGateway;
  /** Executes a call that a gateway has passed on with its payload. */
  readonly servePassed: (taskId: string, call: Call) => Promise<CallResult>;
  /** Calls the listener when the cluster state has changed in a way that may affect calls. */
  readonly onChange: (listener: () => void) => Cancel;
  /** @default no process calls other functions */
  readonly instanceApis?: InstanceApis;
  readonly clock: Clock;
}

/** The REST server, as its gateways see it. */
export interface CallListeners {
  readonly options: RestOptions;
  readonly control: GatewayControl;
  readonly tls: () => TlsPair | null;
  /** Serves the requests that a gateway relays for one client. */
  readonly acceptRelayed: (socket: Socket, client: Endpoints) => void;
}

export class GatewayPool {
  readonly #options: GatewayPoolOptions;
  readonly #deps: GatewayPoolDependencies;
  readonly #listeners: CallListeners;
  readonly #calls = { borrowed: 0, forwarded: 0, sent: 0, received: 0 };
  readonly #passes: LinkPasses;
  readonly #endpoints: EndpointOwners;
  readonly #demand: GatewayDemand;
  readonly #links = new Set<GatewayLink>();
  readonly #sockets = new Map<SocketName, BoundSocket>();
  /** The members that the mesh has just lost, each with the ticks since then. */
  readonly #lost = new Map<NodeId, number>();
  readonly #stack = new DisposableStack();
  readonly #firstReady = Promise.withResolvers<void>();
  #started: Promise<void> | null = null;
  #stopped: Promise<void> | null = null;
  #address = '';
  /** Why the daemon runs a gateway itself although it should not. */
  #fallback: string | null = null;
  #failures = { total: 0, starts: 0, atMs: Number.NEGATIVE_INFINITY, cause: '' };
  #turn = 0;

  constructor(options: GatewayPoolOptions, listeners: CallListeners, dependencies: GatewayPoolDependencies) {
    this.#options = options;
    this.#deps = dependencies;
    this.#listeners = listeners;
    // Only `listen` waits for it.
    this.#firstReady.promise.catch(() => undefined);
    this.#passes = new LinkPasses(dependencies.clock);
    const { instanceApis: apis = new InstanceApis() } = dependencies;
    this.#endpoints = new EndpointOwners({ apis, next: () => this.#next(), links: () => this.#links });
    apis.changed.on(() => this.#endpoints.review());
    this.#demand = new GatewayDemand(options.gateways, options.cpus);
  }

  get status(): {
    readonly running: number;
    readonly failures: number;
    readonly calls: GatewayReport['paths'];
  } {
    return {
      running: this.#isInDaemon ? 0 : this.#links.size,
      failures: this.#failures.total,
      calls: this.#calls,
    };
  }

  get healthWarning(): string | null {
    return (
      this.#fallback &&
      `no gateway process could start, so the daemon serves all calls itself until it is restarted: ${this.#fallback}`
    );
  }

  /** The nodes to which a call link has stopped responding. */
  get unresponsive(): NodeId[] {
    return [...new Set([...this.#links].flatMap(({ unresponsive }) => unresponsive))];
  }

  /** The local socket of a gateway that takes calls, or null while there is none. Successive reads take turns. */
  get nextAddress(): string | null {
    return this.#next()?.address ?? null;
  }

  get #isInDaemon(): boolean {
    return this.#options.gateways === 0 || this.#fallback !== null;
  }

  get #isFailing(): boolean {
    return !this.#isInDaemon && this.#failures.starts >= MAX_FAILED_STARTS && this.#ready().length === 0;
  }

  /** Starts the gateways. Idempotent. Call it early, so that they load while the daemon starts. */
  start(): Promise<void> {
    this.#started ??= this.#start();
    return this.#started;
  }

  /** Takes the socket over, and resolves once a gateway accepts on it. @throws if none can */
  async listen(listener: SocketName, socket: BoundSocket): Promise<void> {
    this.#stack.use(socket);
    await this.start();
    await this.#firstReady.promise;
    this.#sockets.set(listener, socket);
    this.reloadTls();
    const errors = await Promise.all(this.#ready().map((link) => link.listen(listener, socket.handle)));
    const refusal = errors.find((error) => error?.code !== undefined);
    if (refusal !== undefined) throw Object.assign(new Error(refusal.message), refusal);
  }

  /** Stops all gateways, and resolves when they have exited. Requests in progress get `stopTimeoutMs` to finish. */
  stop(): Promise<void> {
    this.#stopped ??= this.#stop();
    return this.#stopped;
  }

  /** Returns null while no gateway can take the link. */
  issuePass(member: NodeId, kind: LinkKind): LinkPass | null {
    return this.#ready().length === 0 ? null : this.#passes.issue(member, kind);
  }

  /** Hands a call link to a gateway, or closes it. */
  takeLink(passId: string, socket: Socket): void {
    const pass = this.#passes.redeem(passId);
    const link = this.#next();
    if (pass === null || link === undefined) socket.destroy();
    else link.send({ type: 'link', pass }, socket);
  }

  /**
   * Call this when the mesh has lost a node. Its call links close at once if it is no longer a member, and otherwise
   * unless it soon connects again, because the loss of one connection says nothing about the others.
   */
  dropLinks(node: NodeId): void {
    this.#passes.revoke(node);
    this.#reviewLost(node, 0);
  }

  /**
   * With `access`, resolves when no gateway acts on a state older than the daemon's. With `reports`, resolves when the
   * daemon has the statistics and logs of all calls that have had their responses.
   */
  async sync(what: 'access' | 'reports'): Promise<void> {
    await Promise.all([...this.#links].map((link) => link.sync(what)));
  }

  reloadTls(): void {
    for (const link of this.#links) this.#sendCertificate(link);
  }

  async #start(): Promise<void> {
    const { clock, onChange, servePassed } = this.#deps;
    const local = await listenLocally<Purpose>(this.#options.directory, (purpose, socket) => {
      if (purpose.type === 'api') this.#listeners.acceptRelayed(socket, purpose.client);
      else if (purpose.type === 'calls') void serveLink(socket, purpose.kind, { onCall: servePassed, clock });
      else socket.destroy();
    });
    this.#address = this.#stack.use(local).path;
    this.#stack.defer(clock.every(TICK_MS, () => this.#tick()));
    this.#stack.defer(
      onChange(() => {
        for (const link of this.#links) link.send({ type: 'invalidate' });
      }),
    );
    this.#review();
  }

  async #stop(): Promise<void> {
    this.#firstReady.reject(new Error('the node is stopping'));
    await this.#started?.catch(() => undefined);
    const links = [...this.#links];
    for (const link of links) link.drain(true);
    for (const socket of this.#sockets.values()) socket[Symbol.dispose]();
    const cancel = this.#deps.clock.after(this.#listeners.options.stopTimeoutMs, () => {
      for (const link of links) link.kill();
    });
    await Promise.all(links.map(({ exited }) => exited));
    cancel();
    this.#stack.dispose();
  }

  #ready(): GatewayLink[] {
    return [...this.#links].filter(({ isOpen }) => isOpen);
  }

  #next(): GatewayLink | undefined {
    const ready = this.#ready();
    return ready[this.#turn++ % ready.length];
  }

  #sendCertificate(link: GatewayLink): void {
    const pair = this.#listeners.tls();
    if (pair !== null) link.send({ type: 'certificate', certificate: pair.secureContext });
  }

  #reviewLost(node: NodeId, ticks: number): void {
    const member = this.#deps.mesh.peers().find(({ id }) => id === node);
    const isGone = member === undefined || (member.remoteAddress === null && ticks >= RECONNECT_TICKS);
    if (isGone) for (const link of this.#links) link.send({ type: 'peer-lost', node });
    if (isGone || member.remoteAddress !== null) this.#lost.delete(node);
    else this.#lost.set(node, ticks);
  }

  #tick(): void {
    for (const [node, ticks] of this.#lost) this.#reviewLost(node, ticks + 1);
    for (const link of this.#links) link.checkHealth();
    this.#demand.tick(this.#ready());
    this.#review();
  }

  /** Starts and drains gateways, and lets the right ones accept. */
  #review(): void {
    if (this.#stopped !== null) return;
    const ready = this.#ready();
    const active = [...this.#links].filter(({ isDraining }) => !isDraining);
    // The starts in progress decide. With further ones, there might always be one in progress.
    if (this.#isFailing && active.length > 0) return;
    if (this.#isFailing) this.#fallback = this.#failures.cause;
    const wanted = this.#isInDaemon ? 1 : this.#demand.wanted;
    if (active.length > wanted) active.findLast(({ isCrowded }) => !isCrowded)?.drain(false);
    for (let count = active.length; count < wanted; count++) this.#startOne();
    if (ready.length > 0) this.#firstReady.resolve();
    this.#endpoints.review();
    for (const link of this.#ready())
      for (const [listener, { handle }] of this.#sockets) {
        if (link.listeners.size === 0) this.#sendCertificate(link);
        if (listener !== 'api' && !shouldAccept(link, ready)) link.unlisten(listener);
        else if (!link.listeners.has(listener)) void link.listen(listener, handle);
      }
  }

  #startOne(): void {
    const { options, control } = this.#listeners;
    const { spawn, spawnInDaemon } = this.#deps;
    const { directory, tracing, peerTimeoutMs } = this.#options;
    const link: GatewayLink = new GatewayLink(
      { options, directory, tracing, peerTimeoutMs, daemonAddress: this.#address },
      {
        ...this.#deps,
        control,
        spawn: this.#isInDaemon ? spawnInDaemon : spawn,
        isAlone: () => this.#links.size === 1,
        originsOf: (instance) => this.#endpoints.originsOf(instance, link),
        onChange: () => {
          this.#demand.review(this.#ready());
          this.#review();
        },
        onPaths: (paths) => {
          for (const path of Object.keys(paths) as CallPath[]) this.#calls[path] += paths[path];
        },
      },
    );
    this.#links.add(link);
    void link.exited.then((failure) => this.#onExit(link, failure));
  }

  #onExit(link: GatewayLink, failure: string | null): void {
    const { clock, logger } = this.#deps;
    const nowMs = clock.monotonicMs();
    const { total, starts, atMs } = this.#failures;
    const hasStarted = link.address !== '';
    this.#links.delete(link);
    if (failure === null) return;
    // A lack of descriptors passes, and a gateway inside the daemon would make it worse.
    const isFailedStart = !hasStarted && !isOutOfDescriptors(failure);
    this.#failures = {
      total: total + 1,
      starts: isFailedStart ? starts + 1 : 0,
      atMs: nowMs,
      cause: failure,
    };
    logger.warn({ failure }, 'a gateway process failed: its connections were closed, and it is replaced');
    if (this.#isInDaemon) this.#firstReady.reject(new Error(`its gateway failed: ${failure}`));
    else if (this.#isFailing || nowMs - atMs >= STABLE_MS) this.#review();
  }
}
