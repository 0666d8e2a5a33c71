import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { RecordsBatch } from '@platformatic/kafka';
import { assignBySubscription } from '../../../../../node/calls/sources/kafka/group-consumer.ts';
import { readStarts } from '../../../../../node/calls/sources/kafka/offsets.ts';
import { MAX_BATCH_BYTES, Partition, RETRY } from '../../../../../node/calls/sources/kafka/partition.ts';
import { type FetchedRecord, recordsOf, toMessage } from '../../../../../node/calls/sources/kafka/records.ts';
import { type StartRule, wishOf } from '../../../../../node/calls/sources/kafka/start.ts';
import type { Position } from '../../../../../node/calls/sources/kafka/types.ts';
import { compileFilter } from '../../../../../protocols/schema/event-filter.ts';
import { FILTER_FIELDS } from '../../../../../protocols/schema/event-source-fields.ts';
import { aRecord } from './kafka-rig.ts';

const PLACE = { topic: 't', partition: 3, hasSignedHeaders: false };
const offsetsOf = (records: readonly FetchedRecord[]) => records.map(({ offset }) => offset).join();
const failure = (count: number, blame: 'call' | 'message' | 'nobody') => ({
  ids: new Set(Array.from({ length: count }, (_, at) => `${at}`)),
  cause: 'bad',
  blame,
});

function partitionOf(count: number, maxRetries: number | null = null, length = 1): Partition {
  const partition = new Partition(3, 0n, { batchSize: 4, batchWindowMs: 500, maxRetries });
  partition.append(
    Array.from({ length: count }, (_, at) => aRecord(at, { length })),
    BigInt(count + 1),
    1000,
  );
  return partition;
}

test('a fetch skips earlier records and control batches, and moves past them', () => {
  const batch = (firstOffset: bigint, attributes: number, count: number): RecordsBatch => ({
    firstOffset,
    attributes,
    lastOffsetDelta: 2,
    firstTimestamp: 100n,
    maxTimestamp: 200n,
    length: 0,
    partitionLeaderEpoch: 0,
    magic: 2,
    crc: 0,
    producerId: -1n,
    producerEpoch: -1,
    firstSequence: -1,
    records: Array.from({ length: count }, (_, offsetDelta) => ({
      offsetDelta,
      timestampDelta: 7n,
      length: 0,
      attributes: 0,
      key: null,
      value: null,
      headers: [],
    })),
  });
  const { records, next } = recordsOf(
    [batch(0n, 0, 3), batch(3n, 8, 1), batch(6n, 32, 1), batch(9n, 16, 0)],
    2n,
  );
  assert.deepEqual(
    [records.map(({ offset, timestamp, timestampType }) => [offset, timestamp, timestampType]), next],
    [
      [
        [2n, 107n, 'CREATE_TIME'],
        [3n, 200n, 'LOG_APPEND_TIME'],
      ],
      12n,
    ],
  );
  assert.equal(recordsOf([batch(0n, 0, 3)], 9n).next, 9n);
});

test("a record has Lambda's fields, and only newer triggers have its signed header bytes", () => {
  const key = Buffer.from('k');
  const headers = [
    [key, Buffer.from('ë')],
    [key, null],
  ];
  const record = aRecord(9, { key, value: Buffer.from('{"a":1}'), headers });
  const message = toMessage(record, PLACE);
  assert.deepEqual(JSON.parse(String(message.json)), {
    topic: 't',
    partition: 3,
    offset: 9,
    timestamp: 5,
    timestampType: 'CREATE_TIME',
    key: 'aw==',
    value: 'eyJhIjoxfQ==',
    headers: [{ k: [195, 171] }, { k: [] }],
  });
  assert.deepEqual([message.id, message.orderKey], ['t-3-9', 't-3']);
  const { json } = toMessage(record, { ...PLACE, hasSignedHeaders: true });
  assert.deepEqual(JSON.parse(String(json)).headers, [{ k: [-61, -85] }, { k: [] }]);
});

