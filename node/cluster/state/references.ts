/**
 * Resolves NAME, NAME@VERSION and NAME@ALIAS deterministically. Callers make the random choice for a weighted alias.
 */

import { type Alias, parseAlias } from '../../../protocols/schema/alias.ts';
import type { Command } from '../../../protocols/schema/command.ts';
import { isSuperseded } from '../../../protocols/schema/lambda.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { State } from './registry.ts';
import { keyOfFunction } from './task-versions.ts';

type Functions = Pick<State, 'tasks' | 'aliases'>;

/**
 * Resolves NAME@ALIAS to an alias. A function whose own name has that form takes precedence, because released versions
 * allow such names.
 */
export function aliasNamed(
  { tasks, aliases }: Functions,
  reference: string,
  tenant: string,
): Alias | undefined {
  const parts = parseAlias(reference);
  if (parts === null || tasks.newest(keyOfFunction({ name: reference, tenant }))) return undefined;
  return aliases.get({ ...parts, tenant });
}

/** Resolves a reference to a task. An alias resolves to its main version. */
export function taskNamed(state: Functions, reference: string, tenant: string): Task | undefined {
  const alias = aliasNamed(state, reference, tenant);
  if (alias === undefined) return state.tasks.named(reference, tenant);
  return alias.taskId === null
    ? state.tasks.named(alias.functionName, tenant)
    : state.tasks.get(alias.taskId);
}

/** The aliases that would be left without a version if the task were deleted. */
export function aliasesUsing({ tasks, aliases }: Functions, task: Task): readonly Alias[] {
  if (task.staged || isSuperseded(task)) return [];
  const tenant = tenantOf(task);
  return aliases
    .ofFunction(task.name, tenant)
    .filter(({ taskId, canary }) =>
      taskId === null
        ? tasks.versionsOf(task.name, tenant).length === 1
        : taskId === task.id || canary?.taskId === task.id,
    );
}

/** Whether a command can change what a reference resolves to. */
export const changesFunctions = (type: Command['type']): boolean =>
  /^(task|alias|project|lambda)-/.test(type);
