/**
 * Moves one function version off the nodes that are drained, stopping or removed, even if it has no calls. Its old
 * instances serve calls until a new one has loaded, but only for a limited time, and only within its maximum number of
 * instances. The load follows even if they had to go first.
 */
import { type BudgetBlock, isPreloaded } from '../../../protocols/schema/budget.ts';
import { supports } from '../../../protocols/schema/features.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { sumProcesses } from '../../calls/host/budget.ts';
import { STOP_HANDOVER_MS } from '../../calls/routing/policy.ts';
import { hasRoomToReload } from '../../calls/routing/reloader.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import { bestCandidate } from './block-placement.ts';
import type { NodeCandidate } from './candidates.ts';
import type { FunctionBudget, FunctionScalerDependencies } from './function-budget.ts';
import { type FunctionMove, MOVE_WAIT_MS } from './function-move.ts';

interface Departure {
  readonly from: NodeId;
  readonly sinceMs: number;
  /** The processes that the version was allowed on the node, and how many of those were minimum instances. */
  readonly processes: number;
  readonly preloaded: number;
  /** The nodes on which the version did not load. */
  readonly failed: Set<NodeId>;
  /** `queued`: the version has no calls, and waits for its turn. */
  state: 'queued' | 'loading' | 'over';
}

interface Plan {
  readonly to: NodeCandidate;
  /** How many more processes the version needs there. */
  readonly processes: number;
  /** Whether another node gets some of the minimum instances. */
  readonly isPartial?: boolean;
}

export class FunctionEvacuation {
  readonly #budget: FunctionBudget;
  readonly #move: FunctionMove;
  readonly #deps: FunctionScalerDependencies;
  readonly #departures = new Map<NodeId, Departure>();

  constructor(
    budget: FunctionBudget,
    dependencies: FunctionScalerDependencies & { readonly move: FunctionMove },
  ) {
    this.#budget = budget;
    this.#move = dependencies.move;
    this.#deps = dependencies;
  }

  /** Whether a load is in progress, or waits for its turn. */
  get isPending(): boolean {
    return this.#departures.values().some(({ state }) => state !== 'over');
  }

