import type { Stream } from '@libp2p/interface';
import { ControlRequest, ControlResponse } from '../schema/messages.ts';
import { readMessage, sendMessage } from '../wire/codec.ts';
import { type Timers, within } from '../wire/deadline.ts';
import { StreamReader } from '../wire/reader.ts';
import { finishWriting } from '../wire/writer.ts';
import { CALL_LIMIT_MS, MAX_FRAME_BYTES } from './index.ts';

export interface CallOptions {
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal | undefined;
}

/** Makes sequential calls over one stream. */
export class ControlCaller {
  readonly #stream: Stream;
  readonly #reader: StreamReader;
  readonly #timers: Timers;

  constructor(stream: Stream, dependencies: { readonly timers: Timers }) {
    this.#stream = stream;
    this.#reader = new StreamReader(stream);
    this.#timers = dependencies.timers;
  }

  /** False once the stream has failed or the peer has closed it. */
  get isOpen(): boolean {
    return this.#stream.status === 'open' && this.#stream.remoteWriteStatus === 'writable';
  }

  /**
   * Sends a request and returns the peer's response.
   * @throws WireError, with the code TRUNCATED if the peer closed the stream without reading the request
   */
  call(
    request: ControlRequest,
    { timeoutMs = CALL_LIMIT_MS, signal }: CallOptions,
  ): Promise<ControlResponse> {
    const exchange = async () => {
      await sendMessage(this.#stream, ControlRequest, request, MAX_FRAME_BYTES);
      return readMessage(this.#reader, ControlResponse, MAX_FRAME_BYTES);
    };
    return within(this.#stream, timeoutMs, this.#timers, exchange, signal);
  }

  async close(): Promise<void> {
    await finishWriting(this.#stream).catch((error: Error) => this.#stream.abort(error));
  }
}
