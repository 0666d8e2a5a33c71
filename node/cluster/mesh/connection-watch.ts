/**
 * Checks open connections periodically. It pings members, which measures the round-trip time and prevents idle
 * timeouts. It aborts connections that are dead (no traffic) or mute (no gossip), and closes the duplicate when two
 * members dialled each other at the same time.
 */
import type { Connection } from '@libp2p/interface';
import { FrameKind, LINK_PROTOCOL } from '../../../protocols/link/index.ts';
import type { Cancel, Clock, Logger } from '../../base/lib/ports.ts';
import type { NodeId } from '../consensus/types.ts';
import { pingConnection, WATCH_PERIOD_MS } from './libp2p-settings.ts';
import type { MemberRegistrar } from './member-registrar.ts';
import type { Peer, PeerTable } from './peer-table.ts';
import type { RaftLinks } from './raft-links.ts';

const GOSSIP_PREFIX = '/meshsub/';
/**
 * Minimum age of both duplicate connections before one of them is closed. If the other end has not seen both
 * connections yet, closing one would briefly look like the loss of the peer.
 */
const DUPLICATE_MIN_AGE_MS = 5000;
/**
 * Protocols that may be open on a duplicate connection when it is closed. They all move to the remaining connection.
 */
const MOVABLE_PROTOCOLS = [GOSSIP_PREFIX, LINK_PROTOCOL, '/ipfs/id/'];

/**
 * These limits count checks, not milliseconds. If this process is suspended for a minute, the next check finds every
 * peer silent, although the peers' data is only waiting to be read.
 */
const MAX_SILENT_CHECKS = 3;
const MAX_GOSSIPLESS_CHECKS = 4;
/** Gossip silence after which a member counts as mute. Nodes gossip at least three times in it. */
const GOSSIP_SILENT_MS = 60_000;

/** The result of one check of a connected member. Checks run every WATCH_PERIOD_MS. */
export interface CheckResult {
  /** Whether any data arrived from the member since the last check. */
  readonly heard: boolean;
  /** Whether an outbound and an inbound gossip stream are open. */
  readonly gossipOut: boolean;
  readonly gossipIn: boolean;
  /**
   * Time since the last gossip that the member authored, direct or relayed. Null if none arrived since it connected.
   */
  readonly gossipSilentMs: number | null;
}

/** Numbers of consecutive failed checks. */
export interface FailedChecks {
  readonly silent: number;
  readonly mute: number;
}

export const NO_FAILED_CHECKS: FailedChecks = { silent: 0, mute: 0 };

class Watched {
  failedChecks = NO_FAILED_CHECKS;
  heardAtLastCheckMs: number | null = null;
  gossipAtMs: number | null = null;
  ping: { readonly token: Buffer; readonly sentAtMs: number } | null = null;
  ponged = false;
}

export interface ConnectionWatchDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly table: PeerTable;
  readonly links: RaftLinks;
  readonly registrar: () => MemberRegistrar | null;
  /** Whether the member is muted for flooding. Missing gossip from a muted member is not a fault. */
  readonly isMuted: (id: NodeId) => boolean;
}

export class ConnectionWatch {
  readonly #deps: ConnectionWatchDependencies;
  readonly #watched = new Map<NodeId, Watched>();
  /** For each connection, the checks since it last carried a ping, a pong or a Raft frame. */
  readonly #silentChecks = new WeakMap<Connection, number>();
  #pings = 0n;
  #cancel: Cancel = () => {};

  constructor(dependencies: ConnectionWatchDependencies) {
    this.#deps = dependencies;
  }

  start(): void {
    this.#cancel = this.#deps.clock.every(WATCH_PERIOD_MS, () => this.check());
  }

  stop(): void {
    this.#cancel();
    this.#watched.clear();
  }

  /** Discards the state of `id` after its last connection closed. */
  forget(id: NodeId): void {
    this.#watched.delete(id);
  }

