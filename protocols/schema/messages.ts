/** The requests and responses that members and joining nodes exchange over streams. */

import Type from 'typebox';
import { AttemptReport, Dispatch, Fence, HeldAttempt, OutputStream, StartedNotice } from './attempt.ts';
import {
  BlockFence,
  LoadReport,
  MAX_REPORTED,
  Shortage,
  SiteCondition,
  TenantMemory,
  WorkerReport,
} from './budget.ts';
import { LinkKind, LinkPass } from './call-link.ts';
import { NodeOutcomes, OutcomeRequest } from './call-outcomes.ts';
import { NodeOverview } from './call-overview.ts';
import { WantedCertificates } from './certificate.ts';
import { EPHEMERAL_LIMITS, EphemeralFile } from './ephemeral-files.ts';
import { ConsumerOrder, ConsumerReport, MAX_CONSUMERS } from './event-source.ts';
import { FeatureLevel } from './features.ts';
import {
  Addresses,
  Attempt,
  bytes,
  ClusterId,
  LogLevel,
  listOf,
  MAX_MEMBERS,
  MAX_OUTPUT_BYTES,
  NodeId,
  name,
  nullable,
  oneOf,
  RunId,
  Sha256,
  sentence,
  TaskId,
  Term,
  type Value,
  variant,
  whole,
} from './fields.ts';
import {
  LogSelection,
  MAX_LISTED_PROCESSES,
  NodeLog,
  NodeStats,
  ProcessId,
  ProcessReport,
  StatsRange,
} from './function-activity.ts';
import { KnownPeer, MachineAddresses, NewMember } from './member.ts';
import { ReportedSample } from './observation.ts';
import { PreloadRequest, PreloadStatus } from './preload.ts';
import { NodeRequests, RequestSelection } from './request-log.ts';
import { ClusterKey, KeyId } from './secret.ts';
import { GunicornTimeout, MAX_SERVER_PORTS, ServerPort } from './server-ports.ts';
import { TenantName } from './tenant.ts';
import { TokenId } from './token.ts';
import { MAX_CHECKED_VOLUMES, VolumeCheck, VolumeReport, VolumeRequest, VolumeResult } from './volume.ts';

/** The most attempts on one node that can be running or waiting to be reported. */
const MAX_HELD = 16_384;

/** A refusal. `message` is limited so that the receiver can embed it in its own error message. */
const Refused = variant('refused', { code: name(64), message: sentence({ maxLength: 16_384 }) });

export const NONCE_BYTES = 32;
const KEY_BYTES = 32;
const SIGNATURE_BYTES = 64;
const nonce = bytes(NONCE_BYTES, NONCE_BYTES);

/** The subject of a proof: the holder of a join token, or of a peer id's private key. */
export const Bearer = Type.Union([variant('token', { id: TokenId }), variant('peer', { id: NodeId })]);
export type Bearer = Value<typeof Bearer>;

/**
 * The signature with which a node proves that it has a credential, with everything that another node needs to verify
 * it (see ../proof).
 */
export const ShownProof = Type.Object({
  bearer: Bearer,
  dialler: nonce,
  /** The responder's nonce. The key is part of the wire format. */
  answerer: nonce,
  signature: bytes(SIGNATURE_BYTES, SIGNATURE_BYTES),
});
export type ShownProof = Value<typeof ShownProof>;

const MAX_CHUNKS = 1_000_000;
/** One row of a snapshot can have several megabytes, and a control frame is limited to 8 MiB. */
const MAX_CHUNK_BYTES = 7 * 1024 ** 2;
/** A checkpoint lists all voters and learners. */
const MAX_CHECKPOINT_BYTES = 1024 ** 2;

/** The term of the master that sends a request to a node. */
const order = { masterTerm: Term };

/** A node that asks for admission, and the highest feature level that it supports (absent at level 1). */
const applicant = { member: NewMember, featureLevel: Type.Optional(FeatureLevel) };

/** Restricts a request to this tenant and its sub-tenants. Null means all tenants. */
const ofTenant = { within: nullable(TenantName) };

