/** Hashes files in one worker thread that is started when first needed and stopped when idle. */
import { Worker } from 'node:worker_threads';
import { CodedError } from '../../../../protocols/schema/outcome.ts';
import type { Cancel, Clock } from '../../../base/lib/ports.ts';
import { NO_TENANT, TenantMutex } from '../../../base/lib/tenant-shares.ts';

export interface HashRequest {
  readonly id: number;
  readonly path: string;
}
export type HashReply =
  | { readonly id: number; readonly ok: true; readonly sha256: string; readonly size: number }
  | { readonly id: number; readonly ok: false; readonly message: string };

export interface FileHash {
  /** Lower-case hexadecimal. */
  readonly sha256: string;
  /** Number of bytes hashed. */
  readonly size: number;
}

export interface HashPoolOptions {
  /** Idle time after which the thread is stopped. @default 5000 */
  readonly idleMs?: number;
}

export interface HashPoolDependencies {
  readonly clock: Clock;
}

interface Waiting {
  resolve(hash: FileHash): void;
  reject(error: Error): void;
}

/**
 * The code is `FAILED` if the file could not be read or the thread died. It is `STOPPED` if `stop()` was called before
 * the request completed.
 */
export class HashError extends CodedError<'FAILED' | 'STOPPED'> {
  override readonly name = 'HashError';
}

export class HashPool implements AsyncDisposable {
  readonly #idleMs: number;
  readonly #clock: Clock;
  readonly #waiting = new Map<number, Waiting>();
  /** By size class, so that a file never waits for one of more than twice its size. */
  readonly #queues = new Map<number, TenantMutex>();
  #worker: Worker | null = null;
  #cancelIdle: Cancel | null = null;
  #lastId = 0;
  #stopped = false;

  constructor(options: HashPoolOptions, dependencies: HashPoolDependencies) {
    this.#idleMs = options.idleMs ?? 5000;
    this.#clock = dependencies.clock;
  }

  /** Whether a thread exists right now. */
  get active(): boolean {
    return this.#worker !== null;
  }

  /** Hashes a file in the worker thread. On failure, the promise rejects with a `HashError`. */
  hashFile(path: string, size: number, tenant: string = NO_TENANT): Promise<FileHash> {
    const sizeClass = Math.ceil(Math.log2(size));
    const queue = this.#queues.getOrInsertComputed(sizeClass, () => new TenantMutex());
    return queue.take(tenant, () => this.#request(path));
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#stopWorker(new HashError('STOPPED', 'hashing has been stopped'));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  #request(path: string): Promise<FileHash> {
    if (this.#stopped) return Promise.reject(new HashError('STOPPED', 'hashing has been stopped'));
    this.#cancelIdle?.();
    this.#cancelIdle = null;
    this.#worker ??= this.#startWorker();
    const id = ++this.#lastId;
    const request: HashRequest = { id, path };
    this.#worker.postMessage(request);
    return new Promise((resolve, reject) => this.#waiting.set(id, { resolve, reject }));
  }

  #startWorker(): Worker {
    // From source, Node runs the worker's TypeScript directly. In a build, the compiled worker is next to the bundle.
    const file = import.meta.url.endsWith('.ts') ? './hash-worker.ts' : './hash-worker.js';
    // Do not inherit the main thread's loaders, which would only delay the worker's start.
    const worker = new Worker(new URL(file, import.meta.url), { execArgv: [], env: {}, name: 'hash' });
    worker.unref();
    worker.on('message', (reply: HashReply) => this.#settle(reply));
    const lost = (cause: unknown) => {
      if (this.#worker === worker) {
        void this.#stopWorker(new HashError('FAILED', 'the hashing thread ended', { cause }));
      }
    };
    worker.on('error', lost);
    worker.on('exit', lost);
    return worker;
  }

  #settle(reply: HashReply): void {
    const waiting = this.#waiting.get(reply.id);
    this.#waiting.delete(reply.id);
    if (this.#waiting.size === 0) {
      this.#cancelIdle?.();
      this.#cancelIdle = this.#clock.after(this.#idleMs, () => void this.#stopWorker(null));
    }
    if (reply.ok) waiting?.resolve({ sha256: reply.sha256, size: reply.size });
    else waiting?.reject(new HashError('FAILED', reply.message));
  }

  async #stopWorker(reason: HashError | null): Promise<void> {
    this.#cancelIdle?.();
    this.#cancelIdle = null;
    const worker = this.#worker;
    this.#worker = null;
    for (const waiting of this.#waiting.values()) {
      waiting.reject(reason ?? new HashError('FAILED', 'the hashing thread ended'));
    }
    this.#waiting.clear();
    await worker?.terminate();
  }
}
