/** Routes incoming RPCs to this node's components, and sends the node's reports to the current master. */

import type { AttemptReport, Fence, StartedNotice } from '../../protocols/schema/attempt.ts';
import type { LinkKind, LinkPass } from '../../protocols/schema/call-link.ts';
import type { ControlRequest, ControlResponse } from '../../protocols/schema/messages.ts';
import type { Outcome } from '../../protocols/schema/outcome.ts';
import { awaitApplied } from '../api/service/propagation.ts';
import type { KeySync } from '../api/service/sync/key-sync.ts';
import { pause } from '../base/lib/pause.ts';
import type { Clock } from '../base/lib/ports.ts';
import type { Invocations } from '../calls/routing/invocations.ts';
import { decodeCheckpoint, encodeCheckpoint } from '../cluster/consensus/codec.ts';
import type { Consensus, NodeId, SnapshotChunk } from '../cluster/consensus/types.ts';
import type { Mesh } from '../cluster/mesh/types.ts';
import type { ApplyResult } from '../cluster/state/types.ts';
import type { Master } from '../master/master.ts';
import type { DispatchRefusal } from '../worker/attempt.ts';
import type { AttemptService } from '../worker/attempt-service.ts';
import type { EphemeralTracker } from '../worker/exec/ephemeral/tracker.ts';
import { gunicornTimeout } from '../worker/exec/gunicorn-timeout.ts';
import { serverPorts } from '../worker/exec/server-ports.ts';
import type { Delivery } from '../worker/outbox.ts';
import type { VolumeChecks } from '../worker/volumes/volume-checks.ts';
import type { VolumeJobs } from '../worker/volumes/volume-jobs.ts';
import type { DaemonLog } from './log.ts';

export interface RpcRouterDependencies {
  readonly master: () => Pick<Master, 'control'> | null;
  readonly consensus: Pick<Consensus<ApplyResult>, 'status' | 'onChange' | 'snapshotChunk'>;
  readonly attempts: Pick<AttemptService, 'dispatch' | 'cancel' | 'held' | 'output'>;
  readonly invocations: Pick<Invocations, 'report' | 'preload'>;
  readonly volumes?: Pick<VolumeJobs, 'answer'>;
  readonly volumeChecks?: Pick<VolumeChecks, 'answer'>;
  readonly ephemeral?: Pick<EphemeralTracker, 'list' | 'instanceOf'>;
  readonly issueLinkPass?: (member: NodeId, kind: LinkKind) => LinkPass | null;
  /** See `RestServer.sync`. */
  readonly syncListeners?: () => Promise<void>;
  readonly keys: Pick<KeySync, 'keep' | 'handleRequest'>;
  readonly log: Pick<DaemonLog, 'level'>;
  /** Checks whether another process with this node's identity runs at these addresses. */
  readonly onDuplicateReport: (addresses: readonly string[]) => void;
  readonly clock: Clock;
}

/**
 * How long to wait for consensus to confirm that a sender is the master. A new master's request can arrive before its
 * first heartbeat.
 */
const MASTER_CONFIRMATION_MS = 2_000;

const OK: ControlResponse = { type: 'ok' };
const NOT_MASTER = {
  type: 'refused',
  code: 'NOT_MASTER',
  message: 'the request is only accepted from the master, and this node knows a different master',
} as const;

export class RpcRouter {
  readonly #deps: RpcRouterDependencies;
  readonly #startedAtMs: number;

  constructor(dependencies: RpcRouterDependencies) {
    this.#deps = dependencies;
    this.#startedAtMs = dependencies.clock.monotonicMs();
  }

