/**
 * Submits bursts of short handler runs, so that the master pipelines them in lanes. A lane is a worker's queue of short
 * runs that share one reservation.
 */
import type { Cancel } from '../../../../node/base/lib/ports.ts';
import { isPlaced } from '../../../../protocols/schema/run.ts';
import type { SimulatedNode } from '../node.ts';
import { ECHO } from './processes.ts';
import { check, type Stage } from './stage.ts';

const BURST = { runs: Array(30).fill({ function_name: 'short', parameters: { input_size: 1 } }) };
/** Three nodes finish about five runs a second, and the queue has to drain after the faults end. */
const MAX_BACKLOG = 150;

export class ShortRuns {
  stop: Cancel = () => {};
  readonly #stage: Stage;
  readonly #accepted: string[] = [];

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  async start(): Promise<void> {
    const stage = this.#stage;
    // Without an idle timeout, each run is a program of its own.
    await stage.first.api.deploy('short', ECHO, { idle_timeout_seconds: 0, verify: false });
    this.stop = stage.every(20, () => {
      for (const node of stage.up) checkLanes(node);
      for (const node of stage.masters)
        if (node.parts.stateStore.queueLength < MAX_BACKLOG && stage.random.chance(0.03))
          stage.spawn(this.#submit(node));
    });
  }

  /** Returns the number of runs that were queued on a worker behind another run. */
  judge({ parts: { stateStore } }: SimulatedNode): number {
    const lanes = this.#accepted.flatMap((id) => {
      const { state, attempts, deaths, error, result, assignment } = stateStore.run(id) ?? {};
      const isOwn = result?.stdout.kind === 'inline' && result.stdout.data.startsWith(`${id} ${attempts} `);
      const wasGivenUp = state === 'lost' || state === 'cancelled' || (state === 'failed' && deaths);
      check(isOwn || wasGivenUp, 'every short run ends well', `${id} is ${state}: ${error}`);
      return assignment?.lane ?? [];
    });
    return lanes.length - new Set(lanes).size;
  }

  async #submit({ api }: SimulatedNode): Promise<void> {
    const { json } = await api.request('POST', '/runs/batch', BURST);
    const ids: string[] = json?.runs?.flatMap(({ run_id }: { run_id?: string }) => run_id ?? []) ?? [];
    this.#accepted.push(...ids);
    for (const id of ids) if (this.#stage.random.chance(0.02)) await api.request('DELETE', `/runs/${id}`);
  }
}

function checkLanes({ id, name, parts: { stateStore, attempts } }: SimulatedNode): void {
  const { domains, runs: started } = attempts.capacity();
  const placed = stateStore.activeRuns().filter((run) => isPlaced(run) && run.assignment?.node === id);
  for (const domain of domains) {
    const here = placed.filter(({ assignment }) => assignment?.domain === domain.id);
    const lanes = Map.groupBy(here, ({ spec, assignment }) => assignment?.lane ?? spec.id);
    check(lanes.size <= domain.cpus.length, 'no CPU is allocated twice', `${lanes.size} on ${name}`);
    for (const [lane, runs] of lanes) {
      const executing = started.filter(({ runId, attempt }) =>
        runs.some((run) => run.spec.id === runId && run.attempts === attempt),
      );
      check(executing.length <= 1, 'a lane executes one run at a time', lane);
    }
  }
}
