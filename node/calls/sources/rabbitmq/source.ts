/** A RabbitMQ queue. The prefetch limit bounds what the node holds, and a failed message returns to the queue. */

import { isUtf8 } from 'node:buffer';
import type { Message as AmqpMessage } from 'amqplib';
import type { Backlog, RabbitQueue } from '../../../../protocols/schema/event-source.ts';
import { type BackOffRange, backOff } from '../../../base/lib/back-off.ts';
import { pause } from '../../../base/lib/pause.ts';
import { Signal } from '../../../base/lib/signal.ts';
import { type Link, openLink } from '../../../base/net/amqp-link.ts';
import { checkQueue } from '../../../base/net/amqp-queue-check.ts';
import {
  type Batch,
  contentOf,
  type Failure,
  jsonList,
  type Message,
  type Source,
  type SourceContext,
} from '../types.ts';
import { untilRaised } from '../until-raised.ts';

/** The broker delivers a requeued message again at once, so the consumer waits before it requeues one. */
const RETRY: BackOffRange = { firstMs: 250, longestMs: 10_000 };
const MAX_PREFETCH = 10_000;
const IDLE_MS = 20_000;
const PROPERTIES =
  `contentType contentEncoding deliveryMode priority correlationId replyTo expiration messageId type userId
  appId clusterId`.split(/\s+/);

/** The format of Java's date in Lambda's event, such as `Jan 1, 1970, 12:33:41 AM`. */
const DATE = new Intl.DateTimeFormat('en-US', { dateStyle: 'medium', timeStyle: 'medium', timeZone: 'UTC' });

export async function connectRabbit(queue: RabbitQueue, context: SourceContext): Promise<Source> {
  const { AMQP_USERNAME: username = 'guest', AMQP_PASSWORD: password = 'guest' } = context.credentials;
  const endpoint = {
    url: queue.url,
    permit: null,
    signal: new AbortController().signal,
  };
  const link = await openLink({ ...endpoint, credentials: () => ({ username, password }) }, async () => {});
  return new RabbitSource(queue, context, link);
}

export class RabbitSource implements Source {
  readonly #queue: RabbitQueue;
  readonly #context: SourceContext;
  readonly #link: Link;
  readonly #changed = new Signal();
  readonly #waiting: { readonly message: AmqpMessage; readonly atMs: number }[] = [];
  /** Resolves with the consumer's tag. */
  #consuming: Promise<string> | undefined;
  #failures = 0;

