import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TenantPool } from '../../../../../node/base/lib/tenant-shares.ts';
import { BACKLOG_MS, Consumer, RETRY, SLOW_FETCH_MS } from '../../../../../node/calls/sources/consumer.ts';
import type { Batch, CallOutcome, Source } from '../../../../../node/calls/sources/types.ts';
import { CallWindow, FIRST_WINDOW, GROWTH } from '../../../../../node/calls/sources/window.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { aMessage, returns, SQS, settingsOf } from './fixtures.ts';

/** A consumer of a queue with `waiting` messages. Each call stays open until the test answers it. */
async function start(
  waiting: number,
  concurrency = 64,
  fields = {},
  memory = new TenantPool(2 ** 30),
  tenant = 'default',
) {
  const clock = new FakeClock();
  const world = {
    waiting,
    fetched: 0,
    polls: 0,
    longPolls: 0,
    fault: null as Error | null,
    log: [] as string[],
  };
  const calls: ((outcome: CallOutcome) => void)[] = [];
  const source: Source = {
    check: async () => void (world.fault && (await Promise.reject(world.fault))),
    backlog: async () => {
      world.polls++;
      return { messages: world.waiting, partitions: null };
    },
    eventOf: () => '{}',
    close: async () => void world.log.push('closed'),
    async next(signal) {
      if (world.waiting === 0) {
        world.longPolls++;
        return new Promise((resolve) => signal.addEventListener('abort', () => resolve(null)));
      }
      world.waiting--;
      return {
        messages: [aMessage(`${world.fetched++}`)],
        isFull: true,
        async settle(failure) {
          if (world.fault) throw world.fault;
          world.log.push(failure?.blame ?? 'deleted');
          return 0;
        },
      };
    },
  };
  const consumer = new Consumer(settingsOf({ sqs: SQS, ...fields }, { tenant }), concurrency, {
    clock,
    memory,
    random: { id: () => 'id', next: () => 1 },
    credentials: {},
    connect: async () => source,
    call: () => new Promise((resolve) => calls.push(resolve)),
  });
  void consumer.run().then(() => world.log.push('ended'));
  await settled();
  const answer = async (outcome: CallOutcome) => {
    for (const resolve of calls.splice(0)) resolve(outcome);
    await settled();
  };
  return { clock, world, calls, consumer, answer, source };
}

test('the window grows only while it is in use, shrinks on a delay, and halves on a failure', () => {
  const window = new CallWindow(7);
  const after = (outcome: CallOutcome, lanes = window.size) => {
    window.record(outcome, lanes);
    return `${window.size}${window.hasCapacity ? '+' : ''}`;
  };
  const ok = returns(null);
  const late = returns(null, true);
  const error = { type: 'error', message: '' } as const;
  assert.equal(
    [
      after(ok, 4),
      after(ok),
      after(ok),
      after(ok),
      after(late),
      after(error),
      after(error),
      after(error),
      after(late),
    ].join(),
    '5+,6+,7+,7+,6,3,1,1,1',
  );
});

test('a backlog gets more calls up to the limit, and nothing is fetched beyond them', async () => {
  const { world, calls, consumer, answer, clock } = await start(1000, 12);
  assert.deepEqual([calls.length, world.fetched, world.log], [FIRST_WINDOW, FIRST_WINDOW, []]);
  for (let round = 0; round < 10; round++) await answer(returns(null));
  const { inProgress, counts, messagesPerSecond } = consumer.report();
  assert.deepEqual([calls.length, inProgress, counts.succeeded], [12, 12, world.fetched - 12]);
  assert.equal(messagesPerSecond, counts.succeeded);
  consumer.window.limit = 2;
  assert.equal(consumer.report().concurrency, 12);
  await answer(returns(null));
  assert.deepEqual([calls.length, consumer.report().concurrency], [2, 2]);
  for (const _ of [1, 2]) await clock.pass(5000).then(() => consumer.report());
  assert.equal(consumer.report().messagesPerSecond, 0);
});

