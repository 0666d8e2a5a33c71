/** Sizes runs that need less than one CPU. */
import type { RunSpec } from '../../../protocols/schema/run.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { reservedCpus } from '../../cluster/state/cpus.ts';
import type { Demand } from '../scheduler/demand.ts';

/**
 * Divides a handler's CPUs among the runs that share its process. A run with less than one CPU then goes to the shared
 * pool of cache ways, because an LLC domain can hold more such runs than it has ways. A run with a slowdown target
 * keeps its own partition.
 */
export function withCpuShare(spec: RunSpec, task: Task, maxSlowdown: number | null): RunSpec {
  if (maxSlowdown !== null) return spec;
  const concurrency = usesResidentProcess(spec, task) ? (task.settings?.scaling?.concurrency ?? 1) : 1;
  return poolIfFractional(concurrency > 1 ? { ...spec, concurrency } : spec);
}

export function poolIfFractional(spec: RunSpec): RunSpec {
  if (reservedCpus(spec) >= 1) return spec;
  const { yields: _, ...rest } = spec;
  return { ...rest, ways: 1, sensitive: false, choice: null };
}

export function usesResidentProcess(
  {
    purpose,
    secrets = [],
    inputs = [],
    outputs = [],
  }: Demand & Partial<Pick<RunSpec, 'secrets' | 'inputs' | 'outputs'>>,
  task: Task,
): boolean {
  if (purpose !== 'run' || !task.deployment?.handler || task.settings?.scaling?.idleTimeoutMs === 0)
    return false;
  return secrets.length + inputs.length + outputs.length === 0;
}
