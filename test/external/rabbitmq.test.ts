/** Triggers lose no message on any type of queue, with RabbitMQ 4 and with Debian's 3.10. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, type Options } from 'amqplib';
import { keepRawProperties, rawPropertiesOf, sendRaw } from '../../node/base/net/amqp-raw.ts';
import { AWKWARD_HEADERS, header, propertiesWith, textHeader } from '../support/amqp-bytes.ts';
import { condaPrefix, NO_CONDA } from '../support/conda.ts';
import { TestCluster } from '../support/daemon-process.ts';
import { eventually } from '../support/eventually.ts';
import { FunctionUser } from '../support/function-user.ts';
import { RabbitMq, WITHOUT_RABBITMQ } from '../support/rabbitmq.ts';
import { TenantCaller } from '../support/tenant-caller.ts';

/** The broker requeues a message that is unacknowledged for this long. The broker's default is 30 minutes. */
const CONSUMER_TIMEOUT_MS = 1000;
/** Long enough for a trigger that keeps reconnecting to exceed the delivery limit. */
const STALL_MS = 10 * CONSUMER_TIMEOUT_MS;
const TYPES = {
  classic: { 'x-queue-type': 'classic' },
  // RabbitMQ 4 has a delivery limit of 20 by default, and 3.10 has none.
  quorum: { 'x-queue-type': 'quorum', 'x-delivery-limit': 2 },
};
type QueueType = keyof typeof TYPES;

const HANDLER = `import time
def handler(event):
    if event == "fail":
        raise ValueError("no")
    if event == "slow":
        time.sleep(${STALL_MS / 1000})
    return event
`;

test('triggers lose no message with RabbitMQ 4', { skip: NO_CONDA }, async (t) =>
  testBroker(t, await condaPrefix('rabbitmq-server=4.2.5')),
);
test("triggers lose no message with Debian's RabbitMQ", { skip: WITHOUT_RABBITMQ }, (t) => testBroker(t));

