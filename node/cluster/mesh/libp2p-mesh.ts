/** Implements `Mesh` over libp2p. Assembles the modules of this folder and routes connection events to them. */
import type { GossipSub } from '@chainsafe/libp2p-gossipsub';
import type { Connection, Libp2p, PrivateKey } from '@libp2p/interface';
import { peerIdFromPrivateKey, peerIdFromString } from '@libp2p/peer-id';
import type { BlobTransferStore } from '../../../protocols/blob/index.ts';
import { FrameKind } from '../../../protocols/link/index.ts';
import type { CapacityNotice, ClusterDigest } from '../../../protocols/schema/capacity.ts';
import type { KnownPeer } from '../../../protocols/schema/member.ts';
import { fail } from '../../../protocols/schema/outcome.ts';
import type { PeerView } from '../../../protocols/schema/views.ts';
import type { Clock, Logger, Random } from '../../base/lib/ports.ts';
import { hostOf, isLoopback } from '../../base/net/addresses.ts';
import { DialRules } from '../../base/net/dial-rules.ts';
import { readOpenFilesLimit } from '../../base/os/open-files.ts';
import type { NodeId } from '../consensus/types.ts';
import { ConnectionWatch } from './connection-watch.ts';
import { DuplicatePeerDetector } from './duplicate-peer-detector.ts';
import { NO_TOKEN } from './failures.ts';
import { findDuplicate, notifyDuplicate, requestStart } from './find-duplicate.ts';
import { Gate } from './gate.ts';
import { GossipGuard } from './gossip-guard.ts';
import { GossipPlane } from './gossip-plane.ts';
import { Heartbeats } from './heartbeats.ts';
import { createGatedHost, dialMember } from './host.ts';
import { loadKey } from './key-file.ts';
import type { LanSearch } from './lan-search.ts';
import {
  inboundLimitsFor,
  limitStreams,
  UNAUTHENTICATED_TIMEOUT_MS,
  type WithIdentify,
} from './libp2p-settings.ts';
import { MemberCalls, STOPPED } from './member-calls.ts';
import type { MemberRegistrar } from './member-registrar.ts';
import { PeerTable, remoteAddress } from './peer-table.ts';
import { isOlder, newStart, type ProcessStart, writeStart } from './process-start.ts';
import { ProtocolServer } from './protocol-server.ts';
import { RaftLinks } from './raft-links.ts';
import { Redialer } from './redialer.ts';
import { TimerScope } from './timer-scope.ts';
import {
  type Mesh,
  type MeshAuthenticator,
  MeshError,
  type MeshHandlers,
  type MeshOptions,
} from './types.ts';
import { dialTarget, joinThrough } from './unauthenticated-requests.ts';

export interface Libp2pMeshDependencies {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly blobStore: BlobTransferStore;
  readonly authenticator: MeshAuthenticator;
}

/** Creates a mesh with the key in `options.keyFile`, without starting it. @throws MeshError KEY_FILE */
export async function openMesh(
  options: MeshOptions,
  dependencies: Libp2pMeshDependencies,
): Promise<Libp2pMesh> {
  return new Libp2pMesh({ ...options, privateKey: await loadKey(options.keyFile) }, dependencies);
}

interface Running {
  readonly host: Libp2p<WithIdentify & { gossip: GossipSub }>;
  readonly handlers: MeshHandlers;
  readonly gossip: GossipPlane;
  readonly heartbeats: Heartbeats;
  readonly registrar: MemberRegistrar;
}

export class Libp2pMesh implements Mesh {
  readonly id: NodeId;
  readonly call: Mesh['call'];
  readonly invoke: Mesh['invoke'];
  readonly queryRemoval: Mesh['queryRemoval'];
  readonly openHttp: Mesh['openHttp'];
  readonly pushBlob: Mesh['pushBlob'];
  readonly fetchBlob: Mesh['fetchBlob'];
  readonly #options: MeshOptions & { readonly privateKey: PrivateKey };
  readonly #deps: Libp2pMeshDependencies;
  readonly #dialRules: DialRules;
  readonly #timers: TimerScope;
  readonly #table: PeerTable;
  readonly #limits = inboundLimitsFor(readOpenFilesLimit());
  readonly #gate: Gate;
  readonly #guard: GossipGuard;
  readonly #links: RaftLinks;
  readonly #redialer: Redialer;
  readonly #watch: ConnectionWatch;
  readonly #start: ProcessStart;
  readonly #duplicates: DuplicatePeerDetector;
  #duplicateSearch: Promise<string | null> | null = null;
  #state: 'new' | 'running' | 'stopped' = 'new';
  #running: Running | null = null;
  #lan: LanSearch | null = null;
  #stopping: Promise<void> | null = null;

