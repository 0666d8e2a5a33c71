/**
 * Sizes each function's budget (its allowed number of processes) to the load reported by the nodes that route calls. A
 * budget grows as soon as a report or free capacity allows, and everything else is reviewed periodically. A new master
 * needs no handover: the block table and the next reports supply all the state that it needs.
 */

import type { FunctionLoad, LoadReport, Shortage } from '../../../protocols/schema/budget.ts';
import { lineageOf, tenantOf } from '../../../protocols/schema/tenant.ts';
import type { Cancel } from '../../base/lib/ports.ts';
import { LoadTurns } from '../../calls/routing/load-turns.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import { changesFunctions } from '../../cluster/state/references.ts';
import { isTenant } from '../access/tenants.ts';
import { describeSickNodes } from '../scheduler/ejections.ts';
import { CachePlacer, type CachePlacerDependencies, PLACEMENT_REVIEW_MS } from './cache/cache-placer.ts';
import { Drains } from './drains.ts';
import type { FunctionScalerDependencies } from './function-budget.ts';
import { type Contention, FunctionScaler } from './function-scaler.ts';
import { Loads } from './loads.ts';
import { NodeConditions } from './node-conditions.ts';
import { REBALANCE_MS, rebalance } from './rebalance.ts';
import { ReviewTurns } from './review-turns.ts';
import { isLost } from './scale-down.ts';
import { WorkerScaler } from './workers/scaler.ts';

const REVIEW_MS = 250;
const EXPIRY_MS = 1000;

export type AutoscalerDependencies = Omit<
  FunctionScalerDependencies,
  'loads' | 'nodes' | 'placer' | 'loadTurns' | 'stopped'
> &
  Pick<CachePlacerDependencies, 'traitsOf'>;

export class Autoscaler {
  readonly workers: WorkerScaler;
  readonly placer: CachePlacer;
  readonly drains: Drains;
  readonly #deps: AutoscalerDependencies;
  readonly #loads = new Loads();
  readonly #nodes = new NodeConditions();
  readonly #turns = new ReviewTurns();
  readonly #stop = new AbortController();
  readonly #loadTurns: LoadTurns;
  readonly #scalers = new Map<string, FunctionScaler>();
  /** Functions that have a smaller budget than their load needs. */
  readonly #short = new Set<FunctionScaler>();
  /** Ids of force-deleted tasks that still have blocks. */
  readonly #ended = new Set<string>();
  /** Ids of the tasks that have a minimum number of instances. This cache is null after the tasks have changed. */
  #withMinimum: readonly string[] | null = null;
  /** Whether a block may belong to a function that has no scaler. */
  #mayHaveOrphans = true;

