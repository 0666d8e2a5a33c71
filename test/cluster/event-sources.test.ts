/**
 * Event sources on real daemons, with a minimal imitation of SQS that checks the access key, and with RabbitMQ.
 * test/external/ has the tests against ElasticMQ and Kafka.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Json, SourceSite } from '../support/event-sources.ts';
import { eventually } from '../support/eventually.ts';
import { KEYS, startQueue } from '../support/fake-sqs.ts';
import { RabbitMq, WITHOUT_RABBITMQ } from '../support/rabbitmq.ts';

test('event sources', async (t) => {
  Object.assign(process.env, {
    AWS_ACCESS_KEY_ID: 'node',
    AWS_SECRET_ACCESS_KEY: 'own',
    AWS_EC2_METADATA_DISABLED: 'true',
  });
  using queue = await startQueue();
  await using site = await new SourceSite().start(2);
  const { sqs } = queue;

  await t.test(
    "a broker that cannot be used is refused, and the node's own credentials are never tried",
    async () => {
      for (const [body, cause] of [
        [{ sqs }, /neither the trigger nor its function/],
        [{ sqs, credentials: { ...KEYS, AWS_ACCESS_KEY_ID: 'wrong' } }, /the AWS credentials are wrong/],
        [{ sqs: { queue_url: sqs.queue_url.replace('.1:', '.2:') }, credentials: KEYS }, /private network/],
        [{ kafka: { brokers: ['127.0.0.2:9092'], topic: 'jobs' } }, /private network/],
      ] as const) {
        const { status, json: refusal } = await site.put('jobs', body);
        assert.deepEqual([status, cause.test(refusal.message)], [422, true], refusal.message);
      }
      assert.deepEqual([...queue.keys], ['wrong']);
      const add = ['trigger', 'add', 'jobs', 'relay', '--sqs', sqs.queue_url];
      assert.match(await site.user.fails(2, ...add, '--retries', '1'), /--retries does not apply to --sqs/);
    },
  );

  await t.test('a message is deleted only after a success, also once its node is drained', async () => {
    await site.add('jobs', { sqs, credentials: KEYS });
    site.handle = () => Promise.reject(new Error('not yet'));
    queue.messages.add('one');
    const { nodes } = await site.status('jobs', ({ last_failure }) => /not yet/.test(last_failure?.message));
    await site.user.ok('drain', nodes[0]);
    await site.status('jobs', (status) => status.nodes.length === 1 && status.nodes[0] !== nodes[0]);
    assert.equal(queue.messages.size, 1);
    site.handle = () => null;
    await eventually('the deletion', () => queue.messages.size === 0);
    await site.remove('jobs');
  });

  await t.test(
    'RabbitMQ gives batches in order, and a failed one again',
    { skip: WITHOUT_RABBITMQ },
    async () => {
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
      await site.user.ok(
        'trigger',
        'add',
        'mq',
        'relay',
        '--amqp',
        broker.url,
        '--queue',
        'jobs',
        ...batching,
      );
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
    },
  );
});
