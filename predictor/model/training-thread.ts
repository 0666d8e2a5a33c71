/** Trains in a worker thread, because seconds of computation on the daemon's event loop would delay heartbeats. */
import { Worker } from 'node:worker_threads';
import { fail, type Outcome } from '../../protocols/schema/outcome.ts';
import type { TrainingRequest, TrainingResult } from '../types.ts';

export interface TrainingOrder {
  /** The content of a weights file. */
  readonly weights: Uint8Array;
  readonly request: TrainingRequest;
}

const CANCELLED = fail('the training was cancelled');

/**
 * Runs one training in a worker thread. The promise settles only after the thread has exited, which happens soon after
 * an abort.
 */
export async function trainInThread(
  order: TrainingOrder,
  signal: AbortSignal,
): Promise<Outcome<TrainingResult, string>> {
  if (signal.aborted) return CANCELLED;
  // Node runs the TypeScript source directly. In a build, the compiled worker is beside the bundle.
  const file = import.meta.url.endsWith('.ts') ? './training-worker.ts' : './training-worker.js';
  const worker = new Worker(new URL(file, import.meta.url), {
    execArgv: [],
    name: 'training',
    workerData: order,
  });
  worker.unref();
  const answered = Promise.withResolvers<Outcome<TrainingResult, string>>();
  const cancel = (): void => answered.resolve(CANCELLED);
  signal.addEventListener('abort', cancel, { once: true });
  worker.on('message', answered.resolve);
  worker.on('error', (error: Error) =>
    answered.resolve(fail(`the training thread failed: ${error.message}`)),
  );
  worker.on('exit', () => answered.resolve(fail('the training thread exited')));
  try {
    return await answered.promise;
  } finally {
    signal.removeEventListener('abort', cancel);
    await worker.terminate();
  }
}
