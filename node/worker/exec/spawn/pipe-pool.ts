/**
 * Provides real pipes for the output of programs. Node's `stdio: 'pipe'` is a socket pair, on which opening
 * `/dev/stdout` or `/dev/stderr` fails with ENXIO, although that works in a shell. Node cannot create pipes, so
 * `mkfifo` creates named ones in advance and in batches. Each is unlinked as soon as it is open.
 */
import { execFile } from 'node:child_process';
import { closeSync, constants, openSync, unlinkSync } from 'node:fs';
import { mkdir, rm } from 'node:fs/promises';
import { Socket } from 'node:net';
import { join } from 'node:path';
import { promisify } from 'node:util';

const run = promisify(execFile);

/** The number of pipes per call of `mkfifo`, enough for 16 programs. */
const BATCH = 32;

/**
 * The read end of a pipe, and the descriptor of its write end, which the caller passes to the child and then closes.
 */
export interface OpenPipe {
  readonly reader: Socket;
  /** The descriptor of the read end. It stays open as long as `reader` does. */
  readonly readFd: number;
  readonly writeFd: number;
}

export class PipePool {
  readonly #directory: string;
  #names: string[] = [];
  #made = 0;
  #refill: Promise<void> | null = null;

  /** `directory` is emptied by `start()` and removed by `stop()`. */
  constructor(directory: string) {
    this.#directory = directory;
  }

  async start(): Promise<void> {
    await rm(this.#directory, { recursive: true, force: true });
    await this.#makeMore();
  }

  async stop(): Promise<void> {
    await this.#refill;
    this.#names = [];
    await rm(this.#directory, { recursive: true, force: true });
  }

  /**
   * Returns an open pipe, or null if this machine cannot create named pipes or its disk is full. Throws when
   * descriptors run out.
   */
  async take(): Promise<OpenPipe | null> {
    if (this.#names.length === 0) await this.#makeMore();
    const name = this.#names.pop();
    // Refill in the background, so that the next program need not wait.
    if (this.#names.length === BATCH / 4) void this.#makeMore();
    return name === undefined ? null : openPipe(name);
  }

  #makeMore(): Promise<void> {
    this.#refill ??= this.#make().finally(() => {
      this.#refill = null;
    });
    return this.#refill;
  }

  async #make(): Promise<void> {
    const names = Array.from({ length: BATCH }, () => join(this.#directory, `${this.#made++}`));
    try {
      // Create the directory each time, because the disk may have been full at startup.
      await mkdir(this.#directory, { recursive: true, mode: 0o700 });
      await run('mkfifo', ['-m', '600', ...names]);
      this.#names.unshift(...names);
    } catch {
      // This program falls back to Node's socket pairs, and the next program tries again.
    }
  }
}

function openPipe(name: string): OpenPipe {
  // Open the read end first, without blocking. Opening the write end first would block until there is a reader.
  const readFd = openSync(name, constants.O_RDONLY | constants.O_NONBLOCK);
  try {
    const writeFd = openSync(name, constants.O_WRONLY);
    unlinkSync(name);
    return { reader: new Socket({ fd: readFd, readable: true, writable: false }), readFd, writeFd };
  } catch (error) {
    closeSync(readFd);
    throw error;
  }
}
