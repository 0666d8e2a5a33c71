/**
 * The measured resource use of handlers, for placing their durable runs. A run of a handler that mostly waits reserves
 * its measured CPU instead of a whole CPU. Runs in progress follow the latest measurement, whether it rises or falls,
 * so the first runs of a burst free capacity for the queued runs. Nothing here is in the log: a new master starts from
 * `Assignment.cpus`.
 */

import type { FunctionUse } from '../../../protocols/schema/budget.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import { type Allocated, NOTHING_ALLOCATED, type WayPlacement } from '../../cluster/state/allocated-ways.ts';
import { reservedCpus, roundCpus } from '../../cluster/state/cpus.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { keyOf } from '../scheduler/capacity/offers.ts';
import { type Demand, isBestEffort, type MeasuredNeed } from '../scheduler/demand.ts';
import type { Measurements } from '../scheduler/types.ts';
import { usesResidentProcess } from './cpu-share.ts';

/**
 * The minimum CPU reservation per run. The minimum covers starting the run, and bounds the number of runs per CPU in
 * case they all begin to compute.
 */
export const MIN_CPUS = 0.02;
/** A handler whose measured CPU share exceeds this keeps its whole reservation. */
const MAX_SHARE = 0.5;
const ASSUMED_MEMORY_BYTES = 64 * 2 ** 20;
/** A measurement expires, because the next burst may have different events. */
export const USE_LIFETIME_MS = 10_000;
const CALL_LOAD_LIFETIME_MS = 2_000;

interface Estimate {
  /** The measured CPU share of a run, or a higher value while the node is still adding processes for the handler. */
  readonly cpuShare: number;
  readonly memoryBytes: number;
}

/** Runs in progress with the same reservation. `demand` is any one of them. */
interface Group {
  readonly demand: Demand;
  readonly placement: WayPlacement;
  count: number;
}

export interface MeasuredUseDependencies {
  readonly stateStore: Pick<StateStore, 'task'>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  /** Called when a measurement has changed, which affects queued runs and the offers of these nodes. */
  readonly changed: (nodes: readonly NodeId[]) => void;
}

export class MeasuredUse implements Measurements {
  readonly #deps: MeasuredUseDependencies;
  /** The latest measurements, by task and then by domain. */
  readonly #reports = new Map<string, Map<string, Estimate & { readonly atMs: number }>>();
  /** By task: the largest values of any domain. */
  readonly #estimates = new Map<string, Estimate>();
  readonly #callLoads = new Map<NodeId, { readonly cpus: Map<number, number>; readonly atMs: number }>();
  readonly #groups = new Map<NodeId, Map<string, Group>>();
  readonly #held = new Map<string, { readonly node: NodeId; readonly key: string }>();

  constructor(dependencies: MeasuredUseDependencies) {
    this.#deps = dependencies;
  }

  report(from: NodeId, uses: readonly FunctionUse[]): void {
    const { stateStore, clock } = this.#deps;
    const atMs = clock.monotonicMs();
    const cpus = new Map<number, number>();
    for (const { taskId, domain, cpuShare, minRunCpus = 0, memoryBytes, ...use } of uses) {
      if (use.cpus > 0) cpus.set(domain, (cpus.get(domain) ?? 0) + use.cpus);
      if (cpuShare === null || stateStore.task(taskId) === undefined) continue;
      const reports = this.#reports.get(taskId) ?? new Map();
      const report = {
        cpuShare: Math.max(cpuShare, minRunCpus),
        memoryBytes: memoryBytes ?? ASSUMED_MEMORY_BYTES,
        atMs,
      };
      this.#reports.set(taskId, reports.set(keyOf({ node: from, domain }), report));
      this.#estimate(taskId);
    }
    if (cpus.size > 0) this.#callLoads.set(from, { cpus, atMs });
    else this.#callLoads.delete(from);
  }

