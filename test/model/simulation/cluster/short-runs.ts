/**
 * Submits bursts of short handler runs during random faults, so that the master pipelines them in lanes. A lane is a
 * worker's queue of short runs that share one reservation. Also checks the invariants of lanes.
 */
import type { Cancel, Clock } from '../../../../node/base/lib/ports.ts';
import { isPlaced } from '../../../../protocols/schema/run.ts';
import { handlerTask } from '../../../support/builders/handler-task.ts';
import { Violation } from '../checker.ts';
import type { Prng } from '../prng.ts';
import type { WholeNode } from './node.ts';

/** This task's idle timeout is 0, so it has no resident process and `SimulatedPrograms` executes its runs. */
export const SHORT_TASK = handlerTask('short', { idleTimeoutMs: 0 });
const BURST = 30;
/**
 * The backlog is limited because three nodes finish about five runs a second, and the queue has to drain after the
 * faults end.
 */
const MAX_BACKLOG = 150;

export class ShortRuns {
  readonly #random: Prng;
  readonly #nodes: () => readonly WholeNode[];
  readonly #accepted: string[] = [];
  #violation: Violation | null = null;

  constructor(random: Prng, nodes: () => readonly WholeNode[]) {
    this.#random = random;
    this.#nodes = nodes;
  }

  start(clock: Clock): Cancel {
    return clock.every(20, () => {
      for (const node of this.#nodes()) {
        this.#checkLanes(node);
        if (node.master !== null && node.stateStore.queueLength < MAX_BACKLOG && this.#random.chance(0.03))
          for (let n = 0; n < BURST; n++) node.clock.run(() => void this.#submit(node));
      }
    });
  }

  /**
   * Checks the outcome of every short run. Returns the number of runs that were queued on a worker behind another run,
   * in the same lane.
   * @throws Violation if an invariant was broken
   */
  judge({ stateStore }: WholeNode): number {
    if (this.#violation !== null) throw this.#violation;
    const lanes = this.#accepted.flatMap((id) => {
      const run = stateStore.run(id);
      const stdout = run?.result?.stdout;
      const isOwn = stdout?.kind === 'inline' && stdout.data.startsWith(`${id} ${run?.attempts} `);
      const wasGivenUp = run?.state === 'lost' || (run?.state === 'failed' && run.deaths !== undefined);
      if (!isOwn && !wasGivenUp && run?.state !== 'cancelled')
        throw new Violation('every short run ends well', `${id} is ${run?.state}: ${run?.error}`);
      return run?.assignment?.lane ?? [];
    });
    return lanes.length - new Set(lanes).size;
  }

  async #submit(node: WholeNode): Promise<void> {
    const request = { parameters: '{"input_size":1}', secrets: [], maxSlowdown: null, idempotencyKey: null };
    const answer = await node.master?.runs.submit({ ...request, functionName: SHORT_TASK.name });
    if (!answer?.ok) return;
    this.#accepted.push(answer.value.spec.id);
    if (this.#random.chance(0.02)) await node.master?.cancel(answer.value.spec.id);
  }

  #checkLanes({ id, stateStore, capacity }: WholeNode): void {
    for (const domain of capacity.domains) {
      const placed = stateStore
        .activeRuns()
        .filter((run) => isPlaced(run) && run.assignment?.node === id && run.assignment.domain === domain.id);
      const reservations = Map.groupBy(placed, ({ spec, assignment }) => assignment?.lane ?? spec.id);
      if (reservations.size > domain.cpus.length)
        this.#violation ??= new Violation('no CPU is allocated twice', `${reservations.size} on ${id}`);
      for (const [lane, runs] of reservations) {
        const executing = capacity.runs.filter(({ runId, attempt }) =>
          runs.some((run) => run.spec.id === runId && run.attempts === attempt),
        );
        if (executing.length > 1)
          this.#violation ??= new Violation('a lane executes one run at a time', lane);
      }
    }
  }
}
