/**
 * The blocks that this node's router and host act on. While there is a master, these are the blocks in the log. During
 * an outage, the node also grants provisional blocks to itself, for the functions whose calls it receives. They are in
 * no log, and no other node knows them. A function with a concurrency limit or a quota never gets one.
 */
import type { Dispatch } from '../../../protocols/schema/attempt.ts';
import { type BudgetBlock, processesOf } from '../../../protocols/schema/budget.ts';
import type { CallResult } from '../../../protocols/schema/invocation.ts';
import type { ApiFailure, Outcome } from '../../../protocols/schema/outcome.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import type { Clock, Logger } from '../../base/lib/ports.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import type { NodeStatusCache } from '../../cluster/membership/node-status-cache.ts';
import { silenceMs } from '../../cluster/membership/pace.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { isOpen, sumProcesses } from '../host/budget.ts';
import type { Lease } from './lease.ts';
import { type Policy, policyOf } from './policy.ts';

/** A node that has refused every call of a function for this long does not count as one of its hosts. */
const REFUSING_MS = 1_000;
/** A failure to start a function, and a node's refusals, count for this long. Then the next call tries again. */
export const UNFIT_MS = 5_000;
/**
 * A provisional block outlasts the outage by at least `shortestMs`, in which the master learns the load. It then ends
 * as soon as the log has a replacement, and after `longestMs` in any case.
 */
export const HANDOVER = { shortestMs: 2_000, longestMs: 15_000 };

/** Does the master's part in starting a function on this node. An error is a clause that names the cause. */
export interface LocalStarts {
  place(task: Task): Outcome<Pick<BudgetBlock, 'spec' | 'assignment'>, string>;
  order(block: BudgetBlock): Outcome<Dispatch, string>;
}

export interface UsableBlocksDependencies {
  readonly self: NodeId;
  readonly stateStore: StateStore;
  readonly statusCache: Pick<NodeStatusCache, 'fresh'>;
  readonly lease: Pick<Lease, 'isOutage' | 'wasCurrent' | 'holds' | 'refusal'>;
  readonly localStarts: LocalStarts;
  /** Called when a function's provisional block has changed or ended, and before any call is sent to a new one. */
  readonly onChange: (taskId: string) => void;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly logger: Pick<Logger, 'info'>;
}

/**
 * Returns the size of a provisional block. The nodes that hear each other share what is left of the function's
 * maximum, so they stay within it without an agreement. But each may start one process for a function that has none.
 * @param held the processes in the blocks of the log that can serve calls
 */
export function provisionalSize(
  { maxInstances, isReserved }: Pick<Policy, 'maxInstances' | 'isReserved'>,
  held: number,
  nodes: number,
): number {
  // Only the master can reserve CPUs.
  const share = isReserved ? 0 : Math.floor((maxInstances - held) / nodes);
  return Math.max(share, held === 0 ? 1 : 0);
}

export class UsableBlocks {
  readonly #deps: UsableBlocksDependencies;
  /** By task id. No peer's return shrinks a block during an outage, so that flapping causes no cold starts. */
  readonly #provisional = new Map<string, BudgetBlock>();
  /** Why this node cannot start a function, by task id. */
  readonly #unfit = new Map<string, { readonly reason: string; readonly untilMs: number }>();
  /** The unbroken series of a node's refusals of a function's calls, by task id and node. */
  readonly #refusals = new Map<string, { readonly sinceMs: number; readonly untilMs: number }>();
  #outageAtMs = Number.NEGATIVE_INFINITY;

  constructor(dependencies: UsableBlocksDependencies) {
    this.#deps = dependencies;
  }

