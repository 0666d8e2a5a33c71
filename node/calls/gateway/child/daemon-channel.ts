/** A gateway's queries to the daemon on one channel, including the calls that it forwards with their streams. */
import type { Call, CallResult, ExecutedCall } from '../../../../protocols/schema/invocation.ts';
import type { Answer } from '../../../../protocols/schema/outcome.ts';
import { RemoteCall } from '../../../../protocols/stream/client.ts';
import { ApiError } from '../../http/errors.ts';
import type { Ask, ChannelMessage, ChannelReply, Forward, PassedCall } from '../messages.ts';

export class DaemonChannel {
  readonly send: (message: ChannelMessage) => void;
  readonly #pending = new Map<number, { resolve(value: unknown): void; reject(error: ApiError): void }>();
  readonly #streams = new Map<number, RemoteCall>();
  #nextId = 0;

  constructor(send: (message: ChannelMessage) => void) {
    this.send = send;
  }

  readonly ask: Ask = (type, query) =>
    new Promise((resolve, reject) => {
      const id = this.#nextId++;
      this.#pending.set(id, { resolve, reject });
      this.send({ type, id, query } as ChannelMessage);
    });

  /** @throws ApiError */
  forward(target: Omit<Forward, 'call' | 'stream'>, call: Call): Promise<Answer<ExecutedCall>> {
    return this.#pass(call, (passed) => this.ask('forward', { ...target, ...passed }));
  }

  /** @throws ApiError */
  serve(taskId: string, call: Call): Promise<CallResult> {
    return this.#pass(call, (passed) => this.ask('serve', { taskId, ...passed }));
  }

  async #pass<Reply>(
    { stream, ...call }: Call,
    ask: (passed: Omit<PassedCall, 'taskId'>) => Promise<Reply>,
  ): Promise<Reply> {
    if (stream === undefined) return ask({ call, stream: null });
    const id = this.#nextId++;
    // Ask first, because a client that has already gone cancels the stream at once.
    const answer = ask({ call, stream: { id, request: stream.request } });
    const remote = new RemoteCall(id, stream, (part) => this.send({ type: 'stream', part }));
    this.#streams.set(id, remote);
    try {
      return await answer;
    } finally {
      this.#streams.delete(id);
      remote.close();
    }
  }

  receive(message: Exclude<ChannelReply, { type: 'loan' }>): void {
    if (message.type === 'stream') return void this.#streams.get(message.part.id)?.receive(message.part);
    const pending = this.#pending.get(message.id);
    this.#pending.delete(message.id);
    if (message.type === 'reply') pending?.resolve(message.value);
    else pending?.reject(new ApiError(message.error.code, message.error.message, message.error.headers));
  }
}
