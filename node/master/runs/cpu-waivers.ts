/**
 * Decides which runs in progress hold no CPU against other work. Each is placed with its CPU. That of a build or a
 * simulation is then always waived, and `filters/background-runs.ts` limits their number. That of a command or a
 * scheduled run is waived while one of these is true:
 *
 * - It waits, by its node's measurement.
 * - An earlier copy (a run of the same schedule) is still in progress.
 * - Its schedule has been due again since it was placed.
 *
 * A schedule thus holds at most one CPU, for at most one period. Copies that compute still count against their own
 * schedule: see `filters/schedule-copies.ts`. Nothing here is in the log.
 */
import type { CapacityNotice } from '../../../protocols/schema/capacity.ts';
import type { Assignment, Run } from '../../../protocols/schema/run.ts';
import { memoized } from '../../base/lib/memoized.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import { type Allocated, NOTHING_ALLOCATED } from '../../cluster/state/allocated-ways.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { type Demand, isBackground, mayWaiveCpu, scheduleIdOf } from '../scheduler/demand.ts';
import type { Copy, Waivers } from '../scheduler/types.ts';
import { type MeasuredUse, MIN_CPUS } from './measured-use.ts';

interface Placed {
  readonly demand: Demand;
  readonly assignment: Assignment;
  readonly scheduleId: string | null;
  isWaiting: boolean;
  isWaived: boolean;
}

export interface CpuWaiversDependencies {
  readonly stateStore: Pick<StateStore, 'schedules'>;
  readonly statusCache: { get(node: NodeId): { readonly notice: CapacityNotice } | undefined };
  readonly measured: Pick<MeasuredUse, 'cpusOf'>;
  readonly clock: Pick<Clock, 'nowMs'>;
  /** Called when the free CPUs of a node have changed. */
  readonly changed: (node: NodeId) => void;
}

/** A run is late once it has taken this many times as long as the last successful run of its schedule. */
const LATE_FACTOR = 2;

const isWaivable = (demand: Demand): boolean => mayWaiveCpu(demand) || isBackground(demand);

const waitingIn = memoized(
  ({ runs }: CapacityNotice): ReadonlySet<string> =>
    new Set(runs.flatMap(({ runId, attempt, waiting }) => (waiting ? `${runId} ${attempt}` : []))),
);

export class CpuWaivers implements Waivers {
  readonly #deps: CpuWaiversDependencies;
  /** By run id, in the order of placement. */
  readonly #placed = new Map<string, Placed>();
  readonly #bySchedule = new Map<string, Set<Placed>>();
  /** How long the last successful run took, by schedule id. */
  readonly #usualMs = new Map<string, number>();
  /** The waived runs at the last review, by node. Some may have ended since. */
  #waived: ReadonlyMap<NodeId, readonly Placed[]> = new Map();

  constructor(dependencies: CpuWaiversDependencies) {
    this.#deps = dependencies;
  }

