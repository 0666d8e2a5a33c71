/**
 * Moves one function version off the nodes that are drained, stopping or removed, even if it has no calls. Its old
 * instances serve calls until a new one has loaded.
 *
 * - On a drained node, they wait without a limit, and a failed load is repeated. Old and new instances overlap as in a
 *   deploy, even at the maximum number of instances or with `alwaysOn`. A server must also pass its deploy's `GET /`.
 * - On any other node, they wait only briefly, and only within that maximum. The load follows even if they went first.
 */
import { type BudgetBlock, isPreloaded } from '../../../protocols/schema/budget.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { sumProcesses } from '../../calls/host/budget.ts';
import { STOP_HANDOVER_MS } from '../../calls/routing/policy.ts';
import { hasRoomToReload } from '../../calls/routing/reloader.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import { bestCandidate } from './block-placement.ts';
import type { NodeCandidate } from './candidates.ts';
import type { FunctionBudget, FunctionScalerDependencies } from './function-budget.ts';
import { type FunctionMove, MOVE_WAIT_MS } from './function-move.ts';

/** The pause after a version has loaded on no other node. */
export const RETRY_MS = 30_000;
export const NO_OTHER_NODE = 'no other node can run it';
export const ONLY_HERE = `${NO_OTHER_NODE}, so it is down whenever it has no instance, until you undrain the node`;

/** Work that keeps a drain from being complete. */
export interface Remainder {
  readonly task: Task | undefined;
  /** Null while the work is moving or ending. */
  readonly obstacle: string | null;
}

/** Whether the node's work must leave, although the node itself reports that it can go on. */
export function servesWhileDrained(
  { nodes, statusCache, domains }: Pick<FunctionScalerDependencies, 'nodes' | 'statusCache' | 'domains'>,
  node: NodeId,
): boolean {
  if (!nodes.of(node).mustLeave || !domains().some((each) => each.node === node)) return false;
  const { takesRuns = true, lowDisk } = statusCache.get(node)?.notice ?? {};
  return lowDisk?.takesCalls ?? takesRuns;
}

interface Departure {
  readonly from: NodeId;
  readonly sinceMs: number;
  /** The processes that the version was allowed on the node, and how many of those were minimum instances. */
  readonly processes: number;
  readonly preloaded: number;
  /** Why the version did not load in this attempt, by node. */
  readonly failed: Map<NodeId, string>;
  /** `queued`: the version has no calls, and waits for its turn. `blocked`: it waits for the next attempt. */
  state: 'queued' | 'loading' | 'blocked' | 'over';
  stateSinceMs: number;
  /** Why the last attempt failed. */
  obstacle: string | null;
  /** Whether a load has failed in any attempt. */
  hasFailed: boolean;
  /** A loaded instance gets some calls, so one that has failed `GET /` is tried again only by another drain. */
  isUnanswered?: boolean;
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

  /** Whether a load is in progress, waits for its turn, or will be tried again. */
  get isPending(): boolean {
    return this.#departures.values().some(({ state }) => state !== 'over');
  }

  /** Whether the version serves from a drained node, because it does not load on others. */
  get isStranded(): boolean {
    return this.#departures.values().some(({ from, hasFailed }) => hasFailed && this.waitsOn(from));
  }

