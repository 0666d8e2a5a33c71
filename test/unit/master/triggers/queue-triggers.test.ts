import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TriggerService } from '../../../../node/master/triggers/queue/service.ts';
import type { Delivery } from '../../../../node/net/broker.ts';
import { RunWatch } from '../../../../node/service/run-watch.ts';
import { fail, succeed } from '../../../../protocols/schema/outcome.ts';
import { FakeClock, settled } from '../../../support/fake-clock.ts';
import { silentLogger } from '../../../support/silent-logger.ts';
import { assignment, finish, spec, TASK, tablesWithTask } from '../../state/fixtures.ts';

const REQUEST = {
  settings: {
    name: 'jobs',
    tenant: 'default',
    functionName: TASK.name,
    url: 'amqp://broker.invalid',
    queue: 'jobs',
    deadLetterQueue: null,
    prefetch: 4,
    maxSlowdown: null,
    timeLimitMs: null,
  },
  credentials: { username: 'u', password: 'p' },
  createdBy: 'root',
};

/** A trigger on a fake broker. `events` lists what the broker has accepted. */
async function setUp(level = 3) {
  const { tables, apply } = tablesWithTask();
  apply({ type: 'feature-level', level, members: [] });
  const clock = new FakeClock();
  const events: string[] = [];
  const world = {
    queueFull: false,
    refusesReplies: false,
    deliver: (_: Delivery) => {},
    disconnect: () => {},
  };
  const runCount = () => [...tables.runs()].length;
  let ids = 0;
  const service = new TriggerService({
    tables,
    clock,
    logger: silentLogger,
    random: { next: () => 0, id: () => `id${++ids}` },
    board: { get: () => undefined },
    propose: async (command) => succeed(apply(command)),
    vault: { seal: async () => succeed([]), open: () => succeed([]) },
    watch: new RunWatch({ tables, clock }),
    readOutput: async () => new Uint8Array(),
    runs: {
      async submit({ idempotencyKey }) {
        if (world.queueFull) return fail({ code: 'QUEUE_FULL', message: 'full' });
        const { runId = '' } = apply({
          type: 'run-create',
          spec: spec(`run${runCount() + 1}`, { idempotencyKey }),
          assignment: assignment(),
        });
        return succeed(tables.run(runId) ?? assert.fail());
      },
    },
    async connectBroker() {
      const session = new AbortController();
      const close = () => session.abort(new Error('closed'));
      return {
        closed: session.signal,
        blocked: null,
        close,
        consume: async (deliver) => void Object.assign(world, { deliver, disconnect: close }),
      };
    },
  });
  /** Lets every pending retry happen. */
  const pass = async () => {
    await settled();
    clock.advance(10_000);
    await settled();
  };
  const deliver = (changes: Partial<Delivery> = {}) => {
    world.deliver({
      body: Buffer.from('1'),
      id: null,
      replyTo: 'replies',
      correlationId: null,
      traceparent: null,
      redelivered: false,
      failures: 0,
      async reply() {
        if (world.refusesReplies) throw new Error('refused');
        events.push('reply');
      },
      deadLetter: async () => void events.push('dead letter'),
      acknowledge: () => void events.push('ack'),
      ...changes,
    });
    return pass();
  };
  service.start();
  const created = await service.create(REQUEST);
  await pass();
  return { tables, apply, service, created, world, events, deliver, pass, runCount };
}

test('triggers need feature level 3', async () => {
  const { created, tables } = await setUp(2);
  assert.equal(!created.ok && created.error.code, 'CONFLICT');
  assert.deepEqual(tables.triggers.all(), []);
});

test('a message is acknowledged only after its run has finished and its reply is confirmed', async () => {
  const { apply, service, world, events, deliver, pass, runCount } = await setUp();
  const state = () => [runCount(), events, service.healthWarning !== null];
  world.queueFull = true;
  await deliver();
  assert.deepEqual(state(), [0, [], true]);
  world.queueFull = false;
  await pass();
  assert.deepEqual(state(), [1, [], false]);
  world.refusesReplies = true;
  apply(finish('run1'));
  await pass();
  assert.deepEqual(state(), [1, [], true]);
  world.refusesReplies = false;
  await pass();
  assert.deepEqual(state(), [1, ['reply', 'ack'], false]);
});

test('a redelivered message without an id keeps its run, and identical messages get their own', async () => {
  const { world, deliver, pass, runCount } = await setUp();
  await deliver();
  world.disconnect();
  await pass();
  const counts = [];
  for (const redelivered of [false, true, true]) {
    await deliver({ redelivered });
    counts.push(runCount());
  }
  assert.deepEqual(counts, [2, 2, 3]);
});

test('a message with a binary id is dead-lettered, because it cannot be deduplicated', async () => {
  const { deliver, events, runCount } = await setUp();
  await deliver({ id: Buffer.from([0xff, 1]).toString() });
  assert.deepEqual([events, runCount()], [['dead letter'], 0]);
});

test("resealing a trigger's old credentials cannot undo their replacement", async () => {
  const { service, tables, apply } = await setUp();
  const { id, secrets, revision } = tables.triggers.all()[0] ?? assert.fail();
  const reseal = () => apply({ type: 'trigger-secrets', id, secrets, revision });
  assert.ok(reseal().ok);
  assert.ok((await service.create(REQUEST)).ok);
  assert.deepEqual(reseal(), { ok: false, code: 'STALE' });
});
