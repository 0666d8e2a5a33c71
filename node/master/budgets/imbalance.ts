/**
 * Decides when the work of all functions is spread too unevenly over nodes. A node's load is its work per CPU, so at 1
 * its calls want every CPU. Pure.
 */

/** A node is busy once its load has stayed at least this high. */
const BUSY_LOAD = 0.75;
/** A move must leave its destination this much less loaded than its source was, so that no move is undone. */
const MOVE_GAIN = 0.25;

export interface NodeLoad {
  readonly cpus: number;
  /** The mean load of the node's last reports. */
  readonly load: number;
  /** The lowest load of those reports, which a short burst does not raise. */
  readonly sustainedLoad: number;
}

export const isClearlyBusier = ({ sustainedLoad }: NodeLoad, other: NodeLoad): boolean =>
  sustainedLoad >= BUSY_LOAD && other.load <= sustainedLoad / 2;

/** Whether `home` would be far from busy even with all the work of `other`. */
export const couldAbsorb = (home: NodeLoad, other: NodeLoad): boolean =>
  home.load + (other.load * other.cpus) / home.cpus < BUSY_LOAD / 2;

/**
 * Returns how many blocks to move between two nodes: as many as even out the loads, or one if that still helps.
 * @param works the work of each block that may move, in the order of moving
 */
export function blocksToMove(works: readonly number[], from: NodeLoad, to: NodeLoad): number {
  let moved = 0;
  const count = works.findIndex((work, index) => {
    moved += work;
    const margin = index === 0 ? MOVE_GAIN : Math.max(MOVE_GAIN, moved / from.cpus);
    return to.load + moved / to.cpus + margin > from.sustainedLoad;
  });
  return count < 0 ? works.length : count;
}
