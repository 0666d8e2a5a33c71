/**
 * Moves one function version away from the nodes on which it fails or cannot be reached, and probes the sick ones.
 * Loaded instances stay until another node has loaded one, so bad events or a short pause cause no cold start.
 */
import type { SiteCondition } from '../../../protocols/schema/budget.ts';
import { NODE_UNREACHABLE } from '../../../protocols/schema/invocation.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import { NODE_EJECTED } from '../scheduler/ejections.ts';
import { bestCandidate } from './block-placement.ts';
import type { FunctionBudget, FunctionScalerDependencies } from './function-budget.ts';
import type { FunctionMove } from './function-move.ts';

export const MOVE_BEGINS = 'a replacement is loaded before a function leaves a node';
export const NODE_AVOIDED = 'a function avoids a node that its entry nodes cannot reach';
const UNREACHABLE = NODE_UNREACHABLE.message;

interface EjectorDependencies extends FunctionScalerDependencies {
  readonly move: FunctionMove;
}

export class FunctionEjector {
  readonly #budget: FunctionBudget;
  readonly #deps: EjectorDependencies;
  /** By node, the id of the block that only tests whether the node loads the handler again. */
  readonly #probes = new Map<NodeId, readonly string[]>();

  constructor(budget: FunctionBudget, dependencies: EjectorDependencies) {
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
    if (isEjected && state === 'load-failed') this.#drain(node, reason);
    else if (isEjected) void this.#leave(node, reason);
    return isEjected;
  }

  /** Moves the version off the nodes that its entry nodes cannot reach, if another node can take it. */
  leaveUnreachable(): void {
    const budget = this.#budget;
    const unreachable = this.#deps.loads.unreachable(budget.task.id);
    // The instances there may still run, which a strict limit does not allow beside their replacements.
    if (budget.policy.isLimited || budget.places([]).every(({ node }) => unreachable.includes(node))) return;
    for (const node of unreachable) {
      this.#deps.logger.debug({ function: budget.task.name, peer: node }, NODE_AVOIDED);
      budget.avoid(node, UNREACHABLE);
      void this.#leave(node, UNREACHABLE);
    }
  }

  review(nowMs: number): void {
    const { loads, move } = this.#deps;
    const budget = this.#budget;
    const { outliers, task } = budget;
    if (outliers.isEmpty) return;
    // The other nodes may have left since the ejection.
    if (budget.usable().length + budget.places([]).length === 0) outliers.readmitAll();
    if (!loads.hasCalls(task.id) || budget.need().room <= 0) return;
    for (const node of outliers.takeProbes(nowMs)) {
      const candidate = budget.places([]).find((each) => each.node === node);
      if (candidate !== undefined) this.#probes.set(node, move.preload(candidate, 1));
    }
  }

  async #leave(from: NodeId, reason: string): Promise<void> {
    const { move, logger } = this.#deps;
    const budget = this.#budget;
    if (move.current.some((each) => each.from === from)) return;
    const usable = budget.usable();
    const isOnlyHost = usable.length > 0 && usable.every(({ assignment }) => assignment.node === from);
    const to = isOnlyHost ? bestCandidate(budget.places([]), budget.byCache) : null;
    if (to === null) return this.#drain(from, reason);
    const blockIds = move.preload(to, 1);
    logger.debug({ function: budget.task.name, peer: from, block: blockIds[0] }, MOVE_BEGINS);
    const mustLeave = (): boolean => this.#isFaulty(from);
    if (await move.complete({ from, to: to.node, blockIds, mustLeave })) this.#drain(from, reason);
  }

  #isFaulty(node: NodeId): boolean {
    const { loads, clock } = this.#deps;
    const { outliers, task } = this.#budget;
    const ejected = outliers.ejected(clock.monotonicMs());
    return ejected.some(([each]) => each === node) || loads.unreachable(task.id).includes(node);
  }

  #others(node: NodeId): NodeId[] {
    return this.#budget.suitableNodes().filter((each) => each !== node);
  }

  #endProbe(node: NodeId): void {
    this.#deps.move.dropIdle(this.#probes.get(node) ?? []);
    this.#probes.delete(node);
  }

  #drain(node: NodeId, reason: string): void {
    const { move, logger } = this.#deps;
    const { task } = this.#budget;
    const blocks = this.#budget.on(node);
    if (blocks.length > 0)
      logger.warn({ function: task.name, tenant: tenantOf(task), peer: node, reason }, NODE_EJECTED);
    move.drain(blocks);
  }
}
