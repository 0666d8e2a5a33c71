/** When the runner talks to the master and to its thread. The test plays both. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { FromHost, ToHost } from '../../../../../node/calls/sources/host.ts';
import { IDLE_MS, SourceRunner, SYNC_MS } from '../../../../../node/calls/sources/runner.ts';
import type { Command } from '../../../../../protocols/schema/command.ts';
import type { ControlResponse } from '../../../../../protocols/schema/messages.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { aPermit, permitFor } from '../../../../support/builders/permits.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { aReport, aSource, KAFKA, SQS, settingsOf } from './fixtures.ts';

const ACCESS = { ...aSource(), credentials: {} };

function setUp() {
  const clock = new FakeClock();
  const log: string[] = [];
  const replies: ((reply: ControlResponse) => void)[] = [];
  const world = {
    source: aSource(),
    isEmpty: false,
    areSeveral: false,
    permitFor,
    last: null as ToHost | null,
    apply: (_: Pick<Command, 'type'>) => {},
    tell: (_: FromHost) => {},
    crash: (_: string) => {},
    get: () => world.source,
    gateway: '/gateway' as string | null,
  };
  const onApplied = (apply: typeof world.apply) => {
    world.apply = apply;
    return () => {};
  };
  const runner = new SourceRunner({
    permitFor: (use) => world.permitFor(use),
    clock,
    logger: { error: () => log.push('error') },
    gatewayAddress: () => world.gateway,
    stateStore: { eventSources: world, tenants: world, onApplied },
    invoker: {
      resolve: async () => succeed(handlerTask('f')),
    },
    callMaster(request) {
      assert.ok(request.type === 'source-sync');
      log.push(`${request.isLeaving ? 'leave' : 'sync'} ${request.reports.length}`);
      return new Promise((resolve) => replies.push(resolve));
    },
    spawn(tell, crash) {
      Object.assign(world, { tell, crash });
      const send = (message: ToHost) => {
        world.last = message;
        log.push(message.type === 'assign' ? `assign ${message.assignments.length}` : message.type);
      };
      return { send, end: async () => void log.push('end') };
    },
  });
  runner.start();
  /** Returns what has happened since the last call. */
  const after = async (_action: unknown) => {
    await clock.block(0);
    await settled();
    return log.splice(0).join();
  };
  const reply = (ids = ['jobs'], credentials: [] | null = []) =>
    replies.shift()?.({
      type: 'source-sync',
      orders: ids.map((id) => ({ id, revision: 1, concurrency: 1, credentials })),
    });
  return { runner, clock, world, log, after, reply, tick: () => after(clock.advance(SYNC_MS)) };
}

/** A runner whose thread has reported one consumer. */
async function consuming() {
  const rig = setUp();
  assert.deepEqual([await rig.tick(), await rig.after(rig.reply())], ['sync 0', 'assign 1']);
  rig.world.tell({ type: 'reports', reports: [aReport()] });
  return rig;
}

test('a node asks the master at once after a change to sources, once at a time, and never without sources', async () => {
  const { world, after, reply, tick } = setUp();
  assert.equal(await after(world.apply({ type: 'run-create' })), '');
  assert.deepEqual([await after(world.apply({ type: 'project-put' })), await tick()], ['sync 0', '']);
  assert.equal(await after(reply(['jobs'], null)), '', 'no consumer starts without its credentials');
  world.isEmpty = true;
  assert.equal(await tick(), '');
});

test('only a new order is passed on at once, and a removed source is reported until its consumer ends', async () => {
  const { world, after, reply, tick, clock } = await consuming();
  assert.deepEqual([await tick(), await after(reply())], ['assign 1,sync 1', '']);
  assert.deepEqual([await tick(), await after(reply(['jobs', 'more']))], ['assign 1,sync 1', 'assign 2']);
  Object.assign(world, { source: undefined, isEmpty: true });
  assert.deepEqual([await tick(), await after(reply([]))], ['assign 0,sync 1', '']);
  world.tell({ type: 'reports', reports: [] });
  assert.deepEqual(
    [await after(clock.advance(IDLE_MS - SYNC_MS)), await tick(), await tick()],
    ['', 'end', ''],
  );
});