export const ControlRequest = Type.Union([
  /** To the master: the sending member's address or name has changed. An absent `machine` is unchanged. */
  variant('admit', { member: NewMember, machine: Type.Optional(MachineAddresses) }),
  /** To the master: admit this new node. The sender forwards the new node's proof that it has a join token. */
  variant('admit-joiner', { ...applicant, proof: ShownProof }),
  /** To the master: an attempt has started. */
  variant('started', StartedNotice.properties),
  /** To the master: an attempt has finished. */
  variant('report', { report: AttemptReport }),
  /** To the master: the sender ended an attempt because it is shutting down. */
  variant('given-back', Fence.properties),
  /** To a node. `dispatch.term` is the term in which the run was assigned, possibly by an earlier master. */
  variant('dispatch', { dispatch: Dispatch, ...order }),
  /** To a node: end this attempt, which was assigned in `term`, or any earlier attempt of its run. */
  variant('cancel', { runId: RunId, attempt: Attempt, term: Type.Optional(Term), ...order }),
  /**
   * From the master to members that can become master: store this cluster key. The key is used once a majority has it
   * on disk.
   */
  variant('cluster-key-keep', { term: Term, key: ClusterKey }),
  /** Requests a cluster key. Both the sender and the receiver must be able to become master. */
  variant('cluster-key-ask', { id: KeyId }),
  /** Requests one chunk of the receiver's snapshot at the log index `index`. Null selects the latest snapshot. */
  variant('image', { index: nullable(whole()), chunk: whole({ maximum: MAX_CHUNKS }) }),
  /** To a node: list the attempts that are running or not yet reported. */
  variant('held', order),
  /** To a node: return the output of a running attempt, from `offset` on. */
  variant('output', { runId: RunId, attempt: Attempt, stream: OutputStream, offset: whole(), ...order }),
  /** From the master to any member: change the log level. */
  variant('log-level', { level: LogLevel, ...order }),
  /**
   * To a daemon that is refused because an older daemon already uses the same peer key: the addresses of the older
   * daemon.
   */
  variant('twin', { addresses: Addresses }),
  /** To the master, from a node that routes direct calls. */
  variant('instance-load', LoadReport.properties),
  /** To the master, from a block's node: requests the block's secrets, limits and ways. */
  variant('instance-order', BlockFence.properties),
  /** To the master: the block has released its CPU and cache ways or, if it was draining, has stopped. */
  variant('instance-released', BlockFence.properties),
  /** To the master: the sending node cannot start the block's process. */
  variant('instance-unfit', { ...BlockFence.properties, reason: sentence() }),
  /** To the master, which responds with `ok` if it has ejected the sender for this version. */
  variant('instance-condition', { taskId: TaskId, ...SiteCondition.properties }),
  /** To the master, every second: the state of the sender's workers. */
  variant('instance-workers', { workers: listOf(WorkerReport, MAX_REPORTED) }),
  /** To the master, which responds with `ok` once the version has loaded or failed to. */
  variant('version-reload', { taskId: TaskId }),
  /** From the master. */
  variant('volume', VolumeRequest.properties),
  /** From the master. */
  variant('volume-check', VolumeCheck.properties),
  /** To any member. */
  variant('ephemeral-files', { taskIds: listOf(TaskId, EPHEMERAL_LIMITS.versions) }),
  /** To any member. */
  variant('server-ports', { taskId: TaskId }),
  /** To any member. */
  variant('gunicorn-timeout', { taskId: TaskId }),
  variant('footprint-sample', ReportedSample.properties),
  /**
   * From the master: preload a version. The receiver responds once the load has a result, or after one second at most.
   */
  variant('version-load', PreloadRequest.properties),
  /** To any member: return the log entries that the member has retained for the task's function. */
  variant('function-logs', { taskId: TaskId, ...LogSelection.properties }),
  /** To any member: like `function-logs`, for the request log. */
  variant('function-requests', { taskId: TaskId, ...RequestSelection.properties }),
  /**
   * To any member: return call statistics. `only` lists the task ids of the versions to include. If it is absent, all
   * versions of the task's function are included.
   */
  variant('function-stats', {
    taskId: TaskId,
    only: Type.Optional(listOf(TaskId, 2)),
    range: Type.Optional(StatsRange),
  }),
  /** To any member: return a summary of its direct calls. */
  variant('call-overview', { ...ofTenant, onlyTallies: Type.Optional(Type.Literal(true)) }),
  /** To any member. */
  variant('call-outcomes', OutcomeRequest.properties),
  variant('process-list', ofTenant),
  /** To any member. */
  variant('tenant-memory', {}),
  /** From the master: stop a process. The response is a `process-list` with the killed process, if there was one. */
  variant('process-stop', { id: ProcessId, ...ofTenant }),
  /** To any member: respond once this log entry is applied. */
  variant('await-applied', { index: whole() }),
  /** To any member: admit one call link from a gateway of the sender. */
  variant('call-link', { kind: LinkKind }),
  /** To the master: the sender's consumers of event sources. */
  variant('source-sync', {
    reports: listOf(ConsumerReport, MAX_CONSUMERS),
    isLeaving: Type.Boolean(),
  }),
  WantedCertificates,
]);
export type ControlRequest = Value<typeof ControlRequest>;

