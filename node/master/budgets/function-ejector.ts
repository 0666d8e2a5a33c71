/**
 * Moves one function version away from the nodes on which it fails or cannot be reached, and probes the sick ones.
 * Loaded instances stay until another node has loaded one, so bad events or a short pause cause no cold start.
 */
import type { BudgetBlock, SiteCondition } from '../../../protocols/schema/budget.ts';
import { NODE_UNREACHABLE } from '../../../protocols/schema/invocation.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import { NODE_EJECTED } from '../scheduler/ejections.ts';
import { bestCandidate } from './block-placement.ts';
import type { NodeCandidate } from './candidates.ts';
import type { FunctionBudget, FunctionScalerDependencies } from './function-budget.ts';

export const MOVE_BEGINS = 'a replacement is loaded before a function leaves a node';
export const NODE_AVOIDED = 'a function avoids a node that its entry nodes cannot reach';
const UNREACHABLE = NODE_UNREACHABLE.message;
/** A move ends after this time even without a report from its destination, which may have been lost. */
export const MOVE_WAIT_MS = 60_000;

interface Move {
  readonly from: NodeId;
  readonly reason: string;
  readonly to: NodeId;
  readonly blockId: string;
  readonly untilMs: number;
}

export class FunctionEjector {
  readonly #budget: FunctionBudget;
  readonly #deps: FunctionScalerDependencies;
  /** By node, the id of the block that only tests whether the node loads the handler again. */
  readonly #probes = new Map<NodeId, string>();
  #move: Move | null = null;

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
      if (this.#move?.to === node) this.#endMove(this.#move);
      return false;
    }
    const isEjected = outliers.judge(node, state, reason, this.#others(node), nowMs);
    if (isEjected && state === 'load-failed') this.#drain(node, reason);
    else if (isEjected) this.#leave(node, reason);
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
      this.#leave(node, UNREACHABLE);
    }
  }

  /** The block that loads a replacement, which must not expire before it has calls. */
  used(): BudgetBlock[] {
    return this.#move === null ? [] : this.#blocksWithId(this.#move.blockId);
  }

  review(nowMs: number): void {
    const { loads } = this.#deps;
    const budget = this.#budget;
    const { outliers, task } = budget;
    const move = this.#move;
    if (move !== null && this.used().length === 0) this.#move = null;
    else if (move !== null && (nowMs >= move.untilMs || !this.#isFaulty(move.from))) this.#endMove(move);
    if (outliers.isEmpty) return;
    // The other nodes may have left since the ejection.
    if (budget.usable().length + budget.places([]).length === 0) outliers.readmitAll();
    if (!loads.hasCalls(task.id) || budget.need().room <= 0) return;
    for (const node of outliers.takeProbes(nowMs)) {
      const candidate = budget.places([]).find((each) => each.node === node);
      if (candidate !== undefined) this.#probes.set(node, this.#preload(candidate));
    }
  }

  /** Returns the id of a new block. Without a process count it is loaded at once, and while idle it counts against no limit. */
  #preload(candidate: NodeCandidate): string {
    const block = this.#budget.blockOn(candidate);
    void this.#deps.ledger.create({ ...block, state: 'idle' });
    return block.spec.id;
  }

  #leave(from: NodeId, reason: string): void {
    const budget = this.#budget;
    if (this.#move?.from === from) return;
    const usable = budget.usable();
    const isOnlyHost = usable.length > 0 && usable.every(({ assignment }) => assignment.node === from);
    const to = isOnlyHost ? bestCandidate(budget.places([]), budget.byCache) : null;
    if (to === null) return void this.#drain(from, reason);
    const untilMs = this.#deps.clock.monotonicMs() + MOVE_WAIT_MS;
    this.#move = { from, reason, to: to.node, blockId: this.#preload(to), untilMs };
    this.#deps.logger.debug(
      { function: budget.task.name, peer: from, block: this.#move.blockId },
      MOVE_BEGINS,
    );
  }

  #endMove({ from, reason, blockId }: Move): void {
    this.#move = null;
    const isInUse = this.#blocksWithId(blockId).some(({ state }) => state !== 'idle');
    if (this.#isFaulty(from) || (isInUse && this.#budget.need().room < 0)) this.#drain(from, reason);
    else this.#dropIfIdle(blockId);
  }

  #isFaulty(node: NodeId): boolean {
    const { loads, clock } = this.#deps;
    const { outliers, task } = this.#budget;
    const ejected = outliers.ejected(clock.monotonicMs());
    return ejected.some(([each]) => each === node) || loads.unreachable(task.id).includes(node);
  }

  #blocksWithId(id: string | undefined): BudgetBlock[] {
    return this.#budget.live().filter(({ spec }) => spec.id === id);
  }

  #dropIfIdle(id: string | undefined): void {
    for (const block of this.#blocksWithId(id))
      if (block.state === 'idle') void this.#deps.ledger.update(block, { state: 'draining' });
  }

  #others(node: NodeId): NodeId[] {
    return this.#budget.suitableNodes().filter((each) => each !== node);
  }

  #endProbe(node: NodeId): void {
    this.#dropIfIdle(this.#probes.get(node));
    this.#probes.delete(node);
  }

  #drain(node: NodeId, reason: string): void {
    const { ledger, logger } = this.#deps;
    const { task } = this.#budget;
    const blocks = this.#budget.live().filter(({ assignment }) => assignment.node === node);
    if (blocks.length > 0)
      logger.warn({ function: task.name, tenant: tenantOf(task), peer: node, reason }, NODE_EJECTED);
    for (const block of blocks) void ledger.update(block, { state: 'draining' });
  }
}
