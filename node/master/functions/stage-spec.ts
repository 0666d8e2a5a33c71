/** The fields that build steps, release commands and one-off commands have in common as runs. */
import { supports } from '../../../protocols/schema/features.ts';
import type { RunSpec } from '../../../protocols/schema/run.ts';
import { MAX_PRIORITY } from '../../../protocols/schema/run-options.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import type { Clock, Random } from '../../base/lib/ports.ts';

interface StageDependencies {
  readonly stateStore: { readonly featureLevel: number };
  readonly clock: Clock;
  readonly random: Random;
}

export const stageSpec = (
  task: Task,
  purpose: 'build' | 'release' | 'exec',
  timeLimitMs: number,
  { stateStore, clock, random }: StageDependencies,
): Omit<RunSpec, 'command'> => ({
  id: random.id(),
  taskId: task.id,
  ...(supports(stateStore.featureLevel, 'oneOffCommands') && { functionName: task.name }),
  purpose,
  inputSize: 0,
  parameters: null,
  droppedParameters: null,
  secrets: [],
  mode: 'INOP',
  ways: 1,
  choice: null,
  sensitive: false,
  pinnedTo: null,
  measure: null,
  timeLimitMs,
  // A person is waiting for the run, so it should not queue behind the backlog of its own tenant.
  priority: MAX_PRIORITY,
  idempotencyKey: null,
  createdAtMs: clock.nowMs(),
  ...(task.tenant !== undefined && { tenant: task.tenant }),
});
