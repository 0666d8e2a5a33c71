/**
 * Pipelined dispatch. When a short run finds no free CPU, it is assigned to a lane: the reservation of another run
 * with the same task and needs. The node passes that reservation from one run to the next without waiting for a
 * commit. A lane holds its CPU, memory and ways once, from the proposal of its first run until the log shows that its
 * last run has left the lane.
 *
 * Lanes are filled in queue order. A run that cannot join a lane closes every lane whose capacity it could use, so
 * those lanes drain and the normal planner decides again. That preserves fair share and priorities.
 */
import { type Run, urgentByMs } from '../../../protocols/schema/run.ts';
import type { Clock, Random } from '../../base/lib/ports.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import type { WayPlacement } from '../../cluster/state/allocated-ways.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { minimumWays } from '../scheduler/capacity/offers.ts';
import { Tally } from '../scheduler/capacity/tally.ts';
import { type Demand, demandOf, isBestEffort, scheduleIdOf } from '../scheduler/demand.ts';
import type { Queue } from '../scheduler/plan.ts';
import type { Scheduler } from '../scheduler/scheduler.ts';
import { constraintKey } from '../scheduler/stack.ts';
import type { Measurements, Reserved, Waivers } from '../scheduler/types.ts';
import type { Demands } from './demands.ts';

/**
 * The expected duration of the work in one lane (a node's queue of short runs that share one reservation). A
 * function is pipelined if two of the function's runs fit into this time.
 */
const BACKLOG_MS = 100;
const MAX_DEPTH = 16;
/**
 * The limit on runs that wait in one node's lanes (queues of short runs). A node acknowledges a run only when the
 * run's turn comes, so this limit stays well below the dispatcher's limit on unacknowledged runs.
 */
const MAX_WAITING_PER_NODE = 48;
/** A lane (queue of short runs) in which nothing has finished for this long gets no more runs. */
const STALLED_MS = 250;
/** The expected duration rises at once to that of a slow run, and falls by at most this factor per run. */
const DECAY = 0.8;
/**
 * The initial duration estimate for a plain program. The estimate is high because such a program's duration often
 * depends on its input. Starting from this estimate, a program qualifies for pipelining after 14 short runs.
 */
const UNKNOWN_PROGRAM_MS = 1000;

interface Lane {
  readonly demand: Demand;
  readonly placement: WayPlacement;
  readonly shape: string;
  /** The lane's runs, including runs whose assignment is only proposed. */
  readonly runs: Set<string>;
  readonly committed: Set<string>;
  readonly openedAtMs: number;
  progressAtMs: number;
  reservation: 'pending' | 'committed' | null;
}

interface PipelineDependencies {
  readonly stateStore: Pick<StateStore, 'task'>;
  readonly scheduler: Pick<Scheduler, 'accepts'>;
  readonly demands: Pick<Demands, 'reserve' | 'unreserve' | 'charged' | 'lacksCapacity'>;
  readonly measured: Pick<Measurements, 'needOf'>;
  readonly waivers: Pick<Waivers, 'copiesOf'>;
  readonly kept: Reserved;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly random: Pick<Random, 'id'>;
}

export class Pipeline {
  readonly #deps: PipelineDependencies;
  readonly #lanes = new Map<string, Lane>();
  readonly #laneOfRun = new Map<string, Lane>();
  readonly #waiting = new Tally<NodeId>();
  /** The expected duration of a run, by task. */
  readonly #expectedMs = new Map<string, number>();
  /**
   * The lanes (queues of short runs) that still accept runs, because in the last `fill` no other queued run needed
   * their capacity.
   */
  #open: readonly Lane[] = [];

  constructor(dependencies: PipelineDependencies) {
    this.#deps = dependencies;
  }

