/** A gateway's queries to the daemon about one listener, including the calls that it forwards with their streams. */
import type { Call, ExecutedCall } from '../../../protocols/schema/invocation.ts';
import type { Answer } from '../../../protocols/schema/outcome.ts';
import { RemoteCall } from '../../../protocols/stream/client.ts';
import { ApiError } from '../../rest/errors.ts';
import type { Ask, Forward, ListenerMessage, ListenerReply } from '../messages.ts';

export class DaemonChannel {
  readonly send: (message: ListenerMessage) => void;
  readonly #pending = new Map<number, { resolve(value: never): void; reject(error: ApiError): void }>();
  readonly #streams = new Map<number, RemoteCall>();
  #nextId = 0;

  constructor(send: (message: ListenerMessage) => void) {
    this.send = send;
  }

  readonly ask: Ask = (type, query) =>
    new Promise((resolve, reject) => {
      const id = this.#nextId++;
      this.#pending.set(id, { resolve, reject });
      this.send({ type, id, query } as ListenerMessage);
    });

  /** @throws ApiError */
  async forward(
    target: Omit<Forward, 'call' | 'stream'>,
    { stream, ...call }: Call,
  ): Promise<Answer<ExecutedCall>> {
    if (stream === undefined) return this.ask('forward', { ...target, call, stream: null });
    const id = this.#nextId++;
    // Ask first, because a client that has already gone cancels the stream at once.
    const answer = this.ask('forward', { ...target, call, stream: { id, request: stream.request } });
    const remote = new RemoteCall(id, stream, (part) => this.send({ type: 'stream', part }));
    this.#streams.set(id, remote);
    try {
      return await answer;
    } finally {
      this.#streams.delete(id);
      remote.close();
    }
  }

  receive(message: Exclude<ListenerReply, { type: 'loan' }>): void {
    if (message.type === 'stream') return void this.#streams.get(message.part.id)?.receive(message.part);
    const pending = this.#pending.get(message.id);
    this.#pending.delete(message.id);
    if (message.type === 'reply') pending?.resolve(message.value as never);
    else pending?.reject(new ApiError(message.error.code, message.error.message, message.error.headers));
  }
}
