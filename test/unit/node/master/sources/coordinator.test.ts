import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MAX_CREDENTIAL_BYTES, SILENCE_MS } from '../../../../../node/master/sources/coordinator.ts';
import { PLACEMENT_MS } from '../../../../../node/master/sources/placement.ts';
import { MAX_FRAME_BYTES } from '../../../../../protocols/control/index.ts';
import type { ConsumerReport } from '../../../../../protocols/schema/event-source.ts';
import { ControlResponse } from '../../../../../protocols/schema/messages.ts';
import { MAX_SECRET_BYTES } from '../../../../../protocols/schema/secret.ts';
import { encode } from '../../../../../protocols/wire/codec.ts';
import { putTenant } from '../../../../support/builders/tenants.ts';
import { textOf } from '../../../../support/problems.ts';
import { aSource, SQS, settingsOf } from '../../calls/sources/fixtures.ts';
import { JOBS, setUp } from './master-fixture.ts';

test('a source moves when its node falls silent, drains or leaves, and two sources get two nodes', async () => {
  const { put, elect, clock, world, service } = setUp();
  const { sync, status } = elect();
  await put();
  assert.deepEqual([sync('a'), sync('b')], ['jobs:64', '']);
  await put({ settings: settingsOf({ sqs: SQS }, { name: 'more' }) });
  assert.deepEqual([sync('a'), sync('b')], ['jobs:64', 'more:64']);
  await service.pause({ ...JOBS, name: 'more' }, true);
  clock.advance(SILENCE_MS);
  assert.deepEqual(
    [sync('b'), sync('a'), sync('b', undefined, true), sync('a')],
    ['jobs:64', '', '', 'jobs:64'],
  );
  world.drained = 'a';
  clock.advance(1000);
  assert.deepEqual([sync('a'), status().error], ['', 'every node is drained or stopping']);
});

test('a new master keeps the running consumers, and a second node gets only what the first has given up', async () => {
  const { put, elect, clock } = setUp();
  await put({ settings: settingsOf({ sqs: SQS, max_concurrency: 6 }) });
  const { sync } = elect();
  const busy = (concurrency: number) => ({ concurrency, backlog: { messages: 1000, partitions: null } });
  assert.deepEqual([sync('a'), sync('b', busy(4)), sync('a')], ['', 'jobs:4', '']);
  const round = (concurrency: number) => {
    clock.advance(PLACEMENT_MS.grow / 2);
    return [sync('b', busy(concurrency)), sync('a')];
  };
  assert.deepEqual(
    [round(4), round(4), round(6), round(3)],
    [
      ['jobs:4', ''],
      ['jobs:6', ''],
      ['jobs:3', 'jobs:0'],
      ['jobs:3', 'jobs:3'],
    ],
  );
});

test('the status sums the consumers across restarts, and shows the worst of them', async () => {
  const { put, elect, world, run, service } = setUp();
  await put();
  const { sync, status } = elect();
  const counts = (succeeded: number) => ({ counts: { succeeded, failed: 1, filtered: 0, deadLettered: 0 } });
  world.hasKey = false;
  assert.match(textOf(service.problems()) ?? '', /^trigger .*cannot be unsealed/);
  world.hasKey = true;
  assert.deepEqual([status().state, service.problems()], ['connecting', []]);
  for (const report of [
    counts(5),
    { ...counts(7), lastFailure: { message: 'new', atMs: 9 } },
    { ...counts(1), consumer: 'c2', messagesPerSecond: 1 },
  ])
    sync('a', report);
  const other = {
    ...counts(2),
    messagesPerSecond: 2,
    inProgress: 3,
    backlog: { messages: 4, partitions: 2 },
    lastFailure: { message: 'old', atMs: 8 },
  };
  sync('b', other);
  assert.partialDeepStrictEqual(status(), {
    state: 'consuming',
    succeeded: 10,
    failed: 3,
    messagesPerSecond: 3,
    inProgress: 3,
    backlog: 4,
    nodes: ['A', 'B'],
    lastFailure: { message: 'new' },
  });
  const after = (change: Partial<ConsumerReport>) => {
    sync('b', { ...other, ...change });
    return `${status().state}: ${status().error}`;
  };
  assert.equal(
    after({ blocked: [{ partition: 1, offset: '7', attempts: 2, error: 'bad' }] }),
    'stalled: partition 1 is blocked at offset 7: bad',
  );
  assert.deepEqual(
    [after({ state: 'disconnected', error: 'down' }), after({ state: 'stopping', error: 'down' })],
    ['disconnected: down', 'consuming: null'],
  );
  run({ type: 'task-delete', taskId: 'work', keepsVersions: true, atMs: 1 });
  assert.match(after({}), /^stalled: there is no handler function .*; deploy it first$/);
  await service.pause(JOBS, true);
  assert.equal(after({}), 'paused: null');
});

