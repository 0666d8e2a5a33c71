/** Repeats a benchmark's call so that a warm call is measured. See node/worker/profilers/warm-calls.ts. */
import { fsyncSync, writeFileSync } from 'node:fs';

const CALL_BEGINS = 0x7f5c0001;
const CALL_ENDS = 0x7f5c0002;
const MIN_CALLS = 2;
const MAX_CALLS = 8;
/** How long a call is repeated. This is longer than for Python, because V8 optimizes a function over several calls. */
const REPEAT_SECONDS = 15;

function mark(descriptor: number): void {
  const { stackTraceLimit } = Error;
  // Capturing a stack trace would cost more than a short handler.
  Error.stackTraceLimit = 0;
  try {
    fsyncSync(descriptor);
  } catch {
    // The fsync is only a signal to the valgrind tool, so a failure does not matter.
  }
  Error.stackTraceLimit = stackTraceLimit;
}

type Response = readonly [kind: 'value' | 'exception', json: string];

export class CallRepeater {
  readonly #path: string;
  readonly #durations: number[] = [];
  #start = 0;
  #succeeded: Response | null = null;

  constructor(path: string) {
    this.#path = path;
  }

  begin(): void {
    mark(CALL_BEGINS);
    this.#start = process.uptime();
  }

  /** Returns the response to send, or null if the call is to be repeated. Only the first call must succeed. */
  end(response: Response): Response | null {
    const durations = this.#durations;
    if (response[0] === 'value') {
      durations.push(process.uptime() - this.#start);
      mark(CALL_ENDS);
      this.#succeeded = response;
      const elapsed = durations.reduce((sum, seconds) => sum + seconds, 0);
      if (durations.length < (elapsed < REPEAT_SECONDS ? MAX_CALLS : MIN_CALLS)) return null;
    }
    writeFileSync(this.#path, durations.join(' '));
    return this.#succeeded ?? response;
  }
}