  /** Drops expired measurements. Call it periodically. */
  expire(): void {
    const nowMs = this.#deps.clock.monotonicMs();
    for (const [node, { atMs }] of this.#callLoads)
      if (nowMs - atMs > CALL_LOAD_LIFETIME_MS) this.#callLoads.delete(node);
    for (const [taskId, reports] of this.#reports) {
      for (const [key, { atMs }] of reports) if (nowMs - atMs > USE_LIFETIME_MS) reports.delete(key);
      this.#estimate(taskId);
    }
  }

  needOf(demand: Demand): MeasuredNeed | null {
    const estimate = this.#estimates.get(demand.taskId);
    if (estimate === undefined || estimate.cpuShare > MAX_SHARE || !this.#isEligible(demand)) return null;
    const cpus = Math.max(MIN_CPUS, roundCpus(estimate.cpuShare));
    if (cpus >= reservedCpus(demand)) return null;
    const isReserved = demand.needs?.memoryBytes !== undefined;
    return { cpus, memoryBytes: isReserved ? 0 : estimate.memoryBytes / (demand.concurrency ?? 1) };
  }

  /** The CPUs that a run in progress reserves now. */
  cpusOf(demand: Demand, placement: WayPlacement): number {
    const cpus = this.#estimates.has(demand.taskId) ? this.needOf(demand)?.cpus : placement.cpus;
    return cpus ?? reservedCpus(demand);
  }

  get hasCallLoad(): boolean {
    return this.#callLoads.size > 0;
  }

  callCpus({ node, domain }: Pick<WayPlacement, 'node' | 'domain'>): number {
    return this.#callLoads.get(node)?.cpus.get(domain) ?? 0;
  }

  heldOn(node: NodeId): { readonly runs: number; readonly memoryBytes: number } {
    let runs = 0;
    let memoryBytes = 0;
    for (const { demand, count } of this.#groups.get(node)?.values() ?? []) {
      const need = this.needOf(demand);
      runs += need === null ? 0 : count;
      memoryBytes += count * (need?.memoryBytes ?? 0);
    }
    return { runs, memoryBytes };
  }

  /** By domain: the measured CPUs of the runs in progress minus their assigned CPUs. The difference may be negative. */
  on(node: NodeId): ReadonlyMap<number, Allocated> {
    const corrections = new Map<number, Allocated>();
    for (const { demand, placement, count } of this.#groups.get(node)?.values() ?? []) {
      const more = this.cpusOf(demand, placement) - (placement.cpus ?? reservedCpus(demand));
      const cpus = (corrections.get(placement.domain)?.cpus ?? 0) + count * more;
      corrections.set(placement.domain, { ...NOTHING_ALLOCATED, cpus });
    }
    return corrections;
  }

  /** Tracks a placed run that has its own reservation (is not in a lane), replacing the run's earlier placement. */
  hold(demand: Demand, placement: WayPlacement): void {
    this.release(demand.id);
    if (!this.#isEligible(demand)) return;
    const { node, domain, cpus } = placement;
    const key = `${demand.taskId} ${domain} ${cpus} ${demand.concurrency} ${demand.needs?.memoryBytes}`;
    const groups = this.#groups.get(node) ?? new Map<string, Group>();
    const group = groups.get(key) ?? { demand, placement, count: 0 };
    group.count += 1;
    this.#groups.set(node, groups.set(key, group));
    this.#held.set(demand.id, { node, key });
  }

  /** Stops tracking a run. An unknown id is ignored. */
  release(runId: string): void {
    const held = this.#held.get(runId);
    if (held === undefined) return;
    this.#held.delete(runId);
    const groups = this.#groups.get(held.node);
    const group = groups?.get(held.key);
    if (group !== undefined && --group.count === 0) groups?.delete(held.key);
    if (groups?.size === 0) this.#groups.delete(held.node);
  }

  /**
   * Whether a run's reservation may follow the measurements. Nodes measure only long-lived handler processes, and an
   * explicit CPU reservation or a run with guaranteed cache ways is never reduced.
   */
  #isEligible(demand: Demand): boolean {
    if (demand.needs?.cpus !== undefined || !isBestEffort(demand)) return false;
    const task = this.#deps.stateStore.task(demand.taskId);
    return task !== undefined && usesResidentProcess(demand, task);
  }

  #estimate(taskId: string): void {
    const reports = [...(this.#reports.get(taskId)?.values() ?? [])];
    const before = this.#estimates.get(taskId);
    const cpuShare = Math.max(...reports.map((each) => each.cpuShare));
    const memoryBytes = Math.max(...reports.map((each) => each.memoryBytes));
    if (reports.length > 0) this.#estimates.set(taskId, { cpuShare, memoryBytes });
    else for (const table of [this.#reports, this.#estimates]) table.delete(taskId);
    if (cpuShare === before?.cpuShare) return;
    const hasRuns = (groups: Map<string, Group>): boolean =>
      groups.values().some(({ demand }) => demand.taskId === taskId);
    this.#deps.changed([...this.#groups].flatMap(([node, groups]) => (hasRuns(groups) ? node : [])));
  }
}
