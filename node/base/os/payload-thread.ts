/**
 * Parses and converts payloads: on the event loop if they are small, and otherwise in a thread at which tenants take
 * turns. The worst input takes `JSON.parse` 1 ms for 32 KiB, 15 ms for 512 KiB and 320 ms for 6 MiB.
 */
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { topTenantOf } from '../../../protocols/schema/tenant.ts';
import { KeyedMutex, Mutex } from '../lib/mutex.ts';
import { readWhole } from '../lib/read-whole.ts';
import { nextTurn, type Pace } from '../lib/turns.ts';

export const MAX_INLINE_BYTES = 32 * 1024;
/** Larger payloads have a thread of their own, so that smaller ones never wait long. */
export const MAX_MEDIUM_BYTES = 512 * 1024;
/** It holds 6 MiB of nested arrays, which take 172 MiB. A payload that needs more fails, and the thread is replaced. */
export const MAX_PAYLOAD_HEAP_MIB = 256;

/** A pure function, whose further arguments and result can be cloned. ../../daemon/payload-jobs.ts must list it. */
export type Job<Args extends unknown[], Result> = (bytes: Buffer, ...args: Args) => Result;

export interface JobOwner {
  readonly tenant: string;
  /** In a gateway, the job waits for this pace's turns and pauses, and its account pays for the thread's time. */
  readonly pace?: Pace | undefined;
}

export interface JobRequest {
  readonly name: string;
  readonly bytes: Uint8Array;
  readonly args: readonly unknown[];
}

class PayloadThread {
  readonly #tenants = new KeyedMutex<string>();
  readonly #thread = new Mutex();
  #worker: Worker | null = null;

  /** The copy is made first, so that the thread does not idle while a busy tenant waits for its turns. */
  async run({ tenant, pace }: JobOwner, request: JobRequest): Promise<unknown> {
    const result = await this.#tenants.take(topTenantOf(tenant), async () => {
      const bytes = await readWhole([request.bytes], pace);
      return this.#thread.take(() => {
        const performing = this.#perform({ ...request, bytes });
        return pace?.chargeFor?.(performing) ?? performing;
      });
    });
    if (pace) await nextTurn(pace);
    return result;
  }

  async #perform(request: JobRequest): Promise<unknown> {
    this.#worker ??= this.#start();
    this.#worker.postMessage(request, [request.bytes.buffer as ArrayBuffer]);
    try {
      const [result] = await once(this.#worker, 'message');
      return result;
    } catch (error) {
      this.#worker = null;
      throw error;
    }
  }

  #start(): Worker {
    // In a build, the compiled worker is next to the bundle.
    const file = import.meta.url.endsWith('.ts') ? '../../daemon/payload-worker.ts' : './payload-worker.js';
    const resourceLimits = { maxOldGenerationSizeMb: MAX_PAYLOAD_HEAP_MIB };
    const options = { execArgv: [], env: {}, name: 'payload', resourceLimits };
    const worker = new Worker(new URL(file, import.meta.url), options);
    worker.unref();
    return worker;
  }
}

/** They belong to the process, like its event loop, and start when they are first needed. */
const THREADS = { medium: new PayloadThread(), large: new PayloadThread() };

/** The bytes must not change until the job has ended. A `Buffer` in the result may come back as a `Uint8Array`. */
export function runJob<Args extends unknown[], Result>(
  owner: JobOwner,
  job: Job<Args, Result>,
  bytes: Buffer,
  ...args: Args
): Result | Promise<Result> {
  if (bytes.length <= MAX_INLINE_BYTES) return job(bytes, ...args);
  const thread = bytes.length <= MAX_MEDIUM_BYTES ? THREADS.medium : THREADS.large;
  return thread.run(owner, { name: job.name, bytes, args }) as Promise<Result>;
}
