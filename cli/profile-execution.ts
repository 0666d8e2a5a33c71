/** Runs one command for `fsched profile` and handles the signals that arrive meanwhile. */
import type { ChildProcess } from 'node:child_process';
import type { Environment } from '../node/daemon/config/config.ts';
import { type Execution, executeOnce } from '../predictor/onepass/execute.ts';
import type { OnePassTool } from '../predictor/onepass/tool.ts';
import { CliError, EXIT } from './exit-codes.ts';
import { showProgress } from './output.ts';

/** A terminal sends these signals to the whole process group. Forwarding them would deliver each key press twice. */
const KEYBOARD_SIGNALS: readonly NodeJS.Signals[] = ['SIGINT', 'SIGQUIT'];
const SIGNALS: readonly NodeJS.Signals[] = [...KEYBOARD_SIGNALS, 'SIGTERM', 'SIGHUP'];

interface Options {
  readonly attached: boolean;
  readonly label: string;
  readonly environment: Environment;
}

/**
 * Runs the command under the profiler. An `attached` command (one that uses this process's standard streams) handles
 * signals itself, and its profile is still reported. Any other command is killed when a signal arrives.
 */
export async function execute(
  tool: OnePassTool,
  argv: readonly string[],
  { attached, label, environment }: Options,
): Promise<Execution & { readonly interrupted: boolean }> {
  let child: ChildProcess | null = null;
  let interrupted = false;
  const onSignal = (signal: NodeJS.Signals): void => {
    interrupted = true;
    if (!attached) {
      child?.kill('SIGKILL');
      // Close the pipe, because the child's descendants may hold it open.
      child?.stderr?.destroy();
    } else if (!KEYBOARD_SIGNALS.includes(signal)) child?.kill(signal);
  };
  const onSpawn = (spawned: ChildProcess): void => {
    child = spawned;
    if (interrupted) child.kill('SIGTERM');
  };
  for (const signal of SIGNALS) process.on(signal, onSignal);
  const endProgress = attached ? null : showProgress(() => `${label} under valgrind`);
  try {
    const execution = await executeOnce(tool, argv, { environment, attached, onSpawn });
    if (interrupted && !attached)
      throw new CliError(EXIT.INTERRUPTED, 'interrupted: the program was stopped');
    return { ...execution, interrupted };
  } finally {
    endProgress?.();
    for (const signal of SIGNALS) process.off(signal, onSignal);
  }
}
