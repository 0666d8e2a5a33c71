/** The output of `fsched start` at a terminal: a summary in place of the routine log lines and the `ready` line. */
import { styleText } from 'node:util';
import { type Environment, FIXED_DEFAULTS, type NodeConfig } from '../node/daemon/config/config.ts';
import type { Daemon } from '../node/daemon/daemon.ts';
import { readableLine } from './log-lines.ts';

/** The `event` of each log record that needs nothing from the user. Any other is shown, so no new warning is hidden. */
const ROUTINE: ReadonlySet<unknown> = new Set([
  'isolated',
  'no-master',
  'master-known',
  'elected',
  'feature-level',
  'founding-token',
  // The crash may be that of any daemon of the machine. A cleanup that fails logs a warning.
  'user-cleanup',
]);
/** A node that starts from a shell usually has no cgroup of its own. */
const NO_CGROUPS = 'runs are not limited by cgroups';

/** Whether the log goes to a terminal, and the user has not chosen its format or level. */
export const wantsSummary = (
  { logFormat, logLevel }: Pick<NodeConfig, 'logFormat' | 'logLevel'>,
  flags: { readonly logFormat?: unknown; readonly logLevel?: unknown },
  isTerminal: boolean,
): boolean =>
  isTerminal &&
  logFormat === FIXED_DEFAULTS.logFormat &&
  logLevel === FIXED_DEFAULTS.logLevel &&
  (flags.logFormat ?? flags.logLevel) === undefined;

/**
 * Returns text that prints a line and erases it from the screen. A program that reads the pseudo-terminal still gets
 * the line, with no escape sequence in it. Wrapping is off meanwhile, so that the line occupies exactly one row.
 */
export const erased = (line: string): string => `\u001b[?7l\n${line}\n\u001b[?7h\u001b[A\u001b[2K`;

export class StartSummary {
  #isStarting = true;
  #lacksCgroups = false;
  #lacksMaster = false;

  /** Formats a JSON log record. Until `finish`, the result is empty for a record that the summary replaces. */
  present(line: string): string {
    if (!this.#isStarting) return readableLine(line);
    const { event }: { event?: unknown } = JSON.parse(line);
    if (event === 'no-master' || event === 'master-known') this.#lacksMaster = event === 'no-master';
    if (event === 'no-cgroups') this.#lacksCgroups = true;
    else if (!ROUTINE.has(event)) return readableLine(line);
    return '';
  }

  /**
   * Returns the summary. All later log records are shown.
   * @param hasLogin whether a command without `--api` would go to the cluster of a stored login
   */
  finish({ rest, function_urls: urls }: Daemon['ready'], environment: Environment, hasLogin = false): string {
    this.#isStarting = false;
    const isClone = environment.npm_package_name === 'fsched';
    const fsched = isClone ? 'npx fsched' : 'fsched';
    const api = rest.replace('//0.0.0.0:', '//127.0.0.1:').replace('//[::]:', '//[::1]:');
    const isUsual = api === `http://${FIXED_DEFAULTS.rest.host}:${FIXED_DEFAULTS.rest.port}`;
    const flag = isUsual && !hasLogin ? '' : ` --api ${api}`;
    const example = urls === undefined ? 'examples/hello' : 'examples/page';
    return [
      styleText('bold', 'fsched is running.', { stream: process.stderr }),
      `  Dashboard      ${api}/ui`,
      `  Function URLs  ${urls?.replace('*', 'NAME') ?? 'off; --function-urls 127.0.0.1:8400 turns them on'}`,
      ...(this.#lacksCgroups ? [`  Note           ${NO_CGROUPS}; see "${fsched} doctor"`] : []),
      this.#lacksMaster
        ? `  Next           ${fsched} status${flag}, because there is no master yet`
        : `  Next           ${fsched} deploy ${isClone ? example : 'DIRECTORY'}${flag}`,
      '\n',
    ].join('\n');
  }
}
