/**
 * Sends the requests of a long-running command. Requests are retried across a failover, and the user can interrupt the
 * command between two requests.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { ApiClient } from '../api-client.ts';
import { type ApiFlags, makeClient } from '../api-command.ts';
import { CliError, EXIT, type ExitCode } from '../exit-codes.ts';
import { note } from '../output.ts';
import { onInterrupt } from '../signals.ts';

const RETRY_MS = 1000;
const MAX_OUTAGE_MS = 60_000;

export const hasExitCode = (error: unknown, ...codes: readonly ExitCode[]): error is CliError =>
  error instanceof CliError && codes.includes(error.exitCode);

/** Whether the node rejected the request, which therefore had no effect. */
export const isRefusal = (error: unknown): error is CliError =>
  hasExitCode(error, EXIT.REFUSED, EXIT.NOT_FOUND, EXIT.FAILED);

const neverConnected = ({ cause }: CliError): boolean =>
  cause instanceof Error &&
  'code' in cause &&
  !['ECONNRESET', 'EPIPE', 'ETIMEDOUT'].includes(String(cause.code));

export class Session {
  readonly client: ApiClient;
  #interrupt: CliError | null = null;
  #hasConnected = false;
  #isUnanswered = false;
  #isOutputClosed = false;

  constructor(flags: ApiFlags) {
    this.client = makeClient({ timeout: '50s', ...flags });
  }

  /** Whether the last request may have taken effect without being confirmed. */
  get isUnanswered(): boolean {
    return this.#isUnanswered;
  }

  get isOutputClosed(): boolean {
    return this.#isOutputClosed;
  }

  /**
   * Installs handlers so that a closed pipe does not end the process, and a first signal lets the current request end.
   */
  protect(): this {
    process.stdout.removeAllListeners('error').on('error', (error: NodeJS.ErrnoException) => {
      this.#isOutputClosed = true;
      if (error.code === 'EPIPE') return;
      note(`standard output is incomplete: ${error.message}`);
      process.exitCode = EXIT.INTERNAL;
    });
    onInterrupt((signal) => {
      this.#interrupt = new CliError(
        signal === 'SIGTERM' ? EXIT.TERMINATED : EXIT.INTERRUPTED,
        'interrupted',
      );
    });
    return this;
  }

  /** Sends `request`, retrying for up to a minute during an outage. The request must be safe to repeat. */
  async ask<T>(request: (client: ApiClient) => Promise<T>): Promise<T> {
    this.#isUnanswered = false;
    for (let deadlineMs: number | undefined; ; await sleep(RETRY_MS)) {
      if (this.#interrupt !== null) throw this.#interrupt;
      try {
        const answer = await request(this.client);
        this.#hasConnected = true;
        this.#isUnanswered = false;
        return answer;
      } catch (error) {
        if (isRefusal(error)) throw error;
        if (hasExitCode(error, EXIT.UNREACHABLE) && !this.#hasConnected && neverConnected(error)) throw error;
        this.#hasConnected = this.#isUnanswered = true;
        if (!hasExitCode(error, EXIT.NO_MASTER, EXIT.UNREACHABLE, EXIT.TIMED_OUT)) throw error;
        if (deadlineMs === undefined) note(`retrying for up to a minute: ${error.message}`);
        deadlineMs ??= performance.now() + MAX_OUTAGE_MS;
        if (performance.now() > deadlineMs) throw error;
      }
    }
  }
}

/** Appends `outcome` to the error's message, and keeps the error's exit code and API code. */
export function withOutcome(error: unknown, outcome: string): unknown {
  if (error instanceof Error) error.message += `; ${outcome}`;
  return error;
}
