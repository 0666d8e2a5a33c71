/** Finds the mistakes in a function's destinations before an event needs them. Pure. */
import { variableOf } from '../../../protocols/schema/secret.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { destinationsOf, type EventSettings } from '../../cluster/state/event-settings.ts';
import { secretNamesOf } from '../../cluster/state/stored-secrets.ts';

const NEEDED = ['AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY'];

/** Why a destination can never work, or null. */
export function destinationProblem(name: string, settings: EventSettings | undefined): string | null {
  for (const { key, target } of destinationsOf(settings)) {
    if (!target.ok) return `${key} is invalid: ${target.error}`;
    if (target.value.type === 'function' && target.value.reference === name)
      return `${key} names ${name} itself, which would be a loop; name another function`;
  }
  return null;
}

/** Names the destinations whose deliveries will wait until something else is deployed or set. */
export function destinationWarnings(task: Task, exists: (reference: string) => boolean): string[] {
  const variables = [
    ...(task.environment ?? []).map(({ name }) => name),
    ...secretNamesOf(task).map(variableOf),
  ];
  return destinationsOf(task.settings).flatMap(({ key, target }) => {
    if (!target.ok) return [];
    if (target.value.type === 'function')
      return exists(target.value.reference)
        ? []
        : `${key} of ${task.name} names the function ${target.value.reference}, which does not exist yet`;
    return NEEDED.every((name) => variables.includes(name))
      ? []
      : `${key} of ${task.name} cannot be delivered to; give the function ${NEEDED.join(' and ')} with --secret-env`;
  });
}