  /** Call this before the version's blocks on leaving nodes are drained. */
  review(nowMs: number): void {
    const leaving = Map.groupBy(
      this.#budget.live().filter((block) => this.#isLeaving(block)),
      ({ assignment }) => assignment.node,
    );
    for (const [from, blocks] of leaving) if (!this.#departures.has(from)) this.#begin(from, blocks, nowMs);
    for (const [node, departure] of this.#departures) {
      if (departure.state === 'over' && !leaving.has(node)) this.#departures.delete(node);
      // Calls can begin during the wait, and a new master learns of them only with the next reports.
      else if (!this.#isQuiet) void this.#load(departure);
    }
  }

  /** Whether the blocks on a leaving node should stay for now. */
  retains(node: NodeId, nowMs: number): boolean {
    const departure = this.#departures.get(node);
    if (departure === undefined || departure.state === 'over') return false;
    return nowMs - departure.sinceMs < this.#patienceMs(node);
  }

  /** A drained node serves calls for as long as it has blocks, and a stopping one only briefly. */
  #patienceMs(node: NodeId): number {
    const { stateStore, statusCache, nodes } = this.#deps;
    if (nodes.of(node).silentMs > 0) return 0;
    if (statusCache.get(node)?.notice.takesRuns !== false) return MOVE_WAIT_MS;
    return supports(stateStore.featureLevel, 'stopHandovers') ? STOP_HANDOVER_MS : 0;
  }

  #begin(from: NodeId, blocks: readonly BudgetBlock[], sinceMs: number): void {
    const { task, policy } = this.#budget;
    const departure: Departure = {
      from,
      sinceMs,
      processes: sumProcesses(blocks),
      preloaded: Math.min(policy.minInstances, blocks.filter(isPreloaded).length),
      failed: new Set(),
      state: 'queued',
    };
    this.#departures.set(from, departure);
    if (this.#plan(departure) === null) departure.state = 'over';
    else if (this.#isQuiet) this.#deps.loadTurns.add(tenantOf(task), () => this.#load(departure));
  }

  /** The load of such a version is optional, so it is limited like a reload. */
  get #isQuiet(): boolean {
    return this.#budget.policy.minInstances === 0 && !this.#deps.loads.hasCalls(this.#budget.task.id);
  }

  async #load(departure: Departure): Promise<void> {
    const { from, failed, state } = departure;
    if (state !== 'queued') return;
    departure.state = 'loading';
    const mustLeave = (): boolean =>
      !this.#deps.nodes.cpusByNode.has(from) || this.#budget.on(from).length === 0;
    for (let plan = this.#plan(departure); plan !== null && mustLeave(); plan = this.#plan(departure)) {
      const to = plan.to.node;
      const blockIds = this.#move.preload(plan.to, this.#makeRoom(from, plan.processes));
      if (!(await this.#move.complete({ from, to, blockIds, mustLeave }))) failed.add(to);
      else if (!plan.isPartial || blockIds.length === 0) {
        this.#move.drain(this.#budget.on(from));
        break;
      }
    }
    departure.state = 'over';
  }

  /** Drains old blocks until the maximum allows one more process. Returns how many of `wanted` it allows. */
  #makeRoom(from: NodeId, wanted: number): number {
    const budget = this.#budget;
    for (const block of budget.on(from).toReversed())
      if (wanted > 0 && budget.need().room <= 0) this.#move.drain([block]);
    return Math.min(wanted, Math.max(0, budget.need().room));
  }

  /** Returns where to load the version next, or null if it is not to be loaded. */
  #plan({ from, processes, preloaded, failed }: Departure): Plan | null {
    if (!this.#mayLoad) return null;
    const budget = this.#budget;
    const staying = budget.usable().filter((block) => !this.#isLeaving(block));
    const missingMinimum = Math.min(
      preloaded,
      budget.policy.minInstances - staying.filter(isPreloaded).length,
    );
    const missing = Math.max(1, Math.min(budget.needed, processes)) - sumProcesses(staying);
    const places = budget
      .places(staying)
      .filter(({ node }) => node !== from && !failed.has(node))
      .filter((place) => !this.#isQuiet || this.#hasRoom(place));
    if (missingMinimum > 0) {
      // Minimum instances go to different nodes, so that they survive the loss of one.
      const spread = places.map((place) => ({ ...place, useful: 0 }));
      const to = bestCandidate(spread, budget.byCache);
      const share = Math.ceil(missingMinimum / places.length);
      return to && { to, processes: share, isPartial: share < missingMinimum };
    }
    const to = bestCandidate(missing > 0 ? places : places.filter(({ held }) => held > 0), budget.byCache);
    return to && { to, processes: Math.max(0, Math.min(missing, to.useful)) };
  }

  /** A volume stays on its node, and an always-on instance must not run twice. */
  get #mayLoad(): boolean {
    const { stateStore, demands, stopped } = this.#deps;
    const { task, isCurrent } = this.#budget;
    if (stopped.aborted || !supports(stateStore.featureLevel, 'verifiedDeploys')) return false;
    return isCurrent && !task.settings?.volumes && !task.settings?.alwaysOn && !demands.isOverQuota(task);
  }

  #hasRoom({ node, cpus, sustainedLoad }: NodeCandidate): boolean {
    const { freeMemoryBytes = 1, memoryBytes = 1 } = this.#deps.statusCache.get(node)?.notice ?? {};
    const memory = { availableBytes: freeMemoryBytes, totalBytes: memoryBytes };
    return hasRoomToReload({ ...memory, cpus, callCpus: sustainedLoad * cpus, processes: [] });
  }

  #isLeaving({ assignment }: BudgetBlock): boolean {
    return this.#deps.nodes.of(assignment.node).mustLeave;
  }
}
