/** Workloads, built from the flat fields of a dispatch. */
import { attemptWorkload, instanceWorkload } from '../../../node/worker/workload.ts';
import type { Dispatch } from '../../../protocols/schema/attempt.ts';
import { dispatchOf } from './entities.ts';

export const anInstance = (changes: Partial<Dispatch> = {}) => instanceWorkload(dispatchOf(changes));

/** The launch of an attempt, without its user. */
export function aLaunch(changes: Partial<Dispatch> = {}) {
  const workload = attemptWorkload(dispatchOf(changes));
  const { runId: name, attempt } = workload.job;
  return { ...workload, name, attempt, filePath: null, cpus: [], outputLimitBytes: 1000 };
}
