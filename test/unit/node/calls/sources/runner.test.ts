/** The runner with a real host in the same thread, and a fake broker, function and master. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { callWithBatch, TOLERATED_WAIT_MS } from '../../../../../node/calls/sources/batch-call.ts';
import { accessOf, MAX_HELD_BATCH_BYTES, SourceHost } from '../../../../../node/calls/sources/host.ts';
import {
  CHECK_MS,
  IDLE_MS,
  RESTART_MS,
  SourceRunner,
  SYNC_MS,
} from '../../../../../node/calls/sources/runner.ts';
import type { Source, SourceContext } from '../../../../../node/calls/sources/types.ts';
import type { ConsumerReport } from '../../../../../protocols/schema/event-source.ts';
import { type CallFailure, type CallResult, notStarted } from '../../../../../protocols/schema/invocation.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { unexpected } from '../../../../support/builders/calls.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { aPermit, permitFor, unconfined } from '../../../../support/builders/permits.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { aMessage, aSource, settingsOf } from './fixtures.ts';

const random = { id: () => 'id', next: () => 0 };
const VALUE = { type: 'value', value: Buffer.from('null'), durationMs: 0 } as const;

async function start() {
  const clock = new FakeClock();
  const world = {
    source: aSource(),
    revision: 1,
    password: 'one' as string | null,
    hasMaster: true,
    hasFunction: true,
    log: [] as string[],
    reports: [] as readonly ConsumerReport[],
    crash: (_: string) => {},
  };
  const calls: (() => void)[] = [];
  const connect = async ({ credentials: { AMQP_PASSWORD: password } }: SourceContext): Promise<Source> => ({
    check: () =>
      password === 'silent'
        ? new Promise(() => {})
        : password
          ? Promise.resolve(void world.log.push(`open ${password}`))
          : Promise.reject(new Error('refused')),
    backlog: async () => ({ messages: 1, partitions: null }),
    next: async () => ({
      messages: [aMessage('m')],
      isFull: true,
      settle: async () => 0 * world.log.push('settled'),
    }),
    eventOf: () => '{}',
    close: async () => void world.log.push('closed'),
  });
  const runner = new SourceRunner({
    permitFor,
    clock,
    logger: { error() {} },
    gatewayAddress: () => '/gateway',
    stateStore: {
      eventSources: { get: () => world.source, isEmpty: false },
      tenants: { areSeveral: false },
      onApplied: () => () => {},
    },
    invoker: {
      resolve: async () =>
        world.hasFunction ? succeed(handlerTask('f')) : fail({ code: 'NOT_FOUND', message: 'gone' }),
    },
    async callMaster(request) {
      const { password, revision, hasMaster } = world;
      world.reports = 'reports' in request ? request.reports : [];
      const credentials =
        password === null ? null : [{ name: 'AMQP_PASSWORD', value: Buffer.from(password) }];
      return hasMaster
        ? { type: 'source-sync', orders: [{ id: 'jobs', revision, concurrency: 1, credentials }] }
        : null;
    },
    spawn(send, onEnd) {
      const host = new SourceHost({
        confine: unconfined,
        connect,
        sendToQueue: ({ message }) =>
          message.body === 'hangs' ? new Promise(() => {}) : Promise.resolve({ ok: true, value: undefined }),
        send: (message) => queueMicrotask(() => send(message)),
        callGateway: () => new Promise((resolve) => calls.push(() => resolve(VALUE))),
        clock,
        random,
      });
      world.crash = onEnd;
      world.log.push('spawned');
      return { send: (message) => host.receive(message), end: async () => void world.log.push('ended') };
    },
  });
  runner.start();
  /** Lets some seconds pass, finishes the call in progress if asked, and returns what has happened. */
  const pass = async (seconds: number, finishes = false) => {
    for (let second = 0; second < seconds; second++) {
      await clock.pass(SYNC_MS);
      if (finishes && second === 1) calls.shift()?.();
      await settled();
    }
    return world.log.splice(0).join();
  };
  assert.equal(await pass(1), 'spawned,open one');
  return { clock, world, runner, calls, pass };
}

test('a consumer goes on without a master or its key, and follows a pause in the log by itself', async () => {
  const { world, pass, calls } = await start();
  world.password = null;
  assert.equal(await pass(3, true), 'settled');
  world.hasMaster = false;
  assert.deepEqual([await pass(3, true), calls.length], ['settled', 1]);
  world.source = aSource({ paused: true });
  assert.deepEqual([await pass(4, true), calls.length], ['settled,closed', 0]);
  assert.equal(await pass(IDLE_MS / 1000), 'ended');
});

test('an order without credentials does not send the old ones to a new broker', async () => {
  const { world, pass } = await start();
  world.source = aSource({
    revision: 2,
    settings: settingsOf({ sqs: { queue_url: 'https://sqs.test/1/other', region: 'eu-west-1' } }),
  });
  world.revision = 2;
  world.password = null;
  assert.equal(await pass(5, true), 'settled,closed');
  world.password = 'two';
  assert.equal(await pass(3), 'open two');
});

test('new credentials replace the consumer after its call, and old ones never meet new settings', async () => {
  const { world, pass } = await start();
  world.password = 'two';
  assert.equal(await pass(5, true), 'settled,closed,open two');
  world.source = aSource({ revision: 2 });
  world.password = 'for another broker';
  assert.equal(await pass(5, true), 'settled', 'an unchanged consumer goes on until its order arrives');
  world.password = 'two';
  world.source = aSource({ revision: 2, settings: { ...settingsOf(), batchSize: 3 } });
  assert.equal(await pass(5, true), 'settled,closed');
  world.revision = 2;
  assert.equal(await pass(1), 'open two');
  world.hasFunction = false;
  await pass(3, true);
  assert.partialDeepStrictEqual(world.reports, [{ state: 'stalled', error: 'gone', inProgress: 0 }]);
});

