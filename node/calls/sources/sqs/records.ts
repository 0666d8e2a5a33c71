/** Turns SQS messages into the records of Lambda's events. Pure. */

import type { MessageAttributeValue, Message as SqsMessage } from '@aws-sdk/client-sqs';
import { isRecord, strict } from '../../../../protocols/schema/event-filter.ts';
import type { SqsQueue } from '../../../../protocols/schema/event-source.ts';
import { isFifo } from '../../../../protocols/schema/event-source-fields.ts';
import { orNull } from '../../../base/lib/or-null.ts';
import { contentOf, type Message } from '../types.ts';

export function toMessage(received: SqsMessage, queue: SqsQueue, queueArn: string): Message {
  const { MessageId: id = '', Body: body = '', Attributes: attributes = {} } = received;
  const custom = Object.entries(received.MessageAttributes ?? {});
  const record = {
    messageId: id,
    receiptHandle: received.ReceiptHandle,
    body,
    attributes,
    messageAttributes: Object.fromEntries(custom.map(([name, value]) => [name, attributeOf(value)])),
    ...(custom.length > 0 && { md5OfMessageAttributes: received.MD5OfMessageAttributes }),
    md5OfBody: received.MD5OfBody,
    eventSource: 'aws:sqs',
    eventSourceARN: queueArn,
    awsRegion: queue.region,
  };
  const json = queue.unwrap === null ? JSON.stringify(record) : UNWRAP[queue.unwrap](body);
  const problem = `message ${id} is not ${EXPECTED[queue.unwrap ?? 'sns']}`;
  return {
    id,
    orderKey: isFifo(queue) ? (attributes.MessageGroupId ?? '') : null,
    ...(json === undefined ? { json: null, problem } : { json }),
    fields: () => ({ ...record, body: filteredBody(body) }),
  };
}

/** A JSON array is neither an object nor plain text. A mismatch deletes the message, so both kinds of pattern test it. */
const filteredBody = (body: string): unknown =>
  /^\s*\[/.test(body) && orNull(() => JSON.parse(body)) !== null ? body : strict(contentOf(body));

const attributeOf = ({ StringValue, BinaryValue, DataType }: MessageAttributeValue): object => ({
  stringValue: StringValue,
  binaryValue: BinaryValue && Buffer.from(BinaryValue).toString('base64'),
  stringListValues: [],
  binaryListValues: [],
  dataType: DataType,
});

const EXPECTED = {
  s3: 'an S3 notification',
  sns: 'an SNS notification; turn off raw message delivery in the subscription',
  eventbridge: 'an EventBridge event',
} as const;

/** Returns the event in a message, null if the message is only a test, or undefined if it is something else. */
type Unwrap = (body: string) => string | null | undefined;

function fieldsOf(body: string): Readonly<Record<string, unknown>> {
  const content = contentOf(body);
  return isRecord(content) ? content : {};
}

const unwrapS3: Unwrap = (body) => {
  const { Records, Event, Type, Message } = fieldsOf(body);
  if (Type === 'Notification' && typeof Message === 'string') return unwrapS3(Message);
  if (Event === 's3:TestEvent') return null;
  return Array.isArray(Records) && Records[0]?.eventSource === 'aws:s3' ? body : undefined;
};

const unwrapSns: Unwrap = (body) => {
  const { SigningCertURL: SigningCertUrl, UnsubscribeURL: UnsubscribeUrl, ...fields } = fieldsOf(body);
  if (fields.Type !== 'Notification' || typeof fields.Message !== 'string') return undefined;
  const subscription = URL.parse(String(UnsubscribeUrl))?.searchParams.get('SubscriptionArn');
  const Sns = { Subject: null, MessageAttributes: {}, ...fields, SigningCertUrl, UnsubscribeUrl };
  const EventSubscriptionArn = subscription ?? fields.TopicArn;
  return JSON.stringify({
    Records: [{ EventSource: 'aws:sns', EventVersion: '1.0', EventSubscriptionArn, Sns }],
  });
};

const UNWRAP: Readonly<Record<keyof typeof EXPECTED, Unwrap>> = {
  s3: unwrapS3,
  sns: unwrapSns,
  eventbridge: (body) => ('detail-type' in fieldsOf(body) ? body : undefined),
};
