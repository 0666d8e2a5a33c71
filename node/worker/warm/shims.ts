/**
 * How interpreters make themselves ready for a file, by small programs of ours. The protocol,
 * which any program could follow: load what will be needed; send SIGSTOP to oneself; once continued, read from descriptor
 * 4 a JSON object `{"environment": {…}, "arguments": […]}`, and go on as if started with these variables too.
 */
import { basename, join } from 'node:path';
import { NODE_SHIM } from './node-shim.ts';
import { PYTHON_SHIM } from './python-shim.ts';

/** Others might take what follows them, or give the text another meaning. */
const HARMLESS_OPTION = /^(?:-[BEOsSuv]+|--[a-z-]+=\S*)$/;

/** Whether these options of Node execute code before the shim has received the run. */
export const loadsCode = (options: string): boolean =>
  /(?:^|[\s"])(?:-r|--(?:require|import|eval|print|run|(?:experimental[-_])?loader))\b/.test(options);

export interface WarmStart {
  readonly words: readonly [string, ...string[]];
  /** A file to create first. */
  readonly shim?: { readonly path: string; readonly text: string };
}

/**
 * How to pre-warm an interpreter for `file`; null if the command does not allow it.
 * @param words of a command, as `splitCommand` gives them
 * @param directory where a shim may be stored
 */
export function warmWords(words: readonly string[], file: string, directory = '/'): WarmStart | null {
  const [program = '', ...options] = words;
  if (!options.every((option) => HARMLESS_OPTION.test(option))) return null;
  const name = basename(program);
  if (/^python3?(\.\d+)?$/.test(name)) return { words: [program, ...options, '-c', PYTHON_SHIM, file] };
  if (!/^node(js)?$/.test(name)) return null;
  const path = join(directory, 'warm.cjs');
  return { words: [program, ...options, `--require=${path}`, file], shim: { path, text: NODE_SHIM } };
}
