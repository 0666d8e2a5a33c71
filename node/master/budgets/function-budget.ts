/**
 * What one function version has and needs, as the master sees it: its blocks of processes, its load and its typical
 * call.
 */

import { type BudgetBlock, isGuarantee } from '../../../protocols/schema/budget.ts';
import type { Assignment, RunSpec } from '../../../protocols/schema/run.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { PeakSize } from '../../base/lib/peak-size.ts';
import type { Clock, Logger, Random } from '../../base/lib/ports.ts';
import type { Probe } from '../../calls/entries/urls/probe.ts';
import { sumProcesses } from '../../calls/host/budget.ts';
import type { LoadTurns } from '../../calls/routing/load-turns.ts';
import { type Policy, policyOf } from '../../calls/routing/policy.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import type { NodeStatusCache } from '../../cluster/membership/node-status-cache.ts';
import type { Mesh } from '../../cluster/mesh/types.ts';
import type { WayPlacement } from '../../cluster/state/allocated-ways.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { Demands } from '../runs/demands.ts';
import { type DomainOffer, waysOn } from '../scheduler/capacity/offers.ts';
import type { Outliers } from '../scheduler/outliers.ts';
import type { WayPlanner } from '../sizing/way-planner.ts';
import { budgetFor, type Need } from './block-placement.ts';
import { countedWays } from './block-ways.ts';
import { Candidates, type CandidatesDependencies, type NodeCandidate } from './candidates.ts';
import type { BlockLedger } from './ledger.ts';
import type { NodeConditions } from './node-conditions.ts';

/** A node that could not start the function is avoided for this long. */
const UNFIT_MS = 5_000;
/** How often the prediction for an idle function is refreshed. */
const PREDICTION_MS = 2_000;

interface Unfit {
  readonly reason: string;
  readonly untilMs: number;
}

export interface FunctionScalerDependencies extends CandidatesDependencies {
  readonly stateStore: StateStore;
  readonly ledger: BlockLedger;
  readonly nodes: NodeConditions;
  readonly demands: Omit<Demands, 'lacksCapacity' | 'offerCapacity' | 'feasible'>;
  readonly placer: {
    choose<T extends { readonly node: NodeId }>(
      work: { readonly budget: FunctionBudget; readonly processType?: string | undefined },
      byLoad: T,
      others: readonly T[],
    ): T;
  };
  readonly planner: Pick<WayPlanner, 'guaranteedWays'>;
  /** Describes a typical call of the task, with its predicted cache ways. */
  readonly specOf: (task: Task, inputSize: number | null) => RunSpec;
  /** Why the function has to wait for its dependencies; null if it does not. */
  readonly awaitsBuild: (spec: RunSpec) => string | null;
  /** Repeats the `GET /` of a server's deploy on one node. Null if its deploy sent none. Absent in unit tests. */
  readonly probeOn?: (task: Task, node: NodeId, signal: AbortSignal) => Promise<Probe | null>;
  readonly term: () => number;
  readonly statusCache: Pick<NodeStatusCache, 'get'>;
  readonly loadTurns: Pick<LoadTurns, 'add'>;
  readonly call: Mesh['call'];
  /** Aborts when this master stops. */
  readonly stopped: AbortSignal;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

/** Whether the version is its function's newest, or an alias leads to it. */
export const isCurrentVersion = (stateStore: StateStore, task: Task): boolean =>
  stateStore.taskNamed(task.name, tenantOf(task))?.id === task.id || stateStore.aliasesUsing(task).length > 0;

export class FunctionBudget {
  readonly task: Task;
  readonly candidates: Candidates;
  readonly outliers: Outliers;
  readonly #deps: FunctionScalerDependencies;
  readonly #unfit = new Map<NodeId, Unfit>();
  /** The input size of the latest calls. */
  #inputSize: number | null;
  readonly #peakSize = new PeakSize();
  #typical: { readonly spec: RunSpec; readonly atMs: number; readonly observations: unknown } | null = null;

  constructor(task: Task, dependencies: FunctionScalerDependencies) {
    this.task = task;
    this.#deps = dependencies;
    this.outliers = dependencies.demands.ejections.of(task.id);
    this.candidates = new Candidates(task, dependencies);
    const earlier = this.live().at(-1)?.spec;
    this.#inputSize = earlier === undefined || earlier.sizeGuess ? null : earlier.inputSize;
  }

