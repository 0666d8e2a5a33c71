/** How tenants share the memory for records that Kafka sources have fetched. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TenantPool } from '../../../../../node/base/lib/tenant-shares.ts';
import { RECORD_HEAP_BYTES } from '../../../../../node/calls/sources/kafka/partition.ts';
import { FETCH_BYTES } from '../../../../../node/calls/sources/kafka/types.ts';
import { settled } from '../../../../support/fake-clock.ts';
import { asking } from './fixtures.ts';
import { setUp } from './kafka-rig.ts';

const RECORDS = 4;
const PARTITION_BYTES = RECORDS * (1 + RECORD_HEAP_BYTES);
const LIMIT = 3 * PARTITION_BYTES;

/** A source with a backlog of one batch in each of ten partitions. */
function backlogOf(tenant: string, prefetched: TenantPool) {
  const rig = setUp({ tenant, batchSize: RECORDS }, { prefetched });
  const ends = Array<number>(10).fill(RECORDS);
  Object.assign(rig.broker, { ends, starts: ends.map(() => 0n), leaders: ends.map(() => 7) });
  /** Takes every batch that is in memory, and settles none. */
  const takeAll = async () => {
    const batches = [];
    for (let next = await asking(rig.source); next.batch; next = await asking(rig.source)) batches.push(next);
    return batches;
  };
  return { ...rig, takeAll };
}

test("a tenant's fetched records stop at its share, but each of its sources can hold one partition's", async () => {
  const pool = new TenantPool(LIMIT);
  assert.equal((await backlogOf('acme', pool).takeAll()).length, 3);
  assert.ok(pool.remaining('beta') > 0, 'another tenant has memory');
  assert.equal((await backlogOf('acme', pool).takeAll()).length, 1);
});

test('at the share, partitions take turns and no record is skipped', async () => {
  const { broker, take } = backlogOf('acme', new TenantPool(1));
  const delivered: string[] = [];
  for (let round = 0; round < 20; round++) {
    const batch = await take();
    delivered.push(...batch.messages.map(({ id }) => id));
    broker.ends[round % 10] = 2 * RECORDS;
    await batch.settle(null);
    await settled();
  }
  const expected = [0, RECORDS].flatMap((from) =>
    broker.ends.flatMap((_, index) =>
      Array.from({ length: RECORDS }, (_, at) => `jobs-${index}-${from + at}`),
    ),
  );
  assert.deepEqual(delivered, expected);
});

test('a fetch asks for less when the share is nearly full, and for nothing while it is full', async () => {
  const ample = backlogOf('acme', new TenantPool(2 ** 30));
  const tight = backlogOf('acme', new TenantPool(LIMIT));
  await ample.takeAll();
  await tight.takeAll();
  assert.equal(ample.broker.limits[0], FETCH_BYTES.total);
  assert.deepEqual(tight.broker.limits, [FETCH_BYTES.partition]);
});

test('a batch does not wait for records that cannot be fetched', async () => {
  const settings = { batchSize: 100, batchWindowMs: 300_000 };
  const ample = setUp(settings, { prefetched: new TenantPool(LIMIT) });
  const full = setUp(settings, { prefetched: new TenantPool(1) });
  assert.equal((await asking(ample.source)).ids, undefined);
  assert.equal((await asking(full.source)).ids, 'jobs-0-0');
});

test("at the share, one broker's replies do not displace another's", async () => {
  const { broker, takeAll } = backlogOf('acme', new TenantPool(1));
  broker.leaders[9] = 8;
  const firsts = (await takeAll()).map(({ batch }) => batch?.messages[0]?.id);
  assert.deepEqual(firsts, ['jobs-0-0', 'jobs-9-0']);
});

test('a source returns its share when it loses its partitions or closes', async () => {
  const pool = new TenantPool(LIMIT);
  const { broker, source, take } = backlogOf('acme', pool);
  await (await take()).settle(null);
  await settled();
  assert.equal(pool.remaining('acme'), 0);
  await broker.revoke();
  await broker.assign();
  assert.equal(pool.remaining('acme'), LIMIT);
  await broker.assign(5);
  assert.equal(pool.remaining('acme'), LIMIT - PARTITION_BYTES);
  await source.close();
  assert.equal(pool.remaining('acme'), LIMIT);
});
