import type { Stream } from '@libp2p/interface';
import type { Value } from '../schema/fields.ts';
import { type Call, type CallResult, NODE_LOST, NODE_UNREACHABLE } from '../schema/invocation.ts';
import { decode } from '../wire/codec.ts';
import { asWireError, WireError } from '../wire/error.ts';
import { StreamReader } from '../wire/reader.ts';
import type { Soon } from './frames.ts';
import { batchWriter } from './frames.ts';
import { InvokeRequest, InvokeResponse, MAX_FRAME_BYTES } from './index.ts';

/** The calling end of one stream. */
export class InvokeClient {
  readonly #stream: Stream;
  readonly #send: (request: Value<typeof InvokeRequest>) => void;
  readonly #pending = new Map<number, (result: CallResult) => void>();
  #nextId = 0;
  /** Resolves when the stream has ended. */
  readonly closed: Promise<void>;

  constructor(stream: Stream, soon: Soon) {
    this.#stream = stream;
    this.#send = batchWriter(stream, InvokeRequest, soon);
    this.closed = this.#read();
  }

  async call(taskId: string, call: Call): Promise<CallResult> {
    if (this.#stream.status !== 'open') return NODE_UNREACHABLE;
    const id = this.#nextId++;
    this.#send({ id, taskId, call });
    return new Promise((resolve) => this.#pending.set(id, resolve));
  }

  async #read(): Promise<void> {
    const reader = new StreamReader(this.#stream);
    try {
      for (;;) {
        const bytes = await reader.gatheredFrame(MAX_FRAME_BYTES);
        if (bytes === null) throw new WireError('TRUNCATED', 'the peer ended the stream');
        const { id, result } = decode(InvokeResponse, bytes);
        this.#pending.get(id)?.(result);
        this.#pending.delete(id);
      }
    } catch (error) {
      this.#stream.abort(asWireError(error));
      for (const resolve of this.#pending.values()) resolve(NODE_LOST);
      this.#pending.clear();
    }
  }
}