  /** Tracks a placed run. Repeating this for the same attempt changes nothing. */
  hold(demand: Demand, assignment: Assignment): void {
    const scheduleId = scheduleIdOf(demand);
    if (scheduleId === null && !isWaivable(demand)) return;
    if (this.#placed.get(demand.id)?.assignment.attempt === assignment.attempt) return;
    this.release(demand.id);
    const placed = { demand, assignment, scheduleId, isWaiting: false, isWaived: false };
    this.#placed.set(demand.id, placed);
    if (scheduleId !== null)
      this.#bySchedule.set(scheduleId, (this.#bySchedule.get(scheduleId) ?? new Set<Placed>()).add(placed));
  }

  noteEnd({ spec, state, assignment, finishedAtMs }: Run): void {
    const scheduleId = scheduleIdOf(spec);
    if (scheduleId !== null && state === 'succeeded')
      this.#usualMs.set(scheduleId, (finishedAtMs ?? 0) - (assignment?.atMs ?? 0));
  }

  /** Stops tracking a run. An unknown id is ignored. */
  release(runId: string): void {
    const placed = this.#placed.get(runId);
    if (placed === undefined) return;
    this.#placed.delete(runId);
    placed.isWaived = false;
    if (placed.scheduleId === null) return;
    const copies = this.#bySchedule.get(placed.scheduleId);
    copies?.delete(placed);
    if (copies?.size === 0) this.#bySchedule.delete(placed.scheduleId);
  }

  /** Follows the nodes' measurements and the schedules' due times. Call it periodically. */
  review(): void {
    for (const id of this.#usualMs.keys())
      if (!this.#deps.stateStore.schedules.get(id)) this.#usualMs.delete(id);
    const changed = new Set<NodeId>();
    for (const placed of this.#placed.values()) {
      if (!isWaivable(placed.demand)) continue;
      placed.isWaiting = this.#isWaiting(placed);
      const isWaived = isBackground(placed.demand) || placed.isWaiting || this.#overlaps(placed);
      if (isWaived !== placed.isWaived) changed.add(placed.assignment.node);
      placed.isWaived = isWaived;
    }
    const waived = this.#placed.values().filter(({ isWaived }) => isWaived);
    this.#waived = Map.groupBy(waived, ({ assignment }) => assignment.node);
    for (const node of changed) this.#deps.changed(node);
  }

  /** By domain: the waived CPUs, as a negative allocation. */
  on(node: NodeId): ReadonlyMap<number, Allocated> {
    const corrections = new Map<number, Allocated>();
    for (const { demand, assignment } of this.#waivedOn(node)) {
      const before = corrections.get(assignment.domain)?.cpus ?? 0;
      const cpus = before - this.#deps.measured.cpusOf(demand, assignment);
      corrections.set(assignment.domain, { ...NOTHING_ALLOCATED, cpus });
    }
    return corrections;
  }

  get isEmpty(): boolean {
    return this.#waived.size === 0;
  }

  countOn(node: NodeId): number {
    return this.#waivedOn(node).filter(({ demand }) => !isBackground(demand)).length;
  }

  copiesOf(demand: Demand): readonly Copy[] {
    const scheduleId = scheduleIdOf(demand) ?? '';
    const copies = this.#bySchedule.get(scheduleId) ?? [];
    const lateMs = LATE_FACTOR * (this.#usualMs.get(scheduleId) ?? 0);
    return Array.from(copies, ({ demand: copy, assignment, isWaived, isWaiting }) => ({
      node: assignment.node,
      domain: assignment.domain,
      mayHang: this.#deps.clock.nowMs() - assignment.atMs >= lateMs,
      uncountedCpus: isWaived && !isWaiting ? this.#deps.measured.cpusOf(copy, assignment) : 0,
    }));
  }

  #waivedOn(node: NodeId): readonly Placed[] {
    return this.#waived.get(node)?.filter(({ isWaived }) => isWaived) ?? [];
  }

  /** Nodes measure a run with a process of its own. A run in a resident process is judged by its handler's CPU share. */
  #isWaiting({ demand, assignment }: Placed): boolean {
    const { statusCache, measured } = this.#deps;
    const notice = statusCache.get(assignment.node)?.notice;
    if (notice !== undefined && waitingIn(notice).has(`${demand.id} ${assignment.attempt}`)) return true;
    return measured.cpusOf(demand, assignment) <= MIN_CPUS;
  }

  /** The copies that a deleted schedule has left behind count as overlapping. */
  #overlaps(placed: Placed): boolean {
    const { scheduleId, assignment } = placed;
    if (scheduleId === null) return false;
    const [earliest] = this.#bySchedule.get(scheduleId) ?? [];
    const lastDueMs = this.#deps.stateStore.schedules.get(scheduleId)?.settledAtMs;
    return earliest !== placed || lastDueMs === undefined || lastDueMs > assignment.atMs;
  }
}
