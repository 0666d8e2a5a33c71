/**
 * The interface of the mesh to the rest of the daemon: membership, Raft frames, RPCs, gossip and byte streams.
 * `libp2p-mesh.ts` implements it.
 */

import type { Duplex } from 'node:stream';
import type { PushGate } from '../../../protocols/blob/index.ts';
import type { JoinAnswer } from '../../../protocols/join/client.ts';
import type { CredentialLookup, TokenCredential } from '../../../protocols/proof/index.ts';
import type { RemovalQuery } from '../../../protocols/removal/index.ts';
import type { CapacityNotice, ClusterDigest } from '../../../protocols/schema/capacity.ts';
import type { Call, CallResult } from '../../../protocols/schema/invocation.ts';
import type { KnownPeer } from '../../../protocols/schema/member.ts';
import type {
  ControlRequest,
  ControlResponse,
  JoinRequest,
  JoinResponse,
  ProofRefusal,
  ShownProof,
} from '../../../protocols/schema/messages.ts';
import { CodedError, type Outcome } from '../../../protocols/schema/outcome.ts';
import type { TokenId } from '../../../protocols/schema/token.ts';
import type { Inspection, PeerView } from '../../../protocols/schema/views.ts';
import type { NodeId } from '../consensus/types.ts';
import type { DuplicatePeer } from './duplicate-peer-detector.ts';
import type { OnCallLink } from './shared-port.ts';

/** Why a request to a peer failed. */
export interface MeshFailure {
  readonly code: 'UNREACHABLE' | 'TIMEOUT' | 'REFUSED' | 'PROTOCOL' | 'STOPPED';
  readonly message: string;
  /** The peer responded that it does not have the blob. */
  readonly isMissing?: true;
}

/** Why a join or an invitation failed before a response arrived. */
export interface JoinFailure {
  /** The peer that refused. Absent if the peer's identity is unknown. */
  readonly peer?: NodeId;
  readonly code: 'UNREACHABLE' | 'TIMEOUT' | ProofRefusal | 'PROTOCOL' | 'SELF' | 'FORBIDDEN';
  readonly message: string;
}

export interface JoinOutcome extends JoinAnswer {
  readonly peer: NodeId;
}

/** The join tokens with which this node and a non-member authenticate each other. */
export interface MeshAuthenticator {
  /** The credential with which this node joins or accepts an invitation. Null if it has no token. */
  readonly credential: TokenCredential | null;
  /**
   * Looks up the join token with this id. `bearer` is the peer that presents the token or is challenged to prove it.
   */
  known(id: TokenId, bearer: NodeId): ReturnType<CredentialLookup>;
}

export interface MeshHandlers {
  /** Decides which blobs may be pushed to this node. */
  readonly pushGate: PushGate;
  onRaftFrame(from: NodeId, frame: Uint8Array): void;
  onControl(from: NodeId, request: ControlRequest): Promise<ControlResponse>;
  onInvoke(taskId: string, call: Call): Promise<CallResult>;
  /** Absent if this node runs no gateways. */
  readonly onCallLink?: OnCallLink | undefined;
  /** Handles a byte stream on which a member sends HTTP requests to this node's REST server. */
  onHttp(from: NodeId, stream: Duplex): void;
  /**
   * The two gossip handlers, `onCapacity` and `onDigest`, return whether the message was new. Only new messages are
   * forwarded.
   */
  onCapacity(notice: CapacityNotice): boolean;
  onDigest(digest: ClusterDigest): boolean;
  /**
   * Handles a join request. `proof` is the peer's proof of a join token. `proof` is null if the roles are reversed:
   * the peer belongs to a cluster that knows this node's token.
   */
  onJoin(from: NodeId, request: JoinRequest, proof: ShownProof | null): Promise<JoinResponse>;
  /** Returns this node's view of itself and its cluster, for `fsched inspect`. */
  onInspect(): Inspection;
  /** Returns whether a node is certainly removed. `from` may be any peer. */
  onRemovalQuery(from: NodeId, query: RemovalQuery): Promise<boolean>;
  /** Called when a member connects or disconnects. */
  onPeerChange(id: NodeId, connected: boolean): void;
  /**
   * Called when two live processes share a member's id. Earlier messages with that id may have come from either
   * process.
   */
  onDuplicate(id: NodeId): void;
}

