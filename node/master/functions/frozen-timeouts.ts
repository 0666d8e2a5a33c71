/**
 * Warns about gunicorn's timeout. gunicorn takes the time for which its instance was frozen for a hung worker, and
 * kills that worker at the thaw. The runtime disables the timeout in GUNICORN_CMD_ARGS, but an option overrides that,
 * and a script or an image can replace the variable. Pure.
 */
import { isServer } from '../../../protocols/schema/function.ts';
import type { GunicornTimeout } from '../../../protocols/schema/server-ports.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { timeoutIn } from '../../base/lib/gunicorn-options.ts';

/** Matches the arguments of a call of gunicorn, up to the next command of the shell. */
const ARGUMENTS = /(?<![\w.-])gunicorn(?=\s)([^;&|\n#]*)/g;
const VARIABLE = 'GUNICORN_CMD_ARGS';
const EFFECT =
  'counts the time for which an idle instance is frozen, so the next request waits for a new worker';

export const isFrozenServer = (task: Task): boolean => isServer(task) && !task.settings?.alwaysOn;

function declaredTimeout({ deployment, environment }: Task): number | undefined {
  const [image] = deployment?.image?.variants ?? [];
  const command = deployment?.handler?.command ?? [image?.entrypoint, image?.command].flat().join(' ');
  const preset = environment?.find(({ name }) => name === VARIABLE)?.value ?? '';
  return command
    .replaceAll('\\\n', ' ')
    .matchAll(ARGUMENTS)
    .map(([, words]) => timeoutIn(`${preset} ${words}`) ?? 0)
    .find((seconds) => seconds > 0);
}

/** @param observed the timeout of a loaded instance. Without one, only the version's own command can tell. */
export function frozenTimeoutWarnings(task: Task, observed?: GunicornTimeout): string[] {
  const timeout = observed ?? declaredTimeout(task) ?? 0;
  if (timeout === 0) return [];
  return [
    timeout === 'default'
      ? `gunicorn's ${VARIABLE} has lost "--timeout 0", and any other timeout ${EFFECT}: add that option`
      : `gunicorn's "--timeout ${timeout}" ${EFFECT}: remove the option, and limit requests with fsched's --time-limit`,
  ];
}