  async answer(from: NodeId, request: ControlRequest): Promise<ControlResponse> {
    switch (request.type) {
      case 'dispatch': {
        const { dispatch, masterTerm } = request;
        const refusal = await this.#refusal(from, masterTerm);
        return refusal ?? answerTo(await this.#deps.attempts.dispatch(dispatch));
      }
      case 'cancel': {
        const refusal = await this.#refusal(from, request.masterTerm);
        if (refusal !== null) return refusal;
        this.#deps.attempts.cancel(request.runId, request.attempt, request.term);
        return OK;
      }
      case 'held': {
        const refusal = await this.#refusal(from, request.masterTerm);
        const upMs = Math.floor(this.#deps.clock.monotonicMs() - this.#startedAtMs);
        return refusal ?? { type: 'held', attempts: this.#deps.attempts.held(), upMs };
      }
      case 'cluster-key-keep': {
        const refusal = await this.#refusal(from, request.term);
        return refusal ?? this.#deps.keys.keep(request.key);
      }
      case 'cluster-key-ask':
        return this.#deps.keys.handleRequest(from, request.id);
      case 'image':
        return this.#image(request.index, request.chunk);
      case 'output': {
        const refusal = await this.#refusal(from, request.masterTerm);
        if (refusal !== null) return refusal;
        const { runId, attempt, stream, offset } = request;
        const output = this.#deps.attempts.output(runId, attempt, stream, offset);
        return { type: 'output', bytes: output?.bytes ?? new Uint8Array(), ended: output?.ended ?? true };
      }
      case 'log-level': {
        const refusal = await this.#refusal(from, request.masterTerm);
        if (refusal !== null) return refusal;
        this.#deps.log.level = request.level;
        return OK;
      }
      case 'function-logs':
      case 'function-requests':
      case 'function-stats':
      case 'call-overview':
      case 'call-outcomes':
      case 'process-list':
      case 'tenant-memory':
        return this.#deps.invocations.report(request);
      // This request needs no term: process ids are never reused, so a late request cannot kill the wrong process.
      case 'process-stop':
        return (await this.#refusal(from)) ?? this.#deps.invocations.report(request);
      case 'version-load':
        return (await this.#refusal(from)) ?? this.#deps.invocations.preload(request);
      case 'volume':
        return (await this.#refusal(from)) ?? this.#deps.volumes?.answer(request) ?? NOT_MASTER;
      case 'volume-check':
        return (
          (await this.#refusal(from)) ?? {
            type: request.type,
            reports: (await this.#deps.volumeChecks?.answer(request)) ?? [],
          }
        );
      case 'ephemeral-files':
        return { type: request.type, files: (await this.#deps.ephemeral?.list(request.taskIds)) ?? [] };
      case 'server-ports':
        return {
          type: request.type,
          ports: await serverPorts(this.#deps.ephemeral?.instanceOf(request.taskId)),
        };
      case 'gunicorn-timeout':
        return {
          type: request.type,
          timeout: await gunicornTimeout(this.#deps.ephemeral?.instanceOf(request.taskId)),
        };
      case 'await-applied':
        await awaitApplied(request.index, this.#deps);
        await this.#deps.syncListeners?.();
        return OK;
      case 'call-link': {
        const pass = this.#deps.issueLinkPass?.(from, request.kind);
        const message = 'this node runs no gateway that can take the link';
        return pass ? { type: 'call-link', ...pass } : { type: 'refused', code: 'NO_GATEWAY', message };
      }
      case 'twin':
        this.#deps.onDuplicateReport(request.addresses);
        return OK;
      default: {
        const master = this.#deps.master();
        if (master) return master.control(from, request);
        const { leader, id } = this.#deps.consensus.status();
        // A leader that is not ready yet does not count as the master.
        return { type: 'not-master', master: leader === id ? null : leader };
      }
    }
  }

  async #image(index: number | null, number: number): Promise<ControlResponse> {
    const part = await this.#deps.consensus.snapshotChunk(index, number);
    if (part === null)
      return { type: 'refused', code: 'NO_IMAGE', message: 'this node does not have that snapshot chunk' };
    const { at, chunks, bytes, chunk } = part;
    return { type: 'image', at: encodeCheckpoint(at), chunks, bytes, chunk };
  }

  /**
   * Returns null if the request is from the master of the current term, and otherwise a refusal. The Raft term serves
   * as the fencing token: it is persisted, never decreases, and is at least the term of any accepted request. (A crash
   * may lose the term's last increment, but the crash also kills the runs.) No separate copy of the term is kept,
   * because it would survive this node's move to another cluster, and the node would then reject that cluster's
   * master.
   */
  async #refusal(from: NodeId, term: number | null = null): Promise<ControlResponse | null> {
    if (await this.isMaster(from, term)) return null;
    const now = this.#deps.consensus.status().term;
    if (term === null || term >= now) return NOT_MASTER;
    const message = `the request is from term ${term}, but this node has seen term ${now}: that master is deposed`;
    return { ...NOT_MASTER, message };
  }

  /** Whether `from` is the master. `term` is the term of the request, or null to accept the current term. */
  async isMaster(from: NodeId, term: number | null = null): Promise<boolean> {
    const { consensus, clock } = this.#deps;
    const verdict = (): boolean | null => {
      const now = consensus.status();
      if (now.leader === from && (term === null || term === now.term)) return true;
      const mayCome = term === null || now.term < term || (now.term === term && now.leader === null);
      return mayCome ? null : false;
    };
    if (verdict() === null) {
      const decided = new AbortController();
      const stop = consensus.onChange(() => {
        if (verdict() !== null) decided.abort();
      });
      await pause(clock, MASTER_CONFIRMATION_MS, decided.signal);
      stop();
    }
    return verdict() === true;
  }
}

function answerTo(outcome: Outcome<void, DispatchRefusal>): ControlResponse {
  return outcome.ok ? OK : { type: 'refused', ...outcome.error };
}

/** Fetches a snapshot chunk from another member. See `FetchChunk`. */
export async function fetchChunk(
  mesh: Pick<Mesh, 'call'>,
  from: NodeId,
  index: number | null,
  chunk: number,
): Promise<SnapshotChunk | null> {
  const answer = await mesh.call(from, { type: 'image', index, chunk });
  if (!answer.ok || answer.value.type !== 'image') return null;
  const at = decodeCheckpoint(answer.value.at);
  return at.ok ? { ...answer.value, at: at.value } : null;
}

export interface DeliveryDependencies {
  readonly consensus: Pick<Consensus<ApplyResult>, 'status'>;
  readonly mesh: Pick<Mesh, 'call'>;
}

/** Sends an attempt's final report to the master, which responds only once the result is on disk at a quorum. */
export async function deliverReport(
  report: AttemptReport,
  dependencies: DeliveryDependencies,
): Promise<Delivery> {
  const { leader } = dependencies.consensus.status();
  if (leader === null) return 'retry';
  const answer = await dependencies.mesh.call(leader, { type: 'report', report }, { timeoutMs: 30_000 });
  if (!answer.ok) return 'retry';
  if (answer.value.type === 'ok') return 'accepted';
  return answer.value.type === 'refused' && answer.value.code === 'STALE' ? 'stale' : 'retry';
}

/** Notifies the master that an attempt has started. This is not retried, because the final report has the same data. */
export function deliverStarted(notice: StartedNotice, dependencies: DeliveryDependencies): void {
  const { leader } = dependencies.consensus.status();
  if (leader !== null) void dependencies.mesh.call(leader, { type: 'started', ...notice });
}

/**
 * Notifies the master that an attempt was returned to the queue. This is not retried, because a master that misses the
 * message detects the lost attempt by itself.
 */
export async function deliverGivenBack(attempt: Fence, dependencies: DeliveryDependencies): Promise<void> {
  const { leader } = dependencies.consensus.status();
  if (leader !== null) await dependencies.mesh.call(leader, { type: 'given-back', ...attempt });
}
