/**
 * Parses and converts payloads: on the event loop if they are small, and otherwise in a thread at which tenants take
 * turns. The worst input takes `JSON.parse` 1 ms for 32 KiB, 15 ms for 512 KiB and 320 ms for 6 MiB.
 */
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { readWhole } from '../lib/read-whole.ts';
import { TenantMutex } from '../lib/tenant-shares.ts';

export const MAX_INLINE_BYTES = 32 * 1024;
/** Larger payloads have a thread of their own, so that smaller ones never wait long. */
export const MAX_MEDIUM_BYTES = 512 * 1024;
/** It holds 6 MiB of nested arrays, which take 172 MiB. A payload that needs more fails, and the thread is replaced. */
export const MAX_PAYLOAD_HEAP_MIB = 256;

/** A pure function, whose further arguments and result can be cloned. ../../daemon/payload-jobs.ts must list it. */
export type Job<Args extends unknown[], Result> = (bytes: Buffer, ...args: Args) => Result;

export interface JobRequest {
  readonly name: string;
  readonly bytes: Uint8Array;
  readonly args: readonly unknown[];
}

class PayloadThread {
  readonly #turns = new TenantMutex();
  #worker: Worker | null = null;

  run(tenant: string, { bytes, ...request }: JobRequest): Promise<unknown> {
    return this.#turns.take(tenant, async () => {
      const copy = await readWhole([bytes]);
      this.#worker ??= this.#start();
      const worker = this.#worker;
      worker.postMessage({ ...request, bytes: copy }, [copy.buffer as ArrayBuffer]);
      try {
        const [result] = await once(worker, 'message');
        return result;
      } catch (error) {
        this.#worker = null;
        throw error;
      }
    });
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
  tenant: string,
  job: Job<Args, Result>,
  bytes: Buffer,
  ...args: Args
): Result | Promise<Result> {
  if (bytes.length <= MAX_INLINE_BYTES) return job(bytes, ...args);
  const thread = bytes.length <= MAX_MEDIUM_BYTES ? THREADS.medium : THREADS.large;
  return thread.run(tenant, { name: job.name, bytes, args }) as Promise<Result>;
}
