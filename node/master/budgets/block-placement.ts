/**
 * Decides where a function gets its next block, and how large the block is. A block allows a function a number of
 * processes on one node. Pure.
 */
import { sum } from '../../../protocols/schema/statistics.ts';
import { isClearlyBusier, type NodeLoad } from './imbalance.ts';

/** The minimum processes per block. With two, a function can take one extra call without waiting for the master. */
const MIN_BLOCK = 2;
/** A block moves only as a whole, so a function's maximum is divided into at least this many blocks. */
const MIN_PARTS = 4;
/** The load that another node must be below the node at which the calls enter, to get the block. */
const ENTRY_PREFERENCE = 0.05;

/** One node that can run the function. */
export interface Candidate extends NodeLoad {
  /** The number of processes that the function is already allowed on the node. */
  readonly held: number;
  /** The most processes of the function that the node would start, given its CPUs and memory. */
  readonly useful: number;
  /** The load that the node's runs and the blocks of all functions stand for. */
  readonly standingLoad: number;
  /** Whether the function's calls enter the cluster at the node, and so need no extra network hop. */
  readonly isEntry: boolean;
}

export interface Need {
  /** The number of processes that the current calls would occupy. */
  readonly processes: number;
  readonly maximum: number;
  /** How many more processes the function's maximum allows. */
  readonly room: number;
  /**
   * Whether each block (grant of processes) has exactly one process, so that only processes in use count against
   * limits.
   */
  readonly isExact: boolean;
}

/**
 * Returns the number of processes that a function should be allowed. The number includes a margin, so that a node can
 * absorb a rise in load without a commit.
 */
export const budgetFor = ({ processes, isExact }: Pick<Need, 'processes' | 'isExact'>): number =>
  isExact ? processes : Math.ceil(1.5 * processes);

/** Returns the size of a block that should have `wanted` processes. It is 0 if the function is at its maximum. */
export const blockSize = ({ room, maximum, isExact }: Need, wanted: number): number =>
  Math.max(0, Math.min(room, isExact ? 1 : Math.max(MIN_BLOCK, wanted), Math.ceil(maximum / MIN_PARTS)));

/** See `FunctionBudget.byCache`. */
export type ByCache<T> = (byLoad: T, others: readonly T[]) => T;

/** Returns the items with the lowest cost. */
export function lowest<T>(items: readonly T[], costOf: (item: T) => number): T[] {
  const least = Math.min(...items.map(costOf));
  return items.filter((item) => costOf(item) === least);
}

/**
 * Chooses a node that can start more processes and is not clearly busier than another. The function stays on its
 * current nodes if one of them qualifies. If no node can start more, the budget is spread evenly.
 */
export function bestCandidate<T extends Candidate>(
  candidates: readonly T[],
  byCache: ByCache<T> = (byLoad) => byLoad,
): T | null {
  const open = candidates.filter(({ held, useful }) => held < useful);
  const [calmest] = lowest(open, ({ load }) => load);
  const choices =
    calmest === undefined
      ? lowest(candidates, ({ held, cpus }) => held / cpus)
      : lowest(
          open.filter((each) => !isClearlyBusier(each, calmest)),
          ({ held }) => Number(held === 0),
        );
  // The load is capped, so that a burst on one node does not send all new functions to the others.
  const costOf = ({ load, standingLoad, isEntry }: T): number =>
    Math.min(1, load) + standingLoad - (isEntry ? ENTRY_PREFERENCE : 0);
  const [byLoad] = lowest(choices, costOf);
  const current = open.filter(({ held, sustainedLoad }) => held > 0 && sustainedLoad < 1);
  return byLoad === undefined ? null : byCache(byLoad, [...choices, ...current]);
}

/**
 * Chooses the next block of processes, or returns null if another block would not help. The block's size is 0 if a
 * block would help but the function has reached its maximum number of instances.
 */
export function nextBlock<T extends Candidate>(
  need: Need,
  candidates: readonly T[],
  byCache?: ByCache<T>,
): { readonly candidate: T; readonly size: number } | null {
  const candidate = bestCandidate(candidates, byCache);
  if (candidate === null) return null;
  const held = sum(candidates.map((each) => each.held));
  const effective = sum(candidates.map((each) => Math.min(each.held, each.useful)));
  const spare = candidate.useful - candidate.held;
  if (held >= budgetFor(need) && (effective >= need.processes || spare <= 0)) return null;
  // The process count grows by a factor, which keeps the number of blocks and commits logarithmic in the load. A
  // node that can use more processes gets a wider margin, because nodes report a burst in several steps.
  const wanted =
    spare > 0
      ? Math.min(spare, 4 * need.processes - effective)
      : Math.ceil((2 * need.processes - held) / candidates.length);
  return { candidate, size: blockSize(need, wanted) };
}