  constructor(dependencies: AutoscalerDependencies) {
    this.#deps = dependencies;
    this.#loadTurns = new LoadTurns({ stopped: this.#stop.signal, clock: dependencies.clock });
    const parts = { ...dependencies, nodes: this.#nodes, scalerOf: (id: string) => this.scalerOf(id) };
    this.placer = new CachePlacer({ ...parts, loads: this.#loads });
    this.workers = new WorkerScaler(parts);
    this.drains = new Drains({ ...parts, workers: this.workers.departures });
  }

  start(): readonly Cancel[] {
    const { stateStore, demands, clock } = this.#deps;
    return [
      () => this.#stop.abort(),
      clock.every(REVIEW_MS, () => this.#review()),
      clock.every(REBALANCE_MS, () => this.#rebalance()),
      clock.every(PLACEMENT_REVIEW_MS, () => this.placer.review()),
      clock.every(EXPIRY_MS, () => demands.ejections.expire()),
      demands.beforeRuns(() => this.#grow((scaler) => scaler.overtakesRuns)),
      stateStore.onApplied((command) => {
        const { type } = command;
        if (changesFunctions(type) || /^(instance|tenant|profile|feature)-/.test(type)) {
          this.#mayHaveOrphans = true;
          if (type === 'instance-put') this.#turns.wake(command.instance.spec.taskId);
          else this.#turns.wakeAll(clock.monotonicMs());
        }
        if (changesFunctions(type)) this.#forgetTasks();
        if (type === 'member-remove' && !stateStore.member(command.id)) this.#nodes.noteRemoved(command.id);
        if (type === 'member-drain') {
          this.drains.forget();
          for (const { evacuation } of this.#scalers.values()) evacuation.retry(command.id);
        }
        if (type !== 'tenant-delete') return;
        // The tenant's name may be in use again before the next review.
        for (const { spec } of stateStore.blocks.all())
          if (!isTenant(stateStore, tenantOf(spec))) this.#ended.add(spec.taskId);
      }),
    ];
  }

  report(from: NodeId, report: LoadReport): Shortage[] {
    const isNews = (load: FunctionLoad): boolean =>
      this.#loads.isNews(from, load) || !this.#scalers.has(load.taskId);
    // A report repeats the loads of all functions whenever one of them rises. The others can wait for the review.
    const changed = report.loads.flatMap((load) => (isNews(load) && this.scalerOf(load.taskId)) || []);
    for (const { task, budget } of changed)
      if (budget.policy.isReserved && budget.needed === 0) this.#deps.demands.arrive(tenantOf(task));
    this.#loads.report(from, report, this.#deps.clock.monotonicMs());
    for (const use of report.uses ?? []) this.#scalers.get(use.taskId)?.budget.candidates.observe(from, use);
    this.placer.report(from, report.uses ?? []);
    const cutOff = report.loads.flatMap(
      ({ taskId, unreachable }) => (unreachable && this.scalerOf(taskId)) || [],
    );
    for (const { ejector } of cutOff) ejector.leaveUnreachable();
    this.reconsider([...changed, ...cutOff]);
    return report.loads.flatMap(({ taskId }) => this.#scalers.get(taskId)?.shortage ?? []);
  }

  /** Ends the calls in progress of a deleted function, instead of waiting for them. */
  endCalls(taskId: string): void {
    this.#ended.add(taskId);
    this.#review();
  }

  /** Returns the task's scaler; undefined unless the task exists and has a handler. */
  scalerOf(taskId: string): FunctionScaler | undefined {
    const task = this.#deps.stateStore.task(taskId);
    if (!task?.deployment?.handler) return undefined;
    const known = this.#scalers.get(taskId);
    // Replace the scaler when a staged version goes live, because the function's limits then apply to the version.
    if (known !== undefined && known.task.staged === task.staged) return known;
    const scaler = new FunctionScaler(task, {
      ...this.#deps,
      loads: this.#loads,
      nodes: this.#nodes,
      placer: this.placer,
      loadTurns: this.#loadTurns,
      stopped: this.#stop.signal,
    });
    this.#scalers.set(taskId, scaler);
    return scaler;
  }

  /** Names the nodes on which a function fails that works on others. */
  get healthWarning(): string | null {
    const sick = [...this.#deps.demands.ejections.sick(), ...this.workers.health.sick()];
    const nameOf = (node: NodeId): string => this.#deps.stateStore.member(node)?.name ?? node;
    return describeSickNodes(sick, nameOf);
  }

  updateNodes(): void {
    const { stateStore, domains, clock } = this.#deps;
    this.#nodes.update(domains(), stateStore.blocks.nodes(), clock.monotonicMs());
  }

  /**
   * Offers free capacity first to the functions with priority over queued runs, then to the queued runs, and then to
   * the remaining functions.
   */
  reconsider(scalers: Iterable<FunctionScaler>): void {
    const short = new Set([...scalers].filter((scaler) => this.#isShort(scaler)));
    for (const scaler of short) this.#short.add(scaler);
    if (short.size === 0) return;
    this.#deps.demands.placeRuns();
    // Functions that compete for a limit or for CPUs always take their turns, so that none is overtaken.
    this.#grow((scaler) => short.has(scaler) || scaler.competes);
  }

  #forgetTasks(): void {
    this.#withMinimum = null;
    this.workers.forgetTasks();
    this.drains.forget();
  }

  #isShort(scaler: FunctionScaler): boolean {
    if (this.#deps.stateStore.task(scaler.task.id) !== undefined && scaler.budget.isShort) return true;
    scaler.shortage = null;
    this.#short.delete(scaler);
    return false;
  }

  /**
   * Grants one block of processes at a time. Functions are served in the order of their tenants' fair share, and then
   * the function with the fewest active processes goes first.
   */
  #grow(mayGrow: (scaler: FunctionScaler) => boolean): void {
    const { demands } = this.#deps;
    // Workers go first, because they never take the last process of a limit.
    if (this.workers.waiting.length > 0) this.workers.review();
    const turnOf = (scaler: FunctionScaler) => ({
      scaler,
      tenant: tenantOf(scaler.task),
      active: scaler.budget.active,
    });
    const turns = [...this.#short]
      .filter((scaler) => (scaler.competes || mayGrow(scaler)) && this.#isShort(scaler))
      .map(turnOf);
    type Turn = ReturnType<typeof turnOf>;
    const order = (a: Turn, b: Turn): number =>
      demands.compare(a.tenant, b.tenant) || a.active - b.active || a.scaler.grownAtMs - b.scaler.grownAtMs;
    turns.sort(order);
    for (let next = turns.shift(); next !== undefined; next = turns.shift()) {
      const { scaler } = next;
      if (!mayGrow(scaler) || !scaler.grow()) continue;
      if (this.#isShort(scaler)) turns.unshift(turnOf(scaler));
      // Only a grant that counts against a limit or reserves CPUs takes anything from the others.
      if (scaler.competes) turns.sort(order);
    }
  }

  #review(): void {
    const { stateStore, ledger, demands, clock } = this.#deps;
    const nowMs = clock.monotonicMs();
    this.#loads.expire(nowMs);
    this.#withMinimum ??= stateStore
      .tasks()
      .flatMap(({ id, settings }) => (settings?.scaling?.minInstances ? id : []));
    for (const taskId of this.#withMinimum) this.scalerOf(taskId);
    for (const taskId of this.#ended) if (ledger.ofTask(taskId).length === 0) this.#ended.delete(taskId);
    const hasWorkers = this.workers.isNeeded;
    if (this.#scalers.size === 0 && !this.#mayHaveOrphans && !hasWorkers) return;
    this.updateNodes();
    if (hasWorkers) this.workers.review();
    if (this.#mayHaveOrphans) this.#reviewBlocks();
    const waiting = [...this.#short].filter(({ shortage }) => shortage?.kind === 'busy');
    const isContended =
      demands.hasQueuedRuns || [...waiting, ...this.workers.waiting].some(({ competes }) => competes);
    const isUrgent = isContended || !this.#nodes.isSettled;
    const due = this.#turns
      .due(this.#scalers.keys(), (taskId) => this.#concurrencyOf(taskId), nowMs, isUrgent)
      .flatMap((taskId) => this.#scalers.get(taskId) ?? []);
    for (const scaler of due) {
      const { id } = scaler.task;
      if (stateStore.task(id) !== undefined && scaler.review(this.#contention(scaler, waiting))) {
        this.#turns.noteReview(id, scaler.budget, this.#concurrencyOf(id) ?? 0, nowMs);
        continue;
      }
      this.#scalers.delete(id);
      this.#turns.forget(id);
    }
    this.reconsider(new Set([...due, ...this.#short]));
  }

  /** Ends the blocks of deleted functions, and gives every other function with blocks a scaler. */
  #reviewBlocks(): void {
    const { stateStore, ledger } = this.#deps;
    const orphans = stateStore.blocks
      .all()
      .filter(
        ({ spec, processType }) => processType === undefined && this.scalerOf(spec.taskId) === undefined,
      );
    this.#mayHaveOrphans = orphans.length > 0;
    for (const orphan of orphans) {
      // A node ends the calls of a deleted function as soon as the function's blocks are gone.
      const isEnded = this.#ended.has(orphan.spec.taskId) || !isTenant(stateStore, tenantOf(orphan.spec));
      if (isEnded || isLost(this.#nodes.of(orphan.assignment.node))) void ledger.remove(orphan);
      else if (orphan.state !== 'draining') void ledger.update(orphan, { state: 'draining' });
    }
  }

  #concurrencyOf(taskId: string): number | null {
    return this.#loads.hasCalls(taskId) ? this.#loads.of(taskId).concurrency : null;
  }

  #rebalance(): void {
    const spreaderOf = (taskId: string) => this.scalerOf(taskId)?.spreader;
    const { cpusByNode } = this.#nodes;
    rebalance({ cpusByNode, loads: this.#loads, spreaderOf }, this.#deps.clock.monotonicMs());
  }

  #contention(scaler: FunctionScaler, waiting: readonly FunctionScaler[]): Contention {
    const { demands } = this.#deps;
    const { isLimited, isReserved } = scaler.budget.policy;
    const others =
      isLimited || isReserved
        ? [...waiting.filter((other) => other !== scaler), ...this.workers.waiting]
        : [];
    const rootOf = ({ task }: FunctionScaler): string | undefined => lineageOf(tenantOf(task))[0];
    const isBlocked = (other: FunctionScaler): boolean =>
      rootOf(other) === rootOf(scaler) &&
      demands.sharesReachedLimit(other.budget.typicalCall(), scaler.budget.typicalCall());
    return {
      forCpu: demands.hasQueuedRuns || others.some(({ budget }) => budget.policy.isReserved),
      forLimit: isLimited && (demands.blocksRuns(scaler.budget.typicalCall()) || others.some(isBlocked)),
    };
  }
}
