/**
 * Where a run would rather be, of the nodes that have room for it: not on one that has slowed down; then on one with the
 * labels that it prefers; then, if it is to be spread, on one with few of its like; then, if it moves much memory, where
 * others move least (Distributed Intensity: Zhuravlev, Blagodurov and Fedorova, ASPLOS 2010). None of it makes a run wait.
 */
import { MAX_LABELS } from '../../../protocols/schema/fields.ts';
import type { RunSpec } from '../../../protocols/schema/run.ts';
import type { NodeId } from '../../consensus/types.ts';
import type { CapacityBoard } from '../../membership/capacity-board.ts';
import type { Placement } from '../../state/lent-ways.ts';
import type { Tables } from '../../state/tables.ts';
import { Tally } from '../capacity/tally.ts';
import type { Penalty } from '../plan.ts';
import { neededBandwidth } from './bandwidth.ts';
import type { SlowNodes } from './slow-nodes.ts';

/** Bytes a second. So much the memory of a server has for each of its CPUs at once: who needs less takes from nobody. */
const HEAVY = 1e9;
/** One run counts for no more, whatever a node said of it. */
const HEAVIEST = 1e12;

/** The gravest first. */
const DRAWBACKS = [
  'had slowed down',
  'lacked a label that it prefers',
  'had more runs of its task',
  'had more memory traffic',
] as const;

export interface PreferencesDependencies {
  readonly board: Pick<CapacityBoard, 'get'>;
  readonly tables: Pick<Tables, 'profiles'>;
  readonly slow: Pick<SlowNodes, 'has' | 'isEmpty'>;
}

export class Preferences {
  readonly #deps: PreferencesDependencies;
  /** Runs that are to be spread, by `keyOf`. */
  readonly #alike = new Tally<string>();
  /** Bytes a second of heavy runs. */
  readonly #traffic = new Tally<NodeId>();

  constructor(dependencies: PreferencesDependencies) {
    this.#deps = dependencies;
  }

  /** From now on a run has its place, or is about to. */
  hold(spec: RunSpec, { node, ways }: Placement): void {
    if (spec.spread) this.#alike.hold(spec.id, keyOf(spec.taskId, node));
    this.#traffic.hold(spec.id, node, this.#trafficOf(spec, node, ways));
  }

  release(runId: string): void {
    this.#alike.release(runId);
    this.#traffic.release(runId);
  }

  /** Null: all nodes are the same to it. */
  penaltyFor(spec: RunSpec): Penalty | null {
    if (!spec.prefers?.length && !spec.spread && this.#deps.slow.isEmpty && this.#traffic.isEmpty)
      return null;
    return (node) => {
      const [slow, lacking, alike, traffic] = this.#drawbacks(spec, node);
      // Each outweighs all that those after it can come to.
      return slow * (MAX_LABELS + 1) + lacking + belowOne(alike + belowOne(traffic));
    };
  }

  /** What spoke against `other`, as in "it …"; null: nothing that doesn't speak against `chosen` as much. */
  whyWorse(spec: RunSpec, other: NodeId, chosen: NodeId): string | null {
    const own = this.#drawbacks(spec, chosen);
    return DRAWBACKS[this.#drawbacks(spec, other).findIndex((each, at) => each > (own[at] ?? 0))] ?? null;
  }

  /** How much the node has of each of `DRAWBACKS`. */
  #drawbacks(spec: RunSpec, node: NodeId): readonly [number, number, number, number] {
    const { labels = [], cpus = 1 } = this.#deps.board.get(node)?.notice ?? {};
    const traffic = this.#traffic.of(node) / HEAVY / Math.max(1, cpus);
    return [
      Number(this.#deps.slow.has(node)),
      spec.prefers?.filter((label) => !labels.includes(label)).length ?? 0,
      spec.spread ? this.#alike.of(keyOf(spec.taskId, node)) : 0,
      traffic > 0 && this.#trafficOf(spec, node, spec.ways) > 0 ? traffic : 0,
    ];
  }

  /** 0 unless it is known to be heavy with so many ways. */
  #trafficOf(spec: RunSpec, node: NodeId, ways: number): number {
    const { board, tables } = this.#deps;
    const wayBytes = board.get(node)?.notice.domains[0]?.wayBytes ?? 0;
    const needed = neededBandwidth(tables.profiles(spec.taskId), spec, ways * wayBytes) ?? 0;
    return needed < HEAVY ? 0 : Math.round(Math.min(needed, HEAVIEST));
  }
}

const keyOf = (taskId: string, node: NodeId): string => `${taskId} ${node}`;
const belowOne = (amount: number): number => amount / (amount + 1);
