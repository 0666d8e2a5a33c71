/**
 * Small shims that pre-warm an interpreter for a file. Any program could follow their protocol:
 *
 * 1. Load what will be needed, and send SIGSTOP to itself.
 * 2. When continued, read the JSON object `{"environment": {…}, "arguments": […]}` from descriptor 4.
 * 3. Proceed as if it had been started with these additional variables and arguments.
 */
import { basename, join } from 'node:path';
import { PYTHON_SHIM } from './python-shim.ts';

/**
 * Pre-warms Node. The shim is loaded with --require, so Node starts the script itself, as in a cold start. It preloads
 * only built-in modules that neither read variables nor print a warning when they load.
 */
const NODE_SHIM = String.raw`
delete require.cache[__filename];
const option = process.execArgv.indexOf('--require=' + __filename);
if (option >= 0) process.execArgv.splice(option, 1);
// Worker threads inherit --require.
if (require('node:worker_threads').isMainThread) {
  const { closeSync, readFileSync } = require('node:fs');
  const names = /["'](?:node:)?(crypto|events|os|path|url|util|zlib|(?:fs|readline|stream|timers)(?:\/promises)?)["']/g;
  for (const [, name] of readFileSync(process.argv[1], 'latin1').matchAll(names)) try { require(name); } catch {}
  process.kill(process.pid, 'SIGSTOP');
  const request = JSON.parse(readFileSync(4, 'utf8'));
  closeSync(4);
  Object.assign(process.env, request.environment);
  process.argv.push(...request.arguments);
}
`;

/**
 * The interpreter options that allow pre-warming. Other options might consume the next word, or change how the shim is
 * interpreted.
 */
const HARMLESS_OPTION = /^(?:-[BEOsSuv]+|--[a-z-]+=\S*)$/;

/** Whether these options of Node execute code before the shim has received the run. */
export const loadsCode = (options: string): boolean =>
  /(?:^|[\s"])(?:-r|--(?:require|import|eval|print|run|(?:experimental[-_])?loader))\b/.test(options);

export interface WarmStart {
  readonly words: readonly [string, ...string[]];
  /** The shim file, which must be created before the interpreter starts. */
  readonly shim?: { readonly path: string; readonly text: string };
}

/**
 * Returns how to pre-warm an interpreter for `file`, or null if the command does not allow it.
 * @param words the command, as returned by `splitCommand`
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
