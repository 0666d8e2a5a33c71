/** Adds, activates, releases and stops the instances of one function version. */
import type { Instance, Shortage } from '../../../protocols/schema/instance.ts';
import type { Assignment, RunSpec } from '../../../protocols/schema/run.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { NodeId } from '../../consensus/types.ts';
import { policyOf } from '../../invoke/policy.ts';
import type { Clock, Random } from '../../lib/ports.ts';
import type { Placement } from '../../state/lent-ways.ts';
import type { Tables } from '../../state/tables.ts';
import type { Demands } from '../runs/demands.ts';
import type { InstanceLedger } from './ledger.ts';
import type { Loads } from './loads.ts';
import type { NodeConditions } from './node-conditions.ts';
import { scaleDown } from './scale-down.ts';

/** A node that could not start the function is avoided for this long. */
const UNFIT_MS = 5_000;
/** After a release, the function lets the runs of its own tenant go first for this long. */
const DEFER_MS = 1_000;

export interface FunctionScalerDependencies {
  readonly tables: Tables;
  readonly ledger: InstanceLedger;
  readonly loads: Loads;
  readonly nodes: NodeConditions;
  readonly demands: Demands;
  /** A typical call with its predicted ways. */
  readonly specOf: (task: Task, inputSize: number | null) => RunSpec;
  /** Why the function has to wait for its dependencies; null if it does not. */
  readonly awaitsBuild: (spec: RunSpec) => string | null;
  readonly term: () => number;
  readonly clock: Clock;
  readonly random: Random;
}

export class FunctionScaler {
  readonly task: Task;
  /** Why the last attempt to grow failed. */
  shortage: Shortage | null = null;
  grownAtMs = 0;
  readonly #deps: FunctionScalerDependencies;
  readonly #unfit = new Map<NodeId, { readonly reason: string; readonly untilMs: number }>();
  #usedAtMs = new Map<string, number>();
  #defersUntilMs = 0;
  /** Predicted at most once per review. */
  #typical: RunSpec | null = null;

  constructor(task: Task, dependencies: FunctionScalerDependencies) {
    this.task = task;
    this.#deps = dependencies;
  }

  /** Instances with an allocation on a responsive node. */
  get allocated(): number {
    return this.#usable().filter(({ isAllocated }) => isAllocated).length;
  }