  constructor(
    options: MeshOptions & { readonly privateKey: PrivateKey },
    dependencies: Libp2pMeshDependencies,
  ) {
    const { logger, random, blobStore } = dependencies;
    const clock = new TimerScope(dependencies.clock);
    this.#options = options;
    this.#dialRules = new DialRules({ listen: options.listen, allowed: options.allowDial ?? [] });
    this.#deps = { ...dependencies, clock };
    this.#timers = clock;
    this.id = peerIdFromPrivateKey(options.privateKey).toString();
    this.#start = newStart(dependencies);
    this.#table = new PeerTable({ self: this.id }, { clock });
    this.#gate = new Gate(this.#limits, { clock, isMember: (id) => this.#table.isMember(id) });
    this.#guard = new GossipGuard({
      clock,
      logger,
      authors: () => this.#table.members().length,
      onMute: (id, muted) => this.#onMute(id, muted),
    });
    const connection = (id: NodeId) => this.#table.connection(id);
    this.#links = new RaftLinks({ clock, logger, connection, onOpen: (id) => this.#watch.ping(id) });
    this.#redialer = new Redialer({ clock, random, dial: (id) => this.#dial(id) });
    this.#watch = new ConnectionWatch({
      clock,
      logger,
      table: this.#table,
      links: this.#links,
      registrar: () => this.#running?.registrar ?? null,
      isMuted: (id) => this.#guard.isMuted(id),
    });
    this.#duplicates = new DuplicatePeerDetector({
      clock,
      logger,
      table: this.#table,
      requestReport: async (connection, limitMs) =>
        this.#running && requestStart(this.#running.host, connection, clock, limitMs),
      notify: (connection, addresses) => notifyDuplicate(connection, addresses, clock),
      onDuplicate: (id) => this.#running?.handlers.onDuplicate(id),
    });
    const calls = new MemberCalls(
      { self: this.id },
      {
        clock,
        logger,
        blobStore,
        connection: (id) => (this.#table.isMember(id) ? connection(id) : null),
        handlers: () => this.#running?.handlers ?? null,
      },
    );
    this.call = calls.call;
    this.invoke = calls.invoke;
    this.queryRemoval = calls.queryRemoval;
    this.openHttp = calls.openHttp;
    this.pushBlob = calls.pushBlob;
    this.fetchBlob = calls.fetchBlob;
  }

  async start(handlers: MeshHandlers): Promise<void> {
    if (this.#state !== 'new') throw new MeshError('STATE', 'a mesh starts once');
    this.#state = 'running';
    const parts = {
      ...this.#deps,
      table: this.#table,
      gate: this.#gate,
      guard: this.#guard,
      links: this.#links,
      watch: this.#watch,
      duplicates: this.#duplicates,
    };
    const userAgent = writeStart(this.#start);
    const { host, registrar } = await createGatedHost(
      { ...this.#options, userAgent, onCallLink: handlers.onCallLink, maxSilent: this.#limits.silent },
      parts,
    );
    host.addEventListener('connection:open', ({ detail }) => this.#onOpen(detail));
    host.addEventListener('connection:close', ({ detail }) => this.#onClose(detail));
    const onAuthenticated = (connection: Connection) => this.#beginJoining(connection);
    const own = { self: this.id };
    const heartbeats = new Heartbeats({ ...parts, handlers });
    await new ProtocolServer(own, { ...parts, handlers, heartbeats, onAuthenticated }).register(host);
    const gossip = new GossipPlane({ ...parts, gossip: host.services.gossip, handlers });
    this.#running = { host, handlers, gossip, heartbeats, registrar };
    let listening = 0;
    host.addEventListener('transport:listening', () => {
      listening += 1;
    });
    try {
      await host.start();
    } catch (cause) {
      await this.stop();
      throw new MeshError(
        'LISTEN',
        `can't listen on ${this.#options.listen.join(' and ')}; choose another address or port, or stop what uses it`,
        { cause },
      );
    }
    // If all IPv6 listeners fail, for any reason, libp2p assumes that the machine has no IPv6 and reports no error.
    const { listen } = this.#options;
    if (listening < listen.length)
      this.#deps.logger.warn(
        { listen },
        "can't listen on IPv6, continuing with IPv4: check what uses the port",
      );
    if (this.#options.mdns) await this.#searchLan(host);
    this.#watch.start();
  }

  /** Stops the mesh. No handler is called afterwards. */
  stop(): Promise<void> {
    this.#stopping ??= this.#stop();
    return this.#stopping;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  addresses(): readonly string[] {
    const own = `/p2p/${this.id}`;
    const addresses = this.#running?.host.getMultiaddrs().map(String) ?? [];
    return addresses
      .map((address) => (address.endsWith(own) ? address.slice(0, -own.length) : address))
      .toSorted((left, right) => Number(isLoopback(hostOf(left))) - Number(isLoopback(hostOf(right))));
  }

  peers(): readonly PeerView[] {
    return this.#table.views((id) => this.#redialer.state(id));
  }

  duplicatePeers(): ReturnType<Mesh['duplicatePeers']> {
    return this.#duplicates.seen();
  }

  /**
   * Concurrent callers share one search for a duplicate of this node, because several members may report the duplicate
   * at the same time.
   */
  findDuplicate(addresses: readonly string[]): Promise<string | null> {
    const isFirst = this.#state === 'new';
    const isDuplicate = (start: ProcessStart | null): boolean =>
      isFirst || (start !== null && start.nonce !== this.#start.nonce && isOlder(start, this.#start));
    const parts = { clock: this.#deps.clock, rules: this.#dialRules, isDuplicate };
    this.#duplicateSearch ??= findDuplicate(this.id, addresses, parts).finally(() => {
      this.#duplicateSearch = null;
    });
    return this.#duplicateSearch;
  }

  setCluster(clusterId: string | null, members: readonly KnownPeer[]): void {
    if (this.#running === null || this.#state !== 'running') return;
    const { added, readdressed, removed } = this.#table.setMembers(members);
    this.#running.gossip.setCluster(clusterId);
    for (const peer of removed) {
      this.#redialer.forget(peer.id);
      this.#duplicates.forget(peer.id);
      this.#running.registrar.disconnect(peerIdFromString(peer.id));
      if (peer.connections.length > 0) this.#onMemberLost(peer.id);
      for (const { connection } of [...peer.connections]) this.#closeUnlessMember(connection);
    }
    for (const peer of added) {
      this.#gate.liftLimits(peer.id);
      for (const { connection } of peer.connections) {
        limitStreams(connection, true);
        void this.#duplicates.examine(connection);
      }
      const connection = this.#table.connection(peer.id);
      if (connection === null) this.#redialer.redialNow(peer.id);
      else this.#onMemberConnected(connection);
    }
    for (const peer of readdressed) {
      if (peer.connections.length === 0) this.#redialer.redialNow(peer.id);
    }
  }

  sendRaftFrame(to: NodeId, frame: Uint8Array): void {
    this.#links.send(to, FrameKind.RAFT, frame);
  }

  publishCapacity(notice: CapacityNotice): void {
    this.#running?.gossip.publishCapacity(notice);
  }

  publishDigest(digest: ClusterDigest): void {
    this.#running?.gossip.publishDigest(digest);
  }

  readonly sendHeartbeat: Mesh['sendHeartbeat'] = (readStatus) =>
    this.#running?.heartbeats.send(readStatus) ?? false;

  readonly join: Mesh['join'] = async (target, request) => {
    if (this.#running === null) return fail({ code: 'UNREACHABLE', message: STOPPED.message });
    if (request.type === 'join' && this.#deps.authenticator.credential === null) return fail(NO_TOKEN);
    const { host } = this.#running;
    const { clock } = this.#deps;
    const onBegin = (connection: Connection) => this.#beginJoining(connection);
    const rules = this.#rulesFor(target);
    return joinThrough(target, request, this.#deps.authenticator, { host, clock, rules, onBegin });
  };

  async reach(target: string): Promise<boolean> {
    if (this.#running === null) return false;
    const { host } = this.#running;
    const dialler = { host, clock: this.#deps.clock, rules: this.#rulesFor(target) };
    const dialled = await dialTarget(target, dialler);
    if (!dialled.ok) return false;
    const { value: connection } = dialled;
    const known = this.#table.get(connection.remotePeer.toString())?.connections ?? [];
    // Close this connection if the peer already had another, so that repeated calls do not accumulate connections.
    if (known.length > 1) connection.abort(new Error('the peer is connected already'));
    return true;
  }

  neighbours(): readonly string[] {
    return this.#lan?.found() ?? [];
  }

  /** Returns the dial rules for a target, or null if the target is trusted and therefore exempt from the rules. */
  #rulesFor(target: string): DialRules | null {
    return this.#options.trustedTargets?.includes(target) ? null : this.#dialRules;
  }

  async #searchLan(host: Libp2p): Promise<void> {
    const { LanSearch } = await import('./lan-search.ts');
    const addresses = () => host.getMultiaddrs();
    this.#lan = new LanSearch({ self: host.peerId, addresses }, this.#deps);
    await this.#lan.start();
  }

  async #stop(): Promise<void> {
    this.#state = 'stopped';
    await this.#lan?.stop();
    const host = this.#running?.host;
    this.#running = null;
    this.#watch.stop();
    this.#redialer.stop();
    this.#links.stop();
    // Abort instead of closing gracefully: two nodes that stop together would wait half a second for each other.
    for (const connection of host?.getConnections() ?? []) connection.abort(new Error('this node stops'));
    this.#timers.stop();
    await host?.stop();
  }

  #onOpen(connection: Connection): void {
    if (this.#state !== 'running' || connection.status !== 'open') return;
    const id = connection.remotePeer.toString();
    const first = this.#table.opened(connection);
    void this.#duplicates.examine(connection);
    const isMember = this.#table.isMember(id);
    limitStreams(connection, isMember);
    if (!isMember) this.#limitUnauthenticated(connection);
    else if (first) this.#onMemberConnected(connection);
  }

  #onClose(connection: Connection): void {
    const id = connection.remotePeer.toString();
    const last = this.#table.closed(connection);
    if (this.#state !== 'running') return;
    if (!this.#table.isMember(id)) {
      // Every `fsched inspect` uses a new peer id, and libp2p would retain each id for hours.
      if (last) this.#running?.host.peerStore.delete(connection.remotePeer).catch(() => {});
      return;
    }
    if (last) {
      this.#onMemberLost(id);
      this.#redialer.lost(id);
      return;
    }
    // Reopen the gossip stream, which may have used the closed connection. The Raft link moves to the remaining
    // connection by itself.
    const other = this.#table.connection(id);
    if (other !== null) this.#running?.registrar.reopenStream(other);
  }

  /** Called when a member connects, or when a connected peer becomes a member. */
  #onMemberConnected(connection: Connection): void {
    const id = connection.remotePeer.toString();
    this.#redialer.reached(id);
    this.#table.recordActivity(id);
    this.#running?.registrar.admit(connection);
    this.#links.keep(id);
    this.#deps.logger.info({ peer: id, address: remoteAddress(connection) }, 'member connected');
    this.#report(id, true);
  }

  #onMute(id: NodeId, muted: boolean): void {
    const registrar = this.#running?.registrar;
    const connection = this.#table.connection(id);
    if (muted) registrar?.disconnect(peerIdFromString(id));
    else if (connection !== null && this.#table.isMember(id)) registrar?.admit(connection);
  }

  #onMemberLost(id: NodeId): void {
    this.#links.drop(id);
    this.#watch.forget(id);
    this.#deps.logger.info({ peer: id }, 'member lost');
    this.#report(id, false);
  }

  /**
   * Reports that a peer connected or disconnected. The report is deferred, so that a handler is never called from
   * inside a method of the mesh.
   */
  #report(id: NodeId, connected: boolean): void {
    queueMicrotask(() => this.#running?.handlers.onPeerChange(id, connected));
  }

  #beginJoining(connection: Connection): () => void {
    const end = this.#table.beginJoining(connection.remotePeer.toString());
    return () => {
      end();
      // Restart the timeout for unauthenticated connections, so that the peer has time to become a member.
      this.#limitUnauthenticated(connection);
    };
  }

  #limitUnauthenticated(connection: Connection): void {
    this.#deps.clock.after(UNAUTHENTICATED_TIMEOUT_MS, () => {
      const peer = this.#table.get(connection.remotePeer.toString());
      if (peer?.joining === 0) this.#closeUnlessMember(connection);
    });
  }

  #closeUnlessMember(connection: Connection): void {
    if (this.#table.isMember(connection.remotePeer.toString()) || connection.status !== 'open') return;
    connection.abort(new Error('the peer is not a member'));
  }

  async #dial(id: NodeId): Promise<boolean> {
    const host = this.#running?.host;
    const peer = this.#table.get(id);
    if (host === undefined || peer === undefined) return false;
    try {
      await dialMember(host, peer, this.#dialRules);
      return true;
    } catch (error) {
      this.#deps.logger.debug({ peer: id, error }, 'dial failed');
      return false;
    }
  }
}