test('a filter tests a value only if both are JSON or both are text, and always tests the metadata', () => {
  const passes = (pattern: object): string => {
    const compiled = compileFilter(pattern, FILTER_FIELDS.kafka);
    const values = ['{"a":1}', '{"a":2}', 'yes', 'no', Buffer.of(255)].map((value) => Buffer.from(value));
    const fields = values.map((value) => toMessage(aRecord(9, { value }), PLACE).fields());
    return fields.map((each) => (compiled.ok && compiled.value(each) ? '+' : '-')).join('');
  };
  assert.deepEqual(
    [
      { value: { a: [1] } },
      { value: ['yes'] },
      { value: { a: [1] }, partition: [0] },
      { partition: [3] },
    ].map(passes),
    ['+-+++', '+++-+', '-----', '+++++'],
  );
});

test('a batch closes by size, window or bytes, and a partition has one at a time', () => {
  const large = partitionOf(3, null, MAX_BATCH_BYTES / 2);
  assert.deepEqual(
    [partitionOf(0), partitionOf(3), partitionOf(4), large].map(({ dueAtMs }) => dueAtMs),
    [Infinity, 1500, 1000, 1000],
  );
  assert.deepEqual(
    [partitionOf(7), partitionOf(8), large].map(({ wantsRecords }) => wantsRecords),
    [true, false, false],
  );
  assert.deepEqual(
    [offsetsOf(large.take()), offsetsOf(partitionOf(2, null, MAX_BATCH_BYTES + 1).take())],
    ['0,1', '0'],
  );
  const partition = partitionOf(9);
  const steps = [2000, 3000, 4000].map((nowMs) => {
    const taken = partition.take();
    assert.equal(partition.dueAtMs, Infinity);
    partition.advance(taken.length, nowMs);
    partition.release();
    return [offsetsOf(taken), partition.position, partition.dueAtMs];
  });
  assert.deepEqual(steps, [
    ['0,1,2,3', 4n, 2000],
    ['4,5,6,7', 8n, 2500],
    ['8', 10n, Infinity],
  ]);
});

test('a batch moves the position only to its first failed record', () => {
  const partition = partitionOf(9);
  partition.settle(4, failure(3, 'message'), 0);
  assert.partialDeepStrictEqual(partition.blocked(), { offset: '1', attempts: 1 });
  partition.settle(4, null, 0);
  assert.deepEqual([partition.position, partition.blocked()], [5n, null]);
});

test('without a limit, a failed batch is retried whole and ever more slowly', () => {
  const partition = partitionOf(9);
  partition.fail(failure(4, 'nobody'), 0);
  assert.equal(partition.blocked(), null);
  for (const _ of [1, 2, 3]) partition.fail(failure(4, 'call'), 5000);
  partition.advance(0, 0);
  assert.deepEqual(partition.blocked(), { partition: 3, offset: '0', attempts: 3, error: 'bad' });
  assert.deepEqual(
    [partition.dueAtMs, offsetsOf(partition.take()), partition.exhausted],
    [5000 + 4 * RETRY.firstMs, '0,1,2,3', undefined],
  );
  partition.advance(1, 0);
  assert.equal(partition.blocked(), null);
});

test('with a limit, a failed batch is halved, and only a record that fails by itself uses up its retries', () => {
  const partition = partitionOf(9, 1);
  const steps = Array.from({ length: 4 }, () => {
    const { length } = partition.take();
    partition.fail(failure(length, length === 1 ? 'message' : 'call'), 0);
    return [length, partition.exhausted?.offset];
  });
  assert.deepEqual(steps, [
    [4, undefined],
    [2, undefined],
    [1, undefined],
    [1, 0n],
  ]);
});

test('a record whose dead letter is refused stays, and the status has both causes', () => {
  const partition = partitionOf(2, 0);
  for (const attempts of [1, 2]) {
    partition.fail(failure(1, 'message'), 0);
    partition.keepExhausted('denied');
    const error = 'its dead letter was not stored: denied; bad';
    assert.deepEqual(partition.blocked(), { partition: 3, offset: '0', attempts, error });
  }
});

test('without a limit, bisection halves a failed batch, and then retries the record for ever', () => {
  const partition = new Partition(3, 0n, { batchSize: 4, batchWindowMs: 0, maxRetries: null, bisect: true });
  partition.append(
    [0, 1, 2, 3].map((offset) => aRecord(offset)),
    4n,
    0,
  );
  const sizes = Array.from({ length: 5 }, () => {
    const { length } = partition.take();
    partition.fail(failure(length, length === 1 ? 'message' : 'call'), 0);
    return length;
  });
  assert.deepEqual([sizes, partition.exhausted], [[4, 2, 1, 1, 1], undefined]);
});

