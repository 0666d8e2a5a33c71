/**
 * Scales instances to the load that routers report. It grows as soon as a report or free capacity allows, and reviews
 * everything else periodically. A new master needs no handover: the table and the next reports are all its state.
 */
import type { FunctionLoad, Shortage } from '../../../protocols/schema/instance.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { NodeId } from '../../consensus/types.ts';
import type { Cancel } from '../../lib/ports.ts';
import type { DomainOffer } from '../../scheduler/capacity/offers.ts';
import { FunctionScaler, type FunctionScalerDependencies } from './function-scaler.ts';
import { Loads } from './loads.ts';
import { NodeConditions } from './node-conditions.ts';
import { isLost } from './scale-down.ts';

const REVIEW_MS = 250;

export interface AutoscalerDependencies extends Omit<FunctionScalerDependencies, 'loads' | 'nodes'> {
  readonly domains: () => readonly DomainOffer[];
}

export class Autoscaler {
  readonly #deps: AutoscalerDependencies;
  readonly #loads = new Loads();
  readonly #nodes = new NodeConditions();
  readonly #scalers = new Map<string, FunctionScaler>();
  /** Functions that have fewer allocated instances than their load needs. */
  readonly #short = new Set<FunctionScaler>();
  /** Ids of the tasks that have a minimum; null after a change of the tasks. */
  #withMinimum: readonly string[] | null = null;

  constructor(dependencies: AutoscalerDependencies) {
    this.#deps = dependencies;
  }

  start(): readonly Cancel[] {
    const { tables, demands, clock } = this.#deps;
    return [
      clock.every(REVIEW_MS, () => this.#review()),
      demands.beforeRuns(() => this.#grow((scaler) => scaler.overtakesRuns)),
      tables.onApplied(({ type }) => {
        if (type.startsWith('task-')) this.#withMinimum = null;
      }),
    ];
  }

  report(from: NodeId, loads: readonly FunctionLoad[]): Shortage[] {
    const scalers = loads.flatMap(({ taskId }) => this.scalerOf(taskId) ?? []);
    for (const { task, wanted } of scalers) if (wanted === 0) this.#deps.demands.arrive(tenantOf(task));
    this.#loads.report(from, loads, this.#deps.clock.monotonicMs());
    this.reconsider(scalers);
    return scalers.flatMap(({ shortage }) => shortage ?? []);
  }

  /** Undefined unless the task exists and has a handler. */
  scalerOf(taskId: string): FunctionScaler | undefined {
    const task = this.#deps.tables.task(taskId);
    if (!task?.deployment?.handler || task.staged) return undefined;
    const scaler =
      this.#scalers.get(taskId) ??
      new FunctionScaler(task, { ...this.#deps, loads: this.#loads, nodes: this.#nodes });
    this.#scalers.set(taskId, scaler);
    return scaler;
  }

  /** Offers free capacity to the functions that come before the queued runs, then to the runs, then to the others. */
  reconsider(scalers: Iterable<FunctionScaler>): void {
    for (const scaler of scalers) if (this.#isShort(scaler)) this.#short.add(scaler);
    if (this.#short.size === 0) return;
    this.#deps.demands.placeRuns();
    this.#grow(() => true);
  }

  #isShort(scaler: FunctionScaler): boolean {
    if (scaler.allocated < scaler.wanted && this.#deps.tables.task(scaler.task.id) !== undefined) return true;
    scaler.shortage = null;
    this.#short.delete(scaler);
    return false;
  }

  /** One instance at a time: by the tenants' fair share, then to the function with the fewest. */
  #grow(mayGrow: (scaler: FunctionScaler) => boolean): void {
    const { demands } = this.#deps;
    const order = (a: FunctionScaler, b: FunctionScaler): number =>
      demands.compare(tenantOf(a.task), tenantOf(b.task)) ||
      a.allocated - b.allocated ||
      a.grownAtMs - b.grownAtMs;
    const candidates = [...this.#short].sort(order);
    for (let next = candidates[0]; next !== undefined; next = candidates[0]) {
      if (this.#isShort(next) && mayGrow(next) && next.grow()) candidates.sort(order);
      else candidates.shift();
    }
  }

  #review(): void {
    const { tables, ledger, demands, domains, clock } = this.#deps;
    this.#loads.expire(clock.monotonicMs());
    this.#withMinimum ??= tables
      .tasks()
      .flatMap(({ id, settings }) => (settings?.scaling?.minInstances ? id : []));
    for (const taskId of this.#withMinimum) this.scalerOf(taskId);
    const instances = tables.instances.all();
    if (instances.length === 0 && this.#scalers.size === 0) return;
    this.#nodes.update(domains(), instances, clock.monotonicMs());
    for (const orphan of instances.filter(({ spec }) => this.scalerOf(spec.taskId) === undefined)) {
      if (isLost(this.#nodes.of(orphan.assignment.node))) void ledger.remove(orphan);
      else if (orphan.state !== 'draining') void ledger.update(orphan, { state: 'draining' });
    }
    const waiting = [...this.#short].filter(({ shortage }) => shortage?.kind === 'busy');
    for (const [taskId, scaler] of this.#scalers) {
      // Releasing is also what stops a tenant that has used up its quota.
      const isContended =
        demands.hasQueuedRuns ||
        waiting.some((other) => other !== scaler) ||
        demands.isOverQuota(scaler.task);
      if (tables.task(taskId) === undefined || !scaler.review(isContended)) this.#scalers.delete(taskId);
    }
    this.reconsider(this.#scalers.values());
  }
}
