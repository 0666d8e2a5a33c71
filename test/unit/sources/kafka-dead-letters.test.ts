/** The Kafka source with every request of its client replaced. The topic has two partitions with one record each. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { Consumer, Producer } from '@platformatic/kafka';
import { COMMIT_DELAY_MS } from '../../../node/sources/kafka/commits.ts';
import { Offsets } from '../../../node/sources/kafka/offsets.ts';
import { RETRY } from '../../../node/sources/kafka/partition.ts';
import { KafkaSource } from '../../../node/sources/kafka/source.ts';
import type { Failure } from '../../../node/sources/types.ts';
import { FakeClock } from '../../support/fake-clock.ts';
import { settingsOf } from './fixtures.ts';

const PARTITIONS = [0, 1];
const RECORD = {
  key: null,
  value: Buffer.from('v'),
  headers: [],
  length: 1,
  offsetDelta: 0,
  timestampDelta: 0n,
};
const BATCH = { firstOffset: 0n, attributes: 0, lastOffsetDelta: 0, firstTimestamp: 0n, records: [RECORD] };
const TOPIC = {
  brokers: ['127.0.0.1:1'],
  topic: 'jobs',
  group: 'g',
  tls: false,
  sasl: null,
  start: 'earliest',
} as const;

function fakeBroker({ mock }: TestContext) {
  const broker = { refuses: false, letters: [] as string[], commits: [] as string[] };
  const fetches = [
    {
      responses: [{ partitions: PARTITIONS.map((partitionIndex) => ({ partitionIndex, records: [BATCH] })) }],
    },
  ];
  mock.method(Offsets.prototype, 'startsOf', async () => new Map(PARTITIONS.map((index) => [index, 0n])));
  mock.method(Consumer.prototype, 'joinGroup', async function (this: Consumer) {
    this.assignments = [{ topic: 'jobs', partitions: PARTITIONS }];
    this.emit('consumer:group:join', {} as never);
  });
  mock.method(Consumer.prototype, 'metadata', async () => ({ topics: new Map() }));
  mock.method(Consumer.prototype, 'fetch', async () => fetches.pop() ?? new Promise(() => {}));
  mock.method(Consumer.prototype, 'commit', async ({ offsets }: Parameters<Consumer['commit']>[0]) => {
    broker.commits.push(...offsets.map(({ partition, offset }) => `${partition}:${offset}`));
  });
  mock.method(Producer.prototype, 'send', async ({ messages }: Parameters<Producer['send']>[0]) => {
    if (broker.refuses) throw new Error('denied');
    for (const { topic, value, headers } of messages)
      broker.letters.push([topic, value, ...(headers as Map<Buffer, Buffer>)].join(' '));
  });
  return broker;
}

function setUp(t: TestContext) {
  const [broker, clock] = [fakeBroker(t), new FakeClock()];
  const source = new KafkaSource(
    { ...TOPIC, maxRetries: 0, deadLetterTopic: 'dead' },
    { settings: settingsOf(), credentials: {}, createdAtMs: 0, onProblem: assert.fail, clock },
  );
  /** Ends the next batch, and returns its record and the number of dead letters. */
  const settle = async (blame?: Failure['blame']) => {
    clock.advance(RETRY.longestMs);
    const batch = (await source.next(AbortSignal.timeout(10_000))) ?? assert.fail('no batch is due');
    const ids = new Set(batch.messages.map(({ id }) => id));
    const letters = await batch.settle(blame ? { ids, cause: 'bad', blame } : null);
    await clock.block(COMMIT_DELAY_MS);
    return [...ids, letters];
  };
  return { broker, source, settle };
}

test('a refused dead letter blocks only its partition, and is committed once it is stored', async (t) => {
  const { broker, source, settle } = setUp(t);
  broker.refuses = true;
  assert.deepEqual(await settle('message'), ['jobs-0-0', 0]);
  assert.match(source.blocked[0]?.error ?? '', /denied; bad$/);
  assert.deepEqual(await settle(), ['jobs-1-0', 0]);
  assert.deepEqual(broker.commits, ['1:1']);
  broker.refuses = false;
  assert.deepEqual(await settle('message'), ['jobs-0-0', 1]);
  assert.deepEqual(broker.letters, ['dead v fsched-error,bad fsched-origin,jobs-0-0']);
  assert.deepEqual([broker.commits, source.blocked], [['1:1', '0:1'], []]);
});

test('a refused dead letter is sent again only if its record is to blame again', async (t) => {
  const { broker, settle } = setUp(t);
  broker.refuses = true;
  await settle('message');
  await settle();
  broker.refuses = false;
  for (const blame of ['nobody', 'call', undefined] as const)
    assert.deepEqual(await settle(blame), ['jobs-0-0', 0]);
  assert.deepEqual([broker.letters, broker.commits], [[], ['1:1', '0:1']]);
});
