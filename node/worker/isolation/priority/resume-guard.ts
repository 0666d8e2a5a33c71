/**
 * Resumes paused programs if the daemon dies. Without a sandbox, the children of a program can outlive a crash, and
 * would otherwise hold their locks and connections until the node starts again.
 */
import { spawn } from 'node:child_process';
import type { Writable } from 'node:stream';
import { orNull } from '../../../base/lib/or-null.ts';

/**
 * Each line of input has a program's pid, and its process groups or cgroup.freeze file. The last line of each program
 * is kept in a variable, and applies when the input ends.
 */
const SCRIPT = `set -f; IFS='\t'
while read -r pid line; do
  if [ "$line" ]; then eval "covered_$pid=\\$line"; else unset "covered_$pid"; fi
done
set | while IFS== read -r name line; do
  case $name in covered_*) eval "line=\\$$name" ;; *) continue ;; esac
  for each in $line; do
    case $each in /*) echo 0 >"$each" ;; *) kill -s CONT -- "-$each" ;; esac
  done
done`;

export class ResumeGuard {
  readonly #covered = new Map<number, string>();
  #input: Writable | null = null;

  /** Call this before a program is paused, and without targets when it has ended. */
  cover(pid: number, targets: readonly (number | string)[]): void {
    const line = targets.join('\t');
    if (line === (this.#covered.get(pid) ?? '') && (line === '' || this.#input?.writable)) return;
    if (line === '') this.#covered.delete(pid);
    else this.#covered.set(pid, line);
    const isRunning = this.#input?.writable;
    if (!isRunning) this.#input = orNull(startShell);
    for (const each of isRunning ? [[pid, line]] : this.#covered) this.#input?.write(`${each.join('\t')}\n`);
  }

  stop(): void {
    this.#input?.end();
  }
}

/** The shell has its own session, so that it survives a signal to the daemon's process group. */
function startShell(): Writable {
  const child = spawn('/bin/sh', ['-c', SCRIPT], {
    cwd: '/',
    env: {},
    detached: true,
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  child.on('error', () => child.stdin?.destroy()).unref();
  return child.stdin.on('error', () => undefined);
}
