/** Turns AMQP messages into the records of Lambda's events for Amazon MQ. Pure. */
import { isUtf8 } from 'node:buffer';
import type { Message as AmqpMessage } from 'amqplib';
import { contentOf, type Message } from '../types.ts';

const PROPERTIES =
  `contentType contentEncoding deliveryMode priority correlationId replyTo expiration messageId type userId
  appId clusterId`.split(/\s+/);

/** The format of Java's date in Lambda's event, such as `Jan 1, 1970, 12:33:41 AM`. */
const DATE = new Intl.DateTimeFormat('en-US', { dateStyle: 'medium', timeStyle: 'medium', timeZone: 'UTC' });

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