test('calls that take long gain five a second up to the limit, but not after a failure or without a backlog', async () => {
  const long = await start(1000, 100);
  const idle = await start(3, 100);
  const failing = await start(1000, 100);
  await failing.answer({ type: 'error', message: 'raised' });
  const counts = () => [long, idle, failing].map(({ consumer }) => consumer.window.size);
  for (const { clock } of [long, idle, failing]) await clock.pass(2 * GROWTH.periodMs);
  assert.deepEqual([counts(), long.calls.length], [[15, 5, 1], 15]);
  for (let second = 0; second < 18; second++) await long.clock.block(GROWTH.periodMs);
  assert.equal(long.calls.length, 100);
});

test('a stop delivers the batches that are in hand, unless another consumer may have them', async () => {
  const { source, world, calls, consumer, answer } = await start(1, 1);
  const batchOf = (isRevoked: boolean): Batch => ({
    messages: [aMessage('held')],
    isFull: false,
    isRevoked: () => isRevoked,
    settle: async (failure) => 0 * world.log.push(failure?.blame ?? 'delivered'),
  });
  const rest = [batchOf(true), batchOf(false)];
  source.next = (signal) =>
    new Promise((resolve) => signal.addEventListener('abort', () => resolve(batchOf(false))));
  source.takeRest = async () => rest.shift() ?? null;
  await answer(returns(null));
  consumer.stop();
  await settled();
  while (calls.length > 0) await answer(returns(null));
  assert.deepEqual(world.log, ['deleted', 'delivered', 'nobody', 'delivered', 'closed', 'ended']);
});

test('new credentials go to the connection if it takes them, and otherwise replace it at once', async () => {
  const { source, world, consumer } = await start(0, 1);
  source.setCredentials = ({ AMQP_PASSWORD }) => void world.log.push(AMQP_PASSWORD ?? assert.fail());
  consumer.setCredentials({ AMQP_PASSWORD: 'new' });
  await settled();
  assert.deepEqual([world.log, world.longPolls], [['new'], 1]);
  consumer.setCredentials({});
  await settled();
  assert.deepEqual([world.log, world.longPolls, consumer.report().error], [['new', 'closed'], 2, null]);
});

test('a lane does not fetch while another one has long waited for the broker', async () => {
  const { world, calls, answer, clock } = await start(4, 12, { batch_window_seconds: 1 });
  await clock.pass(1000 + SLOW_FETCH_MS);
  calls.shift()?.(returns(null));
  await settled();
  assert.deepEqual([world.longPolls, calls.length], [2, 3]);
  await clock.pass(1);
  await answer(returns(null));
  assert.deepEqual([world.longPolls, world.log.length], [2, 4]);
});

test('a call that cannot start is retried with its batch, and nothing is fetched meanwhile', async () => {
  const { world, calls, consumer, answer, clock } = await start(100, 2);
  calls.shift()?.({ type: 'not-started', message: 'throttled' });
  await settled();
  await answer(returns(null));
  await clock.pass(RETRY.firstMs);
  assert.deepEqual([calls.length, world.fetched, world.log], [1, 2, ['deleted']]);
  assert.partialDeepStrictEqual(consumer.report(), {
    state: 'stalled',
    error: 'throttled',
    hasCapacity: true,
  });
  consumer.obstacle = 'deleted';
  await answer(returns(null));
  await clock.pass(1000);
  assert.deepEqual([world.fetched, consumer.report().error], [2, 'deleted']);
  consumer.obstacle = null;
  await clock.pass(100);
  assert.deepEqual(
    [calls.length, consumer.report().state, consumer.report().counts.failed],
    [2, 'consuming', 0],
  );
});

test('a stop settles the calls in progress, and gives back a batch whose call has not started', async () => {
  const { world, calls, consumer, answer } = await start(100, 2);
  calls.shift()?.({ type: 'not-started', message: 'throttled' });
  await settled();
  consumer.stop();
  await settled();
  assert.deepEqual([world.log, consumer.report().state], [['nobody'], 'stopping']);
  await answer({ type: 'error', message: 'raised' });
  assert.deepEqual([world.log, world.fetched], [['nobody', 'message', 'closed', 'ended'], 2]);
  assert.partialDeepStrictEqual(consumer.report(), {
    counts: { failed: 1 },
    lastFailure: { message: 'raised' },
    concurrency: 0,
  });
});

