/** Kafka triggers through operations on the trigger, the group and the brokers. The reference consumer is librdkafka's kcat. */
import assert from 'node:assert/strict';
import { execFile, execFileSync, spawn, spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { after, test } from 'node:test';
import { promisify } from 'node:util';
import { Producer } from '@platformatic/kafka';
import { systemClock } from '../../node/base/os/adapters.ts';
import { KafkaClient } from '../../node/calls/sources/kafka/client.ts';
import { consumeThroughOperations, type Json, SourceSite } from '../support/event-sources.ts';
import { eventually } from '../support/eventually.ts';
import { NO_MAVEN } from '../support/java-server.ts';
import { KAFKA_LOGIN, KAFKA_NEXT_LOGIN, Kafka } from '../support/kafka.ts';
import { checkTopicContract } from '../support/topic-contract.ts';
import { settingsOf } from '../unit/node/calls/sources/fixtures.ts';

const NO_KCAT = spawnSync('which', ['kcat']).status !== 0 && 'kcat is not installed';
const HOUR_MS = 3_600_000;

const broker = new Kafka();
after(() => broker[Symbol.asyncDispose]());
if (!NO_MAVEN) await broker.start();

const fields = (topic: string, kafka = {}, more = {}) => ({
  kafka: { brokers: [broker.broker], topic, ...kafka },
  ...more,
});
const recordsOf = (event: Json): Json[] => Object.values(event.records).flat();
const textOf = ({ value }: Json): string => Buffer.from(value, 'base64').toString();
const texts = (partition: number, ...values: string[]) =>
  values.map((value) => ({ partition, value: Buffer.from(value), timestamp: BigInt(Date.now() - HOUR_MS) }));

async function begin(topic: string, value: string) {
  const producer = new Producer({ ...broker.client, idempotent: true, transactionalId: `${topic}-${value}` });
  const transaction = await producer.beginTransaction();
  await transaction.send({ messages: [{ topic, partition: 0, value: Buffer.from(value) }] });
  return async (state: 'committed' | 'aborted'): Promise<void> => {
    await transaction[state === 'committed' ? 'commit' : 'abort']();
    await producer.close();
  };
}

async function recreate(topic: string): Promise<void> {
  await broker.admin((admin) => admin.deleteTopics({ topics: [topic] }));
  await eventually('the new topic', () => broker.topic(topic));
}

async function kcat(...words: string[]): Promise<string[]> {
  const { stdout } = await promisify(execFile)('kcat', ['-b', broker.broker, '-q', '-e', ...words]);
  return stdout.split('\n').filter(Boolean);
}

test('Kafka behaves like its model', { skip: NO_MAVEN }, async () => {
  const topic = await broker.topic('contract');
  const settings = settingsOf(fields(topic, { group: topic })).kafka ?? assert.fail();
  await checkTopicContract({
    connect: () => new KafkaClient(settings, {}, systemClock),
    append: (number) => broker.send(topic, texts(0, String(number))),
    begin: (number) => begin(topic, String(number)),
    deleteBefore: (offset) =>
      broker.admin((admin) =>
        admin.deleteRecords({ topics: [{ name: topic, partitions: [{ partition: 0, offset }] }] }),
      ),
    recreate: () => recreate(topic),
    until: (check) =>
      eventually(String(check), () =>
        Promise.resolve()
          .then(check)
          .then(() => true),
      ),
  });
});

test('a Kafka trigger', { skip: NO_MAVEN }, async (t) => {
  await using site = await new SourceSite().start();
  const collect = (): string[] => {
    const values: string[] = [];
    site.handle = (event) => void values.push(...recordsOf(event).map(textOf));
    return values;
  };
  const drained = (name: string, count: number) =>
    site.status(name, ({ succeeded, backlog }) => succeeded >= count && backlog === 0);
  const stop = async (name: string): Promise<void> => {
    await site.user.ok('trigger', 'pause', name);
    await site.status(name, ({ nodes, in_progress }) => nodes.length + in_progress === 0);
  };

  await t.test(
    '"latest" keeps new records with old timestamps, through a failure, a pause and a new topic',
    async () => {
      const topic = await broker.topic('late');
      await broker.send(topic, texts(0, 'before'));
      await site.add(topic, fields(topic, { start: 'latest' }, { paused: true }));
      await broker.send(topic, texts(0, 'a', 'b'));
      site.handle = () => assert.fail('not yet');
      await site.user.ok('trigger', 'resume', topic);
      await site.status(topic, ({ failed }) => failed > 0);
      await stop(topic);
      const values = collect();
      await site.user.ok('trigger', 'resume', topic);
      await drained(topic, 2);
      await recreate(topic);
      await broker.send(topic, texts(0, ...'cdefg'));
      await drained(topic, 7);
      assert.equal(values.join(''), 'abcdefg');
      await site.remove(topic);
    },
  );

  await t.test('a start time skips the records before it', async () => {
    const topic = await broker.topic('timed');
    const values = collect();
    await broker.send(topic, [...texts(0, 'old'), { value: Buffer.from('new') }]);
    const start = new Date(Date.now() - HOUR_MS / 2).toISOString();
    await site.user.ok(
      'trigger',
      'add',
      topic,
      'relay',
      '--kafka',
      broker.broker,
      '--topic',
      topic,
      '--start',
      start,
    );
    await drained(topic, 1);
    assert.deepEqual(values, ['new']);
    await site.remove(topic);
  });

  await t.test(
    "it reads what librdkafka reads, and each goes on from the other's offsets",
    { skip: NO_KCAT },
    async () => {
      const topic = await broker.topic('shared');
      const values = collect();
      const group = ['-G', topic, '-X', 'auto.offset.reset=earliest'];
      await broker.send(topic, texts(0, 'a'));
      const end = await begin(topic, 'b');
      // This consumer leaves an offset inside the open transaction.
      assert.deepEqual(await kcat(...group, '-X', 'isolation.level=read_uncommitted', topic), ['a', 'b']);
      await site.add(topic, fields(topic, { group: topic }));
      await site.status(topic, ({ state, backlog }) => state === 'consuming' && backlog === 0);
      await end('committed');
      await broker.send(topic, texts(0, 'c'));
      await (await begin(topic, 'aborted'))('aborted');
      await drained(topic, 1);
      assert.deepEqual(['a', 'b', ...values], await kcat('-C', '-t', topic));
      await stop(topic);
      await broker.send(topic, texts(0, 'd'));
      assert.deepEqual(await kcat(...group, topic), ['d']);
      await site.remove(topic);
    },
  );

  await t.test('triggers and other consumers can share a group for different topics', async () => {
    const topics = [await broker.topic('left', 4), await broker.topic('right', 4)];
    const foreign = NO_KCAT ? null : await broker.topic('foreign', 2);
    const values = collect();
    for (const topic of topics) await site.add(topic, fields(topic, { group: 'both' }));
    for (const topic of topics) await site.status(topic, ({ state }) => state === 'consuming');
    const options = ['-X', 'partition.assignment.strategy=roundrobin', '-X', 'auto.offset.reset=earliest'];
    const other = foreign
      ? spawn('kcat', ['-b', broker.broker, '-qu', '-G', 'both', ...options, foreign])
      : null;
    t.after(() => other?.kill());
    let printed = '';
    if (other && foreign) {
      other.stdout.on('data', (bytes) => (printed += bytes));
      await broker.send(foreign, [...texts(0, 'x'), ...texts(1, 'x')]);
      await eventually("kcat's records", () => printed === 'x\nx\n');
    }
    for (const topic of topics)
      await broker.send(
        topic,
        [0, 1, 2, 3].flatMap((index) => texts(index, topic)),
      );
    for (const topic of topics) await drained(topic, 4);
    assert.equal(values.length, 8);
    for (const topic of topics) await site.remove(topic);
  });

  await t.test(
    'a partition without a leader stops no other, also after a restart of the trigger',
    { skip: NO_KCAT },
    async () => {
      await using second = await broker.addBroker();
      const topic = 'split';
      const values = collect();
      const assignments = [1, 2].map((id, partition) => ({ partition, brokers: [id] }));
      await broker.admin((admin) =>
        admin.createTopics({ topics: [topic], partitions: -1, replicas: -1, assignments }),
      );
      await broker.send(topic, [...texts(0, 'a'), ...texts(1, 'x')]);
      await site.add(topic, fields(topic));
      await drained(topic, 2);
      await second.kill();
      const isNamed = ({ error }: Json) => /^partition 1 is blocked .* no leader/.test(error);
      // The library's producer refuses a topic with a partition that has no leader.
      const send = (input: string) =>
        execFileSync('kcat', ['-b', broker.broker, '-P', '-t', topic, '-p', '0'], { input });
      await site.status(topic, isNamed);
      send('b');
      await drained(topic, 3);
      await stop(topic);
      send('c');
      await site.user.ok('trigger', 'resume', topic);
      await drained(topic, 4);
      await site.status(topic, isNamed);
      await second.resume();
      await eventually('the leader', () => broker.send(topic, texts(1, 'y')).then(() => true));
      await site.status(topic, ({ state, succeeded }) => state === 'consuming' && succeeded === 5);
      assert.equal(values.sort().join(''), 'abcxy');
      await site.remove(topic);
    },
  );

  await t.test('a client certificate is presented, and is needed', async () => {
    const topic = await broker.topic('mutual');
    const values = collect();
    const { certFile, keyFile } = broker.authority.issue();
    const add = ['trigger', 'add', topic, 'relay', '--kafka', broker.mutualBroker, '--topic', topic];
    add.push('--broker-ca', broker.authority.caFile);
    assert.match(await site.user.fails(1, ...add), /client certificate/);
    await site.user.ok(...add, '--client-cert', certFile, '--client-key', keyFile);
    await broker.send(topic, texts(0, 'a'));
    await drained(topic, 1);
    assert.deepEqual(values, ['a']);
    await site.remove(topic);
  });

  await t.test('a new login takes over without a rebalance or a duplicate', async () => {
    const topic = await broker.topic('open-rotated');
    const values = collect();
    const ca = { KAFKA_CA_CERTIFICATE: readFileSync(broker.authority.caFile, 'utf8') };
    const secure = { brokers: [broker.secureBroker], tls: true, sasl: 'SCRAM-SHA-512' };
    const logIn = (login: object) =>
      site.add(topic, fields(topic, secure, { credentials: { ...login, ...ca } }));
    const members = async (): Promise<string[]> => {
      const groups = await broker.admin((admin) =>
        admin.describeGroups({ groups: [`fsched.default.${topic}`] }),
      );
      return [...groups.values()].flatMap((group) => [...group.members.keys()]);
    };
    await logIn(KAFKA_LOGIN);
    await broker.send(topic, texts(0, '0'));
    await drained(topic, 1);
    const before = await members();
    await logIn(KAFKA_NEXT_LOGIN);
    // The backlog is read every 2 s, and a node gets its orders every second.
    for (let count = 1; count < 4; count++) {
      await broker.send(topic, texts(0, String(count)));
      await drained(topic, count + 1);
    }
    await broker.revoke(KAFKA_LOGIN);
    await broker.send(topic, texts(0, '4'));
    const { last_failure } = await drained(topic, 5);
    assert.deepEqual([values.join(''), last_failure, await members()], ['01234', null, before]);
  });
});

test('a topic loses nothing through seeded operations and a paused node', { skip: NO_MAVEN }, async (t) => {
  await using site = await new SourceSite().start(3);
  const topic = await broker.topic('operated', 6);
  const total = 10_000;
  const partitions = 6;
  await broker.send(topic, Array.from({ length: total }, (_, at) => texts(at % partitions, `${at}`)).flat());
  const { ledger, plannedDuplicates } = await consumeThroughOperations(
    site,
    { name: topic, total, fieldsOf: (round) => fields(topic, {}, { batch_size: 20 - (round % 3) }) },
    (event, each) => {
      for (const record of recordsOf(event)) each.record(Number(textOf(record)), record.partition);
    },
  );
  assert.deepEqual([ledger.disorder, plannedDuplicates], [[], 0]);
  assert.ok(ledger.duplicates <= 20 * partitions, `${ledger.duplicates} duplicates`);
  t.diagnostic(`${ledger.duplicates} duplicates`);
});
