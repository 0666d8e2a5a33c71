import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { RecordsBatch } from '@platformatic/kafka';
import { COMMIT_DELAY_MS, Commits } from '../../../../../node/calls/sources/kafka/commits.ts';
import { Offsets } from '../../../../../node/calls/sources/kafka/offsets.ts';
import { MAX_BATCH_BYTES, Partition, RETRY } from '../../../../../node/calls/sources/kafka/partition.ts';
import { type FetchedRecord, recordsOf, toMessage } from '../../../../../node/calls/sources/kafka/records.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { KAFKA, settingsOf } from './fixtures.ts';

const aRecord = (offset: number, changes = {}): FetchedRecord => ({
  ...{ offset: BigInt(offset), key: null, value: null, headers: [], length: 1, timestamp: 5n },
  ...{ timestampType: 'CREATE_TIME', ...changes },
});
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

test("a record has Lambda's fields, and filters see its decoded value unless it is binary", () => {
  const [key, value] = [Buffer.from('k'), Buffer.from('{"a":1}')];
  const message = toMessage(
    't',
    3,
    aRecord(9, {
      key,
      value,
      headers: [
        [key, Buffer.from([255])],
        [key, null],
      ],
    }),
  );
  const fields = { topic: 't', partition: 3, offset: 9, timestamp: 5, timestampType: 'CREATE_TIME' };
  assert.deepEqual(JSON.parse(String(message.json)), {
    ...fields,
    key: 'aw==',
    value: 'eyJhIjoxfQ==',
    headers: [{ k: [255] }, { k: [] }],
  });
  assert.deepEqual(
    [message.id, message.orderKey, message.fields()],
    ['t-3-9', 't-3', { ...fields, key: 'k', value: { a: 1 } }],
  );
  assert.equal(toMessage('t', 3, aRecord(9, { value: Buffer.from([255]) })).fields(), null);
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
  assert.partialDeepStrictEqual(partition.blocked, { offset: '1', attempts: 1 });
  partition.settle(4, null, 0);
  assert.deepEqual([partition.position, partition.blocked], [5n, null]);
});

test('without a limit, a failed batch is retried whole and ever more slowly', () => {
  const partition = partitionOf(9);
  partition.fail(failure(4, 'nobody'), 0);
  assert.equal(partition.blocked, null);
  for (const _ of [1, 2, 3]) partition.fail(failure(4, 'call'), 5000);
  partition.advance(0, 0);
  assert.deepEqual(partition.blocked, { partition: 3, offset: '0', attempts: 3, error: 'bad' });
  assert.deepEqual(
    [partition.dueAtMs, offsetsOf(partition.take()), partition.exhausted],
    [5000 + 4 * RETRY.firstMs, '0,1,2,3', undefined],
  );
  partition.advance(1, 0);
  assert.equal(partition.blocked, null);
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
    assert.deepEqual(partition.blocked, { partition: 3, offset: '0', attempts, error });
  }
});

test('a partition starts at its committed offset if the topic still has it, and otherwise as the trigger says', async () => {
  const committed = [15n, 3n, 99n, -1n, -1n];
  const byTime = new Map([
    [-2n, Array(5).fill(10n)],
    [-1n, Array(5).fill(20n)],
    [77n, [0n, 0n, 0n, 12n, -1n]],
  ]);
  const client = {
    listOffsets: async ({ timestamp = 0n }) => new Map([['jobs', byTime.get(timestamp) ?? []]]),
    listCommittedOffsets: async () => new Map([['jobs', committed]]),
  };
  for (const [start, starts, messages] of [
    ['earliest', [15n, 10n, 10n, 10n, 10n], 45],
    ['latest', [15n, 10n, 10n, 12n, 20n], 33],
  ] as const) {
    const problems: string[] = [];
    const topic = settingsOf({ kafka: { ...KAFKA, start } }).kafka ?? assert.fail();
    const offsets = new Offsets(topic, { createdAtMs: 77, onProblem: (text) => problems.push(text) }, client);
    assert.deepEqual([...(await offsets.startsOf([0, 1, 2, 3, 4])).values()], starts);
    assert.deepEqual(
      [await offsets.backlog(), [...(await offsets.startsOf([2])).keys()]],
      [{ messages, partitions: 5 }, [2]],
    );
    assert.match(problems.join('|'), /^[^|]*offsets 3 to 9 of partition 1[^|]*$/);
  }
});

test('one commit at a time has the latest offsets of the partitions that the node still owns', async () => {
  const [clock, log, replies] = [new FakeClock(), [] as string[], [] as PromiseWithResolvers<void>[]];
  const client = {
    assignments: [{ topic: 'jobs', partitions: [0, 1] }],
    async commit({ offsets }: { offsets: { partition: number; offset: bigint }[] }) {
      log.push(offsets.map(({ partition, offset }) => `${partition}@${offset}`).join());
      return replies[replies.push(Promise.withResolvers()) - 1]?.promise;
    },
  };
  const commits = new Commits('jobs', {
    client,
    clock,
    onError: (error) => log.push(`${error}`),
  });
  for (const [partition, offset] of [
    [0, 5n],
    [2, 6n],
    [0, 7n],
  ] as const)
    commits.add(partition, offset);
  await clock.pass(COMMIT_DELAY_MS - 1);
  assert.equal(log.length, 0);
  await clock.pass(1);
  commits.add(1, 8n);
  void commits.flush().then(() => log.push('flushed'));
  await settled();
  assert.equal(log.join(' '), '0@7');
  replies[0]?.reject('refused');
  await settled();
  assert.equal(log.join(' '), '0@7 refused 1@8');
  replies[1]?.resolve();
  await clock.pass(COMMIT_DELAY_MS);
  assert.equal(log.join(' '), '0@7 refused 1@8 flushed');
});

test('a committed offset at either end of its partition is kept, and a start never passes the end', async () => {
  const byTime = new Map([
    [-2n, [0n, 0n, 0n]],
    [-1n, [20n, 20n, 20n]],
    [77n, [12n, 12n, 21n]],
  ]);
  const offsets = new Offsets(
    settingsOf({ kafka: { ...KAFKA, start: 'latest' } }).kafka ?? assert.fail(),
    { createdAtMs: 77, onProblem: assert.fail },
    {
      listOffsets: async ({ timestamp = 0n }) => new Map([['jobs', byTime.get(timestamp) ?? []]]),
      listCommittedOffsets: async () => new Map([['jobs', [0n, 20n, -1n]]]),
    },
  );
  assert.deepEqual([...(await offsets.startsOf([0, 1, 2])).values()], [0n, 20n, 20n]);
});

test('a partition that is full by size fetches again once its records are handled', () => {
  const partition = partitionOf(2, null, MAX_BATCH_BYTES / 2);
  assert.equal(partition.wantsRecords, false);
  partition.advance(1, 0);
  assert.equal(partition.wantsRecords, true);
});
