/**
 * Gives one function version budget on a less busy node, whatever the work that keeps its own node busy. Entry nodes
 * then choose between the nodes for each call. A function that cannot have more budget moves some instead,
 * and loads the new instances first if its maximum allows them.
 */

import { type BudgetBlock, isPreloaded, processesOf } from '../../../protocols/schema/budget.ts';
import { sumProcesses } from '../../calls/host/budget.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import { blockSize, budgetFor, lowest } from './block-placement.ts';
import type { NodeCandidate } from './candidates.ts';
import type { FunctionBudget, FunctionScalerDependencies } from './function-budget.ts';
import type { FunctionMove } from './function-move.ts';
import { blocksToMove, couldAbsorb, isClearlyBusier, type NodeLoad } from './imbalance.ts';

/** For this long after a move, the freed budget goes to the destination, and no budget moves away from there. */
export const MOVE_MS = 30_000;

export const BUDGET_MOVES = 'budget moves to a less busy node';

type SpreadBudget = Pick<
  FunctionBudget,
  'task' | 'policy' | 'need' | 'places' | 'activeBlocks' | 'blockOn' | 'byCache'
>;
type SpreaderDependencies = Omit<FunctionScalerDependencies, 'ledger'> & {
  readonly ledger: Pick<FunctionScalerDependencies['ledger'], 'ofTask' | 'isChanging' | 'create'>;
  readonly move: Pick<FunctionMove, 'current' | 'preload' | 'complete' | 'drain'>;
};

export interface BusyNode extends NodeLoad {
  readonly node: NodeId;
}

/** The work that is expected to go to another node. */
export interface Relief {
  readonly node: NodeId;
  readonly work: number;
}

export class FunctionSpreader {
  readonly #budget: SpreadBudget;
  readonly #deps: SpreaderDependencies;
  /** The nodes on which the function has budget because another node was busy. */
  readonly #extraNodes = new Set<NodeId>();
  #move: { readonly node: NodeId; readonly untilMs: number; processes: number } | null = null;

  constructor(budget: SpreadBudget, dependencies: SpreaderDependencies) {
    this.#budget = budget;
    this.#deps = dependencies;
  }

  /**
   * Adds or moves budget away from a busy node. Returns null if that would not help.
   * @param work the function's part of that node's work
   */
  relieve(from: BusyNode, work: number): Relief | null {
    const budget = this.#budget;
    const { isReserved, isLimited } = budget.policy;
    const need = budget.need();
    if (isReserved || need.processes === 0) return null;
    const calmer = budget.places(budget.activeBlocks()).filter((each) => isClearlyBusier(from, each));
    const current = calmer.filter(({ held }) => held > 0);
    for (const { node } of current) this.#extraNodes.add(node);
    const spare = ({ held, useful }: NodeCandidate): number => useful - held;
    if (current.reduce((sum, { held, useful }) => sum + Math.min(held, useful), 0) >= need.processes)
      return null;
    const open = lowest(
      calmer.filter((each) => spare(each) > 0),
      ({ held }) => Number(held === 0),
    );
    const [byLoad] = lowest(open, ({ load, standingLoad }) => Math.min(1, load) + standingLoad);
    if (byLoad === undefined) return null;
    const to = budget.byCache(byLoad, open);
    // While no call lacks a CPU, the function does not go where the cache would send it back.
    if (from.sustainedLoad < 1 && budget.byCache<{ node: NodeId }>(to, [from]) === from) return null;
    // Under a limit, the budget must not exceed the calls.
    const processes = isLimited ? 0 : blockSize(need, Math.min(spare(to), 2 * need.processes - to.held));
    if (processes === 0) return this.#startMove(from, to, work);
    this.#extraNodes.add(to.node);
    void this.#deps.ledger.create({ ...budget.blockOn(to), state: 'active', processes });
    return { node: to.node, work: work / 2 };
  }

