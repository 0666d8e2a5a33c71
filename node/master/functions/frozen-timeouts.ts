/**
 * Warns about gunicorn's timeout. gunicorn takes the time for which its instance was frozen for a hung worker, and
 * kills that worker at the thaw. The runtime disables the timeout in GUNICORN_CMD_ARGS, but an option in the command, or
 * in the function's own value of that variable, overrides that. Pure.
 */
import { isServer } from '../../../protocols/schema/function.ts';
import type { Task } from '../../../protocols/schema/task.ts';

/** Matches the arguments of a call of gunicorn, up to the next command of the shell. */
const ARGUMENTS = /(?<![\w.-])gunicorn(?=\s)([^;&|\n#]*)/g;
const VARIABLE = 'GUNICORN_CMD_ARGS';
const ASSIGNMENT = /\bGUNICORN_CMD_ARGS=(?:"([^"]*)"|'([^']*)'|(\S*))/;
const TIMEOUT = /\s(--timeout[\s=]+|-t[\s=]*)(\S+)/g;

/** Returns the option that enables the timeout, as it is written. As in gunicorn, the last one counts. */
function timeoutIn(command: string): string | undefined {
  for (const [, words = ''] of command.replaceAll('\\\n', ' ').matchAll(ARGUMENTS)) {
    const [, option, value = ''] = [...words.replaceAll(/['"]/g, '').matchAll(TIMEOUT)].at(-1) ?? [];
    if (option !== undefined && Number(value) !== 0) return option + value;
  }
  return undefined;
}

export function frozenTimeoutWarnings(task: Task): string[] {
  const { deployment, settings } = task;
  if (!isServer(task) || settings?.alwaysOn) return [];
  const [image] = deployment?.image?.variants ?? [];
  const command = deployment?.handler?.command ?? [image?.entrypoint, image?.command].flat().join(' ');
  const [, ...inCommand] = ASSIGNMENT.exec(command) ?? [];
  const variable = inCommand.find(Boolean) ?? task.environment?.find(({ name }) => name === VARIABLE)?.value;
  // gunicorn reads the variable's options first.
  const option = timeoutIn(command.replaceAll(ARGUMENTS, (_, words) => `gunicorn ${variable ?? ''}${words}`));
  return option === undefined
    ? []
    : [
        `gunicorn's "${option}" counts the time for which an idle instance is frozen, so the next request waits for a new worker: remove the option, and limit requests with fsched's --time-limit`,
      ];
}
