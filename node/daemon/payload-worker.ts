/** The worker thread of ../base/os/payload-thread.ts. */
import { isMarkedAsUntransferable, parentPort } from 'node:worker_threads';
import type { JobRequest } from '../base/os/payload-thread.ts';
import { perform } from './payload-jobs.ts';

/** The memory of the result's buffers, which is handed over so that the event loop need not copy it. */
function memoryOf(result: unknown): ArrayBuffer[] {
  if (Buffer.isBuffer(result))
    return isMarkedAsUntransferable(result.buffer) ? [] : [result.buffer as ArrayBuffer];
  return typeof result === 'object' && result !== null ? Object.values(result).flatMap(memoryOf) : [];
}

parentPort?.on('message', (request: JobRequest) => {
  const result = perform(request);
  parentPort?.postMessage(result, memoryOf(result));
});
