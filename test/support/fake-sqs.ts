/** A minimal imitation of one SQS queue, which checks the access key. */
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import type { Json } from './event-sources.ts';

export const KEYS = { AWS_ACCESS_KEY_ID: 'right', AWS_SECRET_ACCESS_KEY: 'not-a-real-secret' };

/** A message is delivered until it is deleted. */
export async function startQueue(host = '127.0.0.1', fixedPort = 0) {
  const messages = new Set<string>();
  const keys = new Set<string>();
  const server = createServer(async (request, response) => {
    const { Entries = [], MessageBody }: Json = await json(request).catch(() => ({}));
    const action = request.headers['x-amz-target'];
    const key = /Credential=(\w+)/.exec(`${request.headers.authorization}`)?.[1] ?? '';
    keys.add(key);
    if (key !== 'right') return void response.writeHead(403).end('{"__type":"InvalidClientTokenId"}');
    if (action === 'AmazonSQS.DeleteMessageBatch')
      for (const { ReceiptHandle } of Entries) messages.delete(ReceiptHandle);
    if (action === 'AmazonSQS.SendMessage') {
      messages.add(MessageBody);
      return void response.end(JSON.stringify({ MD5OfMessageBody: hash('md5', MessageBody) }));
    }
    if (action === 'AmazonSQS.ReceiveMessage') await delay(200);
    const Messages = [...messages].map((Body) => ({
      Body,
      MessageId: Body,
      ReceiptHandle: Body,
      MD5OfBody: hash('md5', Body),
    }));
    response.end(
      JSON.stringify({ Messages, Attributes: { ApproximateNumberOfMessages: `${messages.size}` } }),
    );
  });
  await once(server.listen(fixedPort, host), 'listening');
  const sqs = { queue_url: `http://${host}:${(server.address() as AddressInfo).port}/1/jobs` };
  return { messages, keys, sqs, [Symbol.dispose]: () => server.close().closeAllConnections() };
}
