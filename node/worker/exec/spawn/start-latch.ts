/**
 * Holds a process before the program's first instruction, so that it can be moved into its cache partition and cgroup.
 * A shell waits for a line on descriptor 3 and then execs the program. If the daemon dies first, the read fails and
 * the shell exits.
 */
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import type { Writable } from 'node:stream';
import { resolveProgram } from '../../command.ts';

const DESCRIPTOR = 3;

/** The script unsets the variables that shells add to the environment. */
const SCRIPT = `read -r go <&${DESCRIPTOR} && unset PWD OLDPWD SHLVL && exec ${DESCRIPTOR}<&- && exec "$@"`;

/** Returns the path of a shell. It prefers dash, which starts in half the time and adds nothing to the environment. */
export async function findLatchShell(searchPath: string): Promise<string> {
  for (const name of ['dash', 'sh']) {
    const found = await resolveProgram(name, searchPath, '/');
    if (found.ok) return found.value;
  }
  return '/bin/sh';
}

/** Wraps a command in a shell that waits for the daemon's go-ahead before it executes the command. */
export function withLatch(shell: string, words: readonly string[]): readonly [string, ...string[]] {
  return [shell, '-c', SCRIPT, 'latch', ...words];
}

export class StartLatch {
  readonly #pipe: Writable;

  /** `child` must have a pipe as descriptor 3. */
  constructor(child: ChildProcess) {
    this.#pipe = child.stdio[DESCRIPTOR] as Writable;
    // The pipe breaks if the waiting shell is killed. Ignore the error, because the shell's exit is reported
    // separately.
    this.#pipe.on('error', () => undefined);
  }

  /** Starts the program. */
  release(): void {
    this.#pipe.end('go\n', () => this.#pipe.destroy());
  }

  /** Makes the shell exit without starting the program. */
  async discard(): Promise<void> {
    const closed = this.#pipe.closed ? null : once(this.#pipe, 'close');
    this.#pipe.destroy();
    await closed;
  }
}
