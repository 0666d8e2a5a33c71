import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, constants, openSync } from 'node:fs';
import { constants as osConstants, setPriority } from 'node:os';
import type { Readable } from 'node:stream';
import type { CapturedOutput } from '../../../../protocols/schema/attempt.ts';
import { orNull } from '../../../base/lib/or-null.ts';
import type { Clock } from '../../../base/lib/ports.ts';
import { USUAL_PATH } from '../../../base/os/search-path.ts';
import { BoundedOutput } from '../../process/bounded-output.ts';

/**
 * How long to wait for the end of a pipe. A pipe ends as soon as all its writers are dead, so only an escaped process
 * could keep it open for longer.
 */
const DRAIN_MS = 1000;

/**
 * Reads a stream to its end, keeps the first `limitBytes` and discards the rest. For a pipe, `cat` does the
 * discarding: a program can write faster than the event loop can afford to read, and must not be slowed down.
 */
export class Capture {
  readonly #stream: Readable | null;
  readonly #output: BoundedOutput;
  readonly #closed: Promise<void>;
  readonly #pipeFd: number | null;
  /** The `cat` process that discards the excess, or null while this process reads the stream. */
  #drainer: ChildProcess | null = null;

  /** @param pipeFd the descriptor of the pipe that the stream reads, or null if it is not a pipe */
  constructor(stream: Readable | null, limitBytes: number, pipeFd: number | null = null) {
    this.#stream = stream;
    this.#output = new BoundedOutput(limitBytes);
    this.#pipeFd = pipeFd;
    this.#closed = new Promise((resolve) => {
      if (stream === null) return resolve();
      stream.once('close', () => {
        this.#drainer?.kill('SIGKILL');
        resolve();
      });
      // A broken pipe is treated as the end of the stream; 'close' follows.
      stream.on('error', () => undefined);
      stream.on('data', (chunk: Buffer) => {
        if (this.#output.append(chunk)) this.#handOver();
      });
    });
  }

  /** Returns a copy of the captured bytes from `offset` on. */
  from(offset: number): Uint8Array {
    return this.#output.from(offset);
  }

  /**
   * Resolves with the captured output when the stream ends, or after `DRAIN_MS`. Call it once the writers are killed.
   */
  async drain(clock: Clock): Promise<CapturedOutput> {
    const giveUp = clock.after(DRAIN_MS, () => this.#stream?.destroy());
    await this.#closed;
    giveUp();
    return this.#output.captured;
  }

  /**
   * Hands the pipe to `cat`, only once. If `cat` fails or exits before the pipe ends, this process resumes reading.
   */
  #handOver(): void {
    const stream = this.#stream;
    const pipeFd = this.#pipeFd;
    if (stream === null || pipeFd === null) return;
    const drainer = orNull(() => drain(pipeFd));
    if (drainer === null) return;
    this.#drainer = drainer;
    stream.pause();
    const resume = (): void => {
      this.#drainer = null;
      stream.resume();
    };
    drainer.once('error', resume);
    drainer.once('exit', resume);
  }
}

/** Starts a `cat` process that discards the pipe's data. Throws when descriptors or processes run out. */
function drain(pipeFd: number): ChildProcess {
  // Reopen the pipe, so that the child's descriptor can be blocking while ours stays non-blocking.
  const fd = openSync(`/proc/self/fd/${pipeFd}`, constants.O_RDONLY | constants.O_NONBLOCK);
  try {
    const child = spawn('cat', { cwd: '/', env: { PATH: USUAL_PATH }, stdio: [fd, 'ignore', 'ignore'] });
    const { pid } = child;
    if (pid !== undefined) orNull(() => setPriority(pid, osConstants.priority.PRIORITY_BELOW_NORMAL));
    return child;
  } finally {
    closeSync(fd);
  }
}