  /** Creates a block on the destination of a move, from budget that the move has freed. Returns whether it did. */
  completeMove(): boolean {
    const budget = this.#budget;
    const move = this.#recentMove();
    if (move === null || move.processes === 0) return false;
    const processes = Math.min(move.processes, blockSize(budget.need(), move.processes));
    const to = budget.places([]).find(({ node }) => node === move.node);
    if (processes === 0 || to === undefined) return false;
    move.processes -= processes;
    void this.#deps.ledger.create({ ...budget.blockOn(to), state: 'active', processes });
    return true;
  }

  /**
   * Returns the blocks on extra nodes that are still of use, although the calls fit the function's older blocks. They
   * are of use until the function's first node could take their nodes' work.
   */
  used(): BudgetBlock[] {
    if (this.#extraNodes.size === 0) return [];
    const { loads, nodes } = this.#deps;
    const loadOf = (node: NodeId): NodeLoad => loads.on(node, nodes.cpusByNode.get(node) ?? 1);
    const byNode = Map.groupBy(this.#budget.activeBlocks(), ({ assignment }) => assignment.node);
    const [home] = byNode.keys();
    const wanted = budgetFor(this.#budget.need());
    return [...this.#extraNodes].flatMap((node) => {
      const blocks = byNode.get(node) ?? [];
      if (blocks.length === 0) this.#extraNodes.delete(node);
      if (home === undefined || couldAbsorb(loadOf(home), loadOf(node))) return [];
      return blocks.filter((_, index) => sumProcesses(blocks.slice(0, index)) < wanted);
    });
  }

  #recentMove(): { readonly node: NodeId; processes: number } | null {
    return this.#move !== null && this.#deps.clock.monotonicMs() < this.#move.untilMs ? this.#move : null;
  }

  /** Drains blocks. They count against every limit until their node has stopped their processes. */
  #startMove(from: BusyNode, to: NodeCandidate, work: number): Relief | null {
    const { ledger, move, clock, logger } = this.#deps;
    const { task, policy } = this.#budget;
    const isMoving = ledger
      .ofTask(task.id)
      .some((each) => each.state === 'draining' || ledger.isChanging(each));
    if (isMoving || move.current.length > 0 || this.#recentMove()?.node === from.node) return null;
    const active = this.#budget.activeBlocks();
    const there = active.filter(({ assignment }) => assignment.node === from.node);
    // One block stays to serve calls during the move, unless they would wait for the call in progress anyway.
    const staying = sumProcesses(active) * policy.concurrency > 1 ? active[0] : undefined;
    // A minimum instance stays too, because it would be loaded on the same node again.
    const isMinimum = (block: BudgetBlock): boolean => policy.minInstances > 0 && isPreloaded(block);
    const movable = there.filter((each) => each !== staying && !isMinimum(each)).reverse();
    const workEach = work / sumProcesses(there);
    const works = movable.map((block) => workEach * processesOf(block));
    const moving = movable.slice(0, blocksToMove(works, from, to));
    if (moving.length === 0) return null;
    const processes = sumProcesses(moving);
    const loadsFirst = processes <= this.#budget.need().room && !task.settings?.alwaysOn;
    if (loadsFirst) void this.#loadFirst(from.node, to, moving);
    else move.drain(moving);
    logger.debug({ task: task.id, from: from.node, to: to.node, processes }, BUDGET_MOVES);
    this.#move = {
      node: to.node,
      untilMs: clock.monotonicMs() + MOVE_MS,
      processes: loadsFirst ? 0 : processes,
    };
    return { node: to.node, work: workEach * processes };
  }

  /** The new blocks are idle, and become active once the old ones no longer count against the limit. */
  async #loadFirst(from: NodeId, to: NodeCandidate, moving: readonly BudgetBlock[]): Promise<void> {
    const { ledger, move } = this.#deps;
    const blockIds = move.preload(to, sumProcesses(moving));
    if (!(await move.complete({ from, to: to.node, blockIds }))) return;
    const ids = moving.map(({ spec }) => spec.id);
    const blocks = ledger.ofTask(this.#budget.task.id);
    move.drain(blocks.filter(({ spec, state }) => ids.includes(spec.id) && state !== 'draining'));
  }
}
