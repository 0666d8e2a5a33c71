import type { Run } from '../client/index.ts';
import { formatBytes } from './format.ts';
import type { Pair } from './table.ts';

/** Describes a run's CPU and memory reservation, unless it is the default of one CPU. */
export function describeNeeds({
  memory_bytes: memory,
  cpus,
}: Pick<Run, 'memory_bytes' | 'cpus'>): readonly Pair[] {
  const parts = [...(cpus !== 1 ? [`${cpus} CPUs`] : []), ...(memory === null ? [] : [formatBytes(memory)])];
  return parts.length === 0 ? [] : [['reserved', parts.join(', ')]];
}
