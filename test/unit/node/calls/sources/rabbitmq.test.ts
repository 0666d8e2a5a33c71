import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ConfirmChannel, ConsumeMessage } from 'amqplib';
import { RabbitSource, toMessage } from '../../../../../node/calls/sources/rabbitmq/source.ts';
import { anAmqpLink } from '../../../../support/builders/calls-amqp.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { aMessage, asking, settingsOf } from './fixtures.ts';

const delivery = (deliveryTag: number, content = Buffer.from('{"a":1}'), properties = {}) =>
  ({ content, fields: { deliveryTag, redelivered: true }, properties }) as ConsumeMessage;

function setUp(changes = {}, url = 'amqp://broker') {
  const clock = new FakeClock();
  const closing = new AbortController();
  const sent: string[] = [];
  const consumers: ((message: ConsumeMessage | null) => void)[] = [];
  const channel: Partial<ConfirmChannel> = {
    checkQueue: async (queue) => ({ queue, messageCount: 5, consumerCount: 0 }),
    prefetch: async (count) => sent.push(`prefetch ${count}`),
    async consume(_queue, consumer) {
      consumers.push(consumer);
      return { consumerTag: 'c' };
    },
    async cancel(consumerTag) {
      sent.push(`cancel ${consumerTag}`);
      return { consumerTag };
    },
    ack: ({ fields }) => sent.push(`ack ${fields.deliveryTag}`),
    nack: ({ fields }, isAll, requeues) =>
      sent.push(`${requeues ? 'requeue' : 'drop'} ${isAll ? 'up to ' : ''}${fields.deliveryTag}`),
  };
  const settings = { ...settingsOf(), batchSize: 2, batchWindowMs: 500, maxConcurrency: 1, ...changes };
  const source = new RabbitSource(
    { url, queue: 'jobs' },
    { settings, credentials: {}, createdAtMs: 0, onProblem: assert.fail, clock },
    anAmqpLink(channel, closing),
  );
  const deliver = async (...tags: (number | null)[]) => {
    for (const tag of tags) {
      for (const consumer of consumers) consumer(tag === null ? null : delivery(tag));
      await settled();
    }
  };
  /** Ends a batch of the messages 1 and 2. Returns the pause, and what the broker is told after it. */
  const settle = async (...failed: string[]) => {
    const next = await asking(source);
    await deliver(1, 2);
    sent.length = 0;
    const settling = next.batch?.settle(
      failed.length > 0 ? { ids: new Set(failed), cause: '', blame: 'call' } : null,
    );
    const [pauseMs = 0] = clock.pending();
    await clock.block(pauseMs);
    assert.equal(await settling, 0);
    return [pauseMs, ...sent];
  };
  return { clock, sent, source, deliver, settle };
}

test('a batch ends when it is full, or a window after its first message', async () => {
  const { clock, sent, source, deliver } = setUp({ maxConcurrency: 3 });
  const full = await asking(source);
  await deliver(1, 2);
  const partial = await asking(source);
  await deliver(3);
  await clock.block(499);
  assert.deepEqual(await source.backlog(), { messages: 6, partitions: null });
  await clock.block(1);
  assert.deepEqual(
    [full.ids, full.batch?.isFull, partial.ids, partial.batch?.isFull],
    ['1,2', true, '3', false],
  );
  const idle = await asking(source);
  await clock.block(20_000);
  assert.deepEqual(
    [idle.batch, (await asking(source, AbortSignal.abort())).batch, sent],
    [null, null, ['prefetch 6']],
  );
});

test('a stop cancels the subscription, and hands out the prefetched messages', async () => {
  const { sent, source, deliver } = setUp({ maxConcurrency: 3 });
  const stopping = new AbortController();
  await asking(source, stopping.signal);
  stopping.abort();
  await deliver(1, 2, 3);
  const take = async () => (await source.takeRest(stopping.signal))?.messages.map(({ id }) => id).join();
  assert.deepEqual(
    [await take(), await take(), await take(), sent],
    ['1,2', '3', undefined, ['prefetch 6', 'cancel c']],
  );
});

test('failed messages return before the others are acknowledged, after a pause that grows until a success', async () => {
  const { settle } = setUp();
  assert.deepEqual(await settle('2'), [250, 'requeue 2', 'ack 1']);
  assert.deepEqual(await settle('1', '2'), [500, 'requeue up to 2']);
  assert.deepEqual(await settle(), [0, 'ack 1', 'ack 2']);
  assert.deepEqual(await settle('1'), [250, 'requeue 1', 'ack 2']);
});

test('a failed batch does not requeue the messages of another call', async () => {
  assert.deepEqual(await setUp({ maxConcurrency: 2 }).settle('1', '2'), [250, 'requeue 1', 'requeue 2']);
});

test('after the queue is deleted or the source is closed, everything fails and nothing is acknowledged', async () => {
  for (const message of ['queue jobs was deleted or became unavailable', 'closed']) {
    const { sent, source, deliver } = setUp({ maxConcurrency: null });
    const taken = await asking(source);
    await deliver(1, 2);
    const waiting = await asking(source);
    await (message === 'closed' ? source.close().then(settled) : deliver(null));
    await assert.rejects(async () => taken.batch?.settle(null), { message });
    await assert.rejects(source.backlog(), { message });
    assert.deepEqual([waiting, sent], [{ error: message }, ['prefetch 2']]);
  }
});

test("an event has Lambda's shape, and filters see the content unless it is binary", () => {
  const queuesOf = (url: string) =>
    JSON.parse(setUp({}, url).source.eventOf([aMessage('m')])).rmqMessagesByQueue;
  assert.deepEqual(['amqp://h', 'amqp://h/a%20b'].map(queuesOf), [
    { 'jobs::/': ['m'] },
    { 'jobs::a b': ['m'] },
  ]);
  const headers = { text: 'a', bytes: Buffer.of(255), count: 3 };
  const binary = toMessage(delivery(1, Buffer.of(255), { headers, timestamp: 2021, priority: 0 }));
  assert.partialDeepStrictEqual(JSON.parse(String(binary.json)), {
    data: '/w==',
    redelivered: true,
    basicProperties: {
      priority: 0,
      appId: null,
      bodySize: 1,
      timestamp: 'Jan 1, 1970, 12:33:41 AM',
      headers: { text: { bytes: [97] }, bytes: { bytes: [255] }, count: 3 },
    },
  });
  assert.equal(binary.fields(), null);
  assert.partialDeepStrictEqual(toMessage(delivery(1)).fields(), {
    data: { a: 1 },
    basicProperties: { timestamp: null },
  });
});
