/** An event source against RabbitMQ. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Json, SourceSite } from '../support/event-sources.ts';
import { eventually } from '../support/eventually.ts';
import { RabbitMq, WITHOUT_RABBITMQ } from '../support/rabbitmq.ts';

test('RabbitMQ gives batches in order, and a failed one again', { skip: WITHOUT_RABBITMQ }, async () => {
  await using site = await new SourceSite().start();
  await using broker = await RabbitMq.create();
  await broker.start();
  const channel = await broker.channel();
  await channel.assertQueue('jobs');
  for (const text of 'abcde') channel.sendToQueue('jobs', Buffer.from(text), { headers: { tag: 'é' } });
  await channel.waitForConfirms();
  const batches: Json[][] = [];
  site.handle = ({ rmqMessagesByQueue }) => {
    if (batches.push(rmqMessagesByQueue['jobs::/']) === 2) throw new Error('once');
  };
  const batching = ['--direct', '--batch-size', '2', '--batch-window', '3s'];
  await site.user.ok('trigger', 'add', 'mq', 'relay', '--amqp', broker.url, '--queue', 'jobs', ...batching);
  await site.status('mq', ({ succeeded }) => succeeded === 5);
  assert.equal(
    batches
      .flat()
      .map(({ data }) => atob(data))
      .join(''),
    'abcdcde',
  );
  assert.deepEqual(batches[0]?.[0].basicProperties.headers, { tag: { bytes: [195, 169] } });
  await site.remove('mq');
  await eventually(
    'the consumer to leave',
    async () => (await channel.checkQueue('jobs')).consumerCount === 0,
  );
  assert.equal((await channel.checkQueue('jobs')).messageCount, 0);
});
