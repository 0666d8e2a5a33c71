/** Runs one extraction in a thread of its own. */
import { on } from 'node:events';
import { Worker } from 'node:worker_threads';
import type { ExtractRequest } from './extract.ts';
import { ArchiveError } from './member.ts';
import type { UnpackReport } from './unpack-report.ts';

const THREAD = new URL(
  import.meta.url.endsWith('.ts') ? './unpack-worker.ts' : './unpack-worker.js',
  import.meta.url,
);
/** The heap limit of the unpacking thread. An archive that needs more kills that thread instead of the daemon. */
const MAX_HEAP_MB = 1024;

export const unpackInThread = (request: ExtractRequest, signal: AbortSignal): AsyncGenerator<number> =>
  runUnpackThread(THREAD, request, signal);

/**
 * Yields the disk usage so far, ending with the total. The thread has stopped when the iteration ends, for any reason.
 * @throws ArchiveError for a fault of the archive; any other error is a fault of the node
 */
export async function* runUnpackThread(
  file: URL,
  request: unknown,
  signal: AbortSignal,
): AsyncGenerator<number> {
  signal.throwIfAborted();
  const worker = new Worker(file, {
    resourceLimits: { maxOldGenerationSizeMb: MAX_HEAP_MB },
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
