/**
 * Says how far the drain of a node has come. A drain is complete when stopping the node would interrupt nothing: the
 * node has no work left, its work runs elsewhere, and no function needs it. Nothing here is in the log.
 */
import type { BudgetBlock } from '../../../protocols/schema/budget.ts';
import { describeSubject } from '../../../protocols/schema/problem.ts';
import { placeholderSpec } from '../../../protocols/schema/run.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { type DrainProgress, MAX_DRAIN_OBSTACLES } from '../../../protocols/schema/views.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import { type FunctionScalerDependencies, isCurrentVersion } from './function-budget.ts';
import { ONLY_HERE, type Remainder } from './function-evacuation.ts';
import type { FunctionScaler } from './function-scaler.ts';
import type { WorkerDepartures } from './workers/departures.ts';
import { keyOfBlock } from './workers/placer.ts';

/** A new master needs this long to review the workers. */
const TAKEOVER_MS = 1000;
/** A search of all functions is valid for this long, because clients poll. */
const SEARCH_MS = 2000;

export interface DrainsDependencies
  extends Pick<FunctionScalerDependencies, 'stateStore' | 'demands' | 'clock'> {
  readonly scalerOf: (taskId: string) => FunctionScaler | undefined;
  readonly workers: Pick<WorkerDepartures, 'from'>;
}

const ENDING: Remainder = { task: undefined, obstacle: null };

export class Drains {
  readonly #deps: DrainsDependencies;
  readonly #startedAtMs: number;
  readonly #searches = new Map<NodeId, { readonly atMs: number; readonly found: readonly Remainder[] }>();

  constructor(dependencies: DrainsDependencies) {
    this.#deps = dependencies;
    this.#startedAtMs = dependencies.clock.monotonicMs();
  }

  /** Call this when the functions or the drained nodes have changed. */
  forget(): void {
    this.#searches.clear();
  }

  progressOf(node: NodeId): DrainProgress {
    const { stateStore, workers, clock } = this.#deps;
    const remainders = [
      ...this.#dependents(node),
      ...stateStore.blocks.onNode(node).map((block) => this.#remainderOf(block)),
      ...workers.from(node).values(),
    ];
    // By function. The later reasons are the more exact ones.
    const obstacles = new Map<string, string>();
    for (const { task, obstacle } of remainders)
      if (task !== undefined && obstacle !== null)
        obstacles.set(
          describeSubject({ kind: 'function', tenant: tenantOf(task), name: task.name }),
          obstacle,
        );
    return {
      inProgress:
        clock.monotonicMs() - this.#startedAtMs < TAKEOVER_MS ||
        stateStore.allocated.runsOn(node) > 0 ||
        remainders.some(({ obstacle }) => obstacle === null),
      obstacles: [...obstacles].slice(0, MAX_DRAIN_OBSTACLES).map((parts) => parts.join(': ')),
    };
  }

  #remainderOf(block: BudgetBlock): Remainder {
    const { scalerOf, workers } = this.#deps;
    const { node } = block.assignment;
    if (block.state === 'draining') return ENDING;
    if (block.processType !== undefined) return workers.from(node).get(keyOfBlock(block)) ?? ENDING;
    const scaler = scalerOf(block.spec.taskId);
    return { task: scaler?.task, obstacle: scaler?.evacuation.obstacleOn(node) ?? null };
  }

  /** The functions that can run only on this node, whether or not they have an instance. */
  #dependents(node: NodeId): readonly Remainder[] {
    const { stateStore, clock } = this.#deps;
    const atMs = clock.monotonicMs();
    const known = this.#searches.get(node);
    if (known !== undefined && atMs - known.atMs < SEARCH_MS) return known.found;
    const found = stateStore
      .tasks()
      .filter((task) => isCurrentVersion(stateStore, task))
      .map((task) => ({ task, obstacle: this.#whyOnlyOn(node, task) }))
      .filter(({ obstacle }) => obstacle !== null);
    this.#searches.set(node, { atMs, found });
    return found;
  }

  #whyOnlyOn(node: NodeId, task: Task): string | null {
    const { stateStore, demands } = this.#deps;
    const { id, command, tenant, needs, settings } = task;
    if (settings?.volumes?.length) {
      const { volumes } = stateStore;
      if (
        !settings.volumes.some(({ name }) => volumes.named({ tenant: tenantOf(task), name })?.node === node)
      )
        return null;
      const remedy = volumes.areOn(task, node)
        ? 'undrain the node or move the volume'
        : 'move them to one node';
      return `${volumes.describe(task)}, so it is down until you ${remedy} (see "fsched volume import --help")`;
    }
    const demand = {
      ...placeholderSpec({ id, taskId: id, timeLimitMs: 1, createdAtMs: 0 }),
      command: command ?? '',
      ...(tenant !== undefined && { tenant }),
      ...(needs !== undefined && { needs }),
    };
    return demands.needsNode(demand, node) ? ONLY_HERE : null;
  }
}
