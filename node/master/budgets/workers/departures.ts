/**
 * Takes workers off drained nodes. A worker ends before its replacement starts, so the workers of a process type leave
 * one at a time, and only while another node has room and all others are steady.
 */
import type { BudgetBlock } from '../../../../protocols/schema/budget.ts';
import type { NodeId } from '../../../cluster/consensus/types.ts';
import type { FunctionScalerDependencies } from '../function-budget.ts';
import { NO_OTHER_NODE, type Remainder, servesWhileDrained } from '../function-evacuation.ts';
import type { Group } from './groups.ts';
import type { PlannedWorker } from './plan.ts';
import type { WorkerStatus } from './status.ts';

/** A new master takes a worker that starts within this time of its election for a replacement. */
const INHERITED_MS = 60_000;

export interface WorkerDeparturesDependencies
  extends Pick<FunctionScalerDependencies, 'stateStore' | 'nodes' | 'statusCache' | 'domains' | 'clock'> {
  /** Whether a node that is not drained could take one more worker. */
  readonly hasRoom: (group: Group) => boolean;
}

type Worker = PlannedWorker & { readonly block: BudgetBlock };

const nodeOf = ({ block }: Worker): NodeId => block.assignment.node;
const isSteady = ({ condition, isDraining }: Worker): boolean => condition === 'steady' && !isDraining;

export class WorkerDepartures {
  readonly #deps: WorkerDeparturesDependencies;
  readonly #electedAtMs: number;
  /** The nodes that were drained under an earlier master, which may have stopped their workers. */
  readonly #inherited: Set<NodeId>;
  /** By drained node and group key: the process types that are not complete on other nodes yet. */
  readonly #remainders = new Map<NodeId, Map<string, Remainder>>();

  constructor(dependencies: WorkerDeparturesDependencies) {
    const { stateStore, clock } = dependencies;
    this.#deps = dependencies;
    this.#electedAtMs = clock.nowMs();
    this.#inherited = new Set(stateStore.members().flatMap(({ id }) => (stateStore.isDrained(id) ? id : [])));
  }

  /** By group key. */
  from(node: NodeId): ReadonlyMap<string, Remainder> {
    return this.#remainders.get(node) ?? new Map();
  }

  /** Returns the workers that stay on their drained nodes for now. */
  held<Each extends Worker>(group: Group, workers: readonly Each[]): Each[] {
    // A volume must be at rest for its export.
    if (group.task.settings?.volumes) return [];
    const waiting = workers.filter(
      (each) =>
        !each.isDraining && each.condition !== 'failing' && servesWhileDrained(this.#deps, nodeOf(each)),
    );
    if (waiting.length === 0) return [];
    const isReady =
      workers.length === group.count && workers.every((each) => waiting.includes(each) || isSteady(each));
    return isReady && this.#deps.hasRoom(group) ? waiting.slice(1) : waiting;
  }

  /** Records the outcome of a group's review. */
  note(group: Group, workers: readonly Worker[], { state, reason }: WorkerStatus, isGrowing: boolean): void {
    const { stateStore, clock, hasRoom } = this.#deps;
    const { key, task, type, count, veto, limit } = group;
    const isRecent = (atMs: number): boolean => Math.abs(atMs - this.#electedAtMs) < INHERITED_MS;
    const mayBeReplacing =
      this.#inherited.size > 0 &&
      ((isGrowing && isRecent(clock.nowMs())) ||
        workers.some(({ block }) => isRecent(block.assignment.atMs)));
    const drained = workers.filter((each) => stateStore.isDrained(nodeOf(each)));
    const sources = drained.filter(({ condition }) => condition !== 'failing').map(nodeOf);
    const earlier = this.#remainders.entries().flatMap(([node, own]) => (own.has(key) ? [node] : []));
    const nodes = new Set([...sources, ...earlier, ...(mayBeReplacing ? this.#inherited : [])]);
    if (nodes.size === 0) return;
    const isComplete = veto === null && workers.length >= count && workers.every(isSteady);
    // A worker with a volume leaves regardless, and `Drains` names the volume.
    const isSettled = task.settings?.volumes !== undefined || (isComplete && drained.length === 0);
    const isWaiting = drained.length > 0 && workers.every(({ isDraining }) => !isDraining);
    const lack = !isWaiting ? null : !hasRoom(group) ? NO_OTHER_NODE : workers.length > count ? limit : null;
    const why =
      lack ?? (state === 'failing' || (state === 'blocked' && !isComplete) ? (reason ?? state) : null);
    const obstacle = why && `its workers of type ${type} cannot move: ${why}`;
    for (const node of nodes) {
      const own = this.#remainders.get(node) ?? new Map<string, Remainder>();
      if (isSettled) own.delete(key);
      else this.#remainders.set(node, own.set(key, { task, obstacle }));
    }
  }

  /** Forgets all other groups, and the nodes that are no longer drained. */
  retain(keys: Pick<ReadonlySet<string>, 'has'>): void {
    const { stateStore } = this.#deps;
    for (const node of this.#inherited) if (!stateStore.isDrained(node)) this.#inherited.delete(node);
    for (const [node, own] of this.#remainders) {
      for (const key of own.keys()) if (!keys.has(key)) own.delete(key);
      if (!stateStore.isDrained(node)) this.#remainders.delete(node);
    }
  }
}