export const ControlResponse = Type.Union([
  variant('ok', {}),
  variant('volume', VolumeResult.properties),
  variant('volume-busy', {}),
  variant('volume-check', { reports: listOf(VolumeReport, MAX_CHECKED_VOLUMES) }),
  variant('ephemeral-files', {
    files: listOf(EphemeralFile, EPHEMERAL_LIMITS.versions * EPHEMERAL_LIMITS.filesPerVersion),
  }),
  variant('server-ports', { ports: listOf(ServerPort, MAX_SERVER_PORTS) }),
  variant('gunicorn-timeout', { timeout: nullable(GunicornTimeout) }),
  variant('not-master', { master: nullable(NodeId) }),
  /** An expected refusal. The module that handles the request defines the possible codes. */
  Refused,
  variant('cluster-key', { key: ClusterKey }),
  variant('call-link', LinkPass.properties),
  variant('source-sync', { orders: listOf(ConsumerOrder, MAX_CONSUMERS) }),
  /** `at` is the snapshot's log position, from `encodeCheckpoint`. `bytes` is the total size of all chunks. */
  variant('image', {
    at: bytes(MAX_CHECKPOINT_BYTES),
    chunks: whole({ maximum: MAX_CHUNKS }),
    bytes: whole(),
    chunk: bytes(MAX_CHUNK_BYTES),
  }),
  /** `upMs` is the daemon's uptime. */
  variant('held', { attempts: listOf(HeldAttempt, MAX_HELD), upMs: Type.Optional(whole()) }),
  variant('output', { bytes: bytes(MAX_OUTPUT_BYTES), ended: Type.Boolean() }),
  variant('instance-load', { shortages: listOf(Shortage, MAX_REPORTED) }),
  variant('instance-order', { dispatch: Dispatch }),
  /** The reported workers that must stop. A node that no longer applies the log has no other way to learn that. */
  variant('instance-workers', { dismissed: listOf(RunId, MAX_REPORTED) }),
  variant('version-load', PreloadStatus.properties),
  variant('function-logs', NodeLog.properties),
  variant('function-requests', NodeRequests.properties),
  variant('function-stats', NodeStats.properties),
  variant('call-overview', NodeOverview.properties),
  variant('call-outcomes', NodeOutcomes.properties),
  variant('tenant-memory', { tenants: TenantMemory }),
  variant('process-list', { processes: listOf(ProcessReport, MAX_LISTED_PROCESSES) }),
]);
export type ControlResponse = Value<typeof ControlResponse>;

const cluster = { clusterId: ClusterId, members: listOf(KnownPeer, MAX_MEMBERS) };

/** The request that follows a successful proof of the token. */
export const JoinRequest = Type.Union([
  /** The dialler asks to join the responder's cluster. */
  variant('join', applicant),
  /** The dialler, a master, asks the responder to leave its own empty cluster and join the dialler's. */
  variant('invite', cluster),
]);
export type JoinRequest = Value<typeof JoinRequest>;

export const JoinResponse = Type.Union([
  variant('admitted', cluster),
  variant('accepted', applicant),
  Refused,
]);
export type JoinResponse = Value<typeof JoinResponse>;

/** A peer may announce a blob of at most 1 TiB. */
const size = whole({ maximum: 1024 ** 4 });

export const BlobRequest = Type.Union([
  variant('push', { sha256: Sha256, size }),
  variant('fetch', { sha256: Sha256 }),
]);
export type BlobRequest = Value<typeof BlobRequest>;

export const BlobReply = Type.Union([
  /** For a push: send the bytes now. For a fetch: `size` bytes follow. */
  variant('proceed', { size }),
  /** For a push: the blob is on the receiver's disk. */
  variant('stored', {}),
  variant('failure', { code: oneOf(['MISSING', 'MISMATCH', 'DISK', 'REFUSED']), message: sentence() }),
]);
export type BlobReply = Value<typeof BlobReply>;

/**
 * `member` is true if the caller is a member, which is authenticated by its peer id. Any other caller sends a proof
 * next.
 */
export const InspectRequest = Type.Object({ member: Type.Boolean() });

export const ProofHello = Type.Object({
  nonce,
  purpose: name(32),
  /** The SHA-256 of the request that follows the proof. Empty if no request follows. */
  about: bytes(KEY_BYTES),
  /** Identifies the dialler's credential. Null if the dialler is a member that invites a waiting node. */
  bearer: nullable(Bearer),
});
export type ProofHello = Value<typeof ProofHello>;
/**
 * `token` is the id of the responder's join token. It is null unless this is an invitation and the responder has a
 * token.
 */
export const ProofChallenge = Type.Object({ nonce, token: nullable(TokenId) });
const proof = bytes(SIGNATURE_BYTES, KEY_BYTES);
export const ProofShown = Type.Object({ proof });
/** Why a proof was refused. This version never sends `BANNED`. */
export const ProofRefusal = oneOf([
  'WRONG_TOKEN',
  'BANNED',
  'REVOKED',
  'EXPIRED',
  'USED_UP',
  /** The responder has not caught up with the cluster's state yet. The dialler should retry. */
  'NOT_READY',
  /** The invited node has no join token, so it is not waiting for an invitation. */
  'NO_TOKEN',
]);
export type ProofRefusal = Value<typeof ProofRefusal>;
export const ProofVerdict = Type.Union([
  /** The dialler's proof was valid, and `proof` is the responder's own proof. */
  variant('proof', { proof }),
  variant('refusal', { code: ProofRefusal }),
]);
