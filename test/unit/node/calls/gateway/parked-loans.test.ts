/** A gateway keeps the last slot of a quiet function. These tests also bound what such a function costs. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BorrowedRun } from '../../../../../node/worker/handlers/borrowed-run.ts';
import { EVICTED } from '../../../../../node/worker/process/faults.ts';
import { attemptWorkload, instanceWorkload } from '../../../../../node/worker/workload.ts';
import { settled } from '../../../../support/fake-clock.ts';
import { lendingSite, until } from '../../../../support/lending-site.ts';

const BUDGET = { processes: 4, busy: 4, loaded: 0, concurrency: 1, mostWays: Number.POSITIVE_INFINITY };

/** A function has had one call, with a ticket. */
async function parked(options: Parameters<typeof lendingSite>[0] = {}) {
  const rig = await lendingSite({ runtime: 'node', concurrency: 1, ...options });
  rig.site.setBudget(BUDGET);
  const gateway = rig.gateway();
  const timers = () => rig.clock.pending().length;
  const first = gateway.queue('first');
  await settled();
  if (options.runtime === 'http') (await rig.arrived(0)).response.end();
  else rig.resident.write('first', 'value', '1');
  await until(() => first.outcome === 'value');
  await rig.clock.pass(3000);
  const process = rig.pool.find(instanceWorkload(rig.dispatch), () => true) ?? assert.fail();
  const answer = async (id: string) => {
    await settled();
    rig.resident.write(id, 'value', '1');
    await settled();
  };
  return { ...rig, own: gateway, process, timers, answer };
}

test('a parked process is frozen and idle, and an idle minute costs no message and no timer', async () => {
  using rig = await parked();
  const { own, site, process, resident, cache } = rig;
  const messages = own.toDaemon.count + own.toGateway.count;
  await rig.clock.pass(60_000);
  assert.deepEqual([own.loans.size, resident.state, process.isIdle, cache.spans], [1, 'frozen', true, 0]);
  assert.deepEqual([site.processes()[0]?.state, site.processesInUse, site.hasWork], ['idle', 0, false]);
  // The one timer is the sweep of the node's pool.
  assert.deepEqual([own.toDaemon.count + own.toGateway.count, rig.timers()], [messages, 1]);
});

test('a call after a pause needs no answer from the daemon, which then counts it like any other', async () => {
  using rig = await parked();
  const { own, resident, process, cache } = rig;
  for (const id of ['a', 'b']) {
    await rig.clock.pass(60_000);
    Object.assign(own.toDaemon, { isHeld: true, count: 0 });
    own.toGateway.count = 0;
    const call = own.call(id);
    assert.equal(resident.state, 'running');
    await rig.answer(id);
    assert.equal(call.outcome, 'value');
    own.toDaemon.release();
    assert.deepEqual([process.isIdle, cache.spans], [false, 1]);
    await rig.clock.pass(2000);
    // The gateway says woken, reports and parks, and hears of the freeze.
    assert.deepEqual([own.toDaemon.count, own.toGateway.count, resident.state], [3, 1, 'frozen']);
    assert.ok((rig.reported.at(-1)?.periodMs ?? Infinity) <= 250);
  }
  assert.equal(process.session.served, 3);
});

test('a thousand warm calls in a second cost few messages, kernel reads and timers', async (t) => {
  using rig = await parked();
  const { own, resident, clock } = rig;
  const reads = t.mock.method(resident, 'sample').mock;
  const timers = t.mock.method(clock, 'after').mock;
  own.toDaemon.count = 0;
  own.toGateway.count = 0;
  for (let count = 0; count < 1000; count++) {
    const call = own.call(`c${count}`);
    await rig.answer(`c${count}`);
    assert.equal(call.outcome, 'value');
    clock.advance(1);
  }
  const costs = {
    toDaemon: own.toDaemon.count,
    toGateway: own.toGateway.count,
    reads: reads.callCount(),
    timers: timers.callCount(),
  };
  assert.deepEqual(costs, { toDaemon: 5, toGateway: 0, reads: 84, timers: 38 });
});

test('the daemon thaws a process that it has frozen just as a call began', async () => {
  using rig = await parked();
  rig.own.toDaemon.isHeld = true;
  rig.own.call('a');
  rig.resident.freeze();
  rig.own.toDaemon.release();
  assert.equal(rig.resident.state, 'running');
});

test('an eviction ends a parked process, but not a call that has begun meanwhile', async () => {
  using rig = await parked();
  const { own, process } = rig;
  own.toDaemon.isHeld = true;
  const call = own.call('a');
  process.stop(EVICTED);
  own.toDaemon.release();
  await rig.clock.pass(100);
  assert.equal(process.state, 'retired');
  await rig.answer('a');
  assert.deepEqual([call.outcome, process.state, process.fault], ['value', 'ended', EVICTED]);
});

