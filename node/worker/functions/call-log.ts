/** Decodes and bounds the log of one direct call, or the log between two calls. */
import { isAscii } from 'node:buffer';
import { StringDecoder } from 'node:string_decoder';
import type { OutputStream } from '../../../protocols/schema/attempt.ts';
import type { HandlerException } from '../../../protocols/schema/function.ts';
import { formatBytes } from '../../lib/format.ts';
import type { LogChunk } from './types.ts';

const RETAINED_BYTES = 256 * 1024;
export const MAX_LOG_BYTES = 8 * 1024 ** 2;

export function errorChunk(requestId: string, { type, message, stack }: HandlerException): LogChunk {
  const text = stack.includes(message) && stack !== '' ? stack : `${type}: ${message}\n${stack}`;
  return { requestId, stream: 'error', text };
}

export class CallLog {
  readonly #requestId: string | null;
  readonly #onLog: (chunk: LogChunk) => void;
  /** Created on demand, because only output that is not ASCII can end inside a character. */
  readonly #decoders: Partial<Record<OutputStream, StringDecoder>> = {};
  #bytes = 0;

  constructor(requestId: string | null, onLog: (chunk: LogChunk) => void) {
    this.#requestId = requestId;
    this.#onLog = onLog;
  }

  /** Appends output to the log. Returns false once the log exceeds MAX_LOG_BYTES. */
  write(stream: OutputStream, bytes: Buffer): boolean {
    const room = RETAINED_BYTES - this.#bytes;
    this.#bytes += bytes.length;
    if (room > 0)
      this.#emit(stream, this.#decode(stream, bytes.length > room ? bytes.subarray(0, room) : bytes));
    if (room >= 0 && bytes.length > room)
      this.#emit('stderr', `\n[log truncated after ${formatBytes(RETAINED_BYTES)}]\n`);
    return this.#bytes <= MAX_LOG_BYTES;
  }

  #decode(stream: OutputStream, bytes: Buffer): string {
    if (this.#decoders[stream] === undefined && isAscii(bytes)) return bytes.toString('latin1');
    this.#decoders[stream] ??= new StringDecoder();
    return this.#decoders[stream].write(bytes);
  }

  #emit(stream: OutputStream, text: string): void {
    if (text !== '') this.#onLog({ requestId: this.#requestId, stream, text });
  }
}
