/**
 * Rates the nodes as candidates for one function version, from the version's blocks of processes and the nodes'
 * measurements.
 */
import { type BudgetBlock, type FunctionUse, processesOf } from '../../../protocols/schema/budget.ts';
import type { RunSpec } from '../../../protocols/schema/run.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { sumProcesses } from '../../calls/host/budget.ts';
import { usefulProcesses } from '../../calls/host/local-scaling.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import type { Demands } from '../runs/demands.ts';
import { type DomainOffer, keyOf } from '../scheduler/capacity/offers.ts';
import { type Candidate, lowest } from './block-placement.ts';
import type { BlockLedger } from './ledger.ts';
import type { Loads } from './loads.ts';

/**
 * The work that other things stand for, where one CPU used by direct calls is 1. `runs` is for one CPU used by runs,
 * which have lower priority than calls. `block` is for one block of processes.
 */
const WEIGHT = { runs: 0.5, block: 0.02 };

export interface CandidatesDependencies {
  readonly demands: Pick<Demands, 'suitable'>;
  readonly domains: () => readonly DomainOffer[];
  readonly ledger: Pick<BlockLedger, 'blocksOn' | 'ofTask'>;
  readonly loads: Loads;
}

export interface NodeCandidate extends Candidate {
  readonly node: NodeId;
  /** The node's LLC domains that suit the function. */
  readonly offers: readonly DomainOffer[];
}

export function heldByNode(blocks: readonly BudgetBlock[]): Map<NodeId, number> {
  const held = new Map<NodeId, number>();
  for (const block of blocks)
    held.set(block.assignment.node, (held.get(block.assignment.node) ?? 0) + processesOf(block));
  return held;
}

export class Candidates {
  readonly #task: Task;
  readonly #deps: CandidatesDependencies;
  /** How many processes each node can put to use, as last reported by that node. */
  readonly #useful = new Map<NodeId, number>();
  #cpuShare: number | null = null;

  constructor(task: Task, dependencies: CandidatesDependencies) {
    this.#task = task;
    this.#deps = dependencies;
  }

  observe(node: NodeId, { cpuShare, processes }: FunctionUse): void {
    this.#cpuShare = cpuShare ?? this.#cpuShare;
    if (processes !== undefined) this.#useful.set(node, processes);
  }

  /** The number of processes in these blocks that the nodes can put to use. */
  effective(blocks: readonly BudgetBlock[]): number {
    return heldByNode(blocks)
      .entries()
      .reduce((sum, [node, held]) => sum + Math.min(held, this.#useful.get(node) ?? held), 0);
  }

  /**
   * Finds a block of processes that is not needed, because the function's other blocks on that node already allow as
   * many processes as the node can use.
   */
  surplus(blocks: readonly BudgetBlock[]): BudgetBlock | undefined {
    const held = heldByNode(blocks);
    return blocks.findLast((block) => {
      const { node } = block.assignment;
      return (
        (held.get(node) ?? 0) - processesOf(block) >= (this.#useful.get(node) ?? Number.POSITIVE_INFINITY)
      );
    });
  }

  /** A function with a slowdown target gets only nodes that can partition their cache, if there are any. */
  list(spec: RunSpec, blocks: readonly BudgetBlock[], except: ReadonlySet<NodeId>): NodeCandidate[] {
    const { demands, domains, ledger, loads } = this.#deps;
    const held = heldByNode(blocks);
    const hasLimit = this.#task.settings?.maxSlowdown !== undefined;
    const suitable = demands.suitable(
      spec,
      domains().filter(({ node }) => !except.has(node)),
    );
    const preferred = lowest(suitable, ({ isPartitioned }) => Number(hasLimit && isPartitioned === false));
    return Array.from(
      Map.groupBy(preferred, ({ node }) => node),
      ([node, offers]) => {
        let cpus = 0;
        let standing = 0;
        for (const offer of offers) {
          cpus += offer.cpus;
          standing += WEIGHT.runs * (offer.cpus - offer.freeCpus) + WEIGHT.block * ledger.blocksOn(offer);
        }
        return {
          node,
          offers,
          ...loads.on(node, cpus),
          held: held.get(node) ?? 0,
          useful: this.#useful.get(node) ?? usefulProcesses(cpus, { cpuShare: this.#cpuShare }),
          standingLoad: standing / Math.max(1, cpus),
          isEntry: loads.entersAt(this.#task.id, node),
        };
      },
    );
  }

  /**
   * Chooses the LLC domain of the function's next block on a node. Blocks are spread over domains, because a block
   * with reserved CPUs can use only its own domain.
   */
  homeOn({ node, offers }: NodeCandidate): DomainOffer {
    const { ledger } = this.#deps;
    const own = ledger.ofTask(this.#task.id).filter(({ state }) => state !== 'draining');
    const heldOn = (offer: DomainOffer): number =>
      sumProcesses(own.filter(({ assignment }) => keyOf(assignment) === keyOf(offer)));
    const [home] = lowest(
      lowest(offers, (offer) => heldOn(offer) / Math.max(1, offer.cpus)),
      (offer) => ledger.blocksOn(offer) / Math.max(1, offer.cpus),
    );
    if (home === undefined) throw new Error(`candidate ${node} has no LLC domain`);
    return home;
  }
}
