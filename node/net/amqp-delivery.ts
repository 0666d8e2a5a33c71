/** Replies to, acknowledges and dead-letters one AMQP message. */
import type { ConfirmChannel, ConsumeMessage, MessagePropertyHeaders, Options } from 'amqplib';
import type { Delivery } from './broker.ts';

const FAILURES_HEADER = 'fsched-failures';
const ERROR_HEADER = 'fsched-error';
const DIRECT_REPLY_PREFIX = 'amq.rabbitmq.reply-to.';

interface Source {
  readonly channel: ConfirmChannel;
  readonly deadLetterQueue: string | null;
  readonly closed: AbortSignal;
  /** Makes one attempt on another connection, and ignores its failure. */
  readonly isolate: (publish: (channel: ConfirmChannel) => Promise<void>) => Promise<void>;
}

export function toDelivery(
  message: ConsumeMessage,
  { channel, deadLetterQueue, closed, isolate }: Source,
): Delivery {
  const { content, fields, properties } = message;
  const { messageId, replyTo, correlationId, headers = {} } = properties;
  const failures = failuresOf(headers);

  /** Throws synchronously if the properties cannot be encoded. */
  function publish(queue: string, body: Buffer, options: Options.Publish, via = channel): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    via.sendToQueue(queue, body, { ...options, persistent: true }, (error) =>
      error
        ? reject(new Error(`the broker refused a message for queue ${queue}; check whether it is full`))
        : resolve(),
    );
    return promise;
  }

  function copyTo(queue: string, reason: string): Promise<void> {
    // The broker would refuse another user's id, expire the copy, and route it to the CC queues too.
    const { userId: _user, expiration: _expiration, ...kept } = properties;
    const { CC: _cc, BCC: _bcc, ...original } = headers;
    const added = { [ERROR_HEADER]: reason, [FAILURES_HEADER]: failures + 1 };
    try {
      return publish(queue, content, { ...kept, headers: { ...original, ...added }, mandatory: true });
    } catch {
      // amqplib decodes some properties that it cannot encode again. They must not block the queue.
      return publish(queue, content, { headers: added, mandatory: true });
    }
  }

  function acknowledge(): void {
    closed.throwIfAborted();
    channel.ack(message);
  }

  return {
    body: content,
    id: messageId || null,
    replyTo: replyTo || null,
    correlationId: correlationId || null,
    traceparent: headers.traceparent,
    redelivered: fields.redelivered,
    failures,
    acknowledge,
    async reply(json) {
      // Not mandatory: a caller that has deleted its reply queue no longer wants the result.
      const options = { contentType: 'application/json', correlationId: correlationId || messageId };
      const send = (via: ConfirmChannel) => publish(replyTo, Buffer.from(json), options, via);
      // RabbitMQ 3.10 closes the connection over a direct address that it cannot decode, which would block the queue.
      await (replyTo.startsWith(DIRECT_REPLY_PREFIX) ? isolate(send) : send(channel));
    },
    async deadLetter(reason) {
      if (deadLetterQueue === null) return channel.reject(message, false);
      await copyTo(deadLetterQueue, reason);
      acknowledge();
    },
  };
}

/** Our own count plus the broker's. A publisher can put anything into these headers. */
function failuresOf(headers: MessagePropertyHeaders): number {
  const rejections = [headers['x-death']].flat().filter((death) => death?.reason === 'rejected');
  const counts: unknown[] = [headers[FAILURES_HEADER], ...rejections.map((death) => death?.count)];
  return counts.reduce<number>((sum, count) => sum + (typeof count === 'number' ? count >>> 0 : 0), 0);
}
