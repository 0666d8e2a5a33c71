/** Queue triggers against a real RabbitMQ. The tests share one broker and one cluster, and run in order. */

import assert from 'node:assert/strict';
import { copyFile, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import type { ConsumeMessage, Options } from 'amqplib';
import { connectAmqp } from '../../../node/base/net/amqp.ts';
import { aPermit } from '../../support/builders/permits.ts';
import { Authority, noCertificates } from '../../support/certificates.ts';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { PASSWORD, RabbitMq, WITHOUT_RABBITMQ } from '../../support/rabbitmq.ts';
import { TenantCaller } from '../../support/tenant-caller.ts';

const MESSAGES = Number(process.env.FSCHED_TEST_MESSAGES ?? 600);
const DIRECT_REPLY = 'amq.rabbitmq.reply-to';
const ECHO = `def handler(event):
    if event == "fail":
        raise ValueError("no")
    return "x" * 100000 if event == "large" else event
`;

const jsonOf = ({ content }: { content: Buffer }) => JSON.parse(content.toString());

test('RabbitMQ triggers run functions for queued messages', {
  skip: WITHOUT_RABBITMQ || noCertificates,
}, async (t) => {
  using authority = new Authority();
  // Only the daemons will trust this CA, because Node reads the variable at startup.
  process.env.NODE_EXTRA_CA_CERTS = authority.caFile;
  await using broker = await RabbitMq.create({ tls: authority.issue() });
  await broker.start();
  await using cluster = await TestCluster.of(1, ['--allow-dial', '127.0.0.1']);
  using user = new FunctionUser(cluster.first);
  const api = new TenantCaller(user.node);
  let channel = await broker.channel();
  user.write({ 'echo.py': ECHO });
  await user.ok('deploy', 'echo.py');
  for (const queue of ['replies', 'jobs']) await channel.assertQueue(queue);

  const send = (queue: string, body: string, options: Options.Publish = {}) =>
    channel.sendToQueue(queue, Buffer.from(body), { persistent: true, replyTo: 'replies', ...options });
  const next = (queue: string) =>
    eventually(`a message in ${queue}`, () => channel.get(queue, { noAck: true }));
  const call = async (...message: Parameters<typeof send>) => {
    send(...message);
    return jsonOf(await next('replies'));
  };
  const depth = async (queue: string) => (await channel.checkQueue(queue)).messageCount;
  const requestOf = (queue: string, more: object = {}) => ({
    name: queue,
    queue,
    function_name: 'echo',
    url: broker.url,
    ...more,
  });
  const add = async (queue: string, more: object = {}, options: Options.AssertQueue = {}) => {
    await channel.assertQueue(queue, options);
    await api.ok('POST', '/triggers', requestOf(queue, more));
  };
  const until = (name: string, wanted: object) =>
    eventually(`${name}: ${JSON.stringify(wanted)}`, async () => {
      assert.partialDeepStrictEqual((await user.node.get(`/triggers/${name}`)).json.status, wanted);
      return true;
    });
  const warns = async () => JSON.stringify(await api.ok('GET', '/cluster')).includes('fsched trigger list');

  await t.test('a trigger over TLS loses no digits in a reply, and runs a message id once', async () => {
    await user.ok(
      'trigger',
      'add',
      'jobs',
      'echo',
      '--amqp',
      broker.tlsUrl,
      '--queue',
      'jobs',
      '--priority',
      '7',
    );
    const body = '{"n":9007199254740993}';
    send('jobs', body, { messageId: 'a', correlationId: 'c' });
    const reply = await next('replies');
    assert.equal(reply.properties.correlationId, 'c');
    assert.ok(reply.content.includes(`"value":${body}`));
    const { run_id } = jsonOf(reply);
    assert.equal((await api.ok('GET', `/runs/${run_id}`)).priority, 7);
    assert.equal((await call('jobs', body, { messageId: 'a' })).run_id, run_id);
    assert.notEqual((await call('jobs', body)).run_id, (await call('jobs', body)).run_id);
    assert.equal((await call('jobs', '"large"')).value, 'x'.repeat(100_000));
    assert.match(await user.ok('trigger', 'show', 'jobs'), /consuming/);
  });

  await t.test(
    "RabbitMQ's direct reply-to works, and a bad reply address does not block the queue",
    async () => {
      const { promise, resolve } = Promise.withResolvers<ConsumeMessage | null>();
      await channel.consume(DIRECT_REPLY, resolve, { noAck: true });
      for (const replyTo of ['missing', `${DIRECT_REPLY}.stale.address`]) send('jobs', '1', { replyTo });
      send('jobs', '2', { replyTo: DIRECT_REPLY });
      assert.equal(jsonOf((await promise) ?? assert.fail()).value, 2);
      await until('jobs', { in_progress: 0, succeeded: 8 });
    },
  );

  await t.test(
    "a trigger follows an alias, and passes a message's own input_size field on unchanged",
    async () => {
      user.write({ 'pinned.py': ECHO });
      await user.ok('deploy', 'pinned.py');
      await api.ok('PUT', '/functions/pinned/aliases/live', { version: 1 });
      user.write({ 'pinned.py': 'def handler(event): return "second"' });
      await user.ok('deploy', 'pinned.py');
      await add('aliased', { function_name: 'pinned@live' });
      const event = { input_size: [224, 224] };
      assert.deepEqual((await call('aliased', JSON.stringify(event))).value, event);
      await api.ok('PUT', '/functions/pinned/aliases/live', { canary: { version: 2, weight: 1 } });
      assert.equal((await call('aliased', '{}')).value, 'second');
      await api.ok('DELETE', '/triggers/aliased');
    },
  );

  await t.test('invalid messages are dead-lettered', async () => {
    for (const [body, messageId, code] of [
      ['{oops', 'b', 'BAD_REQUEST'],
      ['{"n":1} trailing', 'c', 'BAD_REQUEST'],
      [`"${'x'.repeat(300_000)}"`, 'd', 'TOO_LARGE'],
      ['"another body"', 'a', 'CONFLICT'],
    ] as const) {
      assert.equal(
        (await call('jobs', body, { messageId, expiration: 600_000, headers: { own: 1 } })).code,
        code,
      );
      const { content, properties } = await next('jobs.dead-letter');
      assert.equal(content.toString(), body);
      assert.partialDeepStrictEqual(properties, {
        messageId,
        expiration: undefined,
        headers: { own: 1, 'fsched-failures': 1, 'fsched-original-expiration': '600000' },
      });
    }
  });

  await t.test(
    'a failed message is dead-lettered, and runs again when it is moved back to its queue',
    async () => {
      await add(
        'rejecting',
        { dead_letter_queue: null },
        { deadLetterExchange: '', deadLetterRoutingKey: 'jobs.dead-letter' },
      );
      for (const queue of ['jobs', 'rejecting']) {
        const first = await call(queue, '"fail"', { messageId: 'f' });
        assert.deepEqual([first.state, first.exception.type], ['failed', 'ValueError']);
        const { properties } = await next('jobs.dead-letter');
        assert.notEqual((await call(queue, '"fail"', properties)).run_id, first.run_id);
        await next('jobs.dead-letter');
      }
    },
  );

  await t.test(
    'a trigger recreates a deleted dead-letter queue, and resumes when its source queue is recreated',
    async () => {
      await channel.deleteQueue('jobs.dead-letter');
      send('jobs', '{', { replyTo: '' });
      await until('jobs', { dead_lettered: 7 });
      assert.equal(await depth('jobs.dead-letter'), 1);
      await channel.deleteQueue('rejecting');
      await until('rejecting', { state: 'disconnected' });
      await channel.assertQueue('rejecting');
      assert.equal((await call('rejecting', '3')).value, 3);
      await user.ok('trigger', 'remove', 'rejecting');
      await eventually(
        'no consumer',
        async () => (await channel.checkQueue('rejecting')).consumerCount === 0,
      );
    },
  );

  await t.test(
    'a trigger that cannot work is refused with an error that does not contain the password',
    async () => {
      const { host } = new URL(broker.url);
      await channel.assertQueue('held');
      for (const [change, status] of [
        [{ url: `amqp://fsched:hunter2@${host}` }, 422],
        [{ url: `${broker.url}/no-such-vhost` }, 422],
        [{ queue: 'missing' }, 422],
        [{ url: `${broker.url}?heartbeat=0`, queue: 'missing' }, 422],
        [{ url: `http://fsched:hunter2@${host}` }, 400],
        [{ url: `amqp://${host}/hunter2@${host}` }, 400],
        [{ url: `amqp://fsched:hunter2%@${host}` }, 400],
        [{ dead_letter_queue: 'held' }, 400],
        [{ prefetch: 0 }, 400],
        [{ function_name: 'missing' }, 404],
        [{ name: 'jobs' }, 409],
      ] as const) {
        const reply = await api.request('POST', '/triggers', requestOf('held', change));
        assert.equal(reply.status, status, JSON.stringify([change, reply.json]));
        assert.doesNotMatch(reply.json.message, /hunter2|c0rrect/);
      }
    },
  );

  await t.test("a trigger obeys --allow-dial and verifies the broker's certificate", async () => {
    const dial = (url: string, allowed: string[]) =>
      connectAmqp(
        { url, queue: 'jobs', deadLetterQueue: null, prefetch: 1 },
        {
          credentials: () => ({ username: 'fsched', password: PASSWORD }),
          permit: async () => aPermit({ allowed }),
        },
        t.signal,
      ).check();
    for (const url of [broker.url, broker.url.replace('127.0.0.1', 'localhost')]) {
      await assert.rejects(dial(url, []), /--allow-dial/);
      await dial(url, ['127.0.0.1']);
    }
    await assert.rejects(dial(broker.tlsUrl, ['127.0.0.1']), { code: 'UNABLE_TO_VERIFY_LEAF_SIGNATURE' });
  });

  await t.test("a trigger's connection ends when its tenant's rules no longer allow it", async () => {
    let rules = ['127.0.0.1'];
    await channel.assertQueue('ruled');
    const permit = async () => aPermit({ allowed: ['127.0.0.1'], rules: [{ tenant: 'acme', rules }] });
    const closed = await connectAmqp(
      { url: broker.url, queue: 'ruled', deadLetterQueue: null, prefetch: 1 },
      { credentials: () => ({ username: 'fsched', password: PASSWORD }), permit },
      t.signal,
    ).consume(() => {});
    rules = ['public'];
    await eventually('the end of the session', () => closed.aborted);
    assert.match(closed.reason.message, /tenants set acme --network \+127.0.0.1:/);
  });

  await t.test('message ids are scoped to a tenant', async () => {
    await api.ok('PUT', '/tenants/acme', {});
    const acme = new TenantCaller(user.node, { actsFor: 'acme' });
    const task = await acme.upload('echo', 'echo acme');
    await channel.assertQueue('acme');
    await acme.ok('POST', '/triggers', requestOf('acme', { name: 'jobs' }));
    assert.equal((await call('acme', '{}', { messageId: 'a' })).stdout, 'acme\n');
    await api.ok('DELETE', `/tasks/${task}`);
    await api.ok('DELETE', '/tenants/acme');
    await eventually('no consumer', async () => (await channel.checkQueue('acme')).consumerCount === 0);
  });

  await t.test(`${MESSAGES} messages survive a master kill and a broker kill`, async () => {
    const runCount = async () => (await api.ok('GET', '/runs?limit=1')).total;
    const before = await runCount();
    await channel.assertQueue('results');
    await add('bulk', { prefetch: 32 });
    /** Publishes half of the messages, starting at number `first`. Returns when half of those have replies. */
    const load = async (first: number) => {
      for (let n = first; n < first + MESSAGES / 2; n++)
        send('bulk', String(n), { messageId: String(n), replyTo: 'results' });
      await channel.waitForConfirms();
      await eventually('replies', async () => (await depth('results')) >= first + MESSAGES / 4);
    };
    const master = await cluster.master();
    await load(0);
    await master.kill('SIGKILL');
    await master.start();
    await load(MESSAGES / 2);
    await broker.kill();
    await until('bulk', { state: 'disconnected' });
    await eventually('a health warning', warns);
    assert.match(await user.ok('trigger', 'list'), /bulk .* disconnected/);
    await broker.start();
    channel = await broker.channel();

    const replies: ConsumeMessage[] = [];
    await channel.consume('results', (reply) => reply && replies.push(reply), { noAck: true });
    await eventually(
      'every reply',
      () => new Set(replies.map(({ properties }) => properties.correlationId)).size === MESSAGES,
    );
    await eventually('an empty queue', async () => (await depth('bulk')) === 0);
    await until('bulk', { state: 'consuming', in_progress: 0 });
    for (const reply of replies) assert.equal(jsonOf(reply).value, Number(reply.properties.correlationId));
    assert.equal((await runCount()) - before, MESSAGES);
    assert.equal(await depth('bulk.dead-letter'), 0);
    await eventually('no health warning', async () => !(await warns()));
    t.diagnostic(`${replies.length - MESSAGES} duplicate replies`);
  });

  await t.test(
    "a trigger's credentials stay encrypted through a key rotation, a backup and a restore",
    async () => {
      await api.ok('POST', '/triggers', requestOf('bulk', { prefetch: 32 }));
      const master = await cluster.master();
      const removed = await cluster.join();
      await cluster.untilVoters(1);
      const keyFile = join(master.dataDir, 'cluster-key');
      const oldKey = (await readFile(keyFile, 'utf8')).trim();
      await new TenantCaller(master).ok('DELETE', `/cluster/workers/${removed.peer}`);
      await eventually(
        'the old key to be dropped',
        async () => !(await readFile(keyFile, 'utf8')).includes(oldKey),
      );
      assert.match(await user.ok('backup', 'backup'), /secrets .*trigger bulk/);
      const visible = [
        user.read('backup'),
        JSON.stringify((await master.get('/triggers')).json),
        ...cluster.nodes.map(({ logs }) => logs),
      ];
      for (const text of visible) assert.ok(!text.includes('c0rrect'));
      assert.equal(await master.kill('SIGTERM'), 0);
      await Promise.all(cluster.nodes.map((node) => node.kill('SIGKILL')));

      await user.ok('restore', 'backup', '--data-dir', cluster.nextDataDir);
      await copyFile(keyFile, join(cluster.nextDataDir, 'cluster-key'));
      assert.equal((await (await cluster.add()).post('/cluster/promote', {})).status, 200);
      await channel.assertQueue('restored');
      send('bulk', '"back"', { replyTo: 'restored' });
      assert.equal(jsonOf(await next('restored')).value, 'back');
    },
  );
});