async function testBroker(t: TestContext, prefix?: string): Promise<void> {
  const settings = [`{consumer_timeout, ${CONSUMER_TIMEOUT_MS}}`, '{channel_tick_interval, 200}'];
  await using broker = await RabbitMq.create({ prefix, settings });
  await broker.start();
  await using cluster = await TestCluster.of(1, ['--allow-dial', '127.0.0.1']);
  using user = new FunctionUser(cluster.first);
  const api = new TenantCaller(user.node);
  const connection = await connect(broker.url, { noDelay: true });
  connection.on('error', () => {});
  keepRawProperties(connection);
  const channel = await connection.createConfirmChannel();
  t.diagnostic(`version ${connection.connection.serverProperties.version}`);
  user.write({ 'echo.py': HANDLER });
  await user.ok('deploy', 'echo.py');
  await broker.control('add_user', 'limited', 'pw');
  const limitedUrl = `amqp://limited:pw@${new URL(broker.url).host}`;
  const permit = (configure: string, write: string, read: string) =>
    broker.control('set_permissions', 'limited', configure, write, read);

  const send = (queue: string, body: string, options: Options.Publish = {}) => {
    channel.sendToQueue(queue, Buffer.from(body), { replyTo: `${queue}.replies`, ...options });
    return channel.waitForConfirms();
  };
  const next = (queue: string) =>
    eventually(`a message in ${queue}`, () => channel.get(queue, { noAck: true }));
  const replyOf = async (queue: string) => JSON.parse((await next(`${queue}.replies`)).content.toString());
  const depth = async (queue: string) => (await channel.checkQueue(queue)).messageCount;
  const statusOf = async (name: string) => (await api.ok('GET', `/triggers/${name}`)).status;
  const until = (name: string, wanted: object) =>
    eventually(`${name}: ${JSON.stringify(wanted)}`, async () => {
      assert.partialDeepStrictEqual(await statusOf(name), wanted);
      return true;
    });
  const post = (queue: string, more: object = {}) =>
    api.request('POST', '/triggers', { name: queue, queue, function_name: 'echo', url: broker.url, ...more });
  /** Adds one trigger with its own queues for each queue type, and returns the names of the consumed queues. */
  const addEach = async (name: string, more: object = {}, queueArguments: object = {}) => {
    const queues = [];
    for (const type of Object.keys(TYPES) as QueueType[]) {
      const queue = `${name}-${type}`;
      await channel.assertQueue(queue, { arguments: { ...TYPES[type], ...queueArguments } });
      await channel.assertQueue(`${queue}.replies`);
      const { status, json } = await post(queue, more);
      assert.equal(status, 201, json.message);
      await until(queue, { state: 'consuming' });
      queues.push(queue);
    }
    return queues;
  };
  const assertAllWait = async (queues: readonly string[], cause: RegExp) => {
    for (const queue of queues) await until(queue, { state: 'stalled' });
    await sleep(STALL_MS);
    for (const queue of queues) {
      await eventually(`the message in ${queue}`, async () => (await depth(queue)) === 1);
      assert.equal((await channel.checkQueue(queue)).consumerCount, 0);
      const { state, error } = await statusOf(queue);
      assert.equal(state, 'stalled');
      assert.match(error, cause);
    }
  };
  const assertAnsweredOnce = async (queue: string) => {
    assert.equal((await replyOf(queue)).state, 'succeeded');
    await until(queue, { state: 'consuming', in_progress: 0, succeeded: 1 });
    assert.deepEqual([await depth(queue), await depth(`${queue}.replies`)], [0, 0]);
  };

  await t.test(
    'messages wait in their queue while their version is deleted, and run once it exists again',
    async () => {
      await api.upload('gone', 'echo zero');
      const task = await api.upload('gone', 'echo one');
      const queues = await addEach('gone', { function_name: 'gone@2' });
      await api.ok('DELETE', `/tasks/${task}`);
      for (const queue of queues) await send(queue, '');
      await assertAllWait(queues, /gone/);
      await api.upload('gone', 'echo two');
      for (const queue of queues) await assertAnsweredOnce(queue);
    },
  );

  await t.test(
    'a run that outlasts the consumer timeout runs once, and its message gets a reply',
    async () => {
      const runCount = async () => (await api.ok('GET', '/runs?limit=1')).total;
      const before = await runCount();
      const queues = await addEach('slow');
      for (const queue of queues) await send(queue, '"slow"');
      for (const queue of queues) await assertAnsweredOnce(queue);
      assert.equal((await runCount()) - before, queues.length);
    },
  );

  await t.test(
    'a trigger is refused with the name of the missing permission, and the check consumes no message',
    async () => {
      await channel.assertQueue('checked', { arguments: { ...TYPES.quorum, 'x-delivery-limit': 0 } });
      await send('checked', '1', { replyTo: '' });
      for (const [configure, write, read, cause] of [
        ['.*', '.*', '^$', /read permission/],
        ['^checked$', '.*', '.*', /configure permission/],
        ['.*', '^$', '.*', /write permission/],
      ] as const) {
        await permit(configure, write, read);
        const { status, json } = await post('checked', { url: limitedUrl });
        assert.equal(status, 422);
        assert.match(json.message, cause);
      }
      await permit('^$', '^$', '^checked$');
      assert.equal((await post('checked', { url: limitedUrl, dead_letter_queue: null })).status, 201);
      await until('checked', { succeeded: 1 });
    },
  );

  await t.test('no message is lost when the trigger loses its write permission', async () => {
    await permit('.*', '.*', '.*');
    const queues = await addEach('mute', { url: limitedUrl });
    await permit('.*', '^$', '.*');
    for (const queue of queues) await send(queue, '1');
    await assertAllWait(queues, /write permission/);
    await permit('.*', '.*', '.*');
    for (const queue of queues) await assertAnsweredOnce(queue);
  });

  await t.test(
    'a trigger refuses a RabbitMQ stream with a reason, even one that later replaces its queue',
    async () => {
      const stream = { arguments: { 'x-queue-type': 'stream' } };
      await channel.assertQueue('log', stream);
      const refusal = await user.fails(
        1,
        'trigger',
        'add',
        'log',
        'echo',
        '--amqp',
        broker.url,
        '--queue',
        'log',
      );
      assert.match(refusal, /is a stream/);
      await channel.assertQueue('replaced');
      assert.equal((await post('replaced')).status, 201);
      await until('replaced', { state: 'consuming' });
      await channel.deleteQueue('replaced');
      await channel.assertQueue('replaced', stream);
      await eventually('the refusal', async () => /is a stream/.test((await statusOf('replaced')).error));
      await api.ok('DELETE', '/triggers/replaced');
    },
  );

  await t.test(
    'an auto-delete queue survives the checks of trigger add, with any form of the broker URL',
    async () => {
      for (const [index, rest] of ['//', '?heartbeat=0', '/%2F?heartbeat=5'].entries()) {
        const queue = `url-${index}`;
        await channel.assertQueue(queue, { autoDelete: true });
        await send(queue, '1', { replyTo: '' });
        await user.ok('trigger', 'add', queue, 'echo', '--amqp', broker.url + rest, '--queue', queue);
        await until(queue, { succeeded: 1 });
      }
    },
  );

  await t.test('a rejected message runs again each time it is moved back to its queue', async () => {
    await channel.assertQueue('rejected');
    const exchange = { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'rejected' };
    for (const queue of await addEach('reject', { dead_letter_queue: null }, exchange)) {
      const runs = new Set<string>();
      let properties: Options.Publish = { messageId: 'f' };
      for (let round = 0; round < 4; round++) {
        await send(queue, '"fail"', properties);
        runs.add((await replyOf(queue)).run_id);
        ({ properties } = await next('rejected'));
      }
      assert.equal(runs.size, 4);
      await send(queue, '"corrected"', properties);
      assert.equal((await replyOf(queue)).value, 'corrected');
    }
  });

  await t.test(
    'a dead letter preserves the body and headers of the original message byte for byte',
    async () => {
      const body = Buffer.alloc(200_000, 0xff);
      for (const queue of await addEach('copy')) {
        // The broker may reorder the headers, so the reference message passes through a queue too.
        for (const to of [queue, `${queue}.replies`])
          sendRaw(channel, { queue: to, properties: propertiesWith(AWKWARD_HEADERS), body }, () => {});
        const copy = await next(`${queue}.dead-letter`);
        const reference = await next(`${queue}.replies`);
        assert.ok(copy.content.equals(body));
        assert.ok(rawPropertiesOf(reference).equals(propertiesWith(AWKWARD_HEADERS)));
        const added = [
          header('fsched-failures', 'I', Buffer.of(0, 0, 0, 1)),
          textHeader('fsched-error', copy.properties.headers?.['fsched-error']),
        ];
        const bytes = rawPropertiesOf(copy);
        const headers = [...AWKWARD_HEADERS, ...added].sort((a, b) => bytes.indexOf(a) - bytes.indexOf(b));
        assert.ok(bytes.equals(propertiesWith(headers)), queue);
      }
    },
  );

  await t.test(
    'a message whose headers fill a whole frame is dead-lettered without blocking its queue',
    async () => {
      for (const queue of await addEach('full')) {
        const spare = 131_072 - 20 - propertiesWith([textHeader('large', '')]).length;
        const properties = propertiesWith([textHeader('large', 'x'.repeat(spare))]);
        sendRaw(channel, { queue, properties, body: Buffer.from('{') }, () => {});
        assert.ok(rawPropertiesOf(await next(`${queue}.dead-letter`)).equals(properties));
      }
    },
  );

  await t.test('during a broker memory alarm, only messages that need a reply are delayed', async () => {
    await api.upload('alarm', 'echo zero');
    const task = await api.upload('alarm', 'echo one');
    const queues = await addEach('alarm', { function_name: 'alarm@2', prefetch: 2 });
    // Delete the version, so that the messages stay queued until the broker's memory alarm has started.
    await api.ok('DELETE', `/tasks/${task}`);
    for (const queue of queues) {
      await send(queue, '');
      for (let i = 0; i < 5; i++) await send(queue, '', { replyTo: '' });
    }
    await channel.assertQueue('added-in-alarm');
    const blocked = once(connection, 'blocked');
    await broker.control('set_vm_memory_high_watermark', 'absolute', '1');
    channel.sendToQueue('nowhere', Buffer.alloc(0));
    await blocked;
    await api.upload('alarm', 'echo two');
    assert.equal((await post('added-in-alarm')).status, 201);
    for (const queue of queues) await until(queue, { state: 'stalled', in_progress: 1 });
    await until('alarm-classic', { succeeded: 5 });
    await broker.control('set_vm_memory_high_watermark', '0.9');
    for (const queue of queues) {
      assert.equal((await replyOf(queue)).stdout, 'two\n');
      await until(queue, { state: 'consuming', succeeded: 6 });
    }
  });
}
