/** Creating and removing queue triggers, and the status of their consumers. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ConnectionError } from '../../../../../node/base/net/broker.ts';
import { SUPPORTED_LEVEL } from '../../../../../protocols/schema/features.ts';
import { type Answer, fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { putTenant } from '../../../../support/builders/tenants.ts';
import { settled } from '../../../../support/fake-clock.ts';
import { finish, TASK } from '../../cluster/state/fixtures.ts';
import { REQUEST, SETTINGS, setUp } from './queue-fixture.ts';

const codeOf = (answer: Answer<unknown>) => (answer.ok ? null : answer.error.code);
const named = (name: string, more = {}) => ({ ...REQUEST, settings: { ...SETTINGS, name, ...more } });

test('creating a trigger fails without its function, its queue, the cluster key or a successful commit', async () => {
  const { service, world, stateStore } = await setUp();
  const create = async (more = {}) => codeOf(await service.create(named('b', more)));
  assert.equal(await create({ functionName: 'none' }), 'NOT_FOUND');
  assert.equal(await create({ name: 'jobs', prefetch: 5 }), 'CONFLICT');
  for (const [change, code] of [
    [{ proposal: succeed({ ok: false, code: 'EXISTS' }) }, 'CONFLICT'],
    [{ proposal: succeed({ ok: false, code: 'STALE' }) }, 'UNAVAILABLE'],
    [{ proposal: fail({ code: 'NOT_LEADER', leader: null }) }, 'NO_MASTER'],
    [{ hasKey: false }, 'UNAVAILABLE'],
    [{ fault: new Error('refused') }, 'UNPROCESSABLE'],
  ] as const) {
    Object.assign(world, change);
    assert.equal(await create(), code);
  }
  assert.equal(codeOf(await service.remove(SETTINGS)), 'NO_MASTER');
  service.stop();
  assert.deepEqual([await create(), stateStore.triggers.all().length], ['NO_MASTER', 1]);
});

test('the 101st trigger is refused, but an existing trigger can still get and use new credentials', async () => {
  const { service, world } = await setUp();
  const { credentials } = world.connections[1] ?? assert.fail();
  assert.deepEqual(credentials(), REQUEST.credentials);
  for (let count = 1; count < 100; count++)
    assert.equal(codeOf(await service.create(named(`t${count}`))), null);
  assert.equal(codeOf(await service.create(named('last'))), 'CONFLICT');
  const replaced = { username: 'v', password: 'q' };
  assert.equal(codeOf(await service.create({ ...REQUEST, credentials: replaced })), null);
  assert.deepEqual([credentials(), world.sessions], [replaced, 100]);
  world.hasKey = false;
  assert.throws(credentials, /NO_KEY/);
});

test('a consumer runs exactly while its trigger exists and the service is started', async () => {
  const { service, world, pass, status, stateStore, apply, clock } = await setUp();
  await service.create(named('b'));
  const [, first, , second] = world.connections.map(({ signal }) => signal);
  const other = stateStore.triggers.all()[1] ?? assert.fail();
  assert.equal(codeOf(await service.remove(other.settings)), null);
  assert.deepEqual([first?.aborted, second?.aborted, service.view(other).status], [false, true, null]);
  assert.equal(codeOf(await service.remove(other.settings)), 'NOT_FOUND');
  world.disconnect();
  await settled();
  assert.deepEqual(clock.pending(), []);
  service.stop();
  apply({ type: 'trigger-put', trigger: other });
  assert.deepEqual([first?.aborted, status()], [true, null]);
  service.start();
  assert.equal(status()?.state, 'connecting');
  await pass();
  assert.deepEqual([status()?.state, world.sessions], ['consuming', 4]);
});

test('a failed message goes to the dead-letter queue, or is rejected without one, and is counted', async () => {
  for (const [deadLetterQueue, expected] of [
    ['dead', ['dead letter', 'acknowledge', 'acknowledge']],
    [null, ['reject', 'acknowledge']],
  ] as const) {
    const { deliver, apply, pass, events, status } = await setUp(3, { deadLetterQueue });
    for (let count = 0; count < 3; count++) await deliver({ replyTo: null });
    apply({ ...finish('run1'), state: 'failed' });
    await pass();
    apply(finish('run2'));
    await pass();
    assert.deepEqual(events, expected);
    assert.deepEqual(status(), {
      state: 'consuming',
      error: null,
      inProgress: 1,
      succeeded: 1,
      deadLettered: 1,
      lastFailure: 'run run1 failed',
    });
  }
});

test('a consumer tells a blocked broker from a lost broker, and backs off until a session stays up', async () => {
  const { world, status, clock, pass, deliver, apply, service } = await setUp();
  const state = () => `${status()?.state} ${status()?.error}`;
  await deliver({ nearsDeliveryLimit: true });
  assert.equal(state(), 'consuming null');
  apply(finish('run1'));
  world.blocked = 'memory';
  assert.equal(state(), 'stalled memory');
  assert.partialDeepStrictEqual(service.problems(), [
    { code: 'trigger-stalled', subject: { tenant: 'default' } },
  ]);
  world.blocked = null;
  const delays: number[] = [];
  for (const fault of [new Error('down'), new Error('down'), null, null]) {
    await settled();
    world.fault = fault;
    world.disconnect();
    await settled();
    if (delays.length < 2) assert.equal(state(), `disconnected ${delays.length === 0 ? 'closed' : 'down'}`);
    delays.push(clock.pending()[0] ?? 0);
    clock.advance(delays.at(-1) ?? 0);
    if (fault === null) await pass().then(pass);
  }
  assert.deepEqual(
    delays.map((delay) => delay / (delays[0] ?? 0)),
    [1, 2, 4, 1],
  );
  await deliver();
  Object.assign(world, { refusesReplies: true, fault: new ConnectionError(new Error('reset')) });
  apply(finish('run2'));
  world.disconnect();
  await pass();
  assert.equal(state(), 'disconnected reset');
});

test('a twice-redelivered message keeps its run, and a consumer remembers only 2 × prefetch messages', async () => {
  const { world, deliver, pass, runCount, events, apply, status } = await setUp(3, { prefetch: 2 });
  const interrupt = () => {
    world.disconnect();
    return pass();
  };
  const send = (body: number, redelivered: boolean) => deliver({ body: Buffer.from(`${body}`), redelivered });
  for (let body = 1; body <= 5; body++) await send(body, false).then(interrupt);
  await send(2, true).then(interrupt);
  await send(2, true);
  assert.equal(runCount(), 5);
  apply(finish('run2'));
  await pass().then(interrupt);
  assert.deepEqual([events, status()?.succeeded], [['reply', 'acknowledge'], 1]);
  for (const body of [1, 2, 3]) await send(body, true);
  assert.equal(runCount(), 7);
});

test("a trigger's check and its consumer connect with the permit for the events of its tenant", async () => {
  const { service, world, apply, pass } = await setUp(SUPPORTED_LEVEL);
  assert.ok(apply(putTenant('acme')).ok);
  assert.ok(apply({ type: 'task-create', task: { ...TASK, id: 'of-acme', tenant: 'acme' } }).ok);
  world.connections.length = 0;
  assert.equal(codeOf(await service.create(named('b', { tenant: 'acme' }))), null);
  await pass();
  for (const { permit } of world.connections) await permit();
  const [ofCheck, ofConsumer] = world.uses;
  const use = { tenant: 'acme', purpose: 'events', setting: 'b amqp://broker.invalid' };
  assert.deepEqual(ofCheck, use);
  assert.deepEqual(ofConsumer, use);
});

test('concurrent requests create no more triggers than the limit', async () => {
  const { service, stateStore } = await setUp();
  await Promise.all(Array.from({ length: 150 }, (_, at) => service.create(named(`n${at}`))));
  assert.equal(stateStore.triggers.all().length, 100);
  service.stop();
});
