/** The Kafka source with a client that the test controls. The topic has two partitions with one record each. */
import assert from 'node:assert/strict';
import { COMMIT_DELAY_MS } from '../../../../../node/calls/sources/kafka/membership.ts';
import { RETRY } from '../../../../../node/calls/sources/kafka/partition.ts';
import type { FetchedRecord } from '../../../../../node/calls/sources/kafka/records.ts';
import { KafkaSource } from '../../../../../node/calls/sources/kafka/source.ts';
import {
  type GroupMember,
  NO_LEADER,
  type TopicClient,
} from '../../../../../node/calls/sources/kafka/types.ts';
import type { Failure, SourceContext } from '../../../../../node/calls/sources/types.ts';
import type { KafkaTopic } from '../../../../../protocols/schema/event-source.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { asking, settingsOf } from './fixtures.ts';

export const TOPIC: KafkaTopic = {
  brokers: ['127.0.0.1:1'],
  topic: 'jobs',
  group: 'g',
  tls: false,
  sasl: null,
  start: 'earliest',
  maxRetries: 0,
  deadLetterTopic: 'dead',
};

export const aRecord = (offset: number, changes = {}): FetchedRecord => ({
  offset: BigInt(offset),
  key: null,
  value: null,
  headers: [],
  length: 1,
  timestamp: 5n,
  timestampType: 'CREATE_TIME',
  ...changes,
});

function fakeBroker() {
  const broker = {
    refuses: false,
    letters: [] as string[],
    commits: [] as string[],
    fetches: [] as string[],
    /** The byte limit of each fetch. */
    limits: [] as number[],
    /** The end offset, the committed offset and the leader of each partition. */
    ends: [1, 1],
    starts: [0n, 0n],
    leaders: [7, 7],
    topicId: 'c/1',
    generationId: 0,
    member: null as GroupMember | null,
    assign(...partitions: number[]) {
      broker.member?.onAssign({ memberId: 'm', generationId: ++broker.generationId }, partitions);
      return settled();
    },
    revoke: (): Promise<void> => broker.member?.onRevoke() ?? assert.fail(),
  };
  const refuse = async (): Promise<void> => void (broker.refuses && assert.fail('denied'));
  const client: TopicClient = {
    describe: async () => ({ id: broker.topicId, leaders: [...broker.leaders] }),
    listOffsets: async (_topic, partitions, at) =>
      new Map(
        partitions
          .filter((index) => broker.leaders[index] !== NO_LEADER)
          .map((index) => [index, at === 'first' ? 0n : BigInt(broker.ends[index] ?? 0)]),
      ),
    readCommitted: async () =>
      new Map(broker.starts.map((offset, index) => [index, { offset, topicId: null }])),
    async commit({ generationId }, _topicId, offsets) {
      if (generationId !== broker.generationId) return false;
      for (const [partition, offset] of offsets) {
        if (offset !== broker.starts[partition]) broker.commits.push(`${partition}:${offset}`);
        broker.starts[partition] = offset;
      }
      return true;
    },
    async fetch(_topicId, leader, offsets, waitMs, maxBytes) {
      broker.limits.push(maxBytes);
      broker.fetches.push(`${leader} ${[...offsets].map((pair) => pair.join(':'))} ${waitMs} ms`);
      const replies = [...offsets].flatMap(([partition, from]) => {
        const end = Number(broker.ends[partition]);
        const length = end - Number(from);
        const records = Array.from({ length }, (_, at) =>
          aRecord(Number(from) + at, { value: Buffer.from('v') }),
        );
        return length > 0 ? { partition, records, next: BigInt(end) } : [];
      });
      return replies.length > 0 ? replies : new Promise(() => {});
    },
    join(member) {
      broker.member = member;
      void broker.assign(...broker.ends.keys());
    },
    checkDeadLetterTopic: refuse,
    async sendDeadLetter({ value }, headers) {
      await refuse();
      broker.letters.push([value, ...Object.entries(headers)].join(' '));
    },
    setCredentials: ({ KAFKA_PASSWORD }) => void broker.commits.push(`password ${KAFKA_PASSWORD}`),
    close: async () => void broker.commits.push('leave'),
  };
  return { broker, client };
}

export function setUp(settings = {}, shared: Pick<SourceContext, 'prefetched'> = {}) {
  const { broker, client } = fakeBroker();
  const clock = new FakeClock();
  const context = { credentials: {}, createdAtMs: 0, onProblem: assert.fail, clock, ...shared };
  const source = new KafkaSource(TOPIC, { ...context, settings: { ...settingsOf(), ...settings } }, client);
  const take = async () => (await asking(source)).batch ?? assert.fail('no batch is due');
  /** Ends the next batch, and returns its record and the number of dead letters. */
  const settle = async (blame?: Failure['blame']) => {
    clock.advance(RETRY.longestMs);
    broker.member?.onHeartbeat(clock.monotonicMs());
    const batch = await take();
    const ids = new Set(batch.messages.map(({ id }) => id));
    const letters = await batch.settle(blame ? { ids, cause: 'bad', blame } : null);
    await clock.block(COMMIT_DELAY_MS);
    return [...ids, letters];
  };
  return { broker, clock, source, take, settle };
}