/** Only the master has a digest. */
export interface NodeStatus {
  readonly notice: CapacityNotice;
  readonly digest?: ClusterDigest;
}

export interface MeshOptions {
  /** Multiaddrs to listen on. */
  readonly listen: readonly string[];
  /** Multiaddrs to advertise instead of the listen addresses, if not empty. @default [] */
  readonly announce?: readonly string[];
  /** Networks (CIDR) that may be dialled although the dial rules would block them. @default [] */
  readonly allowDial?: readonly string[];
  /** Targets that this node's operator configured. They are exempt from the dial rules. @default [] */
  readonly trustedTargets?: readonly string[];
  /** Whether to discover nodes on the LAN and advertise this one. @default false */
  readonly mdns?: boolean;
  /** Path of this node's private key. A missing file is created with mode 0600. */
  readonly keyFile: string;
}

/** Thrown when the mesh cannot start. Once the mesh runs, its methods return failures instead of throwing. */
export class MeshError extends CodedError<'KEY_FILE' | 'LISTEN' | 'STATE'> {
  override readonly name = 'MeshError';
}

export interface Mesh extends AsyncDisposable {
  readonly id: NodeId;
  start(handlers: MeshHandlers): Promise<void>;
  stop(): Promise<void>;
  /** The advertised multiaddrs, without /p2p. Loopback addresses come last. */
  addresses(): readonly string[];
  peers(): readonly PeerView[];
  /** Members whose id is in use by two live processes, with the addresses of both processes. */
  duplicatePeers(): readonly DuplicatePeer[];
  /**
   * Searches `addresses` for an older process that has this node's key. Returns that process's address, or null.
   * Before the mesh has started, every other process with this key counts as older, regardless of the clocks.
   */
  findDuplicate(addresses: readonly string[]): Promise<string | null>;
  /**
   * Replaces the member list, which may include this node, and connects, redials and disconnects to match it.
   * Subscribes to the gossip topics of `clusterId`.
   */
  setCluster(clusterId: string | null, members: readonly KnownPeer[]): void;
  /**
   * Sends a Raft frame without blocking or throwing. Drops the frame if the peer is disconnected or its queue is full.
   */
  sendRaftFrame(to: NodeId, frame: Uint8Array): void;
  call(
    to: NodeId,
    request: ControlRequest,
    options?: { readonly timeoutMs?: number; readonly signal?: AbortSignal },
  ): Promise<Outcome<ControlResponse, MeshFailure>>;
  /** Sends a direct invocation to another member, at most once. */
  invoke(to: NodeId, taskId: string, call: Call): Promise<CallResult>;
  /** Whether a member confirms that a node was removed. False if it does not respond, or its release cannot. */
  queryRemoval(to: NodeId, query: RemovalQuery): Promise<boolean>;
  openHttp(to: NodeId): Promise<Outcome<Duplex, MeshFailure>>;
  /** Sends a blob from the local blob store. Succeeds once the blob is on the peer's disk. */
  pushBlob(to: NodeId, sha256: string): Promise<Outcome<void, MeshFailure>>;
  /** Fetches a blob of at most `maxBytes` from a peer into the local blob store. */
  fetchBlob(from: NodeId, sha256: string, maxBytes: number): Promise<Outcome<void, MeshFailure>>;
  publishCapacity(notice: CapacityNotice): void;
  publishDigest(digest: ClusterDigest): void;
  /** See `Heartbeats.send`. */
  sendHeartbeat(readStatus: (() => NodeStatus) | null): boolean;
  /** Multiaddrs of the nodes discovered on the LAN. They may belong to any cluster. */
  neighbours(): readonly string[];
  /**
   * Dials HOST[:PORT] or a multiaddr. If the peer at that address is a member, this restores the connection to that
   * member. Returns whether a peer responded.
   */
  reach(target: string): Promise<boolean>;
  /**
   * Dials HOST[:PORT] or a multiaddr (with or without /p2p), authenticates both ends with the token, and sends the
   * request. Fails with FORBIDDEN if the dial rules block the address.
   */
  join(target: string, request: JoinRequest): Promise<Outcome<JoinOutcome, JoinFailure>>;
}
