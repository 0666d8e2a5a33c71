/**
 * Chooses the idempotency key of a message's run. A message id gives the same key on every master. A message without
 * one gets a random key, which this master reuses when the broker redelivers the message: otherwise a run that outlasts
 * the broker's consumer timeout would be started again for ever.
 */
import { createHash } from 'node:crypto';
import type { Trigger } from '../../../../protocols/schema/trigger.ts';
import type { Random } from '../../../lib/ports.ts';
import type { Message } from '../../../net/broker.ts';

/** Headers are ASCII, so no client can send a key with this prefix. */
const PREFIX = '✉';

const hashOf = (...fields: unknown[]) => createHash('sha256').update(JSON.stringify(fields));
const contentOf = ({ replyTo, correlationId, failures, body }: Message): string =>
  hashOf(replyTo, correlationId, failures).update(body).digest('hex');

export class MessageKeys {
  readonly #trigger: Trigger;
  readonly #random: Random;
  #interrupted: { readonly content: string; readonly key: string }[] = [];

  constructor(trigger: Trigger, random: Random) {
    this.#trigger = trigger;
    this.#random = random;
  }

  /** A dead letter that is moved back into the queue has more `failures`, and so gets a new run. */
  take(message: Message): string {
    if (message.id === null && message.redelivered) {
      const content = contentOf(message);
      const known = this.#interrupted.find((each) => each.content === content);
      this.#interrupted = this.#interrupted.filter((each) => each !== known);
      if (known) return known.key;
    }
    const id = message.id ?? this.#random.id();
    return `${PREFIX} ${hashOf(this.#trigger.id, id, message.failures).digest('hex')}`;
  }

  /** The session ended before the message was settled. */
  release(message: Message, key: string): void {
    if (message.id !== null) return;
    this.#interrupted.push({ content: contentOf(message), key });
    if (this.#interrupted.length > this.#trigger.settings.prefetch) this.#interrupted.shift();
  }
}