  /** The nodes that get no blocks for now: those that could not start the function, and the ejected ones. */
  get unfit(): ReadonlyMap<NodeId, Unfit> {
    const { outliers } = this;
    if (outliers.isEmpty) return this.#unfit;
    return new Map<NodeId, Unfit>([...this.#unfit, ...outliers.ejected(this.#deps.clock.monotonicMs())]);
  }

  get policy(): Policy {
    return policyOf(this.#deps.stateStore, this.task);
  }

  get isCurrent(): boolean {
    return isCurrentVersion(this.#deps.stateStore, this.task);
  }

  /** The number of processes in the function's active blocks on responsive nodes. */
  get active(): number {
    return sumProcesses(this.activeBlocks());
  }

  /** The number of processes that the function's current calls would occupy. */
  get needed(): number {
    return this.need().processes;
  }

  get isShort(): boolean {
    if (!this.#deps.loads.hasCalls(this.task.id)) return false;
    const need = this.need();
    const active = this.activeBlocks();
    if (need.processes === 0) return false;
    const wanted = Math.min(this.policy.maxInstances, budgetFor(need));
    return sumProcesses(active) < wanted || this.candidates.effective(active) < need.processes;
  }

  /** Returns the input size of the typical call. Call this in every review, or the peak misses rare sizes. */
  followSize(): number | null {
    const { loads, clock } = this.#deps;
    const { concurrency, inputSize } = loads.of(this.task.id);
    const hasLimit = this.task.settings?.maxSlowdown !== undefined;
    if (concurrency > 0)
      this.#inputSize = hasLimit ? this.#peakSize.add(inputSize, clock.monotonicMs()) : inputSize;
    return this.#inputSize;
  }

  /** Describes a call and its predicted ways at the latest input size, or at the recent peak for a slowdown target. */
  typicalCall(): RunSpec {
    const { specOf, clock } = this.#deps;
    const atMs = clock.monotonicMs();
    this.followSize();
    const observations = this.#deps.stateStore.observations.of(this.task.id);
    if (this.#typical?.observations !== observations) this.#typical = null;
    this.#typical ??= { spec: specOf(this.task, this.#inputSize), atMs, observations };
    return this.#typical.spec;
  }

  /**
   * The cache ways that one process needs on the domain for the function's slowdown target. Null means best effort. A
   * node without partitions uses the limit only to choose domains, which takes a curve.
   */
  guaranteedWays(where: Pick<WayPlacement, 'node' | 'domain'>): number | null {
    if (this.task.settings?.maxSlowdown === undefined) return null;
    const offer = this.#offerAt(where);
    const call = this.typicalCall();
    if (
      offer === undefined ||
      (offer.isPartitioned === false && call.mode === 'INOP' && call.choice === null)
    )
      return null;
    const { planner, demands } = this.#deps;
    return planner.guaranteedWays(this.task, call, offer, demands.wayRoom(tenantOf(this.task))?.limit);
  }

  #offerAt(where: Pick<WayPlacement, 'node' | 'domain'>): DomainOffer | undefined {
    return this.#deps.domains().find(({ node, domain }) => node === where.node && domain === where.domain);
  }

  /**
   * The placement of an unreserved block, with the ways that its calls are charged and its processes count as.
   * @param replaced an active block that this placement is for
   */
  counted(placement: WayPlacement, replaced?: BudgetBlock): WayPlacement {
    if (this.task.settings?.maxSlowdown === undefined) return placement;
    const now = this.#deps.demands.wayRoom(tenantOf(this.task));
    const room = now && { ...now, free: now.free + (replaced?.assignment.ways ?? 0) };
    const exclusive =
      this.#offerAt(placement)?.isPartitioned === false ? null : this.guaranteedWays(placement);
    const needed = exclusive ?? (room === null ? placement.ways : 1);
    const isFirst = this.activeBlocks().every(
      ({ spec, assignment }) => spec.id === replaced?.spec.id || assignment.ways < needed,
    );
    return { ...placement, ways: countedWays(needed, room, isFirst) };
  }

  avoid(node: NodeId, reason: string): void {
    this.#unfit.set(node, { reason, untilMs: this.#deps.clock.monotonicMs() + UNFIT_MS });
  }

  need(): Need {
    const { loads } = this.#deps;
    const { concurrency, maxInstances, isLimited, isReserved } = this.policy;
    return {
      processes: Math.min(maxInstances, Math.ceil(loads.of(this.task.id).concurrency / concurrency)),
      maximum: maxInstances,
      // A draining block of processes still counts against the maximum, because its processes still exist.
      room:
        maxInstances -
        sumProcesses(this.#deps.ledger.ofTask(this.task.id).filter((each) => !this.#isLeaving(each))),
      isExact: isLimited || isReserved,
    };
  }

  /**
   * Whether the block of processes is leaving its node. Such a block does not count against the maximum number of
   * instances, so that draining or stopping a node does not delay the block's replacement.
   */
  #isLeaving({ state, assignment }: BudgetBlock): boolean {
    return (
      state === 'draining' &&
      (this.#deps.nodes.of(assignment.node).mustLeave || this.unfit.has(assignment.node))
    );
  }

  live(): readonly BudgetBlock[] {
    return this.#deps.ledger
      .ofTask(this.task.id)
      .filter((each) => each.state !== 'draining' && !isGuarantee(each));
  }

  on(node: NodeId): readonly BudgetBlock[] {
    return this.live().filter(({ assignment }) => assignment.node === node);
  }

  usable(): readonly BudgetBlock[] {
    return this.live().filter(({ assignment }) => this.#deps.nodes.of(assignment.node).silentMs === 0);
  }

  activeBlocks(): readonly BudgetBlock[] {
    return this.usable().filter(({ state }) => state === 'active');
  }

  idle(): readonly BudgetBlock[] {
    return this.usable().filter((each) => each.state === 'idle' && !this.#deps.ledger.isChanging(each));
  }

  /**
   * Returns the oldest active blocks of processes that cover the load. If no block is active, the first usable block
   * counts instead.
   */
  used(): ReadonlySet<BudgetBlock> {
    const need = this.need();
    const active = this.activeBlocks();
    const used: BudgetBlock[] = [];
    for (const block of active.length > 0 ? active : this.usable().slice(0, 1))
      if (sumProcesses(used) < budgetFor(need) || this.candidates.effective(used) < need.processes)
        used.push(block);
    return new Set(used);
  }

  places(blocks: readonly BudgetBlock[]): NodeCandidate[] {
    const spec = this.typicalCall();
    return this.#deps.awaitsBuild(spec) === null
      ? this.candidates.list(spec, blocks, new Set(this.unfit.keys()))
      : [];
  }

  /** Replaces the place that CPU load has chosen, if the cache of another is clearly better for the calls or workers. */
  readonly byCache = <T extends { readonly node: NodeId }>(
    byLoad: T,
    others: readonly T[],
    processType?: string,
  ): T => this.#deps.placer.choose({ budget: this, processType }, byLoad, others);

  /** The nodes that could get blocks if none were ejected. */
  suitableNodes(): NodeId[] {
    return this.candidates.list(this.typicalCall(), [], new Set(this.#unfit.keys())).map(({ node }) => node);
  }

  blockOn(candidate: NodeCandidate): Pick<BudgetBlock, 'spec' | 'assignment' | 'isAllocated'> {
    const spec = this.spec();
    const offer = this.candidates.homeOn(candidate);
    const placement = { node: offer.node, domain: offer.domain, ways: waysOn(offer, spec.ways) };
    return { spec, assignment: this.assignment(this.counted(placement)), isAllocated: false };
  }

  spec(existing?: BudgetBlock): RunSpec {
    const { id, createdAtMs } = existing?.spec ?? {
      id: this.#deps.random.id(),
      createdAtMs: this.#deps.clock.nowMs(),
    };
    return { ...this.typicalCall(), id, createdAtMs };
  }

  assignment(placement: WayPlacement): Assignment {
    return { ...placement, term: this.#deps.term(), attempt: 1, atMs: this.#deps.clock.nowMs() };
  }

  /** Expires the cached prediction, and stops avoiding the nodes that may be tried again. */
  expire(nowMs: number): void {
    if (this.needed > 0 || nowMs - (this.#typical?.atMs ?? nowMs) >= PREDICTION_MS) this.#typical = null;
    for (const [node, { untilMs }] of this.#unfit) if (untilMs <= nowMs) this.#unfit.delete(node);
  }
}
