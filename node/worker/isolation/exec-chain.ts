/**
 * The util-linux tools that each set up a process and then `exec` the next program, so that the pid stays the same.
 */
import { spawn } from 'node:child_process';
import { closeSync } from 'node:fs';
import { startProcess } from '../../base/os/start-process.ts';
import { formatCpuList, readAllowedCpus } from '../../llc/cpu-list.ts';
import { resolveProgram } from '../command.ts';
import { FILTER_DESCRIPTOR } from './seccomp/filter.ts';

export interface ExecChain {
  /** The path of `taskset`. Without this tool, programs cannot be pinned. */
  readonly taskset: string | null;
  /**
   * The path of a `setpriv` that supports `--pdeathsig`. Without it, programs may survive a crash of the daemon until
   * it restarts.
   */
  readonly setpriv: string | null;
  /** The path of `prlimit`. Without it, only cgroup limits apply. */
  readonly prlimit: string | null;
  /** The path of `chrt`. Without it, only the launcher can change the scheduling policy of programs. */
  readonly chrt: string | null;
}

/** Tests each tool by running it, because a minimal implementation with the same name may lack the option. */
export async function detectExecChain(searchPath: string): Promise<ExecChain> {
  const cpus = formatCpuList((await readAllowedCpus()) ?? [0]);
  const [taskset, setpriv, prlimit, chrt] = await Promise.all([
    findWorking('taskset', ['-c', cpus, 'true'], searchPath),
    findWorking('setpriv', ['--no-new-privs', '--pdeathsig', 'KILL', '--', 'true'], searchPath),
    findWorking('prlimit', ['--core=0:0', '--', 'true'], searchPath),
    // Do not test with --idle: on a busy machine, that would delay the node's startup.
    findWorking('chrt', ['--batch', '0', 'true'], searchPath),
  ]);
  return { taskset, setpriv, prlimit, chrt };
}

async function findWorking(
  name: string,
  args: readonly string[],
  searchPath: string,
): Promise<string | null> {
  const found = await resolveProgram(name, searchPath, '/');
  if (!found.ok) return null;
  return (await succeeds([found.value, ...args], { PATH: searchPath })) ? found.value : null;
}

/**
 * Runs a program and returns whether it exits with 0. The first word is an absolute path.
 * @param filterFd a descriptor that is passed to the program as FILTER_DESCRIPTOR and then closed
 */
export async function succeeds(
  words: readonly string[],
  env: Record<string, string>,
  cwd = '/',
  filterFd: number | null = null,
): Promise<boolean> {
  const [program = '', ...args] = words;
  const stdio: ('ignore' | number)[] = Array.from({ length: FILTER_DESCRIPTOR }, () => 'ignore');
  if (filterFd !== null) stdio.push(filterFd);
  // Use SIGKILL, because other signals stay pending while a process is stopped.
  const options = { env, cwd, timeout: 10_000, killSignal: 'SIGKILL', stdio } as const;
  const started = await startProcess(() => spawn(program, args, options));
  if (filterFd !== null) closeSync(filterFd);
  if (!started.ok) return false;
  return new Promise((resolve) => {
    started.value.once('error', () => resolve(false)).once('exit', (code) => resolve(code === 0));
  });
}
