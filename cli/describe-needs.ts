import type { Task } from '../client/index.ts';
import { formatBytes } from './format.ts';
import type { Pair } from './table.ts';

/** Describes the CPU and memory reservation of a run or a function, leaving out the defaults. */
export function describeNeeds({
  memory_bytes: memory,
  cpus,
  cpus_configured: isConfigured,
}: Pick<Task, 'memory_bytes' | 'cpus' | 'cpus_configured'>): readonly Pair[] {
  const cpuText = cpus === 1 ? '1 CPU' : `${cpus} CPUs`;
  const parts = [
    ...(isConfigured || cpus !== 1 ? [cpuText] : []),
    ...(memory === null ? [] : [formatBytes(memory)]),
  ];
  return parts.length === 0 ? [] : [['reserved', parts.join(', ')]];
}