test('a loan for later calls is parked at once, so that it never keeps a durable run from the process', async () => {
  using rig = await lendingSite({ runtime: 'node', concurrency: 1 });
  rig.site.setBudget(BUDGET);
  const gateway = rig.gateway();
  const first = gateway.queue('first');
  await settled();
  rig.resident.write('first', 'value', '1');
  await until(() => first.outcome === 'value');
  const process = rig.pool.find(instanceWorkload(rig.dispatch), () => true) ?? assert.fail();
  for (let step = 0; step < 30; step++) {
    await rig.clock.pass(100);
    assert.equal(process.isIdle, true, `after ${step + 1} steps`);
  }
  assert.equal(process.parkedSlots, 1);
});

test('a parked process expires', async () => {
  using rig = await parked();
  rig.site.review();
  assert.equal(rig.process.state, 'serving');
  await rig.clock.block(25 * 3_600_000);
  rig.site.review();
  await settled();
  assert.deepEqual([rig.process.fault, rig.own.loans.size, rig.site.calls], [EVICTED, 0, 0]);
});

test('a parked slot goes back for a smaller budget, a new mask, and any other use', async () => {
  const causes: ((rig: Awaited<ReturnType<typeof parked>>) => void)[] = [
    ({ site }) => site.setBudget({ ...BUDGET, busy: 0 }),
    ({ setCache }) => setCache({ class: 'shared', ways: 1, mask: 1, enforcement: 'shared' }),
    ({ site, dispatch }) => site.setWorkload(instanceWorkload({ ...dispatch, maxSlowdown: 1.1 })),
    ({ process }) => process.holdAwake(true),
    ({ process }) => process.acquire('run'),
  ];
  for (const cause of causes) {
    using rig = await parked();
    cause(rig);
    await settled();
    assert.deepEqual(
      [rig.own.loans.size, rig.resident.isLent, rig.process.parkedSlots],
      [0, false, 0],
      `${cause}`,
    );
  }
});

test("another gateway's call takes the parked process, and starts no second one", async () => {
  for (const way of ['queue', 'call'] as const) {
    using rig = await parked({ order: { cpuLimit: 1 } });
    const call = rig.gateway()[way]('a');
    await rig.answer('a');
    assert.deepEqual([call.outcome, rig.site.processes().length, rig.own.loans.size], ['value', 1, 0], way);
  }
});

test('a function with a target, and a handler that is always on, are not parked', async () => {
  for (const order of [{ maxSlowdown: 1.1 }, { alwaysOn: true }] as const) {
    using rig = await parked({ order });
    assert.equal(rig.own.loans.size, 0);
  }
});

test('a woken loan has the latest prediction', async () => {
  using rig = await parked();
  const seen: unknown[] = [];
  Object.assign(rig.resident, { observed: { noteWork: (workload: unknown) => seen.push(workload) } });
  rig.site.setWorkload(instanceWorkload({ ...rig.dispatch, pressure: 0.7 }));
  rig.own.call('a');
  await settled();
  assert.partialDeepStrictEqual(seen, [{ policy: { pressure: 0.7 } }]);
});

test('a durable run takes a parked process, and goes back to the queue if a long call was quicker', async () => {
  for (const hasCall of [false, true]) {
    using rig = await parked();
    rig.own.toDaemon.isHeld = true;
    if (hasCall) rig.own.call('a');
    const placement = { cpus: rig.process.cpus, enter: null };
    const workload = attemptWorkload(rig.dispatch);
    const run = new BorrowedRun(workload, placement, rig.pool, rig.clock);
    const spec = { ...workload, ...placement, name: 'r', attempt: 1, filePath: null, outputLimitBytes: 9 };
    const launched = run.launch(spec, new AbortController().signal);
    await rig.clock.pass(10);
    assert.equal(rig.pipes.sent.length, 1 + Number(hasCall));
    rig.own.toDaemon.release();
    await rig.clock.pass(2100);
    assert.partialDeepStrictEqual(
      await launched,
      hasCall ? { error: { code: 'NO_ROOM' } } : { value: { isWarm: true } },
    );
  }
});

test("a server's output after one response does not use up the log of its next request", async () => {
  using rig = await parked({ runtime: 'http' });
  rig.print('x'.repeat(300_000));
  rig.own.call('a');
  const { response } = await rig.arrived(1);
  rig.print('cause\n');
  response.destroy();
  await rig.clock.pass(1000);
  assert.ok(rig.logs.some(({ text }) => text.includes('cause')));
});

test('output of a parked process reaches the log', async () => {
  using rig = await parked();
  rig.print('late\n');
  await rig.clock.pass(100);
  assert.deepEqual([rig.logOf(null), rig.process.isIdle], ['late\n', true]);
});

test("a parked server outlives its gateway, but a handler's pipes are in doubt", async () => {
  for (const runtime of ['http', 'node'] as const) {
    using rig = await parked({ runtime });
    assert.equal(rig.process.parkedSlots, 1);
    rig.own.die();
    assert.deepEqual([rig.process.takesWork, rig.site.calls], [runtime === 'http', 0]);
  }
});