test('a partition wants its committed offset, unless that is from an earlier topic of the same cluster', () => {
  const wishes = ['c/1', null, 'mirror/0', 'c/0'].map((topicId) =>
    wishOf(0, 'c/1', { offset: 7n, topicId }, { start: 'latest', createdAtMs: 77 }),
  );
  assert.deepEqual(wishes, [7n, 7n, 7n, 'first']);
});

test('without a committed offset, "latest" is where the topic ended when the trigger was created', () => {
  const wishes = (rule: Partial<StartRule>) =>
    [0, 1, 2].map((index) => wishOf(index, 'c/1', undefined, { start: 'latest', createdAtMs: 77, ...rule }));
  const originIn = (topicId: string) => ({ origin: { topicId, ends: [5, null] } });
  const created = { atMs: 77 };
  assert.deepEqual(wishes(originIn('c/1')), [5n, created, 'first']);
  for (const [rule, wish] of [
    [originIn('c/0'), 'first'],
    [originIn('mirror/0'), created],
    [{}, created],
    [{ start: 'earliest', ...originIn('c/1') }, 'first'],
    [{ start: 'earliest', startAtMs: 9 }, { atMs: 9 }],
  ] as const)
    assert.deepEqual(wishes(rule), [wish, wish, wish]);
});

test('a start lies within the log, also inside an open transaction, and a deleted or missing offset is reported', async () => {
  const committed = [10n, 20n, 17n, 3n, 21n];
  const listed = new Map<Position, (bigint | undefined)[]>([
    ['first', Array(9).fill(10n)],
    ['stable', [...Array(8).fill(15n), undefined]],
    ['end', Array(9).fill(20n)],
    [77, [0n, 0n, 0n, 0n, 0n, 12n, -1n, undefined, 12n]],
  ]);
  const client = {
    listOffsets: async (_topic: unknown, partitions: readonly number[], at: Position) =>
      new Map(
        partitions.flatMap((index) =>
          [listed.get(at)?.[index] ?? []].flat().map((offset) => [index, offset] as const),
        ),
      ),
    readCommitted: async () => new Map(committed.map((offset, index) => [index, { offset, topicId: null }])),
  };
  const all = [...Array(9).keys()];
  const starts = [
    ...(
      await readStarts(client, { id: 'c/1', leaders: all }, all, { start: 'latest', createdAtMs: 77 })
    ).values(),
  ];
  assert.deepEqual(
    starts.map(({ offset }) => offset),
    [10n, 20n, 17n, 10n, 10n, 12n, 15n],
  );
  assert.match(
    starts.flatMap(({ problem }) => problem ?? []).join('|'),
    /^[^|]*offsets 3 to 9 of partition 3[^|]*\|partition 4 ends at offset 20, before the group's offset 21[^|]*$/,
  );
});

test('each topic of a group is divided among its own subscribers', () => {
  const member = (memberId: string, ...topics: string[]) =>
    [memberId, { memberId, version: 1, topics }] as const;
  const topic = (partitionsCount: number) => ({ id: '', partitions: [], partitionsCount, lastUpdate: 0 });
  const topics = new Map([
    ['a', topic(3)],
    ['b', topic(2)],
  ]);
  const members = new Map([member('x', 'a'), member('y', 'b'), member('z', 'a')]);
  const metadata = { id: '', brokers: new Map(), topics, lastUpdate: 0, controllerId: 0 };
  assert.deepEqual(
    assignBySubscription('x', members, new Set(['a']), metadata).map(
      ({ memberId, assignments }) =>
        `${memberId} ${[...assignments.values()].map((each) => `${each.topic}:${each.partitions}`)}`,
    ),
    ['x a:0,2', 'y b:0,1', 'z a:1'],
  );
});

test('a partition that is full by size fetches again once its records are handled', () => {
  const partition = partitionOf(2, null, MAX_BATCH_BYTES / 2);
  assert.equal(partition.wantsRecords, false);
  partition.advance(1, 0);
  assert.equal(partition.wantsRecords, true);
});