  /** Whether the version's instances on a drained node wait for their replacement. */
  waitsOn(node: NodeId): boolean {
    return (this.#departures.get(node)?.state ?? 'over') !== 'over' && this.#mayWait(node);
  }

  /** Call this before the version's blocks on leaving nodes are drained. */
  review(nowMs: number): void {
    const leaving = Map.groupBy(
      this.#budget.live().filter((block) => this.#isLeaving(block)),
      ({ assignment }) => assignment.node,
    );
    for (const [from, blocks] of leaving) if (!this.#departures.has(from)) this.#begin(from, blocks, nowMs);
    for (const [node, departure] of this.#departures) {
      if (departure.state === 'blocked' && !(leaving.has(node) && this.#mayWait(node)))
        departure.state = 'over';
      const mayRetry = departure.state === 'blocked' && !departure.isUnanswered;
      if (mayRetry && nowMs >= departure.stateSinceMs + RETRY_MS) this.#queue(departure);
      if (departure.state === 'over' && !leaving.has(node)) this.#departures.delete(node);
      // Calls can begin during the wait, and a new master learns of them only with the next reports.
      else if (!this.#isQuiet) void this.#load(departure);
    }
  }

  /** Whether the blocks on a leaving node should stay for now. A stopping node serves calls only briefly. */
  retains(node: NodeId, nowMs: number): boolean {
    const { nodes } = this.#deps;
    const departure = this.#departures.get(node);
    if (departure === undefined || departure.state === 'over' || nodes.of(node).silentMs > 0) return false;
    if (this.#mayWait(node)) return true;
    return nowMs - departure.sinceMs < STOP_HANDOVER_MS;
  }

  /** Why the version's instances stay on a drained node. Null if there are none, or if they may yet move in time. */
  obstacleOn(node: NodeId): string | null {
    const departure = this.#departures.get(node);
    if (departure === undefined || departure.state === 'over') return null;
    const { state, stateSinceMs, obstacle } = departure;
    const isSlow = state === 'loading' && this.#deps.clock.monotonicMs() - stateSinceMs >= MOVE_WAIT_MS;
    return isSlow ? `its new instance has not loaded within ${MOVE_WAIT_MS / 1000} s` : obstacle;
  }

  /** A repeated drain gets a new verdict, because the cause may have been repaired. */
  retry(node: NodeId): void {
    const departure = this.#departures.get(node);
    if (departure === undefined) return;
    departure.obstacle = null;
    departure.isUnanswered = false;
    departure.stateSinceMs = this.#deps.clock.monotonicMs() - (departure.state === 'blocked' ? RETRY_MS : 0);
  }

  /** Whether the old instances stay for as long as no new one has loaded. */
  #mayWait(node: NodeId): boolean {
    return servesWhileDrained(this.#deps, node) && this.#mayLoad(node);
  }

  #begin(from: NodeId, blocks: readonly BudgetBlock[], sinceMs: number): void {
    const departure: Departure = {
      from,
      sinceMs,
      processes: sumProcesses(blocks),
      preloaded: Math.min(this.#budget.policy.minInstances, blocks.filter(isPreloaded).length),
      failed: new Map(),
      state: 'queued',
      stateSinceMs: sinceMs,
      obstacle: null,
      hasFailed: false,
    };
    this.#departures.set(from, departure);
    this.#queue(departure);
  }

  #queue(departure: Departure): void {
    departure.failed.clear();
    this.#enter(departure, 'queued');
    if (this.#plan(departure) === null) this.#giveUp(departure);
    else if (this.#isQuiet)
      this.#deps.loadTurns.add(tenantOf(this.#budget.task), () => this.#load(departure));
  }

  #enter(departure: Departure, state: Departure['state']): void {
    departure.state = state;
    departure.stateSinceMs = this.#deps.clock.monotonicMs();
  }

  #giveUp(departure: Departure): void {
    const { from, failed } = departure;
    const unfit = this.#budget.unfit.values().map(({ reason }) => reason);
    const [reason] = [...failed.values(), ...unfit];
    departure.obstacle = reason === undefined ? ONLY_HERE : `its new instance does not start: ${reason}`;
    this.#enter(departure, this.#mayWait(from) ? 'blocked' : 'over');
  }

  /** The load of such a version is not urgent, so it is paced like a reload. */
  get #isQuiet(): boolean {
    return this.#budget.policy.minInstances === 0 && !this.#deps.loads.hasCalls(this.#budget.task.id);
  }

  async #load(departure: Departure): Promise<void> {
    const { from, failed, state } = departure;
    if (state !== 'queued') return;
    this.#enter(departure, 'loading');
    const mustLeave = (): boolean =>
      !this.#deps.nodes.cpusByNode.has(from) || this.#budget.on(from).length === 0;
    const mayWait = (): boolean => this.#mayWait(from);
    for (let plan = this.#plan(departure); plan !== null && mustLeave(); plan = this.#plan(departure)) {
      const to = plan.to.node;
      const processes = mayWait() ? plan.processes : this.#makeRoom(from, plan.processes);
      const blockIds = this.#move.preload(plan.to, processes);
      const onFailure = (reason: string): void => {
        failed.set(to, reason);
        departure.hasFailed = true;
        // Otherwise the calls that the old instances could serve would fail there.
        if (mayWait() && this.#budget.on(from).length > 0) this.#move.drain(this.#budget.on(to));
      };
      const check = () => this.#whyUnanswered(departure, to).catch(String);
      if (!(await this.#move.complete({ from, to, blockIds, mustLeave, mayWait, check, onFailure })))
        failed.getOrInsert(to, 'its node did not respond');
      else if (!plan.isPartial || blockIds.length === 0) {
        this.#move.drain(this.#budget.on(from));
        return this.#enter(departure, 'over');
      }
    }
    this.#giveUp(departure);
  }

  /** Null unless a server fails `GET /` on `to`, and is not seen to fail it on the drained node too. */
  async #whyUnanswered(departure: Departure, to: NodeId): Promise<string | null> {
    const { probeOn, stopped } = this.#deps;
    const { task, policy } = this.#budget;
    // Under a limit, the idle block of a new instance takes no request.
    if (policy.isLimited || !this.#mayWait(departure.from)) return null;
    const fresh = await probeOn?.(task, to, stopped);
    if (!fresh?.problem) return null;
    const old = await probeOn?.(task, departure.from, stopped);
    if (old?.wasSent && old.problem !== null) return null;
    departure.isUnanswered ||= fresh.wasSent;
    return fresh.problem;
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
    if (!this.#mayLoad(from)) return null;
    const budget = this.#budget;
    const staying = budget
      .usable()
      .filter((block) => !this.#isLeaving(block) && !failed.has(block.assignment.node));
    const missingMinimum = Math.min(
      preloaded,
      budget.policy.minInstances - staying.filter(isPreloaded).length,
    );
    const missing = Math.max(1, Math.min(budget.needed, processes)) - sumProcesses(staying);
    // Otherwise a drain would be over without proof that the version starts elsewhere.
    const isOptional = this.#isQuiet && !this.#mayWait(from);
    const places = budget
      .places(staying)
      .filter(({ node }) => node !== from && !failed.has(node))
      .filter((place) => !isOptional || this.#hasRoom(place));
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

  /** A volume stays on its node, and must be at rest for its export. */
  #mayLoad(from: NodeId): boolean {
    const { demands, loads, stopped } = this.#deps;
    const { task, isCurrent } = this.#budget;
    if (stopped.aborted) return false;
    if (task.staged || task.settings?.volumes || demands.isOverQuota(task)) return false;
    return servesWhileDrained(this.#deps, from)
      ? isCurrent || loads.hasCalls(task.id)
      : isCurrent && !task.settings?.alwaysOn;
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
