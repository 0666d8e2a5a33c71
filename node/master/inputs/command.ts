/** Checks a one-off or scheduled command against the version that is to run it. */
import { type Answer, fail } from '../../../protocols/schema/outcome.ts';
import type { Task } from '../../../protocols/schema/task.ts';

export function checkCommand(task: Task, argv: readonly string[]): Answer<never> | null {
  if (task.deployment === undefined) {
    const message = `${task.name} was uploaded and not deployed, so it has no environment for a command: deploy it`;
    return fail({ code: 'UNPROCESSABLE', message });
  }
  return argv[0] === '' ? fail({ code: 'BAD_REQUEST', message: 'the name of the program is empty' }) : null;
}
