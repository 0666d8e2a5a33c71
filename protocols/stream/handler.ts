/**
 * The serving side of the stream protocol, on the node that hosts the process. It gives the node a `CallStream` that
 * represents the remote client.
 */

import { Readable } from 'node:stream';
import type { Stream } from '@libp2p/interface';
import { batchWriter } from '../invoke/frames.ts';
import type { InvokeHandlerDependencies } from '../invoke/handler.ts';
import { MAX_FRAME_BYTES } from '../invoke/index.ts';
import type { CallStream, RequestHead, ResponseHead, StreamProducer } from '../schema/call-stream.ts';
import { decode } from '../wire/codec.ts';
import { asWireError, WireError } from '../wire/error.ts';
import { StreamReader } from '../wire/reader.ts';
import { finishWriting, writable } from '../wire/writer.ts';
import { ReceiveWindow, SendWindow, WINDOW_BYTES } from './flow.ts';
import { CallerMessage, type CallerPart, HostMessage, type HostPart } from './index.ts';

type Send = (message: HostMessage) => void;

/**
 * The limit for one call's buffered input. A well-behaved sender stays far below this limit, because it exceeds its
 * flow control window by at most one read from its source.
 */
const MAX_HELD_BYTES = 16 * WINDOW_BYTES;

/**
 * Serves calls concurrently until the caller ends the stream, which cancels the unfinished calls.
 * @throws WireError
 */
export async function serveStreams(
  stream: Stream,
  { soon, budget, onCall }: InvokeHandlerDependencies,
): Promise<void> {
  const reader = new StreamReader(stream, budget);
  const write = batchWriter(stream, HostMessage, soon);
  // A process's output calls this from event handlers, where an exception would end the node.
  const send: Send = (message) => {
    try {
      write(message);
    } catch (error) {
      stream.abort(asWireError(error));
    }
  };
  const clients = new Map<number, RemoteClient>();
  try {
    for (;;) {
      // Apply back-pressure: start no more calls while the caller is not reading its responses.
      await writable(stream);
      const bytes = await reader.gatheredFrame(MAX_FRAME_BYTES);
      if (bytes === null) return await finishWriting(stream);
      const message = decode(CallerMessage, bytes);
      const { id } = message;
      if (message.type !== 'call') {
        clients.get(id)?.receive(message);
        continue;
      }
      const client = new RemoteClient(id, message.request as RequestHead | null, send);
      if (message.wantsInterim) client.inform = (head) => send({ id, type: 'interim', head });
      const { body } = message;
      if (body !== undefined) client.wholeInput = () => body;
      clients.set(id, client);
      onCall(message.taskId, { ...message.call, stream: client })
        .then((result) => {
          clients.delete(id);
          send({ id, type: 'result', result });
        })
        .catch((error: Error) => stream.abort(error));
    }
  } finally {
    for (const [id, client] of clients) client.receive({ id, type: 'cancel' });
  }
}

/** Stands in for the client of one call. */
export class RemoteClient implements CallStream {
  readonly request: RequestHead | null;
  inform?: (head: ResponseHead) => void;
  wholeInput?: () => Uint8Array;
  readonly #id: number;
  readonly #send: (message: HostPart) => void;
  readonly #response: SendWindow;
  #producer: StreamProducer | undefined;
  #upload: { readonly input: Readable; readonly window: ReceiveWindow } | undefined;
  #isCancelled = false;

  constructor(id: number, request: RequestHead | null, send: (message: HostPart) => void) {
    this.request = request;
    this.#id = id;
    this.#send = send;
    this.#response = new SendWindow((chunk) => send({ id, type: 'data', chunk }));
  }

  attach(producer: StreamProducer): void {
    this.#producer = producer;
    if (this.#isCancelled) producer.onCancel();
  }

  openInput(): Readable {
    const id = this.#id;
    const window = new ReceiveWindow((bytes) => this.#send({ id, type: 'ack', bytes }));
    this.#upload = { input: new Readable({ read: () => window.drained() }), window };
    this.#send({ id, type: 'pull' });
    return this.#upload.input;
  }

  begin(head: ResponseHead): void {
    this.#send({ id: this.#id, type: 'head', head });
  }

  write(chunk: Uint8Array): boolean {
    return this.#response.write(chunk);
  }

  end(): void {
    this.#send({ id: this.#id, type: 'end' });
  }

  receive(message: CallerPart): void {
    if (message.type === 'ack') {
      if (this.#response.acknowledge(message.bytes)) this.#producer?.onDrain();
    } else if (message.type === 'cancel') {
      this.#isCancelled = true;
      this.#producer?.onCancel();
    } else {
      if (this.#upload === undefined) throw new WireError('MALFORMED', 'input came before it was asked for');
      const { input, window } = this.#upload;
      if (input.readableLength > MAX_HELD_BYTES) throw new WireError('TOO_LARGE', 'input exceeds its window');
      if (message.type === 'data') window.received(message.chunk, input.push(message.chunk));
      // Pushing data after the end of the input emits an error event, which must not crash the daemon.
      else input.on('error', () => {}).push(null);
    }
  }
}
