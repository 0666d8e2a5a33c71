/** Computes how many CPUs are reserved. A lack of free CPUs is the most common reason why runs are queued. Pure. */
import type { Worker } from '../../../../client/index.ts';

export interface CpuUsage {
  readonly reserved: number;
  readonly total: number;
  /** No node has a whole CPU free. */
  readonly isFull: boolean;
}

export const schedulableCpus = ({ llc }: Worker): number =>
  llc.reduce((sum, { cpus }) => sum + cpus.length, 0);

/**
 * Sums the CPUs of the nodes that accept runs. Returns null if no node accepts runs, or if the master is too old to
 * report reservations.
 */
export function cpuUsage(members: readonly Worker[]): CpuUsage | null {
  const nodes = members.flatMap((node) =>
    node.alive && !node.drained && node.takes_runs && node.reserved
      ? { reserved: node.reserved.cpus, total: schedulableCpus(node) }
      : [],
  );
  if (nodes.length === 0) return null;
  return {
    reserved: Number(nodes.reduce((sum, { reserved }) => sum + reserved, 0).toFixed(3)),
    total: nodes.reduce((sum, { total }) => sum + total, 0),
    isFull: nodes.every(({ reserved, total }) => total - reserved < 1),
  };
}
