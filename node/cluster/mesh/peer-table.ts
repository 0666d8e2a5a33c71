/** Tracks the members, the open connections, and when each peer last sent data. Performs no I/O. */
import { isDeepStrictEqual } from 'node:util';
import type { Connection } from '@libp2p/interface';
import type { KnownPeer } from '../../../protocols/schema/member.ts';
import type { PeerView } from '../../../protocols/schema/views.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { NodeId } from '../consensus/types.ts';

/** A member, or a connected non-member. */
export class Peer {
  readonly id: NodeId;
  member = false;
  /** The addresses recorded in the cluster state. */
  addresses: readonly string[] = [];
  readonly connections: OpenConnection[] = [];
  lastHeardAtMs: number | null = null;
  rttMs: number | null = null;
  /** Number of joins in progress with this peer, in either direction. */
  joining = 0;

  constructor(id: NodeId) {
    this.id = id;
  }
}

export interface OpenConnection {
  readonly connection: Connection;
  readonly openedAtMs: number;
}

export interface MembershipChange {
  readonly added: readonly Peer[];
  readonly readdressed: readonly Peer[];
  readonly removed: readonly Peer[];
}

export class PeerTable {
  readonly #self: NodeId;
  readonly #clock: Clock;
  readonly #peers = new Map<NodeId, Peer>();

  constructor(options: { readonly self: NodeId }, dependencies: { readonly clock: Clock }) {
    this.#self = options.self;
    this.#clock = dependencies.clock;
  }

  get(id: NodeId): Peer | undefined {
    return this.#peers.get(id);
  }

  /** Whether `id` is another member of the cluster. False for this node's own id. */
  isMember(id: NodeId): boolean {
    return this.#peers.get(id)?.member === true;
  }

  /** The other members, in no particular order. */
  members(): Peer[] {
    return [...this.#peers.values()].filter(({ member }) => member);
  }

  setMembers(known: readonly KnownPeer[]): MembershipChange {
    const added: Peer[] = [];
    const readdressed: Peer[] = [];
    const removed: Peer[] = [];
    const listed = new Set(known.map(({ id }) => id));
    for (const { id, addresses } of known) {
      if (id === this.#self) continue;
      const peer = this.#peers.get(id) ?? this.#add(id);
      if (!peer.member) added.push(peer);
      else if (!isDeepStrictEqual(peer.addresses, addresses)) readdressed.push(peer);
      peer.member = true;
      peer.addresses = [...addresses];
    }
    for (const peer of this.members()) {
      if (listed.has(peer.id)) continue;
      peer.member = false;
      removed.push(peer);
      if (peer.connections.length === 0) this.#peers.delete(peer.id);
    }
    return { added, readdressed, removed };
  }

  /** Records an opened connection. Returns true if the peer has no other connection. */
  opened(connection: Connection): boolean {
    const id = connection.remotePeer.toString();
    const peer = this.#peers.get(id) ?? this.#add(id);
    peer.connections.push({ connection, openedAtMs: this.#clock.monotonicMs() });
    return peer.connections.length === 1;
  }

  /** Records a closed connection. Returns true if the peer has no connection left. */
  closed(connection: Connection): boolean {
    const id = connection.remotePeer.toString();
    const peer = this.#peers.get(id);
    const index = peer?.connections.findIndex((open) => open.connection === connection) ?? -1;
    if (peer === undefined || index === -1) return false;
    peer.connections.splice(index, 1);
    if (peer.connections.length > 0) return false;
    peer.rttMs = null;
    if (!peer.member && peer.joining === 0) this.#peers.delete(id);
    return true;
  }

  /** Records the start of a join with the peer. Call the returned function exactly once, when the join ends. */
  beginJoining(id: NodeId): () => void {
    const peer = this.#peers.get(id) ?? this.#add(id);
    peer.joining += 1;
    return () => {
      peer.joining -= 1;
      const idle = peer.joining === 0 && peer.connections.length === 0 && !peer.member;
      if (idle && this.#peers.get(id) === peer) this.#peers.delete(id);
    };
  }

  recordActivity(id: NodeId): void {
    const peer = this.#peers.get(id);
    if (peer !== undefined) peer.lastHeardAtMs = this.#clock.monotonicMs();
  }

  /** The connection to use for new streams, or null if none is open. */
  connection(id: NodeId): Connection | null {
    const open = this.#peers.get(id)?.connections.filter(({ connection }) => connection.status === 'open');
    if (open === undefined) return null;
    return (open.find(({ connection }) => this.isPreferred(connection)) ?? open.at(-1))?.connection ?? null;
  }

  /** When two peers dial each other, both prefer the connection that the peer with the smaller id dialled. */
  isPreferred(connection: Connection): boolean {
    const dialled = connection.direction === 'outbound';
    return dialled === this.#self < connection.remotePeer.toString();
  }

  /** The other members as the rest of the daemon sees them. */
  views(redial: (id: NodeId) => PeerView['redial']): PeerView[] {
    return this.members().map(({ id, addresses, rttMs, lastHeardAtMs, connections }) => {
      const connected = connections.length > 0;
      const remote = remoteAddress(this.connection(id));
      return {
        id,
        connected,
        addresses,
        remoteAddress: remote,
        rttMs,
        lastHeardAtMs,
        redial: connected ? null : redial(id),
      };
    });
  }

  #add(id: NodeId): Peer {
    const peer = new Peer(id);
    this.#peers.set(id, peer);
    return peer;
  }
}

/** The remote multiaddr without its /p2p component. */
export function remoteAddress(connection: Connection | null): string | null {
  return connection === null ? null : connection.remoteAddr.toString().replace(/\/p2p\/[^/]+$/, '');
}
