/**
 * Publishes replies and dead letters on connections that are separate from the consumer's, for two reasons. The broker
 * closes a channel after a forbidden publish, which would requeue every message in progress. The broker also stops
 * reading from a publisher during a memory or disk alarm, which would delay all acknowledgements.
 */
import { randomUUID } from 'node:crypto';
import type { ConfirmChannel } from 'amqplib';
import { Mutex } from '../lib/mutex.ts';
import {
  ACCESS_REFUSED,
  type Endpoint,
  type Link,
  NOT_FOUND,
  onSpareChannel,
  openLink,
  replyCodeOf,
} from './amqp-link.ts';

const DIRECT_REPLY_PREFIX = 'amq.rabbitmq.reply-to.';
const EMPTY = Buffer.alloc(0);

/** Sends one message, and passes `confirm` on as its confirmation callback. */
export type Send = (channel: ConfirmChannel, confirm: (error: unknown) => void) => void;

export class Publisher {
  readonly #endpoint: Endpoint;
  readonly #deadLetterQueue: string | null;
  readonly #isolation = new Mutex();
  readonly #links: { shared?: Promise<Link>; isolated?: Promise<Link> } = {};
  readonly #blocked = new Map<Link, string>();

  constructor(endpoint: Endpoint, deadLetterQueue: string | null) {
    this.#endpoint = endpoint;
    this.#deadLetterQueue = deadLetterQueue;
  }

  get blocked(): string | null {
    const [reason] = this.#blocked.values();
    return reason === undefined ? null : `the broker blocks publishers: ${reason}`;
  }

  /** Creates the dead-letter queue, and tests the permission to publish with a message that no queue receives. */
  async check(): Promise<void> {
    const queue = `fsched.permission-check.${randomUUID()}`;
    const link = await openLink(this.#endpoint, async (link) => {
      await this.#declareDeadLetterQueue(link);
      // During a memory or disk alarm the broker confirms nothing, so the check ends without a result. A missing
      // publish permission then goes unnoticed, and stalls the trigger later.
      const blocked = new Promise((resolve) => link.connection.once('blocked', resolve));
      const send: Send = (channel, confirm) => channel.sendToQueue(queue, EMPTY, {}, confirm);
      await Promise.race([confirmed(link, queue, send), blocked]);
    }).catch(explain);
    link.close();
  }

  async publish(queue: string, send: Send): Promise<void> {
    if (!queue.startsWith(DIRECT_REPLY_PREFIX))
      return confirmed(await this.#link('shared'), queue, send).catch(explain);
    // RabbitMQ 3.10 closes the connection if it cannot decode a direct reply-to address. Direct replies are therefore
    // sent one at a time on a separate connection, and are never retried.
    await this.#isolation.take(async () => {
      const link = await this.#link('isolated');
      await confirmed(link, queue, send).catch(() => link.close());
    });
  }

  #link(role: 'shared' | 'isolated'): Promise<Link> {
    const forget = (): void => void delete this.#links[role];
    const open = async (): Promise<Link> => {
      const link = await openLink(this.#endpoint, (link) => this.#prepare(link));
      link.closed.addEventListener('abort', forget);
      return link;
    };
    this.#links[role] ??= open().catch((error) => {
      forget();
      throw error;
    });
    return this.#links[role];
  }

  async #prepare(link: Link): Promise<void> {
    const unblock = (): void => void this.#blocked.delete(link);
    link.connection.on('blocked', (reason) => this.#blocked.set(link, reason)).on('unblocked', unblock);
    link.closed.addEventListener('abort', unblock);
    // Only dead letters are published as mandatory, so only they can be returned. The broker returns a message before
    // confirming it, so closing the link here makes `confirmed` ignore the confirmation.
    link.channel.on('return', () =>
      link.close(new Error(`the dead-letter queue ${this.#deadLetterQueue} was deleted`)),
    );
    await this.#declareDeadLetterQueue(link);
  }

  async #declareDeadLetterQueue(link: Link): Promise<void> {
    const queue = this.#deadLetterQueue;
    if (queue === null) return;
    // Check for the queue first, because declaring an existing queue with different arguments fails.
    await onSpareChannel(link, (channel) => channel.checkQueue(queue)).catch(async (error) => {
      if (replyCodeOf(error) !== NOT_FOUND) throw error;
      await onSpareChannel(link, (channel) => channel.assertQueue(queue, { durable: true })).catch(
        (error) => {
          if (replyCodeOf(error) !== ACCESS_REFUSED) throw error;
          throw new Error(
            `the dead-letter queue ${queue} does not exist; create it, or give the broker user the configure permission on it`,
          );
        },
      );
    });
  }
}

async function confirmed({ channel, closed }: Link, queue: string, send: Send): Promise<void> {
  closed.throwIfAborted();
  const error = await new Promise((resolve) => send(channel, resolve));
  // amqplib fails the confirmations of a closing channel before it reports the broker's reason.
  if (error) await new Promise(setImmediate);
  closed.throwIfAborted();
  if (error) throw new Error(`the broker refused a message for queue ${queue}; check whether it is full`);
}

function explain(error: Error): never {
  // biome-ignore lint/plugin: The message is the broker's.
  if (replyCodeOf(error) !== ACCESS_REFUSED || !error.message.includes('amq.default')) throw error;
  throw new Error(
    'the broker user cannot publish replies and dead letters; give it the write permission on amq.default',
  );
}
