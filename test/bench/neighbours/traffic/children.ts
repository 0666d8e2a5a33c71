/** Starts the measurement's own processes. Each has a session of its own, because the kernel divides CPUs by session. */
import type { ChildProcess, Serializable, SpawnOptions } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { startServer } from '../../processes.ts';

/** Starts a process that ends with `stack`, or with this process. */
export const startInSession = (
  stack: AsyncDisposableStack,
  command: readonly string[],
  options: SpawnOptions,
): Promise<ChildProcess> =>
  startServer(stack, ['setpriv', '--pdeathsig=KILL', ...command], { ...options, detached: true });

/**
 * Starts a module of this directory, and returns a function that sends it a message and waits for its reply.
 * @param command a prefix that execs Node
 */
export async function startHost(stack: AsyncDisposableStack, file: string, command: readonly string[] = []) {
  const child = await startInSession(stack, [...command, process.execPath, join(import.meta.dirname, file)], {
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    serialization: 'advanced',
  });
  const exited = once(child, 'exit').then(([code]) => Promise.reject(new Error(`${file} exited: ${code}`)));
  exited.catch(() => {});
  return async <Reply>(message: Serializable): Promise<Reply> => {
    child.send(message);
    const [reply] = await Promise.race([once(child, 'message'), exited]);
    return reply;
  };
}
