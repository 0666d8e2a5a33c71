/** The Kafka source with every request of its client replaced. The topic has two partitions with one record each. */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { Consumer, Producer } from '@platformatic/kafka';
import { COMMIT_DELAY_MS } from '../../../../../node/calls/sources/kafka/commits.ts';
import { Offsets } from '../../../../../node/calls/sources/kafka/offsets.ts';
import { RETRY } from '../../../../../node/calls/sources/kafka/partition.ts';
import { KafkaSource } from '../../../../../node/calls/sources/kafka/source.ts';
import type { Failure } from '../../../../../node/calls/sources/types.ts';
import type { KafkaTopic } from '../../../../../protocols/schema/event-source.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { asking, settingsOf } from './fixtures.ts';

export const TOPIC: KafkaTopic = {
  ...{ brokers: ['127.0.0.1:1'], topic: 'jobs', group: 'g', tls: false, sasl: null, start: 'earliest' },
  ...{ maxRetries: 0, deadLetterTopic: 'dead' },
};
const RECORD = { key: null, value: Buffer.from('v'), headers: [], length: 1, timestampDelta: 0n };

const batchOf = (firstOffset: bigint, length: number) => ({
  ...{ firstOffset, attributes: 0, lastOffsetDelta: length - 1, firstTimestamp: 0n },
  records: Array.from({ length }, (_, offsetDelta) => ({ ...RECORD, offsetDelta })),
});

function fakeBroker({ mock }: TestContext) {
  const broker = {
    ...{ refuses: false, letters: [] as string[], commits: [] as string[], fetches: [] as string[] },
    /** The end offset, the committed offset and the leader of each partition. */
    ...{ ends: [1, 1], starts: [0n, 0n], leaders: [7, 7] },
    members: [] as Consumer[],
    assign(...partitions: number[]) {
      for (const member of broker.members) {
        member.assignments = [{ topic: 'jobs', partitions }];
        member.emit('consumer:group:join', {});
      }
      return settled();
    },
    /** Runs the hook that the client awaits before it joins again. */
    revoke(): Promise<unknown> {
      const member = Object(broker.members[0]);
      const options = Object.getOwnPropertySymbols(member).map((key) => member[key]);
      return options.find((each) => each?.protocolsMetadata).protocolsMetadata();
    },
  };
  mock.method(Offsets.prototype, 'backlog', async () => ({ messages: 2, partitions: broker.ends.length }));
  mock.method(
    Offsets.prototype,
    'startsOf',
    async (own: number[]) => new Map(own.map((index) => [index, broker.starts[index]])),
  );
  mock.method(Consumer.prototype, 'joinGroup', async function (this: Consumer) {
    broker.members.push(this);
    await broker.assign(0, 1);
  });
  mock.method(Consumer.prototype, 'metadata', async () => ({
    topics: new Map([['jobs', { id: 'id', partitions: broker.leaders.map((leader) => ({ leader })) }]]),
  }));
  mock.method(
    Consumer.prototype,
    'fetch',
    async ({ node, topics, maxWaitTime }: Parameters<Consumer['fetch']>[0]) => {
      const wanted = topics.flatMap(({ partitions }) => partitions);
      broker.fetches.push(
        `${node} ${wanted.map((each) => `${each.partition}:${each.fetchOffset}`)} ${maxWaitTime} ms`,
      );
      const partitions = wanted.flatMap(({ partition, fetchOffset }) => {
        const count = Number(broker.ends[partition]) - Number(fetchOffset);
        return count > 0 ? { partitionIndex: partition, records: [batchOf(fetchOffset, count)] } : [];
      });
      return partitions.length > 0 ? { responses: [{ partitions }] } : new Promise(() => {});
    },
  );
  mock.method(Consumer.prototype, 'commit', async ({ offsets }: Parameters<Consumer['commit']>[0]) => {
    for (const { partition, offset } of offsets) {
      broker.commits.push(`${partition}:${offset}`);
      broker.starts[partition] = offset;
    }
  });
  mock.method(Producer.prototype, 'metadata', async () => {
    if (broker.refuses) throw new Error('denied');
  });
  mock.method(Producer.prototype, 'send', async ({ messages, acks }: Parameters<Producer['send']>[0]) => {
    if (broker.refuses) throw new Error('denied');
    assert.equal(acks, -1);
    for (const { topic, value, headers } of messages)
      broker.letters.push([topic, value, ...(headers as Map<Buffer, Buffer>)].join(' '));
  });
  return broker;
}

export function setUp(t: TestContext, settings = {}) {
  const [broker, clock] = [fakeBroker(t), new FakeClock()];
  const context = { credentials: {}, createdAtMs: 0, onProblem: assert.fail, clock };
  const source = new KafkaSource(TOPIC, { ...context, settings: { ...settingsOf(), ...settings } });
  const take = async () => (await asking(source)).batch ?? assert.fail('no batch is due');
  /** Ends the next batch, and returns its record and the number of dead letters. */
  const settle = async (blame?: Failure['blame']) => {
    clock.advance(RETRY.longestMs);
    const batch = await take();
    const ids = new Set(batch.messages.map(({ id }) => id));
    const letters = await batch.settle(blame ? { ids, cause: 'bad', blame } : null);
    await clock.block(COMMIT_DELAY_MS);
    return [...ids, letters];
  };
  return { broker, clock, source, take, settle };
}
