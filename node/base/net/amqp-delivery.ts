/** Replies to, dead-letters and acknowledges or rejects one AMQP message. */
import type { ConsumeMessage, MessagePropertyHeaders } from 'amqplib';
import { DELIVERY_COUNT_HEADER, deadLetterProperties, FAILURES_HEADER } from './amqp-dead-letter.ts';
import type { Link } from './amqp-link.ts';
import type { Publisher } from './amqp-publisher.ts';
import { maxPropertyBytes, rawPropertiesOf, sendRaw } from './amqp-raw.ts';
import type { Delivery } from './broker.ts';

export function toDelivery(message: ConsumeMessage, source: Link, publisher: Publisher): Delivery {
  const { content: body, fields } = message;
  const { messageId, replyTo, correlationId, headers = {} } = message.properties;
  const failures = failuresOf(headers);
  return {
    body,
    id: messageId || null,
    replyTo: replyTo || null,
    correlationId: correlationId || null,
    traceparent: headers.traceparent,
    redelivered: fields.redelivered,
    nearsDeliveryLimit: fields.redelivered && DELIVERY_COUNT_HEADER in headers,
    failures,
    reply: (json) =>
      publisher.publish(replyTo, (channel, confirm) => {
        // The reply is not marked mandatory, because a caller that has deleted its reply queue no longer wants the
        // result.
        const options = { contentType: 'application/json', correlationId: correlationId || messageId };
        channel.sendToQueue(replyTo, Buffer.from(json), { ...options, persistent: true }, confirm);
      }),
    copyTo: (queue, reason) =>
      publisher.publish(queue, (channel, confirm) => {
        const failure = { reason, count: failures + 1 };
        const properties = deadLetterProperties(rawPropertiesOf(message), failure, maxPropertyBytes(channel));
        sendRaw(channel, { queue, properties, body }, confirm);
      }),
    settle(how) {
      if (source.closed.aborted) return false;
      try {
        if (how === 'acknowledge') source.channel.ack(message);
        else source.channel.reject(message, false);
        return true;
      } catch (error) {
        // The channel is closing, and amqplib has not reported it yet.
        source.close(error as Error);
        return false;
      }
    },
  };
}

/**
 * Returns how often the message has failed: fsched's failure header plus the broker's count of rejections. A publisher
 * can put anything into these headers.
 */
function failuresOf(headers: MessagePropertyHeaders): number {
  const rejections = [headers['x-death']].flat().filter((death) => death?.reason === 'rejected');
  const counts: unknown[] = [headers[FAILURES_HEADER], ...rejections.map((death) => death?.count)];
  return counts.reduce<number>((sum, count) => sum + (typeof count === 'number' ? count >>> 0 : 0), 0);
}