test('a broken connection is replaced, and its error stays until the new one has lasted', async () => {
  const { world, calls, consumer, answer, clock } = await start(2, 1);
  world.fault = new Error('denied');
  await answer(returns(null));
  await clock.pass(RETRY.firstMs);
  assert.partialDeepStrictEqual(consumer.report(), {
    state: 'disconnected',
    error: 'denied',
    lastFailure: { message: 'denied' },
    counts: { succeeded: 0 },
  });
  world.fault = null;
  await clock.pass(2 * RETRY.firstMs);
  assert.deepEqual(
    [world.log, calls.length, consumer.report().state],
    [['closed', 'closed'], 1, 'disconnected'],
  );
  await clock.pass(BACKLOG_MS.active);
  assert.equal(consumer.report().state, 'consuming');
});

test('an idle source is asked for its backlog rarely, and filters come from the settings', async () => {
  const { world, calls, consumer, clock } = await start(2, 1, { filters: [{ body: ['other'] }] });
  for (let tick = 0; tick < 10; tick++) await clock.pass(BACKLOG_MS.active);
  assert.deepEqual([world.polls, calls.length, consumer.report().counts.filtered], [3, 0, 2]);
});

test('a partial batch adds a lane only if no other is fetching, and empty polls end all lanes but one', async () => {
  const { source, answer } = await start(FIRST_WINDOW, FIRST_WINDOW);
  const polls: ((batch: Batch | null) => void)[] = [];
  source.next = () => new Promise((resolve) => polls.push(resolve));
  await answer(returns(null));
  const pollsAfter = async (batch: Batch | null) => {
    polls.shift()?.(batch);
    await settled();
    return polls.length;
  };
  const partial = { messages: [aMessage('a')], isFull: false, settle: async () => 0 };
  const counts: number[] = [];
  for (const batch of [null, null, null, { ...partial, isFull: true }, partial, null, partial])
    counts.push(await pollsAfter(batch));
  assert.deepEqual(counts, [4, 3, 2, 2, 1, 1, 1]);
});

test('the delay before a new connection starts over only after a connection has lasted', async () => {
  const { world, answer, clock } = await start(9, 1);
  const delays: number[] = [];
  for (const lastsMs of [70_000, 0, 60_000, 60_001]) {
    await clock.block(lastsMs);
    world.fault = new Error('reset');
    await answer(returns(null));
    world.fault = null;
    delays.push(...clock.pending());
    await clock.block(delays.at(-1) ?? 0);
  }
  assert.deepEqual(delays, [250, 500, 1000, 250]);
});

test('a report has the id of its consumer, the backlog and the blocked partitions', async () => {
  const { consumer, source } = await start(0, 1);
  const blocked = [{ partition: 1 }];
  assert.deepEqual(consumer.report().blocked, []);
  Object.assign(source, { blocked });
  assert.partialDeepStrictEqual(consumer.report(), { consumer: 'id', backlog: { messages: 0 }, blocked });
});

test("a tenant's batches stop at its share of the memory, but each source keeps one", async () => {
  const memory = new TenantPool(120);
  const greedy = await start(1000, 1000, {}, memory, 'acme');
  for (let round = 0; round < 20; round++) {
    greedy.clock.advance(GROWTH.periodMs);
    await settled();
  }
  const own = await start(1000, 64, {}, memory, 'acme');
  const other = await start(1000, 64, {}, memory);
  const all = [greedy, own, other];
  // The first ten messages have three bytes, and the next have four.
  assert.deepEqual(
    all.map(({ calls }) => calls.length),
    [33, 1, FIRST_WINDOW],
  );
  for (const { consumer, answer } of all) {
    consumer.stop();
    await answer(returns(null));
  }
  assert.equal(memory.remaining('acme'), 120);
});
