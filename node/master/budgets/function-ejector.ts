/** Moves one function version away from the nodes on which it fails or cannot be reached, and probes the sick ones. */
import type { SiteCondition } from '../../../protocols/schema/budget.ts';
import { NODE_UNREACHABLE } from '../../../protocols/schema/invocation.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import type { FunctionBudget, FunctionScalerDependencies } from './function-budget.ts';

export const NODE_EJECTED = 'a function is moved away from a node';
const UNREACHABLE = NODE_UNREACHABLE.message;
const MAX_NAMED = 10;

export class FunctionEjector {
  readonly #budget: FunctionBudget;
  readonly #deps: FunctionScalerDependencies;
  /** By node, the id of the block that only tests whether the node loads the handler again. */
  readonly #probes = new Map<NodeId, string>();

  constructor(budget: FunctionBudget, dependencies: FunctionScalerDependencies) {
    this.#budget = budget;
    this.#deps = dependencies;
  }

  /** Returns whether the node is ejected. */
  report(node: NodeId, { state, reason }: SiteCondition): boolean {
    const { outliers } = this.#budget;
    const nowMs = this.#deps.clock.monotonicMs();
    if (state === 'loaded') {
      outliers.noteLoaded(node, nowMs);
      this.#endProbe(node);
      return false;
    }
    const isEjected = outliers.judge(node, state, reason, this.#others(node), nowMs);
    if (isEjected) this.#drain(node, reason);
    return isEjected;
  }

  /** Moves the version off the nodes that its entry nodes cannot reach, if another node can take it. */
  leaveUnreachable(): void {
    const budget = this.#budget;
    const unreachable = this.#deps.loads.unreachable(budget.task.id);
    // The instances there may still run, which a strict limit does not allow beside their replacements.
    if (budget.policy.isLimited || budget.places([]).every(({ node }) => unreachable.includes(node))) return;
    for (const node of unreachable) {
      budget.avoid(node, UNREACHABLE);
      this.#drain(node, UNREACHABLE);
    }
  }

  review(nowMs: number): void {
    const { loads, ledger } = this.#deps;
    const budget = this.#budget;
    const { outliers, task } = budget;
    if (outliers.isEmpty) return;
    outliers.expire(nowMs);
    // The other nodes may have left since the ejection.
    if (budget.usable().length + budget.places([]).length === 0) outliers.readmitAll();
    if (!loads.hasCalls(task.id) || budget.need().room <= 0) return;
    for (const node of outliers.takeProbes(nowMs)) {
      const candidate = budget.places([]).find((each) => each.node === node);
      if (candidate === undefined) continue;
      // A block without a process count is loaded at once. While it is idle, it counts against no limit.
      const block = budget.blockOn(candidate);
      this.#probes.set(node, block.spec.id);
      void ledger.create({ ...block, state: 'idle' });
    }
  }

  #others(node: NodeId): NodeId[] {
    return this.#budget.suitableNodes().filter((each) => each !== node);
  }

  #endProbe(node: NodeId): void {
    const block = this.#budget.live().find(({ spec }) => spec.id === this.#probes.get(node));
    this.#probes.delete(node);
    if (block?.state === 'idle') void this.#deps.ledger.update(block, { state: 'draining' });
  }

  #drain(node: NodeId, reason: string): void {
    const { ledger, logger } = this.#deps;
    const { task } = this.#budget;
    const blocks = this.#budget.live().filter(({ assignment }) => assignment.node === node);
    if (blocks.length > 0)
      logger.warn({ function: task.name, tenant: tenantOf(task), node, reason }, NODE_EJECTED);
    for (const block of blocks) void ledger.update(block, { state: 'draining' });
  }
}

export function describeSickNodes(
  sick: readonly { readonly node: NodeId; readonly task: Task; readonly reason: string }[],
  nameOf: (node: NodeId) => string,
): string | null {
  const [first] = sick;
  if (first === undefined) return null;
  const nodes = [...new Set(sick.map(({ node }) => nameOf(node)))];
  const example = `${first.task.name} of tenant ${tenantOf(first.task)} on ${nameOf(first.node)}: ${first.reason}`;
  return `handlers that other nodes load fail to load on ${nodes.slice(0, MAX_NAMED).join(', ')}${nodes.length > MAX_NAMED ? ' and others' : ''}, so their calls go elsewhere; check the runtimes and the network there (${example})`;
}
