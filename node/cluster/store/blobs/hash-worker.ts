/** The worker thread of `hash-pool.ts`. It hashes files one at a time, off the daemon's event loop. */
import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { type MessagePort, parentPort } from 'node:worker_threads';
import { Mutex } from '../../../base/lib/mutex.ts';
import type { HashReply, HashRequest } from './hash-pool.ts';

const READ_BYTES = 1024 * 1024;

async function answer(request: HashRequest): Promise<HashReply> {
  try {
    const hash = createHash('sha256');
    let size = 0;
    for await (const chunk of createReadStream(request.path, { highWaterMark: READ_BYTES })) {
      hash.update(chunk);
      size += chunk.length;
    }
    return { id: request.id, ok: true, sha256: hash.digest('hex'), size };
  } catch (error) {
    return { id: request.id, ok: false, message: error instanceof Error ? error.message : String(error) };
  }
}

function serve(port: MessagePort): void {
  const turns = new Mutex();
  port.on('message', (request: HashRequest) => {
    void turns.take(async () => port.postMessage(await answer(request)));
  });
}

if (parentPort !== null) serve(parentPort);
