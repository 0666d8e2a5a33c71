/**
 * Periodically compares the attempts that nodes hold with the run table. It requeues attempts that a node lacks,
 * cancels attempts that a node should not have, and sends attempts that an earlier master never dispatched. Every
 * step is fenced, so acting on a stale response is harmless.
 */

import type { ControlResponse } from '../../../protocols/schema/messages.ts';
import { isPlaced, type Run } from '../../../protocols/schema/run.ts';
import type { Cancel, Clock, Logger } from '../../base/lib/ports.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import type { NodeStatusCache } from '../../cluster/membership/node-status-cache.ts';
import type { Mesh } from '../../cluster/mesh/types.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { culpritOf, startedShortlyBefore } from '../scheduler/filters/poison-runs.ts';
import type { Dispatcher } from './dispatcher.ts';

const PERIOD_MS = 1_000;
/** Larger clusters are polled round-robin, to bound the master's load. */
const NODES_PER_ROUND = 100;
/** A node that had no attempts is not polled again for this long, unless a run changes. */
const EMPTY_MS = 5_000;
const CALL_TIMEOUT_MS = 3_000;
/** The runs of a node that has been unresponsive for this long are considered lost. */
export const NODE_LOST_MS = 10_000;

export interface ReconcilerDependencies {
  readonly stateStore: StateStore;
  readonly statusCache: Pick<NodeStatusCache, 'get'>;
  readonly dispatcher: Dispatcher;
  readonly call: Mesh['call'];
  /** This master's term. Nodes reject requests from earlier terms. */
  readonly term: () => number;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class Reconciler {
  readonly #deps: ReconcilerDependencies;
  /** When each node with runs first failed to respond (monotonic time). */
  readonly #unresponsiveSince = new Map<NodeId, number>();
  /** The nodes that had no attempts at their last poll, with the number of state changes at that time. */
  readonly #empty = new Map<NodeId, { readonly changes: number; readonly untilMs: number }>();
  readonly #polling = new Set<NodeId>();
  /** The index of the next member to poll. */
  #nextIndex = 0;
  #stop: Cancel | null = null;

  constructor(dependencies: ReconcilerDependencies) {
    this.#deps = dependencies;
  }

  start(): void {
    this.#stop = this.#deps.clock.every(PERIOD_MS, () => this.#round());
    // Poll every member at once, to find runs that an earlier master assigned but never dispatched.
    this.#round(Number.POSITIVE_INFINITY);
  }

  stop(): void {
    this.#stop?.();
    this.#stop = null;
  }

  /** Whether a node is executing an attempt of the run. Null if the node does not respond. */
  async isExecuting(node: NodeId, runId: string): Promise<boolean | null> {
    const request = { type: 'held', masterTerm: this.#deps.term() } as const;
    const response = await this.#deps.call(node, request, { timeoutMs: CALL_TIMEOUT_MS });
    if (!response.ok || response.value.type !== 'held') return null;
    return response.value.attempts.some((attempt) => attempt.runId === runId && attempt.phase === 'running');
  }

  #round(limit = NODES_PER_ROUND): void {
    const { stateStore } = this.#deps;
    const byNode = Map.groupBy(
      stateStore.activeRuns().filter(isPlaced),
      ({ assignment }) => assignment?.node,
    );
    const gone = [...byNode.keys()].filter((node) => node !== undefined && !stateStore.member(node));
    for (const node of new Set([...gone, ...this.#unresponsiveSince.keys(), ...this.#nextMembers(limit)]))
      if (node !== undefined) void this.#reconcile(node, byNode.get(node) ?? []);
  }

  #nextMembers(limit: number): readonly NodeId[] {
    const members = this.#deps.stateStore.members();
    const count = Math.min(limit, members.length);
    const from = this.#nextIndex;
    this.#nextIndex = members.length === 0 ? 0 : (from + count) % members.length;
    return Array.from({ length: count }, (_, at) => members[(from + at) % members.length]?.id ?? '');
  }

  async #reconcile(node: NodeId, placed: readonly Run[]): Promise<void> {
    const { changes } = this.#deps.stateStore;
    const nowMs = this.#deps.clock.monotonicMs();
    const empty = this.#empty.get(node);
    if (this.#polling.has(node) || (empty?.changes === changes && nowMs < empty.untilMs)) return;
    this.#empty.delete(node);
    this.#polling.add(node);
    try {
      if (!this.#deps.stateStore.member(node)) {
        this.#unresponsiveSince.delete(node);
        await this.#requeueAll(node, placed, 'its node was removed from the cluster');
        return;
      }
      if (placed.length > 0 && this.#deps.statusCache.get(node)?.isStalled) {
        // The node may still respond, so the next round cancels its attempts.
        await this.#requeueAll(node, placed, 'its node has stopped storing the log');
        return;
      }
      // An attempt counts as missing only if it was acknowledged before this request was sent.
      const acknowledged = new Set(
        placed.filter((run) => this.#deps.dispatcher.acknowledged(run)).map(keyOf),
      );
      const request = { type: 'held', masterTerm: this.#deps.term() } as const;
      const response = await this.#deps.call(node, request, { timeoutMs: CALL_TIMEOUT_MS });
      if (!this.#stop) return;
      if (response.ok && response.value.type === 'held') {
        this.#unresponsiveSince.delete(node);
        if (placed.length + response.value.attempts.length === 0)
          this.#empty.set(node, { changes, untilMs: nowMs + EMPTY_MS });
        await this.#compare(node, placed, acknowledged, response.value);
      } else if (placed.length > 0) {
        await this.#onNoResponse(node, placed);
      }
    } finally {
      this.#polling.delete(node);
    }
  }

  async #compare(
    node: NodeId,
    placed: readonly Run[],
    acknowledged: ReadonlySet<string>,
    { attempts: held, upMs }: Held,
  ): Promise<void> {
    const heldKeys = new Set(held.map((attempt) => `${attempt.runId}/${attempt.attempt}`));
    const bootedAtMs = upMs === undefined ? 0 : this.#deps.clock.nowMs() - upMs;
    const predatesBoot = ({ assignment }: Run): boolean => (assignment?.atMs ?? 0) < bootedAtMs;
    const gone: Run[] = [];
    for (const run of placed.map((old) => this.#deps.stateStore.run(old.spec.id))) {
      if (!run || !isPlaced(run) || run.assignment?.node !== node || heldKeys.has(keyOf(run))) continue;
      // After a loss of leadership, the state may contain a later master's runs, which the response does not cover.
      if (!this.#stop) return;
      const isFromEarlierMaster = this.#deps.dispatcher.acknowledged(run) === null;
      // The earlier master may never have sent the run, so send it now. The exception is a node that has restarted
      // since the assignment, because the run may have crashed that node.
      if (isFromEarlierMaster && run.state === 'assigned' && !predatesBoot(run))
        await this.#deps.dispatcher.send(run);
      else if (isFromEarlierMaster || acknowledged.has(keyOf(run))) gone.push(run);
    }
    const lost = gone.filter(predatesBoot);
    const missing = gone.filter((run) => !predatesBoot(run));
    await this.#requeueAll(node, missing, 'its node no longer has it');
    await this.#requeueAll(node, lost, 'its node was restarted', bootedAtMs);
    if (!this.#stop) return;
    for (const attempt of held) {
      if (attempt.phase !== 'running') continue;
      const run = this.#deps.stateStore.run(attempt.runId);
      const current = run && isPlaced(run) && run.assignment?.attempt === attempt.attempt;
      if (!current) this.#deps.dispatcher.cancel(node, attempt.runId, attempt);
    }
  }

  async #onNoResponse(node: NodeId, placed: readonly Run[]): Promise<void> {
    const now = this.#deps.clock.monotonicMs();
    const since = this.#unresponsiveSince.get(node) ?? now;
    this.#unresponsiveSince.set(node, since);
    if (now - since < NODE_LOST_MS) return;
    this.#deps.logger.warn({ node, runs: placed.length }, 'node lost with runs');
    const wasLeaving = this.#deps.statusCache.get(node)?.notice.takesRuns === false;
    const diedAtMs = wasLeaving ? null : this.#deps.clock.nowMs() - (now - since);
    await this.#requeueAll(
      node,
      placed,
      `its node has been unresponsive for ${NODE_LOST_MS / 1000} s`,
      diedAtMs,
    );
  }

  /**
   * Requeues runs that a node has lost.
   * @param diedAtMs when the node crashed; null if it did not, or if it was shutting down
   */
  async #requeueAll(
    node: NodeId,
    placed: readonly Run[],
    reason: string,
    diedAtMs: number | null = null,
  ): Promise<void> {
    if (placed.length === 0) return;
    const { dispatcher, stateStore } = this.#deps;
    const isCrash = diedAtMs !== null && !stateStore.isDrained(node);
    const recentlyStarted = placed.filter((run) => isCrash && startedShortlyBefore(run, diedAtMs));
    const culprit = culpritOf(node, recentlyStarted);
    for (const run of placed) {
      if (run === culprit) await dispatcher.fail(run, this.#crashMessage(run, node));
      else await dispatcher.requeue(run, reason, recentlyStarted.includes(run) ? { died: true } : {});
    }
  }

  #crashMessage({ deaths = [] }: Run, node: NodeId): string {
    const nodes = [...new Set([...deaths, node])].map((id) => this.#deps.stateStore.member(id)?.name ?? id);
    return `${nodes.join(' and ')} died soon after the run started there, so it is not retried: check whether it crashes nodes, or submit it again`;
  }
}

/** A node's list of the attempts that it holds. */
type Held = Extract<ControlResponse, { type: 'held' }>;

function keyOf(run: Run): string {
  return `${run.spec.id}/${run.assignment?.attempt}`;
}