test('a status names only consuming members, and blames missing nodes only once the master knows them', async () => {
  const { put, elect, clock, world } = setUp();
  await put();
  const { sync, status } = elect();
  const shown = () => [status().error, ...status().nodes];
  assert.deepEqual([sync('a'), shown()], ['', [null]]);
  assert.equal(sync('c', { state: 'stopping' }), '');
  clock.advance(SILENCE_MS);
  assert.deepEqual([sync('a', {}), sync('b'), shown()], ['jobs:64', '', [null, 'A']]);
  world.hasKey = false;
  assert.deepEqual(shown(), [null, 'A']);
  world.hasKey = true;
  world.removed = 'a';
  clock.advance(499);
  assert.deepEqual([sync('b'), shown()], ['', [null, 'a']]);
  clock.advance(1);
  assert.deepEqual([sync('b'), shown()], ['jobs:64', [null]]);
});

test('a status has the newest backlog and every count, and forgets the counts of a removed source', async () => {
  const { put, elect, run, service } = setUp();
  await put();
  const { sync, status } = elect();
  assert.equal(status().backlog, null);
  const counts = { succeeded: 1, failed: 2, filtered: 3, deadLettered: 4 };
  sync('a', { counts, backlog: { messages: 9, partitions: null } });
  sync('b', { state: 'connecting', backlog: { messages: 5, partitions: null } });
  assert.partialDeepStrictEqual(status(), { ...counts, state: 'consuming', backlog: 5 });
  sync('b', { state: 'stalled', error: 'throttled' });
  assert.partialDeepStrictEqual(status(), { state: 'stalled', error: 'throttled' });
  await service.remove(JOBS);
  sync('a');
  run({ type: 'event-source-put', source: aSource(), replaces: null });
  assert.equal(status().succeeded, 0);
});

test("an order has the source's credentials, and none if they cannot be unsealed", async () => {
  const { put, elect, world } = setUp();
  const { coordinator } = elect();
  await put({ credentials: { AWS_ACCESS_KEY_ID: 'a' } });
  const sync = () => coordinator.sync('a', { type: 'source-sync', reports: [], isLeaving: false });
  const credentials = [{ name: 'AWS_ACCESS_KEY_ID', value: Buffer.from('trigger jobs') }];
  assert.partialDeepStrictEqual(sync(), { orders: [{ credentials }] });
  world.hasKey = false;
  assert.partialDeepStrictEqual(sync(), { orders: [{ credentials: null }] });
});

test('a source moves with its whole concurrency from a stalled node that still reports', async () => {
  const { put, elect, clock, world } = setUp();
  const { sync } = elect();
  await put({ settings: settingsOf({ sqs: SQS, max_concurrency: 6 }) });
  clock.advance(SILENCE_MS);
  assert.deepEqual([sync('a'), sync('b')], ['jobs:6', '']);
  world.stalled = 'a';
  clock.advance(1000);
  assert.deepEqual([sync('a', { concurrency: 6 }), sync('b')], ['', 'jobs:6']);
});

test('the status has what a consumer says about its exception', async () => {
  const { put, elect } = setUp();
  await put();
  const { sync, status } = elect();
  sync('a', { excepted: 'refusal' });
  assert.equal(status().excepted, 'refusal');
});

test("a reply fits its frame however large a tenant's credentials are, and each source gets its own in turn", () => {
  const { elect, world, run, deploy, clock } = setUp();
  const { coordinator } = elect();
  const secrets = [{ name: 'AWS_SESSION_TOKEN', size: 0, sealed: { keyId: 'a'.repeat(32), box: '' } }];
  const add = (id: string, tenant: string): void => {
    const source = aSource({ id, secrets, settings: settingsOf({ sqs: SQS }, { name: id, tenant }) });
    run({ type: 'event-source-put', source, replaces: null });
  };
  run(putTenant('beta'));
  deploy('work#beta', {}, { tenant: 'beta' });
  for (let index = 0; index < 150; index++) add(`busy${index}`, 'default');
  add('quiet', 'beta');
  world.secretBytes = MAX_SECRET_BYTES;
  const supplied = new Set<string>();
  for (let round = 0; round < 3; round++) {
    const reply = coordinator.sync('a', { type: 'source-sync', reports: [], isLeaving: false });
    assert.ok(reply.type === 'source-sync');
    assert.equal(reply.orders.length, 151);
    assert.ok(encode(ControlResponse, reply).length <= MAX_FRAME_BYTES, 'the reply fits');
    const ids = reply.orders.flatMap(({ id, credentials }) => (credentials === null ? [] : id));
    assert.equal(ids.length, MAX_CREDENTIAL_BYTES / MAX_SECRET_BYTES);
    assert.ok(ids.includes('quiet'), 'the other tenant never waits');
    for (const id of ids) supplied.add(id);
    clock.advance(1000);
  }
  assert.equal(supplied.size, 151);
});
