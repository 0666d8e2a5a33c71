/** Event sources against Kafka. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { after, test } from 'node:test';
import { Producer } from '@platformatic/kafka';
import { consumeUnderKills, type Json, SourceSite } from '../support/event-sources.ts';
import { eventually } from '../support/eventually.ts';
import { NO_MAVEN } from '../support/java-server.ts';
import { KAFKA_LOGIN, Kafka } from '../support/kafka.ts';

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
  values.map((value) => ({ partition, value: Buffer.from(value) }));

test('a Kafka topic', { skip: NO_MAVEN }, async (t) => {
  await using site = await new SourceSite().start();
  const collect = (): Json[] => {
    const records: Json[] = [];
    site.handle = (event) => void records.push(...recordsOf(event));
    return records;
  };

  await t.test('keys, values and headers arrive byte for byte, with every compression', async () => {
    const topic = await broker.topic('bytes');
    const bytes = Buffer.from(Array.from({ length: 256 }, (_, at) => at));
    const headers = new Map([bytes, Buffer.alloc(0)].map((value) => [Buffer.from('twice'), value]));
    for (const compression of ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const)
      await broker.send(topic, [{ key: bytes, value: bytes, headers }], { compression });
    await broker.send(topic, [{ key: bytes }]);
    const records = collect();
    await site.user.ok('trigger', 'add', topic, 'relay', '--kafka', broker.broker, '--topic', topic);
    await site.status(topic, ({ succeeded, backlog }) => succeeded === 6 && backlog === 0);
    const common = { topic, partition: 0, timestampType: 'CREATE_TIME', key: bytes.toString('base64') };
    const full = {
      ...common,
      value: common.key,
      headers: [{ twice: [...new Int8Array(bytes)] }, { twice: [] }],
    };
    assert.deepEqual(
      records.map(({ timestamp: _, ...record }) => record),
      [...[0, 1, 2, 3, 4].map((offset) => ({ ...full, offset })), { ...common, offset: 5, headers: [] }],
    );
    await site.remove(topic);
  });

  await t.test(
    '"latest" starts at the creation of the trigger, and aborted transactions are skipped',
    async () => {
      const topic = await broker.topic('latest');
      const records = collect();
      await broker.send(topic, texts(0, 'before'));
      await site.add(topic, fields(topic, { start: 'latest' }, { paused: true }));
      const producer = new Producer({ ...broker.client, idempotent: true, transactionalId: 'test' });
      for (const end of ['abort', 'commit'] as const) {
        const transaction = await producer.beginTransaction();
        await transaction.send({ messages: [{ topic, value: Buffer.from(end) }] });
        await transaction[end]();
      }
      await producer.close();
      await site.user.ok('trigger', 'resume', topic);
      await site.status(topic, ({ succeeded, backlog }) => succeeded > 0 && backlog === 0);
      assert.deepEqual(records.map(textOf), ['commit']);
      await site.remove(topic);
    },
  );

  await t.test('a failing record blocks only its partition, until a retry limit moves it aside', async () => {
    const topic = await broker.topic('poison', 2);
    const dead = await broker.topic('dead');
    const done: string[] = [];
    await broker.send(topic, [...texts(0, 'a', 'b', 'poison', 'c'), ...texts(1, 'x')]);
    site.handle = (event) => {
      const values = recordsOf(event).map(textOf);
      if (values.includes('poison') && event.records['dead-0'] === undefined) throw new Error('bad record');
      done.push(...values);
    };
    await site.add(topic, fields(topic));
    const blocked = await site.status(topic, ({ blocked_partitions: [first] }) => first?.attempts > 1);
    assert.match(
      `${blocked.state}: ${blocked.error}`,
      /^stalled: partition 0 is blocked at offset 0: .*bad record/,
    );
    await broker.send(topic, texts(1, 'y'));
    await eventually('the other partition', () => done.join() === 'x,y');
    await site.add(topic, fields(topic, { max_retries: 1, dead_letter_topic: dead }));
    await site.status(topic, ({ dead_lettered, backlog }) => dead_lettered === 1 && backlog === 0);
    assert.equal(done.join(), 'x,y,a,b,c');
    const letters = collect();
    await site.add(dead, fields(dead));
    const { headers, ...letter } = await eventually('the dead letter', () => letters[0]);
    assert.deepEqual(
      [textOf(letter), String(Buffer.from(headers[1]['fsched-origin']))],
      ['poison', 'poison-0-2'],
    );
    for (const name of [topic, dead]) await site.remove(name);
  });

  await t.test('a dead letter that the broker refuses blocks only its partition', async () => {
    const topic = await broker.topic('unfit', 2);
    const dead = 'small';
    const done: string[] = [];
    const configs = [{ name: 'max.message.bytes', value: '1000' }];
    await broker.admin((admin) =>
      admin.createTopics({ topics: [dead], partitions: 1, replicas: 1, configs }),
    );
    await broker.send(topic, texts(0, 'a', 'z'.repeat(2000), 'b'));
    site.handle = (event) => {
      const values = recordsOf(event).map(textOf);
      if (values.some(({ length }) => length > 1)) throw new Error('bad record');
      done.push(...values);
    };
    await site.add(topic, fields(topic, { max_retries: 0, dead_letter_topic: dead }));
    const { state, error } = await site.status(topic, ({ error }) => /MESSAGE_TOO_LARGE/.test(error));
    assert.match(`${state}: ${error}`, /^stalled: partition 0 is blocked at offset 1: .*bad record/);
    await broker.send(topic, texts(1, 'x'));
    const { dead_lettered } = await site.status(
      topic,
      ({ succeeded, backlog }) => succeeded === 2 && backlog === 2,
    );
    assert.deepEqual([done.join(), dead_lettered], ['a,x', 0]);
    await site.remove(topic);
  });

  await t.test('an oversized record is named, and not skipped', async () => {
    const topic = await broker.topic('large');
    const records = collect();
    for (const size of [3e6, 3e6, 5e6, 1]) await broker.send(topic, [{ value: randomBytes(size) }]);
    await site.add(topic, fields(topic));
    const { error } = await site.status(topic, ({ state, backlog }) => state === 'stalled' && backlog === 2);
    assert.match(
      error,
      /blocked at offset 2: message large-0-2 takes 66\d{5} bytes in an event, but the limit is/,
    );
    assert.deepEqual(
      records.map(({ offset }) => offset),
      [0, 1],
    );
    await site.remove(topic);
  });

  await t.test('TLS and SCRAM work, and each refusal names its cause', async () => {
    const topic = await broker.topic('open');
    const closed = await broker.topic('closed');
    const records = collect();
    const credentials = {
      ...KAFKA_LOGIN,
      KAFKA_CA_CERTIFICATE: readFileSync(broker.authority.caFile, 'utf8'),
    };
    const secure = (kafka = {}, login = {}) =>
      fields(
        topic,
        { brokers: [broker.secureBroker], tls: true, sasl: 'SCRAM-SHA-512', ...kafka },
        { credentials: { ...credentials, ...login } },
      );
    for (const [body, cause] of [
      [secure({}, { KAFKA_PASSWORD: 'wrong' }), /the user name or password is wrong/],
      [secure({}, { KAFKA_CA_CERTIFICATE: undefined }), /certificate/],
      [secure({ topic: closed }), /lacks a permission on the topic/],
      [secure({ group: 'other' }), /lacks the Read permission on the consumer group/],
      [secure({ tls: false }), /TLS/],
      [fields('missing'), /the topic does not exist/],
      [
        fields(topic, { max_retries: 0, dead_letter_topic: 'missing' }),
        /dead-letter topic missing: the topic does not/,
      ],
      [fields(topic, { brokers: ['127.0.0.2:9092'] }), /127\.0\.0\.2 is on a private network/],
    ] as const) {
      const { status, json } = await site.put('refused', body);
      assert.deepEqual([status, cause.test(json.message)], [422, true], `${cause}: ${json.message}`);
    }
    await broker.send(topic, texts(0, 'secret'));
    await site.add(topic, secure());
    assert.equal(textOf(await eventually('the record', () => records[0])), 'secret');
    await broker.admin((admin) =>
      admin.createPartitions({ topics: [{ name: topic, count: 2, assignments: null }] }),
    );
    await broker.send(topic, texts(1, 'added'));
    assert.equal(textOf(await eventually('a record of the new partition', () => records[1])), 'added');
  });
});

test('a topic loses nothing and keeps its order while nodes and the broker die', {
  skip: NO_MAVEN,
}, async (t) => {
  await using site = await new SourceSite().start(3);
  const topic = await broker.topic('numbers', 6);
  const total = 10_000;
  await broker.send(topic, Array.from({ length: total }, (_, at) => texts(at % 6, `${at}`)).flat());
  await site.add(topic, fields(topic, {}, { batch_size: 20, paused: true }));
  const ledger = await consumeUnderKills(site, { name: topic, total, broker }, (event, each) => {
    for (const record of recordsOf(event)) each.record(Number(textOf(record)), record.partition);
  });
  assert.deepEqual(ledger.disorder, []);
  t.diagnostic(`${ledger.duplicates} duplicates`);
});
