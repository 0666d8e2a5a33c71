/** Reads the machine's CPU count, memory and load. */

import { readFileSync } from 'node:fs';
import { availableParallelism, freemem, loadavg, totalmem } from 'node:os';
import { dirname, join } from 'node:path';
import type { CapacityNotice } from '../../../protocols/schema/capacity.ts';
import { orNull } from '../lib/or-null.ts';
import { findOwnCgroup } from './own-cgroup.ts';

export type MachineReading = Pick<CapacityNotice, 'cpus' | 'memoryBytes' | 'freeMemoryBytes' | 'load1'>;

/** The daemon's cgroup at startup. The daemon only ever moves to a child of this cgroup. */
let startGroup: string | null | undefined;

/**
 * The lowest memory limit of the daemon's cgroup and its ancestors. Node itself reads only the leaf cgroup, which has
 * no limit.
 */
function inheritedLimitBytes(): number {
  if (startGroup === undefined) startGroup = findOwnCgroup();
  let lowest = Number.POSITIVE_INFINITY;
  for (let group = startGroup ?? '/'; group !== '/'; group = dirname(group)) {
    const limit = orNull(() => readFileSync(join(group, 'memory.max'), 'latin1'));
    if (limit === null) break;
    lowest = Math.min(lowest, Number(limit) || lowest);
  }
  return lowest;
}

/** The machine's memory, or the limit of the daemon's cgroup if that is lower. */
export function machineMemoryBytes(): number {
  const total = Math.min(totalmem(), inheritedLimitBytes());
  // A limit of zero, or above the machine's memory, means that there is no limit.
  const limit = process.constrainedMemory();
  return limit > 0 && limit < total ? limit : total;
}

/** Counts only the CPUs that this process may use. Free memory includes caches that the kernel can reclaim. */
export function readMachine(): MachineReading {
  const memoryBytes = machineMemoryBytes();
  return {
    cpus: availableParallelism(),
    memoryBytes,
    freeMemoryBytes: Math.min(memoryBytes, freemem(), process.availableMemory()),
    load1: loadavg()[0] ?? 0,
  };
}
