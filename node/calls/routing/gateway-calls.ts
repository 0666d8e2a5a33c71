/** The daemon's part in the calls that its gateways execute: it lends processes, names nodes, and records the calls. */
import type { BudgetBlock } from '../../../protocols/schema/budget.ts';
import { supports } from '../../../protocols/schema/features.ts';
import type { HostLoad } from '../../../protocols/schema/invocation.ts';
import { succeed } from '../../../protocols/schema/outcome.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import type { Cancel } from '../../base/lib/ports.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { FunctionHost } from '../host/host.ts';
import type { Borrower, Loan } from '../host/types.ts';
import type { HostedWork } from './hosted-work.ts';
import type { Lease } from './lease.ts';
import { type Policy, policyOf } from './policy.ts';
import type { Router } from './router.ts';
import type { CallGroup, FinishedCall } from './types.ts';
import type { UsableBlocks } from './usable-blocks.ts';

/** Each node to which a gateway sends calls needs a link, and a gateway of its own. */
const MAX_LINKED_NODES = 16;

export interface GatewayCallsDependencies {
  readonly self: NodeId;
  readonly stateStore: StateStore;
  readonly lease: Pick<Lease, 'holds'>;
  readonly blocks: Pick<UsableBlocks, 'ofTask'>;
  readonly host: Pick<FunctionHost, 'lend' | 'recallLoans'>;
  readonly work: Pick<HostedWork, 'addLent' | 'loadFor'>;
  readonly router: Pick<Router, 'isBetterElsewhere' | 'countLent'>;
  readonly record: (call: FinishedCall) => void;
}

interface Lent {
  readonly task: Task;
  readonly loan: Loan;
}

export class GatewayCalls {
  readonly #deps: GatewayCallsDependencies;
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
  }

  /**
   * Lends one of this node's processes. Resolves with null if none is available, or if the calls are better served on
   * another node, which only the daemon's router can weigh against this one.
   */
  async lend(taskId: string, borrower: Borrower): Promise<Lent | null> {
    const task = this.#deps.stateStore.task(taskId);
    return task && !this.#deps.router.isBetterElsewhere(task) ? this.forPeers.lend(taskId, borrower) : null;
  }

  /**
   * Records the calls on a lent process, and recalls the function's loans if another node would serve better.
   * @param callMs the time that finished and unfinished calls have spent in the process since the last report
   */
  recordLent(task: Task, groups: readonly CallGroup[], callMs: number): void {
    const { work, router, host } = this.#deps;
    const { calls, latencyMs } = this.#record(task, groups);
    work.addLent(task.id, callMs);
    router.countLent(task, { calls, callMs, demandMs: Math.max(callMs, latencyMs) });
    if (router.isBetterElsewhere(task)) host.recallLoans(task.id);
  }

  /** The loans for calls that gateways of other nodes have sent. Their entry nodes keep the statistics. */
  readonly forPeers: Pick<GatewayCalls, 'lend' | 'recordLent'> = {
    lend: async (taskId, borrower) => {
      const task = this.#deps.stateStore.task(taskId);
      const loan = task ? await this.#deps.host.lend(taskId, borrower) : null;
      return task && loan ? { task, loan } : null;
    },
    recordLent: (task, _groups, callMs) => this.#deps.work.addLent(task.id, callMs),
  };

  /** Returns a function's blocks if a gateway may send its calls to their nodes: while this node has none. */
  remotePlacement(task: Task): { readonly records: readonly BudgetBlock[]; readonly policy: Policy } | null {
    const { stateStore, blocks, self } = this.#deps;
    if (this.#isDraining || !supports(stateStore.featureLevel, 'callLinks')) return null;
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

  /** Records the calls that a gateway sent to other nodes. */
  recordSent(
    task: Task,
    groups: readonly CallGroup[],
    use: { readonly wayMs: number; readonly demandMs: number },
  ): void {
    const { calls, durationMs } = this.#record(task, groups);
    this.#deps.router.countLent(task, { ...use, calls, callMs: durationMs });
  }

  /** Returns what a host adds to a call's span and result, or null if this node may not serve the version. */
  describeHosted(taskId: string): { readonly name: string; readonly load: HostLoad } | null {
    const { lease, stateStore, work } = this.#deps;
    const task = lease.holds('calls') ? stateStore.task(taskId) : undefined;
    return task ? { name: task.name, load: work.loadFor(taskId) } : null;
  }

  /** Returns the sums of the groups. */
  #record(task: Task, groups: readonly CallGroup[]): Record<'calls' | 'durationMs' | 'latencyMs', number> {
    const sums = { calls: 0, durationMs: 0, latencyMs: 0 };
    for (const group of groups) {
      const { count, latencyMs, durationMs } = group;
      sums.calls += count;
      sums.durationMs += count * durationMs;
      sums.latencyMs += count * latencyMs;
      this.#deps.record({ task, answer: succeed(group), latencyMs, count });
    }
    return sums;
  }
}
