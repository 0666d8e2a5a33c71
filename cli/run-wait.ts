/** Submits and awaits a run in short requests, so that a proxy or a broken connection cannot lose it. */
import { setTimeout as delay } from 'node:timers/promises';
import type { RunDetail } from '../client/index.ts';
import { backOff } from '../node/base/lib/back-off.ts';
import type { ApiClient } from './api-client.ts';
import type { ApiFlags } from './api-command.ts';
import type { Headers } from './api-request.ts';
import { TRANSIENT_EXIT_CODES } from './commands/logs.ts';
import { CliError, EXIT } from './exit-codes.ts';
import { note } from './output.ts';

const POLL = { firstMs: 50, longestMs: 400 };

/** Awaits a submission. If its response is lost, the error gives the idempotency key with which to find the run. */
export async function recoverable<T>(submission: Promise<T>, headers: Headers): Promise<T> {
  try {
    return await submission;
  } catch (cause) {
    if (
      !(cause instanceof CliError) ||
      (cause.exitCode !== EXIT.UNREACHABLE && cause.exitCode !== EXIT.TIMED_OUT)
    )
      throw cause;
    const { syscall } = (cause.cause ?? {}) as { readonly syscall?: string };
    if (syscall === 'connect' || syscall === 'getaddrinfo') throw cause;
    const remedy = `the run may have been accepted: repeat the command with --idempotency-key ${headers['idempotency-key']} to get the same run`;
    throw new CliError(cause.exitCode, `${cause.message}\n${remedy}`, { cause });
  }
}

/** Rewords the timeout of a request for a run's output, which lasts as long as the run. */
export function failUnfinished(cause: unknown): never {
  const { name } = ((cause as Error).cause ?? {}) as Partial<Error>;
  if (name !== 'AbortError' && name !== 'TimeoutError') throw cause;
  throw new CliError(EXIT.TIMED_OUT, "the run's output did not end within --timeout", { cause });
}

/** With --json no output is streamed, so only short requests are sent. */
export function noteUnlimitedWait({ json, timeout }: ApiFlags): void {
  if (json && timeout !== undefined)
    note('with --json, --timeout limits each request, and not the wait for the run');
}

/** Adds the run's id to an error that interrupts waiting for it. */
export function failWithRun(id: string, cause: unknown): never {
  if (!(cause instanceof CliError) || cause.message.includes(id)) throw cause;
  throw new CliError(
    cause.exitCode,
    `${cause.message}\nrun ${id} is not affected: "fsched watch ${id}" follows it`,
    { cause },
  );
}

/**
 * Polls until the run finishes or `performance.now()` reaches `deadlineMs`, and returns the run. It retries during
 * outages.
 */
export async function awaitRun(
  client: ApiClient,
  id: string,
  deadlineMs: number,
  signal?: AbortSignal,
): Promise<RunDetail> {
  for (let polls = 0; ; polls += 1) {
    const isLast = performance.now() >= deadlineMs;
    try {
      const run = await client.get('/runs/{run_id}', { path: { run_id: id } });
      if (run.finished_at !== null || isLast) return run;
    } catch (error) {
      if (isLast || !(error instanceof CliError) || !TRANSIENT_EXIT_CODES.has(error.exitCode))
        failWithRun(id, error);
    }
    await delay(backOff(POLL, polls), undefined, { signal });
  }
}
