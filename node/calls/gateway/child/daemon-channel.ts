/** A gateway's queries to the daemon. */
import { ApiError } from '../../http/errors.ts';
import type { Ask, Query, Reply, ServiceMessage } from '../messages.ts';

export class DaemonChannel {
  readonly send: (message: ServiceMessage) => void;
  readonly #pending = new Map<number, { resolve(value: unknown): void; reject(error: ApiError): void }>();
  #nextId = 0;

  constructor(send: (message: ServiceMessage) => void) {
    this.send = send;
  }

  readonly ask: Ask = (type, query) =>
    new Promise((resolve, reject) => {
      const id = this.#nextId++;
      this.#pending.set(id, { resolve, reject });
      this.send({ type: 'query', query: { type, id, query } as Query });
    });

  receive(message: Reply): void {
    const pending = this.#pending.get(message.id);
    this.#pending.delete(message.id);
    if (message.type === 'reply') pending?.resolve(message.value);
    else pending?.reject(new ApiError(message.error.code, message.error.message, message.error.headers));
  }
}