  get provisional(): readonly BudgetBlock[] {
    return [...this.#provisional.values()];
  }

  /** Returns the blocks to which a version's calls may be sent. During an outage, this may grant one. */
  ofTask(taskId: string): readonly BudgetBlock[] {
    const { stateStore, lease } = this.#deps;
    const logged = stateStore.blocks.ofTask(taskId);
    if (!this.#mayUse(taskId)) return [];
    if (lease.isOutage) this.#grant(taskId);
    const own = this.#provisional.get(taskId);
    if (own === undefined && !lease.isOutage) return logged;
    const responsive = this.#responsive();
    const reachable = logged.filter(({ assignment }) => responsive.has(assignment.node));
    return own === undefined ? reachable : [...reachable, own];
  }

  /** Returns the blocks that this node hosts. A site takes its dispatch from its last block, so the log's come last. */
  hosted(): readonly BudgetBlock[] {
    const { stateStore, lease, self } = this.#deps;
    const all = [...this.#provisional.values(), ...stateStore.blocks.onNode(self)];
    const usable = all.filter(({ spec }) => this.#mayUse(spec.taskId));
    if (lease.wasCurrent) return usable;
    // The stored state may be of any age, so no background work starts from it. A block with a count is not preloaded.
    return usable
      .filter(({ processType }) => processType === undefined)
      .map((block) =>
        stateStore.task(block.spec.taskId)?.settings?.alwaysOn ? { processes: 1, ...block } : block,
      );
  }

  /** Returns why a call of the version should not wait for an instance, or null. */
  obstacle(taskId: string): ApiFailure | null {
    const { lease } = this.#deps;
    if (!this.#mayUse(taskId)) return lease.refusal('exclusive');
    if (!lease.isOutage) return null;
    this.#grant(taskId);
    const unfit = this.#unfit.get(taskId);
    if (unfit === undefined || this.#held(taskId, this.#responsive()) > 0) return null;
    return {
      code: 'UNAVAILABLE',
      message: `the function has no instance, and this node cannot start one without a master: ${unfit.reason}; use another node or restore the quorum`,
    };
  }

  /** Returns a dispatch for a block of this node, or null if the site should wait for the master's. */
  localDispatch(block: BudgetBlock): Dispatch | null {
    if (!this.#deps.lease.isOutage && !this.#provisional.has(block.spec.taskId)) return null;
    const order = this.#deps.localStarts.order(block);
    if (!order.ok) this.noteUnfit(block.spec.taskId, order.error);
    return order.ok ? order.value : null;
  }

  /** Records that this node could not start a version. */
  noteUnfit(taskId: string, reason: string): void {
    const { lease, clock } = this.#deps;
    // The host may be in the middle of following the blocks.
    if (this.#provisional.delete(taskId)) queueMicrotask(() => this.#deps.onChange(taskId));
    if (lease.isOutage) this.#unfit.set(taskId, { reason, untilMs: clock.monotonicMs() + UNFIT_MS });
  }

  /** Withdraws the provisional block of a version that this node cannot load, if another serves it. Returns whether it did. */
  noteLoadFailure(taskId: string, reason: string): boolean {
    const others = new Set([...this.#responsive()].filter((node) => node !== this.#deps.self));
    if (!this.#provisional.has(taskId) || this.#held(taskId, others) === 0) return false;
    this.noteUnfit(taskId, reason);
    return true;
  }

  /** Records a host's result. A host may be responsive and yet unable to serve without a master. */
  noteResult(node: NodeId, taskId: string, result: CallResult): void {
    const isRefusal = result.type === 'not-started' && result.waitedFor === undefined;
    if (!isRefusal && this.#refusals.size === 0) return;
    const key = `${taskId} ${node}`;
    const nowMs = this.#deps.clock.monotonicMs();
    if (!isRefusal) this.#refusals.delete(key);
    else
      this.#refusals.set(key, {
        sinceMs: this.#refusals.get(key)?.sinceMs ?? nowMs,
        untilMs: nowMs + UNFIT_MS,
      });
  }

  /** Withdraws what is no longer needed. Call this periodically, and before acting on a change of the state. */
  review(): void {
    const { lease, clock } = this.#deps;
    const nowMs = clock.monotonicMs();
    if (lease.isOutage) this.#outageAtMs = nowMs;
    for (const failures of [this.#unfit, this.#refusals])
      for (const [key, { untilMs }] of failures) if (untilMs <= nowMs) failures.delete(key);
    if (this.#provisional.size === 0) return;
    const responsive = this.#responsive();
    for (const [taskId, block] of this.#provisional) {
      const processes = Math.min(processesOf(block), this.#mostRetained(taskId, responsive));
      if (processes === processesOf(block)) continue;
      if (processes <= 0) this.#provisional.delete(taskId);
      else this.#provisional.set(taskId, { ...block, processes });
      this.#deps.onChange(taskId);
    }
  }

  /** The most processes that a function's provisional block may still have. */
  #mostRetained(taskId: string, responsive: ReadonlySet<NodeId>): number {
    const { lease, clock } = this.#deps;
    const policy = this.#policyOf(taskId);
    if (policy === null || policy.isLimited) return 0;
    // A new master can place blocks here before the lease's next review ends the outage.
    if (lease.isOutage) return policy.maxInstances - this.#loggedHere(taskId);
    const sinceOutageMs = clock.monotonicMs() - this.#outageAtMs;
    const held = this.#held(taskId, responsive);
    const isOver = sinceOutageMs >= (held > 0 ? HANDOVER.shortestMs : HANDOVER.longestMs);
    return isOver ? 0 : policy.maxInstances - held;
  }

  #grant(taskId: string): void {
    const { stateStore, localStarts, onChange, logger } = this.#deps;
    const task = stateStore.task(taskId);
    if (task === undefined || this.#unfit.has(taskId)) return;
    const policy = policyOf(stateStore, task);
    if (policy.isLimited) return;
    const responsive = this.#responsive();
    const size = provisionalSize(policy, this.#held(taskId, responsive), responsive.size);
    const processes = Math.min(size, policy.maxInstances - this.#loggedHere(taskId));
    const known = this.#provisional.get(taskId);
    if (processes <= (known?.processes ?? 0)) return;
    const placed = localStarts.place(task);
    if (!placed.ok) {
      this.noteUnfit(taskId, placed.error);
      return;
    }
    this.#provisional.set(taskId, {
      ...placed.value,
      generation: 1,
      state: 'active',
      isAllocated: false,
      processes,
    });
    logger.info({ function: task.name, task: taskId, processes }, 'instances allowed without a master');
    onChange(taskId);
  }

  /** The number of processes in a version's open blocks of the log on this node. */
  #loggedHere(taskId: string): number {
    const { stateStore, self } = this.#deps;
    const blocks = stateStore.blocks.ofTask(taskId);
    return sumProcesses(blocks.filter((each) => isOpen(each) && each.assignment.node === self));
  }

  /** The number of processes in a version's blocks of the log that can serve this node's calls. */
  #held(taskId: string, responsive: ReadonlySet<NodeId>): number {
    const { stateStore, lease, clock } = this.#deps;
    const nowMs = clock.monotonicMs();
    const refuses = (node: NodeId): boolean =>
      lease.isOutage && nowMs - (this.#refusals.get(`${taskId} ${node}`)?.sinceMs ?? nowMs) >= REFUSING_MS;
    const serves = (node: NodeId): boolean => responsive.has(node) && !refuses(node);
    return sumProcesses(
      stateStore.blocks.ofTask(taskId).filter((each) => isOpen(each) && serves(each.assignment.node)),
    );
  }

  /** The members that still gossip, and this node. */
  #responsive(): ReadonlySet<NodeId> {
    const { stateStore, statusCache, self } = this.#deps;
    return new Set([
      self,
      ...statusCache.fresh(silenceMs(stateStore.members().length)).map(({ node }) => node),
    ]);
  }

  #mayUse(taskId: string): boolean {
    const { lease } = this.#deps;
    return lease.holds('exclusive') || (lease.holds('calls') && this.#policyOf(taskId)?.isLimited === false);
  }

  #policyOf(taskId: string): Policy | null {
    const task = this.#deps.stateStore.task(taskId);
    return task === undefined ? null : policyOf(this.#deps.stateStore, task);
  }
}
