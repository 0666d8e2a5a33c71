/** The fields that build steps, release commands and one-off commands have in common as runs. */
import { placeholderSpec, type RunSpec } from '../../../protocols/schema/run.ts';
import { MAX_PRIORITY } from '../../../protocols/schema/run-options.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import type { Clock, Random } from '../../base/lib/ports.ts';

interface StageDependencies {
  readonly clock: Clock;
  readonly random: Random;
}

export const stageSpec = (
  task: Task,
  purpose: 'build' | 'release' | 'exec',
  timeLimitMs: number,
  { clock, random }: StageDependencies,
): Omit<RunSpec, 'command'> => ({
  ...placeholderSpec({ id: random.id(), taskId: task.id, timeLimitMs, createdAtMs: clock.nowMs() }),
  functionName: task.name,
  purpose,
  // A person is waiting for the run, so it should not queue behind the backlog of its own tenant.
  priority: MAX_PRIORITY,
  ...(task.tenant !== undefined && { tenant: task.tenant }),
});
