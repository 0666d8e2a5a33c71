/** Chooses the node of a worker, and creates its block. */

import type { BudgetBlock } from '../../../../protocols/schema/budget.ts';
import { sumOf } from '../../../../protocols/schema/statistics.ts';
import { memoized } from '../../../base/lib/memoized.ts';
import type { NodeId } from '../../../cluster/consensus/types.ts';
import type { WayPlacement } from '../../../cluster/state/allocated-ways.ts';
import { roundCpus } from '../../../cluster/state/cpus.ts';
import { keyOf } from '../../scheduler/capacity/offers.ts';
import { lowest } from '../block-placement.ts';
import type { NodeCandidate } from '../candidates.ts';
import type { FunctionBudget, FunctionScalerDependencies } from '../function-budget.ts';
import type { FunctionScaler } from '../function-scaler.ts';
import { groupKeyOf, type Kind } from './groups.ts';
import { type Place, placeOrder, type Reservation } from './spread.ts';

/** A node gets running workers only after it has been available for this long, so that one that flaps restarts none. */
const SETTLED_MS = 20_000;

export interface WorkerPlacerDependencies
  extends Pick<FunctionScalerDependencies, 'ledger' | 'nodes' | 'demands' | 'domains' | 'awaitsBuild'> {
  readonly scalerOf: (taskId: string) => FunctionScaler | undefined;
  readonly avoided: (kind: Kind) => readonly NodeId[];
  /** See `Layout`. */
  readonly gap: () => number;
}

export interface Obstacle {
  readonly reason: string;
  /** Present if calls and runs can make room. */
  readonly waiting?: FunctionScaler;
}

/** The version may be deleted, so a block names its function. */
export const keyOfBlock = memoized(({ spec, processType = '' }: BudgetBlock): string =>
  groupKeyOf({ ...spec, name: spec.functionName ?? '' }, processType),
);

const reservationOf = memoized((block: BudgetBlock): Place & Reservation => ({
  ...block.assignment,
  key: keyOfBlock(block),
  cpus: block.spec.needs?.cpus ?? 0,
}));

export class WorkerPlacer {
  readonly #deps: WorkerPlacerDependencies;

  constructor(dependencies: WorkerPlacerDependencies) {
    this.#deps = dependencies;
  }

  /** The nodes that could run the worker, whether ejected or not. */
  #candidates({ task }: Kind): NodeCandidate[] {
    const budget = this.#deps.scalerOf(task.id)?.budget;
    if (budget === undefined || this.#deps.awaitsBuild(budget.typicalCall()) !== null) return [];
    return budget.candidates.list(budget.typicalCall(), [], new Set());
  }

  /** The candidates on which other workers leave enough CPUs. Calls and runs do not count, because they end. */
  withRoom(kind: Kind): NodeCandidate[] {
    const cpus = kind.task.needs?.cpus;
    if (cpus === undefined) return this.#candidates(kind);
    const byDomain = Map.groupBy(this.#deps.ledger.workers().map(reservationOf), keyOf);
    return this.#candidates(kind).filter(({ offers }) =>
      offers.some(
        (offer) =>
          roundCpus(cpus + sumOf(byDomain.get(keyOf(offer)) ?? [], (each) => each.cpus)) <= offer.cpus,
      ),
    );
  }

  /** Returns why no node can run the worker, or null if one can. */
  lackOfNodes(kind: Kind): string | null {
    const { scalerOf, awaitsBuild, demands } = this.#deps;
    if (this.#candidates(kind).length > 0) return null;
    const spec = scalerOf(kind.task.id)?.budget.typicalCall();
    return spec === undefined ? 'its version is no server' : (awaitsBuild(spec) ?? demands.whyNot(spec));
  }

  /** Places one worker, or returns why that is not possible now. */
  start(kind: Kind, isProven: boolean): Obstacle | null {
    const { ledger, demands, scalerOf } = this.#deps;
    const scaler = scalerOf(kind.task.id);
    const candidates = this.withRoom(kind);
    const lack = candidates.length > 0 ? null : this.lackOfNodes(kind);
    if (scaler === undefined || lack !== null) return { reason: lack ?? '' };
    const { budget } = scaler;
    const spec = { ...budget.spec(), ways: 1, functionName: kind.task.name };
    const reached = demands.limitReached(spec);
    if (reached !== null) return { reason: reached, waiting: scaler };
    const placement = this.#choose(kind, budget, lowest(candidates, this.#suspicionOf(kind, budget)));
    if (placement === null) return { reason: demands.whyNot(spec), waiting: scaler };
    const assignment = budget.assignment(placement);
    void ledger.create({
      spec,
      assignment,
      isAllocated: budget.policy.isReserved,
      state: 'active',
      processType: kind.type,
      ...(isProven && { isProven }),
    });
    return null;
  }

  /** Whether the worker would get a better place if it were started again. */
  hasBetterPlace(kind: Kind, block: BudgetBlock): boolean {
    const { nodes, scalerOf } = this.#deps;
    const budget = scalerOf(kind.task.id)?.budget;
    if (budget === undefined) return false;
    const suspicionOf = this.#suspicionOf(kind, budget);
    const sound = this.#candidates(kind).filter(
      (each) => suspicionOf(each) === 0 && nodes.openMs(each.node) >= SETTLED_MS,
    );
    return this.#choose(kind, budget, sound, block) !== null;
  }

  /** A node on which the function's calls fail is better than one on which its workers do. */
  #suspicionOf(kind: Kind, { unfit }: FunctionBudget): (candidate: NodeCandidate) => number {
    const avoided = this.#deps.avoided(kind);
    return ({ node }) => (avoided.includes(node) ? 2 : Number(unfit.has(node)));
  }

  /** @param moved a worker whose place the result must beat */
  #choose(
    { key, task, type }: Kind,
    budget: FunctionBudget,
    candidates: readonly NodeCandidate[],
    moved?: BudgetBlock,
  ): WayPlacement | null {
    const { ledger, demands, domains, nodes, gap } = this.#deps;
    const cpus = task.needs?.cpus ?? 0;
    const loadOf = ({ load, standingLoad }: NodeCandidate): number => Math.min(1, load) + standingLoad;
    const offers = candidates
      .toSorted((a, b) => loadOf(a) - loadOf(b))
      .flatMap((each) => (budget.policy.isReserved ? each.offers : budget.candidates.homeOn(each)));
    const order = placeOrder(
      { key, cpus },
      {
        domains: domains().filter(({ node }) => nodes.cpusByNode.has(node)),
        others: ledger
          .workers()
          .filter(({ spec, state }) => spec.id !== moved?.spec.id && state !== 'draining')
          .map(reservationOf),
        gap: gap(),
      },
    );
    const better = offers.filter((offer) => moved === undefined || order(offer, moved.assignment) < 0);
    const [first] = better.sort(order);
    // The cache decides only among equal places, so that no worker is restarted to undo its choice.
    const equals = better.filter((offer) => first && order(offer, first) === 0);
    if (first !== undefined && moved === undefined) better.unshift(budget.byCache(first, equals, type));
    for (const { node, domain, freeCpus } of new Set(better)) {
      if (!budget.policy.isReserved) return { node, domain, ways: 1 };
      // The first attempt also tells the scheduler that a worker is waiting.
      if (freeCpus < cpus && node !== better[0]?.node) continue;
      const placement = demands.place({ ...budget.spec(), ways: 1, pinnedTo: { node, domain } });
      if (placement !== null) return placement;
    }
    return null;
  }
}