  constructor(queue: RabbitQueue, context: SourceContext, link: Link) {
    this.#queue = queue;
    this.#context = context;
    this.#link = link;
    link.closed.addEventListener('abort', () => this.#changed.raise());
  }

  check(): Promise<void> {
    return checkQueue(this.#link, this.#queue.queue);
  }

  async backlog(): Promise<Backlog> {
    this.#link.closed.throwIfAborted();
    const { messageCount } = await this.#link.channel.checkQueue(this.#queue.queue);
    return { messages: messageCount + this.#waiting.length, partitions: null };
  }

  async next(signal: AbortSignal): Promise<Batch | null> {
    const { clock, settings } = this.#context;
    this.#consuming ??= this.#consume();
    await this.#consuming;
    for (const untilMs = clock.monotonicMs() + IDLE_MS; !signal.aborted;) {
      this.#link.closed.throwIfAborted();
      const nowMs = clock.monotonicMs();
      const isFull = this.#waiting.length >= settings.batchSize;
      const dueAtMs = (this.#waiting[0]?.atMs ?? Number.POSITIVE_INFINITY) + settings.batchWindowMs;
      if (isFull || dueAtMs <= nowMs) return this.#take(signal);
      if (nowMs >= untilMs) break;
      await untilRaised(this.#changed, clock, Math.min(dueAtMs, untilMs) - nowMs, signal);
    }
    return null;
  }

  /** A quorum queue would count the return of a prefetched message as a failed delivery. */
  async takeRest(signal: AbortSignal): Promise<Batch | null> {
    const tag = await this.#consuming;
    if (this.#link.closed.aborted) return null;
    this.#consuming = undefined;
    if (tag !== undefined) await this.#link.channel.cancel(tag);
    return this.#waiting.length > 0 ? this.#take(signal) : null;
  }

  eventOf(messages: readonly Message[]): string {
    const { url, queue } = this.#queue;
    const key = JSON.stringify(`${queue}::${decodeURIComponent(new URL(url).pathname.slice(1)) || '/'}`);
    return `{"eventSource":"aws:rmq","eventSourceArn":${JSON.stringify(url)},"rmqMessagesByQueue":{${key}:${jsonList(messages)}}}`;
  }

  async close(): Promise<void> {
    this.#link.close();
  }

  #take(signal: AbortSignal): Batch {
    const { batchSize } = this.#context.settings;
    const taken = this.#waiting.splice(0, batchSize).map(({ message }) => message);
    return {
      messages: taken.map(toMessage),
      isFull: taken.length === batchSize,
      isRevoked: () => this.#link.closed.aborted,
      settle: (failure) => this.#settle(taken, failure, signal),
    };
  }

  /** With one call at a time, nothing is fetched beyond its batch, so a requeued message keeps its place. */
  async #consume(): Promise<string> {
    const { channel, close } = this.#link;
    const { queue } = this.#queue;
    const { clock, settings } = this.#context;
    const { batchSize, maxConcurrency } = settings;
    await channel.prefetch(Math.min(MAX_PREFETCH, batchSize * (maxConcurrency ?? 1)));
    const { consumerTag } = await channel.consume(queue, (message) => {
      if (message === null) return close(new Error(`queue ${queue} was deleted or became unavailable`));
      const count = this.#waiting.push({ message, atMs: clock.monotonicMs() });
      if (count === 1 || count >= batchSize) this.#changed.raise();
    });
    return consumerTag;
  }

  async #settle(
    taken: readonly AmqpMessage[],
    failure: Failure | null,
    signal: AbortSignal,
  ): Promise<number> {
    const { channel, closed } = this.#link;
    const failed = taken.filter(({ fields }) => failure?.ids.has(String(fields.deliveryTag)));
    if (failure !== null) await pause(this.#context.clock, backOff(RETRY, this.#failures++), signal);
    else this.#failures = 0;
    closed.throwIfAborted();
    // Requeue first: an acknowledgement makes room for later messages, which would overtake the failed ones.
    const last = failed.at(-1);
    const isAlone = this.#context.settings.maxConcurrency === 1;
    if (last !== undefined && isAlone && failed.length === taken.length) channel.nack(last, true, true);
    else for (const message of failed) channel.nack(message, false, true);
    for (const message of taken)
      if (!failure?.ids.has(String(message.fields.deliveryTag))) channel.ack(message);
    return 0;
  }
}

/** Turns AMQP messages into the records of Lambda's events for Amazon MQ. */
export function toMessage({ content, fields, properties }: AmqpMessage): Message {
  const { headers = {}, timestamp } = properties;
  const time = new Date(1000 * timestamp);
  const basicProperties = {
    ...Object.fromEntries(PROPERTIES.map((name) => [name, Reflect.get(properties, name) ?? null])),
    headers: Object.fromEntries(Object.entries(headers).map(([name, value]) => [name, headerOf(value)])),
    timestamp: Number.isNaN(time.getTime()) ? null : DATE.format(time).replace(/\s/g, ' '),
    bodySize: content.length,
  };
  const record = { basicProperties, redelivered: fields.redelivered };
  return {
    id: String(fields.deliveryTag),
    orderKey: '',
    json: JSON.stringify({ ...record, data: content.toString('base64') }),
    fields: () => (isUtf8(content) ? { ...record, data: contentOf(String(content)) } : null),
  };
}

const headerOf = (value: unknown): unknown =>
  typeof value === 'string' || Buffer.isBuffer(value) ? { bytes: [...Buffer.from(value)] } : value;
