/**
 * The worker thread of `hash-pool.ts`. It hashes files off the daemon's event loop, and alternates between them after
 * each read. The reads are synchronous, because all threads of a process share the libuv pool that the Raft log needs.
 */
import { createHash } from 'node:crypto';
import { closeSync, openSync, readSync } from 'node:fs';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { parentPort } from 'node:worker_threads';
import type { HashReply, HashRequest } from './hash-pool.ts';

const buffer = Buffer.allocUnsafe(1024 * 1024);

async function answer(request: HashRequest): Promise<HashReply> {
  let fd: number | undefined;
  try {
    fd = openSync(request.path, 'r');
    const hash = createHash('sha256');
    let size = 0;
    for (let read = readSync(fd, buffer); read > 0; read = readSync(fd, buffer)) {
      hash.update(buffer.subarray(0, read));
      size += read;
      await nextTurn();
    }
    return { id: request.id, ok: true, sha256: hash.digest('hex'), size };
  } catch (error) {
    return { id: request.id, ok: false, message: error instanceof Error ? error.message : String(error) };
  } finally {
    if (fd !== undefined) closeSync(fd);
  }
}

parentPort?.on('message', (request: HashRequest) => {
  void answer(request).then((reply) => parentPort?.postMessage(reply));
});
