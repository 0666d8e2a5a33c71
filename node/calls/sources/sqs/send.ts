/** Sends single messages to queues, for the destinations of asynchronous events. */
import { hash } from 'node:crypto';
import { Agent as HttpAgent } from 'node:http';
import { Agent as HttpsAgent } from 'node:https';
import { SendMessageCommand } from '@aws-sdk/client-sqs';
import { LRUCache } from 'lru-cache';
import { fail, succeed } from '../../../../protocols/schema/outcome.ts';
import { reasonOf } from '../../../base/net/broker.ts';
import type { Permit } from '../../../base/net/permit.ts';
import type { QueueSending, Sent } from '../types.ts';
import { createClient, explained, identityOf, statusOf } from './client.ts';

const KEEP_ALIVE = { keepAlive: true, timeout: 60_000 };
/** A client lasts for one message, and the connections outlast it. They are reused only under an equal permit. */
const AGENTS = new LRUCache<string, Parameters<typeof createClient>[2]>({
  max: 1024,
  memoMethod: () => ({ httpAgent: new HttpAgent(KEEP_ALIVE), httpsAgent: new HttpsAgent(KEEP_ALIVE) }),
});
/** How SQS and its imitations refuse the message itself, usually for its size. */
const BAD_MESSAGE = /InvalidMessageContents|MessageTooLong|must be shorter than/;

export async function sendToQueue(
  { queue, credentials, message }: QueueSending,
  permit: Permit,
): Promise<Sent> {
  const attributes = Object.entries(message.attributes).map(([name, value]) => [
    name,
    { DataType: typeof value === 'number' ? 'Number' : 'String', StringValue: String(value) },
  ]);
  const command = new SendMessageCommand({
    QueueUrl: queue.queueUrl,
    MessageBody: message.body,
    MessageAttributes: Object.fromEntries(attributes),
  });
  try {
    const identity = identityOf(credentials, 'the function lacks');
    const agents = AGENTS.memo(hash('sha256', JSON.stringify(permit)));
    await explained('SendMessage', createClient(queue, () => identity, agents).send(command));
    return succeed(undefined);
  } catch (error) {
    const { cause } = Object(error);
    const isFinal = statusOf(cause) === 413 || BAD_MESSAGE.test(String(cause));
    return fail({ message: reasonOf(error), isFinal });
  }
}
