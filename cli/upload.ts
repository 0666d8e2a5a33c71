/** Sends local files to the cluster. */
import { constants, createReadStream } from 'node:fs';
import { access, stat } from 'node:fs/promises';
import { basename } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { UploadedFile } from '../client/index.ts';
import type { ApiClient } from './api-client.ts';
import { Encoded } from './api-request.ts';
import { CliError, EXIT } from './exit-codes.ts';
import { formatBytes } from './format.ts';
import { showProgress } from './output.ts';

/** Passes a file to `send` as a request body, and shows how much of it has been sent. */
export async function sendFile<T>(path: string, send: (body: Encoded) => Promise<T>): Promise<T> {
  await checkReadable(path);
  const { size, mtimeMs } = await stat(path);
  let sentBytes = 0;
  // A file-backed Blob would report its size modulo 4 GiB.
  async function* read(): AsyncGenerator<Buffer<ArrayBuffer>> {
    const changed = new DOMException('the file has changed', 'NotReadableError');
    sentBytes = 0;
    for await (const chunk of createReadStream(path)) {
      sentBytes += chunk.length;
      if (sentBytes > size || (sentBytes === size && (await stat(path)).mtimeMs !== mtimeMs)) throw changed;
      yield chunk;
    }
    if (sentBytes < size) throw changed;
  }
  const done = showProgress(
    () => `uploading ${basename(path)} (${formatBytes(sentBytes)} of ${formatBytes(size)})`,
  );
  return send(
    new Encoded({ size, stream: () => ReadableStream.from(read()) }, 'application/octet-stream'),
  ).finally(done);
}

/** Like `sendFile`, for content of unknown size. If reading it fails, the request is broken off. */
export async function sendStream<T>(
  name: string,
  content: AsyncIterable<Buffer<ArrayBuffer>>,
  send: (body: Encoded) => Promise<T>,
): Promise<T> {
  let sentBytes = 0;
  let isStarted = false;
  let failure: unknown;
  async function* read(): AsyncGenerator<Buffer<ArrayBuffer>> {
    try {
      if (isStarted)
        throw new CliError(EXIT.REFUSED, `the node is busy, and ${name} cannot be sent twice; try again`);
      isStarted = true;
      for await (const chunk of content) {
        sentBytes += chunk.length;
        yield chunk;
      }
    } catch (error) {
      failure = error;
      throw error;
    }
  }
  const done = showProgress(() => `uploading ${name} (${formatBytes(sentBytes)})`);
  return send(new Encoded({ stream: () => ReadableStream.from(read()) }, 'application/octet-stream'))
    .catch((error: unknown) => Promise.reject(failure instanceof CliError ? failure : error))
    .finally(done);
}

export const uploadFile = (client: ApiClient, path: string): Promise<UploadedFile> =>
  sendFile(path, (body) => throughElections(() => client.post('/files', { body })));

const ELECTION_MS = 15_000;
const PAUSE_MS = 1_000;

/**
 * Retries an upload during an election. The node does not buffer uploads, so it cannot resend one to the next master.
 */
export async function throughElections<T>(send: () => Promise<T>): Promise<T> {
  const endMs = performance.now() + ELECTION_MS;
  for (;;) {
    try {
      return await send();
    } catch (error) {
      const { code } = error as { readonly code?: unknown };
      if ((code !== 'NO_MASTER' && code !== 'UNAVAILABLE') || performance.now() > endMs) throw error;
      await delay(PAUSE_MS);
    }
  }
}

/**
 * Throws unless the file is readable. This is checked first, because a file-backed Blob does not report why a read
 * failed.
 */
export async function checkReadable(file: string): Promise<void> {
  const refuse = (cause: unknown): never => {
    throw CliError.because(EXIT.USAGE, 'cannot read the file', cause);
  };
  // Check the type before opening, because opening a FIFO blocks until it has a writer.
  if (!(await stat(file).catch(refuse)).isFile())
    throw new CliError(EXIT.USAGE, `${file} is not a file: give the path of one regular file`);
  await access(file, constants.R_OK).catch(refuse);
}