test('a consumer gets the event format and the origin of its source', () => {
  const newer = { hasSignedHeaders: true, origin: { topicId: 'c/1', ends: [] } };
  assert.deepEqual(accessOf(aSource()), { settings: settingsOf(), createdAtMs: 1 });
  assert.partialDeepStrictEqual(accessOf(aSource(newer)), newer);
});

test('a drain waits for the batch in progress, and a crashed thread is reported and replaced', async () => {
  const { world, pass, runner, clock } = await start();
  world.crash('out of memory');
  assert.deepEqual([await pass(RESTART_MS / 1000 - 1), world.reports[0]?.state], ['', 'disconnected']);
  assert.equal(await pass(1), 'spawned,open one');
  const fresh = await start();
  void fresh.runner.drain(new AbortController().signal).then(() => fresh.world.log.push('drained'));
  assert.equal(await fresh.pass(6, true), 'settled,closed,drained');
  const checks = [{ AMQP_PASSWORD: 'a' }, {}, { AMQP_PASSWORD: 'silent' }].map((credentials) =>
    runner.check({ ...aSource(), credentials }),
  );
  await settled();
  await clock.pass(CHECK_MS);
  assert.deepEqual(await Promise.all(checks), [
    succeed(null),
    fail('refused'),
    fail('no response within 20 s'),
  ]);
  assert.equal(await pass(0), 'open a,closed,closed');
});

test('a message for a queue is sent by the thread, and can be sent again if the thread hangs or crashes', async () => {
  const { world, runner, clock } = await start();
  const queue = { queueUrl: 'https://sqs.test/1/q', region: 'us-east-1', unwrap: null };
  const send = (body: string) =>
    runner.sendToQueue({
      use: { tenant: 'default', purpose: 'events' },
      queue,
      credentials: {},
      message: { body, attributes: {} },
    });
  assert.deepEqual(await send('a'), succeed(undefined));
  const late = send('hangs');
  await settled();
  clock.advance(CHECK_MS);
  assert.deepEqual(await late, fail({ message: 'no response within 20 s', isFinal: false }));
  const lost = send('hangs');
  await settled();
  world.crash('out of memory');
  assert.partialDeepStrictEqual(await lost, { error: { isFinal: false } });
});

test('only a call that reached the handler counts against its messages, and a long wait is a delay', async () => {
  const outcomeOf = async (result: CallResult, elapsedMs = 0) => {
    const clock = new FakeClock();
    const send = async () => {
      clock.advance(elapsedMs);
      return result;
    };
    const outcome = await callWithBatch(Buffer.from('{}'), { clock, random, send });
    return outcome.type === 'value' ? outcome.isDelayed : outcome.type;
  };
  const failed = (failure: CallFailure): CallResult => ({
    type: 'error',
    failure,
    error: { type: 'E', message: 'm', stack: '' },
    durationMs: 0,
  });
  assert.deepEqual(
    await Promise.all([notStarted('full'), failed('init'), failed('timeout')].map((each) => outcomeOf(each))),
    ['not-started', 'not-started', 'error'],
  );
  const slow = { ...VALUE, durationMs: 500, coldStartMs: 1000 };
  const waits = [
    [VALUE, TOLERATED_WAIT_MS],
    [VALUE, TOLERATED_WAIT_MS + 1],
    [slow, 2000],
    [slow, 2001],
  ] as const;
  assert.deepEqual(await Promise.all(waits.map(([answer, ms]) => outcomeOf(answer, ms))), [
    false,
    true,
    false,
    true,
  ]);
});

test("a handler's error becomes one line, which keeps the end of a long traceback", async () => {
  for (const [lines, expected] of [
    [1, /^request r1 failed: BatchError: all failed File "x" ValueError: the cause$/],
    [100, /^request r1 failed: BatchError: all failed File .{1,150} … .{1,250} ValueError: the cause$/],
  ] as const) {
    const message = `all failed\n\n${'  File "x"\n'.repeat(lines)}ValueError: the cause\n`;
    const outcome = await callWithBatch(new Uint8Array(), {
      clock: new FakeClock(),
      random: { id: () => 'r1' },
      send: async () => ({
        type: 'error',
        failure: 'exception',
        error: { type: 'BatchError', message, stack: '' },
        durationMs: 0,
      }),
    });
    assert.match(Object(outcome).message, expected);
  }
});

test('batches are bounded only in a cluster with several tenants', async () => {
  const json = 'x'.repeat(1024 ** 2);
  const messages = Array(MAX_HELD_BATCH_BYTES / json.length / 2).fill(aMessage('m', { json }));
  const batchesIf = async (hasTenants: boolean) => {
    let batches = 0;
    const source: Source = {
      check: async () => {},
      backlog: async () => ({ messages: 1, partitions: null }),
      async next() {
        batches++;
        return { messages, isFull: true, settle: unexpected };
      },
      eventOf: () => '{}',
      close: async () => {},
    };
    const host = new SourceHost({
      confine: unconfined,
      connect: async () => source,
      sendToQueue: unexpected,
      send() {},
      callGateway: unexpected,
      clock: new FakeClock(),
      random,
    });
    const access = { ...accessOf(aSource()), credentials: {} };
    host.receive({
      type: 'assign',
      assignments: [{ id: 'jobs', access, permit: aPermit(), concurrency: 3, obstacle: null }],
      hasTenants,
    });
    await settled();
    return batches;
  };
  assert.deepEqual([await batchesIf(true), await batchesIf(false)], [2, 3]);
});