  /** Updates the expected duration from a finished attempt. Call it before the attempt is released. */
  observe({ spec, result }: Run): void {
    const lane = this.#laneOfRun.get(spec.id);
    if (lane !== undefined) {
      lane.progressAtMs = this.#deps.clock.monotonicMs();
      this.#deps.demands.charged(lane.demand);
    }
    const task = this.#deps.stateStore.task(spec.taskId);
    if (result === null || spec.purpose !== 'run' || task === undefined) return;
    const isHandler = task.deployment?.handler != null;
    // A run of an uploaded archive unpacks the archive first, and the execution time does not include the unpacking.
    if (!isHandler && task.deployment === undefined && task.entry !== undefined) return;
    const decayedMs = DECAY * (this.#expectedMs.get(spec.taskId) ?? (isHandler ? 0 : UNKNOWN_PROGRAM_MS));
    this.#expectedMs.set(spec.taskId, Math.max(decayedMs, result.executionTimeNs / 1e6));
  }

  forgetTask(taskId: string): void {
    this.#expectedMs.delete(taskId);
  }

  /**
   * Opens a lane (a queue of short runs that share one reservation) at a new placement if other runs could follow this
   * run. Returns the placement to use.
   */
  open(run: Run, placement: WayPlacement): WayPlacement {
    return this.#depth(run) > 1 ? { ...placement, lane: this.#deps.random.id() } : placement;
  }

  /**
   * Yields the queued runs that join a lane (a node's queue of short runs). Call it after planning, and `hold` each
   * run before taking the next.
   */
  *fill(queue: Queue<Run>): Generator<{ readonly run: Run; readonly placement: WayPlacement }, void> {
    const { scheduler, demands, waivers, clock } = this.#deps;
    // A block with priority over the queued runs needs a free CPU, so old lanes (queues of short runs) are closed
    // while such a block is waiting.
    const oldestMs = demands.lacksCapacity ? clock.monotonicMs() - BACKLOG_MS : Number.NEGATIVE_INFINITY;
    this.#open = [...this.#lanes.values()].filter(({ openedAtMs }) => openedAtMs >= oldestMs);
    const entries = queue[Symbol.iterator]();
    try {
      for (let isBlocked = false; this.#open.length > 0;) {
        const next: IteratorResult<Run> = entries.next(isBlocked);
        if (next.done) return;
        const placement = this.find(next.value);
        // A run may wait for hours behind the earlier runs of its schedule, so it closes no lane.
        isBlocked = placement === null && waivers.copiesOf(next.value.spec).length === 0;
        if (placement !== null) yield { run: next.value, placement };
        else if (isBlocked) {
          const couldUse = scheduler.accepts(demandOf(next.value), ['static']);
          this.#open = this.#open.filter((lane) => !couldUse(lane.placement));
        }
      }
    } finally {
      entries.return?.();
    }
  }

  /** Returns a placement in the shortest open lane (queue of short runs) that has room for the run, or null. */
  find(run: Run): WayPlacement | null {
    const depth = this.#open.length === 0 ? 0 : this.#depth(run);
    if (depth < 2) return null;
    const { scheduler, kept, clock } = this.#deps;
    const shape = shapeOf(run.spec);
    const sinceMs = clock.monotonicMs() - STALLED_MS;
    const accepts = scheduler.accepts(run.spec, ['static', 'soft', 'gate'], kept);
    let best: Lane | undefined;
    for (const lane of this.#open) {
      const { runs, placement, progressAtMs } = lane;
      if (runs.size === 0 || runs.size >= (best?.runs.size ?? depth)) continue;
      if (lane.shape !== shape || progressAtMs < sinceMs) continue;
      if (this.#waiting.of(placement.node) < MAX_WAITING_PER_NODE && accepts(placement)) best = lane;
    }
    return best?.placement ?? null;
  }

  /** Counts a run in its lane (a node's queue of short runs). Returns false if the placement has no lane. */
  hold(spec: Demand, { lane: id, node, domain, ways }: WayPlacement, isCommitted: boolean): boolean {
    if (id === undefined) return false;
    const nowMs = this.#deps.clock.monotonicMs();
    const lane: Lane = this.#lanes.get(id) ?? {
      demand: { ...spec, id },
      placement: { node, domain, ways, lane: id },
      shape: shapeOf(spec),
      runs: new Set(),
      committed: new Set(),
      openedAtMs: nowMs,
      progressAtMs: nowMs,
      reservation: null,
    };
    this.#lanes.set(id, lane);
    this.#laneOfRun.set(spec.id, lane);
    lane.runs.add(spec.id);
    if (isCommitted) lane.committed.add(spec.id);
    this.#reserve(lane);
    return true;
  }

  release(runId: string): void {
    const lane = this.#laneOfRun.get(runId);
    if (lane === undefined) return;
    this.#laneOfRun.delete(runId);
    lane.runs.delete(runId);
    lane.committed.delete(runId);
    if (lane.runs.size > 0) {
      this.#reserve(lane);
      return;
    }
    this.#lanes.delete(lane.demand.id);
    this.#deps.demands.unreserve(lane.demand.id);
  }

  /**
   * Reserves the capacity of a lane (a queue of short runs). The replicated state already counts a lane that has a
   * committed run. Any other lane must be reserved as pending.
   */
  #reserve(lane: Lane): void {
    const { demand, placement, runs, committed } = lane;
    this.#waiting.hold(demand.id, placement.node, runs.size - 1);
    const reservation = committed.size > 0 ? 'committed' : 'pending';
    if (reservation !== lane.reservation) this.#deps.demands.reserve(demand, placement, reservation);
    lane.reservation = reservation;
  }

  /**
   * Returns how many runs like the given run may share a lane (a node's queue of short runs on one reservation).
   * Runs with deadlines, preferences or speculation get no lane, because those options assume that a placed run starts
   * at once.
   */
  #depth({ spec, attempts }: Run): number {
    const expectedMs = this.#expectedMs.get(spec.taskId);
    if (expectedMs === undefined || attempts > 0 || spec.purpose !== 'run') return 0;
    const { finishByMs, prefers, spread, race, rivalOf, inputs, outputs } = spec;
    if ((urgentByMs(spec) ?? finishByMs ?? prefers ?? spread ?? race ?? rivalOf) !== undefined) return 0;
    // The CPU of a scheduled run can be waived only if the run has its own reservation.
    if (scheduleIdOf(spec) !== null) return 0;
    // A run with guaranteed cache ways is not pipelined, because its ways are sized and recorded for each placement.
    if (spec.choice && !isBestEffort(spec)) return 0;
    // Runs with a measured, reduced reservation share a CPU, which already hides the latency of their commits.
    if (this.#deps.measured.needOf(spec) !== null) return 0;
    // A run with input or output files is not pipelined, because its execution time does not include the file
    // transfers.
    if (inputs?.length || outputs?.length || spec.eventBlob) return 0;
    return Math.min(MAX_DEPTH, Math.floor(BACKLOG_MS / expectedMs));
  }
}

/** Returns a key that is equal for runs that can use each other's reservation. */
const shapeOf = (spec: Demand): string =>
  `${spec.taskId} ${minimumWays(spec)} ${spec.sensitive} ${spec.yields} ${constraintKey(spec)}`;