test('a drain ends when it is aborted or the thread crashes, and then tells the master', async () => {
  for (const expected of ['drained,assign 0,leave 1', 'error,drained,leave 1']) {
    const { runner, world, log, after, clock } = await consuming();
    const waiting = new AbortController();
    assert.equal(await after(runner.drain(waiting.signal).then(() => log.push('drained'))), 'assign 0');
    if (expected.startsWith('error')) world.crash('bug');
    else waiting.abort();
    assert.equal(await after(clock.advance(50)), expected);
  }
});

test("a stopped runner has no timer, starts nothing for a late reply, and ignores its thread's exit", async () => {
  const { runner, world, after, reply, tick, clock } = setUp();
  await tick();
  const checked = runner.check(ACCESS);
  await settled();
  world.tell({ type: 'checked', request: 1, result: succeed(null) });
  assert.deepEqual([await checked, await after(runner.stop())], [succeed(null), 'check,end']);
  assert.deepEqual([await after(reply()), await after(world.crash('exit')), clock.pending()], ['', '', []]);
});

test('a check fails with the crash of its thread', async () => {
  const { runner, world, log, after } = setUp();
  void runner.check(ACCESS).then((result) => log.push(result.ok ? '' : result.error));
  await settled();
  assert.match(await after(world.crash('out of memory')), /crashed.*out of memory$/);
});

test('only an assigned consumer gets a gateway for its call, and only if one is ready', async () => {
  const { world, after } = await consuming();
  // This late reply is to an assignment from before the consumer's.
  world.tell({ type: 'reports', reports: [] });
  for (const [id, gateway, address] of [
    ['other', '/gateway', fail('the consumer is not assigned')],
    ['jobs', null, fail('no gateway of this node is ready')],
    ['jobs', '/gateway', succeed('/gateway')],
  ] as const) {
    world.gateway = gateway;
    await after(world.tell({ type: 'call', request: 7, id }));
    assert.deepEqual(world.last, { type: 'gateway', request: 7, address });
  }
});

test('the thread learns when the cluster gets a second tenant', async () => {
  const { world, tick } = await consuming();
  assert.partialDeepStrictEqual(world.last, { hasTenants: false });
  world.areSeveral = true;
  await tick();
  assert.partialDeepStrictEqual(world.last, { hasTenants: true });
});

test('each request to the thread has the permit for its own tenant and setting', async () => {
  const { runner, world, tick, after } = await consuming();
  const labelled = (tenant: string, setting = '') => aPermit({ rules: [{ tenant, rules: [setting] }] });
  world.permitFor = async ({ tenant, setting }) => labelled(tenant, setting);
  await tick();
  assert.partialDeepStrictEqual(world.last, {
    assignments: [{ permit: labelled('default', `jobs ${SQS.queue_url}`) }],
  });
  await after(runner.check({ ...ACCESS, settings: settingsOf({ kafka: KAFKA }, { tenant: 'acme' }) }));
  assert.partialDeepStrictEqual(world.last, { permit: labelled('acme', 'jobs kafka://broker:9092') });
  const use = { tenant: 'beta', purpose: 'events', setting: 'queue' } as const;
  const queue = ACCESS.settings.sqs ?? assert.fail();
  await after(runner.sendToQueue({ use, queue, credentials: {}, message: { body: '', attributes: {} } }));
  assert.partialDeepStrictEqual(world.last, { permit: labelled('beta', 'queue') });
});

test('an assignment that has waited for its permit does not undo a pause', async () => {
  const { world, tick, after } = await consuming();
  const slow = Promise.withResolvers<ReturnType<typeof aPermit>>();
  world.permitFor = () => slow.promise;
  assert.equal(await tick(), '');
  world.source = aSource({ paused: true });
  assert.equal(await tick(), 'assign 0,sync 1');
  assert.equal(await after(slow.resolve(aPermit())), '');
});
