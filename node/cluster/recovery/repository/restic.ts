/** Runs restic, 0.14 or later. It gets only archives as streams, so it never reads or writes a tenant's files. */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { buffer } from 'node:stream/consumers';
import type { RepositoryCredentials } from '../../../../protocols/schema/backup-plan.ts';
import type { Cancel, Clock } from '../../../base/lib/ports.ts';
import { searchPathOf } from '../../../base/os/search-path.ts';
import { startProcess } from '../../../base/os/start-process.ts';
import { causeIn, failureOf, ResticError } from './restic-error.ts';

/** restic waits forever on a connection that has gone silent. Each limit counts from the last input or output. */
export const SILENCE_MS = { opening: 60_000, usual: 15 * 60_000, upkeep: 4 * 3_600_000 };
const KILL_AFTER_MS = 5000;
/** The exit status of nice(1) for a missing program. */
const NOT_FOUND = 127;
/** restic would also obey variables of the node that select another repository, password or account. */
const INHERITED = /^(?:(?:https?|no)_proxy|SSL_CERT_(?:FILE|DIR)|TMPDIR)$/i;

export interface ResticOptions {
  readonly address: string;
  readonly credentials: RepositoryCredentials;
  /** Without it, restic keeps no cache. */
  readonly cacheDirectory?: string;
  readonly signal?: AbortSignal;
  /** Lowers the priority of a process that leads a session. */
  readonly lower?: (pid: number) => void;
}

export interface ResticCall {
  readonly input?: AsyncIterable<Uint8Array>;
  readonly cwd?: string;
  readonly silenceMs?: number;
  /** Whether it reads only the repository, as a new machine would. The cache has intact copies of damaged files. */
  readonly skipsCache?: boolean;
}

/** Yields the command's output, and throws unless the command has succeeded. */
export type Restic = (words: readonly string[], call?: ResticCall) => AsyncIterable<Uint8Array>;

export const textOf = async (output: AsyncIterable<Uint8Array>): Promise<string> =>
  (await buffer(output)).toString();

function environmentOf({ address, credentials, lower }: ResticOptions): NodeJS.ProcessEnv {
  return {
    ...Object.fromEntries(Object.entries(process.env).filter(([name]) => INHERITED.test(name))),
    PATH: searchPathOf(process.env),
    RESTIC_REPOSITORY: address,
    RESTIC_PASSWORD: credentials.password,
    AWS_ACCESS_KEY_ID: credentials.access_key_id,
    AWS_SECRET_ACCESS_KEY: credentials.secret_access_key,
    AWS_DEFAULT_REGION: credentials.region,
    AWS_EC2_METADATA_DISABLED: 'true',
    ...(lower && { GOMAXPROCS: '1' }),
  };
}

/** restic takes the end of its input for the end of a complete file, so the input stays open after a failure. */
async function feed(
  { stdin }: ChildProcessWithoutNullStreams,
  input: AsyncIterable<Uint8Array>,
  onProgress: () => void,
): Promise<void> {
  for await (const chunk of input) {
    const isWritten = await new Promise((resolve) => stdin.write(chunk, (error) => resolve(!error)));
    if (!isWritten) return;
    onProgress();
  }
  stdin.end();
}

export function resticFor(options: ResticOptions, clock: Pick<Clock, 'after'>): Restic {
  const { cacheDirectory, signal, lower } = options;
  return async function* (words, { input, cwd = '/', silenceMs = SILENCE_MS.usual, skipsCache } = {}) {
    signal?.throwIfAborted();
    const cache =
      cacheDirectory === undefined || skipsCache ? ['--no-cache'] : ['--cache-dir', cacheDirectory];
    // Each thread has a nice value of its own, so restic must start with it.
    const command = ['-n', lower ? '19' : '0', 'restic', ...cache, '--quiet', ...words];
    const started = await startProcess(() =>
      spawn('nice', command, { cwd, env: environmentOf(options), detached: true }),
    );
    if (!started.ok) throw started.error;
    const child = started.value;
    const closed = once(child, 'close');
    let failure: unknown;
    let complaint = '';
    using cleanup = new DisposableStack();
    // After SIGINT, restic removes its lock.
    const stop = (cause: unknown): void => {
      failure ??= cause;
      if (child.kill('SIGINT')) void closed.then(clock.after(KILL_AFTER_MS, () => child.kill('SIGKILL')));
      child.stdout.destroy();
    };
    let watchdog: Cancel | undefined;
    const onProgress = (): void => {
      watchdog?.();
      if (cleanup.disposed) return;
      const silent = `restic made no progress for ${silenceMs / 1000} s`;
      watchdog = clock.after(silenceMs, () =>
        stop(new ResticError(complaint === '' ? silent : `${silent}: ${causeIn(complaint)}`)),
      );
    };
    const onAbort = (): void => stop(signal?.reason);
    signal?.addEventListener('abort', onAbort);
    cleanup.defer(() => {
      signal?.removeEventListener('abort', onAbort);
      watchdog?.();
      stop(null);
    });
    onProgress();
    lower?.(child.pid);
    child.stderr.on('data', (text) => {
      complaint = (complaint + text).slice(-64 * 1024);
    });
    child.stdin.on('error', () => undefined);
    if (input === undefined) child.stdin.end();
    else void feed(child, input, onProgress).catch(stop);
    try {
      for await (const chunk of child.stdout) {
        onProgress();
        yield chunk;
      }
    } catch (error) {
      failure ??= error;
    }
    const [status] = await closed;
    if (failure !== undefined) throw failure;
    if (status === NOT_FOUND) throw new ResticError('restic is not installed: run "apt install restic"');
    if (status !== 0) throw failureOf(complaint, options.address);
  };
}
