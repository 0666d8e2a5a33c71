/**
 * Resumes paused programs if the daemon dies. Without a sandbox, the children of a program can outlive a crash, and
 * would otherwise hold their locks and connections until the node starts again.
 */
import { spawn } from 'node:child_process';
import type { Writable } from 'node:stream';
import { orNull } from '../../../base/lib/or-null.ts';

/** Each line of input lists process groups and cgroup.freeze files. The last one applies when the input ends. */
const SCRIPT = `set -f; IFS='\t'
while read -r line; do last=$line; done
for each in $last; do
  case $each in /*) echo 0 >"$each" ;; *) kill -s CONT -- "-$each" ;; esac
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
    if (!this.#input?.writable) this.#input = orNull(startShell);
    this.#input?.write(`${[...this.#covered.values()].join('\t')}\n`);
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