  get wanted(): number {
    const { concurrency, maxInstances } = policyOf(this.#deps.tables, this.task);
    return Math.min(maxInstances, Math.ceil(this.#deps.loads.of(this.task.id).concurrency / concurrency));
  }

  /** Whether it comes before the queued runs: by fair share, and within one tenant for its first instance. */
  get overtakesRuns(): boolean {
    const order = this.#deps.demands.compareWithQueue(tenantOf(this.task));
    return (
      order < 0 ||
      (order === 0 && this.allocated === 0 && this.#deps.clock.monotonicMs() >= this.#defersUntilMs)
    );
  }

  released(): void {
    this.#defersUntilMs = this.#deps.clock.monotonicMs() + DEFER_MS;
  }

  avoid(node: NodeId, reason: string): void {
    this.#unfit.set(node, { reason, untilMs: this.#deps.clock.monotonicMs() + UNFIT_MS });
  }

  /** Gives one more instance an allocation, preferring one that is already resident. False if there is no capacity. */
  grow(): boolean {
    const { tables, ledger, demands, clock } = this.#deps;
    const policy = policyOf(tables, this.task);
    const usable = this.#usable();
    const isFull = this.#live().length >= policy.maxInstances;
    const idle = usable.filter((each) => each.state === 'idle' && !ledger.isChanging(each));
    for (const instance of isFull ? idle : [...idle, undefined]) {
      const spec = this.#spec(instance);
      const pinnedTo = instance
        ? { node: instance.assignment.node, domain: instance.assignment.domain }
        : null;
      const placement = demands.place({ ...spec, pinnedTo, unfit: [...this.#unfit.keys()] });
      if (placement === null || this.#unfit.has(placement.node)) continue;
      const fields = {
        spec,
        assignment: this.#assignment(placement),
        state: 'active',
        isAllocated: true,
      } as const;
      void (instance ? ledger.update(instance, fields) : ledger.create(fields));
      this.grownAtMs = clock.monotonicMs();
      this.shortage = null;
      return true;
    }
    // A full cluster still serves each function, from one instance without an allocation.
    if (usable.length === 0 && !isFull && !policy.isLimited) this.#addIdle();
    this.shortage = this.#explain(usable.length > 0);
    return false;
  }

  /** Scales down, and maintains the minimum. Returns false once the function needs no further review. */
  review(isContended: boolean): boolean {
    const { tables, ledger, nodes, clock } = this.#deps;
    const { id: taskId, name } = this.task;
    const nowMs = clock.monotonicMs();
    this.#typical = null;
    for (const [node, { untilMs }] of this.#unfit) if (untilMs <= nowMs) this.#unfit.delete(node);
    const { minInstances, idleTimeoutMs } = policyOf(tables, this.task);
    const minimum =
      tables.taskNamed(name, tenantOf(this.task))?.id === taskId ? Math.min(minInstances, nodes.mostIdle) : 0;
    const { wanted, allocated } = this;
    const ranks = new Map(
      this.#usable()
        .toSorted((a, b) => Number(b.isAllocated) - Number(a.isAllocated))
        .map(({ spec }, rank) => [spec.id, rank]),
    );
    const usedBefore = this.#usedAtMs;
    this.#usedAtMs = new Map();
    for (const instance of ledger.ofTask(taskId)) {
      const { spec, assignment, state } = instance;
      const rank = ranks.get(spec.id) ?? Number.POSITIVE_INFINITY;
      const isUsed = rank < Math.min(wanted, Math.max(1, allocated));
      const usedAtMs = isUsed ? nowMs : (usedBefore.get(spec.id) ?? nowMs);
      this.#usedAtMs.set(spec.id, usedAtMs);
      const action = scaleDown({
        ...nodes.of(assignment.node),
        state,
        isContended,
        unusedMs: nowMs - usedAtMs,
        allocatedMs: Math.abs(clock.nowMs() - assignment.atMs),
        idleTimeoutMs: rank < minimum ? Number.POSITIVE_INFINITY : idleTimeoutMs,
        isMissized: isUsed && this.#isMissized(spec),
      });
      if (action === 'remove') void ledger.remove(instance);
      else if (action !== null)
        void ledger.update(instance, { state: action === 'drain' ? 'draining' : 'releasing' });
    }
    if (this.#live().length < minimum) this.#addIdle();
    return wanted > 0 || this.#usedAtMs.size > 0 || this.#unfit.size > 0;
  }

  #live(): readonly Instance[] {
    return this.#deps.ledger.ofTask(this.task.id).filter(({ state }) => state !== 'draining');
  }

  #usable(): readonly Instance[] {
    return this.#live().filter(({ assignment }) => this.#deps.nodes.of(assignment.node).silentMs === 0);
  }

  #predict(): RunSpec {
    this.#typical ??= this.#deps.specOf(this.task, this.#deps.loads.of(this.task.id).inputSize);
    return this.#typical;
  }

  #isMissized({ sensitive, choice }: RunSpec): boolean {
    const now = this.#predict();
    return sensitive !== now.sensitive || choice?.needed !== now.choice?.needed;
  }

  #spec(existing?: Instance): RunSpec {
    const { id, createdAtMs } = existing?.spec ?? {
      id: this.#deps.random.id(),
      createdAtMs: this.#deps.clock.nowMs(),
    };
    return { ...this.#predict(), id, createdAtMs };
  }

  #assignment(placement: Placement): Assignment {
    return { ...placement, term: this.#deps.term(), attempt: 1, atMs: this.#deps.clock.nowMs() };
  }

  /** Spreads over nodes, because idle instances do not change the offers. */
  #addIdle(): void {
    const { demands, ledger } = this.#deps;
    const spec = this.#spec();
    const byNode = [...Map.groupBy(this.#live(), ({ assignment }) => assignment.node)];
    const most = Math.max(...byNode.map(([, instances]) => instances.length));
    const fullest = byNode.flatMap(([node, instances]) => (instances.length === most ? node : []));
    const unfit = [...this.#unfit.keys()];
    const placement =
      demands.feasible(spec, new Set([...unfit, ...fullest])) ?? demands.feasible(spec, new Set(unfit));
    if (placement !== null)
      void ledger.create({
        spec,
        assignment: this.#assignment(placement),
        state: 'idle',
        isAllocated: false,
      });
  }

  #explain(hasInstance: boolean): Shortage {
    const { demands, awaitsBuild } = this.#deps;
    const spec = this.#predict();
    const { taskId } = spec;
    if (demands.isOverQuota(spec)) return { taskId, kind: 'quota', reason: demands.whyNot(spec) };
    const build = awaitsBuild(spec);
    if (hasInstance || build !== null || demands.feasible(spec, new Set(this.#unfit.keys())) !== null)
      return { taskId, kind: 'busy', reason: build ?? demands.whyNot(spec) };
    return {
      taskId,
      kind: 'no-node',
      reason: this.#unfit.values().next().value?.reason ?? demands.whyNot(spec),
    };
  }
}
