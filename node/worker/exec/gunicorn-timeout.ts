/**
 * Reads the worker timeout that a running gunicorn was given, after all scripts and variables have had their effect.
 * Only a number leaves the node, because arguments and variables can contain secrets.
 */
import { createReadStream } from 'node:fs';
import { text } from 'node:stream/consumers';
import type { GunicornTimeout } from '../../../protocols/schema/server-ports.ts';
import { timeoutIn } from '../../base/lib/gunicorn-options.ts';
import { membersOf } from '../quota/members.ts';

const MAX_PROCESSES = 32;
const MAX_BYTES = 256 * 1024;
const VARIABLE = 'GUNICORN_CMD_ARGS=';
/** Wrappers such as tini also have gunicorn among their arguments, but may not have its variables. */
const PYTHON = /(?:^|\/)(?:python|pypy)[\d.]*t?$/;
const GUNICORN = /(?:^|\/)gunicorn$/;

const readList = async (pid: number, file: 'cmdline' | 'environ'): Promise<string[]> =>
  (await text(createReadStream(`/proc/${pid}/${file}`, { end: MAX_BYTES })).catch(() => '')).split('\0');

/** Returns null if no process shows gunicorn's arguments. With setproctitle, gunicorn overwrites them. */
export async function gunicornTimeout(pid: number | undefined): Promise<GunicornTimeout | null> {
  const members = pid === undefined ? [] : await membersOf(pid, null);
  for (const member of members.slice(0, MAX_PROCESSES)) {
    const [program = '', ...words] = await readList(member, 'cmdline');
    const script = words.findIndex((word) => !word.startsWith('-'));
    if (!PYTHON.test(program) || !GUNICORN.test(words[script] ?? '')) continue;
    const variables = await readList(member, 'environ');
    if (variables.join('') === '') continue;
    const preset = variables.find((each) => each.startsWith(VARIABLE))?.slice(VARIABLE.length) ?? '';
    return timeoutIn([preset, ...words.slice(script + 1)].join(' ')) ?? 'default';
  }
  return null;
}