  /**
   * Records gossip authored by `id`, whichever peer relayed it. Gossip that arrives while `id` is disconnected is
   * ignored, because it says nothing about the next connection.
   */
  recordGossip(id: NodeId): void {
    if (this.#deps.table.connection(id) === null) return;
    this.#of(id).gossipAtMs = this.#deps.clock.monotonicMs();
  }

  recordActivity(connection: Connection): void {
    this.#silentChecks.delete(connection);
  }

  ping(id: NodeId): void {
    const token = Buffer.alloc(8);
    this.#pings += 1n;
    token.writeBigUInt64BE(this.#pings);
    if (this.#deps.links.send(id, FrameKind.PING, token)) {
      this.#of(id).ping = { token, sentAtMs: this.#deps.clock.monotonicMs() };
    }
  }

  ponged(id: NodeId, token: Uint8Array): void {
    const { clock, links, table } = this.#deps;
    const watched = this.#of(id);
    if (watched.ping === null || !watched.ping.token.equals(token)) return;
    const peer = table.get(id);
    const tookMs = clock.monotonicMs() - watched.ping.sentAtMs;
    watched.ping = null;
    links.proved(id);
    if (peer === undefined) return;
    if (watched.ponged) peer.rttMs = tookMs;
    // The first pong also waited for the peer to open its link back to this node, so the round-trip time is too long.
    // Measure again.
    else this.ping(id);
    watched.ponged = true;
  }

  /** Checks every connected member once. */
  check(): void {
    for (const peer of this.#deps.table.members()) {
      if (peer.connections.length > 0) this.#check(peer);
    }
  }

  #check(peer: Peer): void {
    const { clock, isMuted, logger, table } = this.#deps;
    const muted = isMuted(peer.id);
    const watched = this.#of(peer.id);
    const now = clock.monotonicMs();
    const { failedChecks, verdict } = evaluateConnection(watched.failedChecks, {
      heard: peer.lastHeardAtMs !== watched.heardAtLastCheckMs,
      gossipOut: muted || hasGossip(peer, 'outbound'),
      gossipIn: muted || hasGossip(peer, 'inbound'),
      gossipSilentMs: muted || watched.gossipAtMs === null ? null : now - watched.gossipAtMs,
    });
    watched.failedChecks = failedChecks;
    watched.heardAtLastCheckMs = peer.lastHeardAtMs;
    if (verdict !== 'fine') {
      logger.warn({ peer: peer.id, verdict }, 'connection abandoned, dialling again');
      for (const { connection } of [...peer.connections])
        connection.abort(new Error(`the peer is ${verdict}`));
      return;
    }
    this.#checkEach(peer);
    this.ping(peer.id);
    const connection = table.connection(peer.id);
    if (connection !== null && !hasGossip(peer, 'outbound')) this.#deps.registrar()?.reopenStream(connection);
    this.#closeDuplicates(peer, now);
  }

  /**
   * The end that first notices a dead connection dials again. The other end then hears the member, and would go on
   * sending over the dead connection. A live one can be silent too, if the member's link uses another.
   */
  #checkEach({ id, connections }: Peer): void {
    for (const { connection } of [...connections]) {
      const silent = this.#silentChecks.get(connection) ?? 0;
      this.#silentChecks.set(connection, silent + 1);
      if (silent >= MAX_SILENT_CHECKS && connections.length > 1) {
        this.#deps.logger.warn({ peer: id }, 'a dead connection was closed, and another is used');
        connection.abort(new Error('the connection is dead'));
      } else if (silent > 0) pingConnection(connection, () => this.recordActivity(connection));
    }
  }

  /**
   * Closes duplicate connections. Only the end with the smaller id does so, so that the two ends never close different
   * connections.
   */
  #closeDuplicates(peer: Peer, now: number): void {
    const { logger, table } = this.#deps;
    if (peer.connections.length < 2) return;
    const owned = peer.connections.some(
      ({ connection }) => (connection.direction === 'outbound') === table.isPreferred(connection),
    );
    if (!owned || peer.connections.some(({ openedAtMs }) => now - openedAtMs < DUPLICATE_MIN_AGE_MS)) return;
    const preferred = table.connection(peer.id);
    for (const { connection } of [...peer.connections]) {
      if (connection === preferred || !isMovable(connection)) continue;
      logger.debug({ peer: peer.id }, 'second connection closed');
      connection.close().catch((error: Error) => connection.abort(error));
    }
  }

  #of(id: NodeId): Watched {
    const watched = this.#watched.get(id) ?? new Watched();
    this.#watched.set(id, watched);
    return watched;
  }
}

function hasGossip(peer: Peer, direction: 'inbound' | 'outbound'): boolean {
  return peer.connections.some(({ connection }) =>
    connection.streams.some(
      (stream) =>
        stream.direction === direction &&
        stream.status === 'open' &&
        stream.protocol.startsWith(GOSSIP_PREFIX),
    ),
  );
}

function isMovable(connection: Connection): boolean {
  return connection.streams.every(({ protocol }) =>
    MOVABLE_PROTOCOLS.some((prefix) => protocol.startsWith(prefix)),
  );
}

/** Decides whether a connection that appears open must be aborted. Pure. */
export function evaluateConnection(
  before: FailedChecks,
  check: CheckResult,
): { readonly failedChecks: FailedChecks; readonly verdict: 'fine' | 'dead' | 'mute' } {
  const hasGossipStreams = check.gossipOut && check.gossipIn;
  const failedChecks = {
    silent: check.heard ? 0 : before.silent + 1,
    mute: hasGossipStreams ? 0 : before.mute + 1,
  };
  if (failedChecks.silent >= MAX_SILENT_CHECKS) return { failedChecks, verdict: 'dead' };
  const isGossipOverdue = check.gossipSilentMs !== null && check.gossipSilentMs >= GOSSIP_SILENT_MS;
  if (failedChecks.mute >= MAX_GOSSIPLESS_CHECKS || isGossipOverdue) return { failedChecks, verdict: 'mute' };
  return { failedChecks, verdict: 'fine' };
}
