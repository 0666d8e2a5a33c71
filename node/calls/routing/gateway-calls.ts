/** The daemon's part in the calls that its gateways execute: it lends processes, names nodes, and records the calls. */

import { LRUCache } from 'lru-cache';
import type { BudgetBlock } from '../../../protocols/schema/budget.ts';
import type { HostLoad } from '../../../protocols/schema/invocation.ts';
import { fail, succeed } from '../../../protocols/schema/outcome.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { Cancel } from '../../base/lib/ports.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { FunctionHost } from '../host/host.ts';
import type { Loan, LoanListener } from '../host/types.ts';
import { MAX_FUNCTIONS } from './call-stats.ts';
import type { HostedWork } from './hosted-work.ts';
import type { Lease } from './lease.ts';
import { type Policy, policyOf } from './policy.ts';
import type { LentWork } from './route.ts';
import type { Router } from './router.ts';
import { isShutOut } from './successor.ts';
import type { CallGroup, FinishedCall } from './types.ts';
import type { UsableBlocks } from './usable-blocks.ts';

/** Each node to which a gateway sends calls needs a link, and a gateway of its own. */
const MAX_LINKED_NODES = 16;

export interface GatewayCallsDependencies {
  readonly self: NodeId;
  readonly stateStore: StateStore;
  readonly lease: Pick<Lease, 'holds' | 'isOutage'>;
  readonly blocks: Pick<UsableBlocks, 'ofTask'>;
  readonly host: Pick<FunctionHost, 'lend' | 'recallLoans'>;
  readonly work: Pick<HostedWork, 'addLent' | 'loadFor'>;
  readonly router: Pick<Router, 'routeOf'>;
  readonly record: (call: FinishedCall) => void;
}

/** The calls of one function version that a gateway has received from clients, and served without the daemon's queues. */
export interface CallReport {
  readonly taskId: string;

  readonly groups: readonly CallGroup[];
  /** The calls that a limit on connections or buffers has kept from starting. */
  readonly rejected: number;
  /** The time that finished and unfinished calls have spent waiting or in progress. */
  readonly demandMs: number;
  /** The largest known input size of the calls. */
  readonly inputSize: number | null;
  readonly remote: LentWork['remote'];
}

const OVER_SHARE = fail({
  code: 'QUEUE_FULL' as const,
  message: "the function is over its share of a gateway's limits",
});

export interface Hosted {
  readonly task: Task;
  /** What the daemon adds to the result of each call that it serves. */
  readonly load: HostLoad;
}

export class GatewayCalls {
  readonly #deps: GatewayCallsDependencies;
  /** Calls can outlast their version, and still count for its tenant. */
  readonly #reported = new LRUCache<string, Task>({ max: MAX_FUNCTIONS });
  readonly #listeners = new Set<GatewayCalls['follow']>();
  #wasInTouch = true;
  #isDraining = false;
  /** The number of open `beginSending` calls. */
  #senders = 0;

  constructor(dependencies: GatewayCallsDependencies) {
    this.#deps = dependencies;
  }

  /** Whether a gateway may have calls on other nodes. */
  get isSending(): boolean {
    return this.#senders > 0;
  }

  /** Lets gateways send no further calls to other nodes. */
  drain(): void {
    this.#isDraining = true;
    this.follow();
  }

  /** Call this when the placement of these versions, or by default of any, may have changed. */
  follow(taskIds?: Iterable<string>): void {
    for (const listener of this.#listeners) listener(taskIds);
  }

  onMoved(listener: (taskIds?: Iterable<string>) => void): Cancel {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Call this periodically. */
  review(): void {
    const { lease } = this.#deps;
    if (this.#wasInTouch === (lease.holds('exclusive') && !lease.isOutage)) return;
    this.#wasInTouch = !this.#wasInTouch;
    this.follow();
  }

  /**
   * Lends a slot on this node. Resolves with null if none is available, or if the calls of this node's clients are
   * better served on another node, which only the daemon's router can weigh against this one.
   */
  async lend(taskId: string, borrower: LoanListener, isForPeers: boolean): Promise<Loan | null> {
    return isForPeers || !this.isBetterElsewhere(taskId) ? this.#deps.host.lend(taskId, borrower) : null;
  }

  isBetterElsewhere(taskId: string): boolean {
    const task = this.#deps.stateStore.task(taskId);
    return task === undefined || this.#deps.router.routeOf(task).isBetterElsewhere;
  }

  /** @param callMs the time that finished and unfinished calls have spent on lent slots since the last report */
  addLentWork(taskId: string, callMs: number): void {
    this.#deps.work.addLent(taskId, callMs);
  }

  /** Records calls, and recalls the function's loans if another node would serve better. */
  record({ taskId, groups, rejected, demandMs, remote, inputSize }: CallReport): void {
    const { stateStore, router, host, record } = this.#deps;
    const task = stateStore.task(taskId) ?? this.#reported.get(taskId);
    if (task === undefined) return;
    this.#reported.set(taskId, task);
    const work = { calls: 0, callMs: 0, demandMs, remote };
    for (const group of groups) {
      const { count, latencyMs, durationMs } = group;
      work.calls += count;
      work.callMs += count * durationMs;
      record({ task, answer: succeed(group), latencyMs, count });
    }
    if (rejected > 0) record({ task, answer: OVER_SHARE, latencyMs: 0, count: rejected });
    if (work.calls + demandMs === 0) return;
    const route = router.routeOf(task);
    route.countLent(work);
    route.noteSize(inputSize);
    if (route.isBetterElsewhere) host.recallLoans(task.id);
  }

  /**
   * Returns a function's blocks if a gateway may send its calls to their nodes: while this node has none, and has a
   * master. `last` says that there is nothing to wait for.
   */
  remotePlacement(
    taskId: string,
  ): { readonly records: readonly BudgetBlock[]; readonly policy: Policy } | null | 'last' {
    const { stateStore, blocks, self } = this.#deps;
    const task = stateStore.task(taskId);
    if (this.#isDraining || task === undefined || stateStore.blocks.ofTask(taskId).length === 0)
      return 'last';
    if (!task.staged && isShutOut(task, stateStore.taskNamed(task.name, tenantOf(task)))) return 'last';
    if (!this.#wasInTouch) return null;
    const records = blocks.ofTask(task.id);
    const nodes = new Set(records.map(({ assignment }) => assignment.node));
    return nodes.size > 0 && nodes.size <= MAX_LINKED_NODES && !nodes.has(self)
      ? { records, policy: policyOf(stateStore, task) }
      : null;
  }

  /** Sets `isSending` until the returned function is called. */
  beginSending(): Cancel {
    this.#senders += 1;
    return () => void this.#senders--;
  }

  /** Returns what a gateway needs for calls from other nodes, or null if this node may not serve the version. */
  describeHosted(taskId: string): Hosted | null {
    const { lease, stateStore, work } = this.#deps;
    const task = lease.holds('calls') ? stateStore.task(taskId) : undefined;
    return task ? { task, load: work.loadFor(taskId) } : null;
  }
}
