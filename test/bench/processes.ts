/** Starts and stops the servers that a benchmark runs beside the daemon. */
import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { eventually } from '../support/eventually.ts';

export async function temporaryDirectory(stack: AsyncDisposableStack, name: string): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), `fsched-${name}-`));
  stack.defer(() => rm(directory, { recursive: true, force: true }));
  return directory;
}

/**
 * Starts a server process.
 * @param signal the signal that stops the server when the stack is disposed of
 */
export async function startServer(
  stack: AsyncDisposableStack,
  [program = '', ...args]: readonly string[],
  options: SpawnOptions = { stdio: 'ignore' },
  signal: NodeJS.Signals = 'SIGKILL',
): Promise<ChildProcess> {
  const child = spawn(program, args, options);
  await once(child, 'spawn');
  stack.defer(async () => {
    if (child.exitCode !== null || child.signalCode !== null) return;
    const ended = once(child, 'exit');
    child.kill(signal);
    await ended;
  });
  return child;
}

/** Polls `probe` and returns its first result. Fails as soon as the server exits. */
export async function untilReady<T>(server: ChildProcess, probe: () => Promise<T>): Promise<T> {
  const found = await eventually(`a response from ${server.spawnfile}`, async () => {
    if (server.exitCode !== null || server.signalCode !== null) return 'ended';
    const value = await probe();
    return value && { value };
  });
  if (found === 'ended') throw new Error(`${server.spawnargs.join(' ')} ended with ${server.exitCode}`);
  return found.value;
}
