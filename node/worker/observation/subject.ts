/** Names the program to which a footprint sample belongs. Pure. */
import { hash } from 'node:crypto';
import type { Subject } from '../../../protocols/schema/observation.ts';
import { processTypeOf, type Workload } from '../workload.ts';

/** A command can be long, so its hash stands for it. The key is stored, and must never change. */
export const programKey = (command: string, processType?: string): string =>
  hash('sha256', processType === undefined ? `command ${command}` : `worker ${processType}`).slice(0, 16);

/** Builds and one-off commands are not their function's program, so each is a subject of its own. */
export const describesFunction = ({ job }: Workload): boolean =>
  job.kind !== 'build' && job.kind !== 'command';

export function subjectOf(workload: Workload, inputSize: number): Subject {
  const { taskId, process, job } = workload;
  const isOwn = 'runId' in job && !describesFunction(workload);
  return {
    taskId,
    inputSize,
    program: isOwn ? job.runId : programKey(process.command, processTypeOf(workload)),
  };
}
