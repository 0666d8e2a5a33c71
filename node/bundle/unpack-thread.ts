/** Runs one extraction in a thread of its own. */
import { on } from 'node:events';
import { Worker } from 'node:worker_threads';
import type { ExtractRequest } from './extract.ts';
import { ArchiveError } from './member.ts';

export type UnpackReport = { readonly bytes: number; readonly isDone: boolean } | { readonly fault: string };

/**
 * Yields the disk usage so far, ending with the total. The thread has stopped when the iteration ends, for any reason.
 * @throws ArchiveError for a fault of the archive; any other error is a fault of the node
 */
export async function* unpackInThread(request: ExtractRequest, signal: AbortSignal): AsyncGenerator<number> {
  signal.throwIfAborted();
  const file = import.meta.url.endsWith('.ts') ? './unpack-worker.ts' : './unpack-worker.js';
  const worker = new Worker(new URL(file, import.meta.url), {
    workerData: request,
    execArgv: [],
    env: {},
    name: 'unpack',
  });
  // An error after the loop has ended must not become an uncaught exception.
  worker.on('error', () => undefined);
  try {
    for await (const [message] of on(worker, 'message', { signal, close: ['exit'] })) {
      const report: UnpackReport = message;
      if ('fault' in report) throw new ArchiveError(report.fault);
      yield report.bytes;
      if (report.isDone) return;
    }
    throw new Error('the unpacking thread exited early');
  } finally {
    await worker.terminate();
  }
}
