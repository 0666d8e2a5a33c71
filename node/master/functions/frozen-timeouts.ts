/**
 * Warns about gunicorn's timeout. gunicorn takes the time for which its instance was frozen for a hung worker, and
 * kills that worker at the thaw. The runtime disables the timeout in GUNICORN_CMD_ARGS, but an option in the command,
 * in a start script or in the function's own value of that variable overrides that. Pure.
 */
import { isServer } from '../../../protocols/schema/function.ts';
import type { Task } from '../../../protocols/schema/task.ts';

/** Matches the arguments of a call of gunicorn, up to the next command of the shell. */
const ARGUMENTS = /(?<![\w.-])gunicorn(?=\s)([^;&|\n#]*)/g;
const VARIABLE = 'GUNICORN_CMD_ARGS';
const ASSIGNMENT = /\bGUNICORN_CMD_ARGS=(?:"([^"]*)"|'([^']*)'|(\S*))/;
const TIMEOUT = /\s(--timeout[\s=]+|-t[\s=]*)(\S+)/g;
const COMMENT = /^[ \t]*#.*/gm;
const MAX_SHOWN = 80;
const EFFECT =
  'counts the time for which an idle instance is frozen, so the next request waits for a new worker';

/** As in gunicorn, the last one counts. */
const lastTimeout = (words: string): RegExpExecArray | undefined =>
  ` ${words}`.replaceAll(/['"]/g, '').matchAll(TIMEOUT).toArray().at(-1);

/**
 * @param commands a command line, or the text of a shell script
 * @param inherited the function's own value of the variable
 */
export function timeoutWarning(commands: string, inherited = ''): string | null {
  const text = commands.replaceAll(COMMENT, '').replaceAll('\\\n', ' ');
  const assigned = ASSIGNMENT.exec(text)?.slice(1).join('');
  const isReplaced = assigned !== undefined && !assigned.includes(VARIABLE);
  // gunicorn reads the variable's options first.
  const inVariable = lastTimeout(isReplaced ? assigned : `${inherited} ${assigned ?? ''}`);
  for (const [, words = ''] of text.matchAll(ARGUMENTS)) {
    const [, option, value = ''] = lastTimeout(words) ?? inVariable ?? [];
    if (option === undefined && isReplaced)
      return `the assignment to ${VARIABLE} removes "--timeout 0", and gunicorn's default timeout ${EFFECT}: add that option`;
    if (option !== undefined && Number(value) !== 0)
      return `gunicorn's "${(option + value).slice(0, MAX_SHOWN)}" ${EFFECT}: remove the option, and limit requests with fsched's --time-limit`;
  }
  return null;
}

export function frozenTimeoutWarnings(task: Task): string[] {
  const { deployment, settings, environment } = task;
  if (!isServer(task) || settings?.alwaysOn) return [];
  const [image] = deployment?.image?.variants ?? [];
  const command = deployment?.handler?.command ?? [image?.entrypoint, image?.command].flat().join(' ');
  const warning = timeoutWarning(command, environment?.find(({ name }) => name === VARIABLE)?.value);
  return warning === null ? [] : [warning];
}
