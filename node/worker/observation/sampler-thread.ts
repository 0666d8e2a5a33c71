/** Takes footprint samples in a worker thread, which starts with the first sample and again after a failure. */
import { Worker } from 'node:worker_threads';
import type { Logger } from '../../base/lib/ports.ts';
import type { PendingSample, SampleRequest, SampleResult, Sampler } from './types.ts';

export type SamplerMessage = { readonly id: number } & (
  | ({ readonly type: 'start' } & SampleRequest)
  | { readonly type: 'wake' | 'finish' }
);
export type SamplerReply = SampleResult & { readonly id: number };

/** The cost is about that of starting a thread, so that the budget also bounds restarts. */
const LOST: SampleResult = { sample: null, cpuMs: 0, costMs: 100 };

export class SamplerThread implements Sampler, AsyncDisposable {
  readonly #logger: Logger;
  readonly #pending = new Map<number, (result: SampleResult) => void>();
  #worker: Worker | null = null;
  #ids = 0;

  constructor({ logger }: { readonly logger: Logger }) {
    this.#logger = logger;
  }

  start(request: SampleRequest): PendingSample {
    const id = ++this.#ids;
    const result = new Promise<SampleResult>((resolve) => this.#pending.set(id, resolve));
    const post = (message: SamplerMessage): void => this.#worker?.postMessage(message);
    try {
      this.#worker ??= this.#startWorker();
    } catch (error) {
      this.#onError(error);
      this.#onExit();
    }
    post({ type: 'start', id, ...request });
    return { result, wake: () => post({ type: 'wake', id }), finish: () => post({ type: 'finish', id }) };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#worker?.terminate();
  }

  #startWorker(): Worker {
    const file = import.meta.url.endsWith('.ts') ? './sampler-worker.ts' : './sampler-worker.js';
    const worker = new Worker(new URL(file, import.meta.url), {
      execArgv: [],
      env: {},
      name: 'footprints',
      resourceLimits: { maxYoungGenerationSizeMb: 2 },
    });
    worker.on('message', ({ id, ...result }: SamplerReply) => {
      this.#pending.get(id)?.(result);
      this.#pending.delete(id);
    });
    worker.on('error', (error) => this.#onError(error));
    worker.on('exit', () => this.#onExit());
    return worker;
  }

  #onError(error: unknown): void {
    this.#logger.warn({ err: error }, 'the thread that samples footprints failed');
  }

  #onExit(): void {
    this.#worker = null;
    for (const resolve of this.#pending.values()) resolve(LOST);
    this.#pending.clear();
  }
}
