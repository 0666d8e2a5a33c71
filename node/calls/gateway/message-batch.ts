/**
 * Sends the messages of one event loop turn in one write, which is cheaper than serializing each message separately.
 */
import type { Clock } from '../../base/lib/ports.ts';

export class MessageBatch<Message> {
  readonly #write: (messages: readonly Message[]) => void;
  readonly #clock: Pick<Clock, 'soon'>;
  #messages: Message[] = [];

  constructor(write: (messages: readonly Message[]) => void, clock: Pick<Clock, 'soon'>) {
    this.#write = write;
    this.#clock = clock;
  }

  add(message: Message): void {
    if (this.#messages.push(message) === 1) this.#clock.soon(() => this.flush());
  }

  flush(): void {
    const messages = this.#messages;
    this.#messages = [];
    if (messages.length > 0) this.#write(messages);
  }
}
