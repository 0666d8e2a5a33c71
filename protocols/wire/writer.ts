/**
 * Writes to a libp2p stream with back-pressure.
 *
 * The stream's own `onDrain()` caches its first promise, so it does not wait a second time (@libp2p/utils 7.4). This
 * module waits for the events instead.
 */
import type { Stream } from '@libp2p/interface';
import { asWireError, WireError } from './error.ts';

/** A writer waits while the stream has this many bytes buffered. */
const HIGH_WATER_BYTES = 128 * 1024;

/** Whether more may be written without growing a queue. */
export function isWritable(stream: Stream): boolean {
  return !stream.writableNeedsDrain && stream.writeBufferLength < HIGH_WATER_BYTES;
}

/** Resolves when more may be written. @throws WireError if the stream ends first */
export async function writable(stream: Stream): Promise<void> {
  while (!isWritable(stream)) {
    if (stream.status !== 'open') throw new WireError('CLOSED', 'the stream is closed');
    await new Promise<void>((resolve, reject) => {
      const onMore = () => settle(null);
      const onClose = (event: { readonly error?: Error }) =>
        settle(event.error ?? new Error('the stream is closed'));
      const settle = (error: Error | null) => {
        stream.removeEventListener('drain', onMore);
        stream.removeEventListener('idle', onMore);
        stream.removeEventListener('close', onClose);
        if (error === null) resolve();
        else reject(asWireError(error));
      };
      stream.addEventListener('drain', onMore);
      stream.addEventListener('idle', onMore);
      stream.addEventListener('close', onClose);
    });
  }
}

/**
 * Waits until the stream is writable, then sends the bytes.
 * @throws WireError if the stream ends before that
 */
export async function write(stream: Stream, bytes: Uint8Array): Promise<void> {
  await writable(stream);
  try {
    stream.send(bytes);
  } catch (cause) {
    throw asWireError(cause);
  }
}

/** Writes all chunks of `source` to the stream, and returns the number of bytes written. */
export async function writeAll(stream: Stream, source: AsyncIterable<Uint8Array>): Promise<number> {
  let count = 0;
  for await (const chunk of source) {
    await write(stream, chunk);
    count += chunk.length;
  }
  return count;
}

/** Returns the total length of the parts as unsigned LEB128, as `StreamReader.frame` and libp2p's `lpStream` expect. */
export function lengthPrefix(parts: readonly Uint8Array[]): Uint8Array {
  const prefix: number[] = [];
  let rest = parts.reduce((sum, part) => sum + part.length, 0);
  for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) prefix.push((rest % 0x80) | 0x80);
  return Uint8Array.of(...prefix, rest);
}

export const frame = (...parts: readonly Uint8Array[]): Uint8Array =>
  Buffer.concat([lengthPrefix(parts), ...parts]);

export async function writeFrame(stream: Stream, bytes: Uint8Array): Promise<void> {
  await write(stream, frame(bytes));
}

/** Closes the writing end once everything is sent. */
export async function finishWriting(stream: Stream): Promise<void> {
  try {
    await stream.close();
  } catch (cause) {
    throw asWireError(cause);
  }
}
