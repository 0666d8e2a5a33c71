import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { test } from 'node:test';
import { runKey } from '../../../../../node/master/triggers/queue/message-keys.ts';
import { SUPPORTED_LEVEL } from '../../../../../protocols/schema/features.ts';
import { finish, TASK } from '../../cluster/state/fixtures.ts';
import { REQUEST, setUp } from './queue-fixture.ts';

test('a message is acknowledged only after its run has finished and its reply is confirmed', async () => {
  const { apply, service, world, events, deliver, pass, runCount } = await setUp();
  const state = () => [runCount(), events, service.problems().length > 0];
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
  assert.deepEqual(state(), [1, ['reply', 'acknowledge'], false]);
});

test('a redelivered message without an id keeps its run, and identical messages get separate runs', async () => {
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
  assert.deepEqual([events, runCount()], [['reject'], 0]);
});

test("resealing a trigger's old credentials cannot undo their replacement", async () => {
  const { service, stateStore, apply } = await setUp();
  const { id, secrets, revision } = stateStore.triggers.all()[0] ?? assert.fail();
  const reseal = () => apply({ type: 'trigger-secrets', id, secrets, revision });
  assert.ok(reseal().ok);
  assert.ok((await service.create(REQUEST)).ok);
  assert.deepEqual(reseal(), { ok: false, code: 'STALE' });
});

test('messages with the same id share a run only within one trigger', async () => {
  const { service, deliver, pass, runCount } = await setUp();
  await deliver({ id: 'a' });
  await deliver({ id: 'a' });
  assert.equal(runCount(), 1);
  assert.ok((await service.create({ ...REQUEST, settings: { ...REQUEST.settings, name: 'other' } })).ok);
  await pass();
  await deliver({ id: 'a' });
  assert.equal(runCount(), 2);
});

test('a redelivery finds the run that a master of release b2ef38a6 started', () => {
  assert.equal(
    runKey('t', 'a', { failures: 1, body: Buffer.from('1') }, 0),
    `✉ ${createHash('sha256').update('["t","a",1]').digest('hex')}`,
  );
});

test('a trigger that cannot reply opens no new broker session, and later finishes the message once', async () => {
  const { apply, service, stateStore, world, events, deliver, pass, runCount } = await setUp();
  const state = () => [
    world.sessions,
    service.view(stateStore.triggers.all()[0] ?? assert.fail()).status?.state,
  ];
  await deliver();
  world.refusesReplies = true;
  apply(finish('run1'));
  await pass();
  world.disconnect();
  for (let i = 0; i < 3; i++) await pass();
  assert.deepEqual(state(), [1, 'stalled']);
  world.refusesReplies = false;
  for (let i = 0; i < 2; i++) await pass();
  assert.deepEqual([...state(), events], [2, 'consuming', ['reply']]);
  await deliver({ redelivered: true });
  assert.deepEqual([runCount(), events], [1, ['reply', 'acknowledge']]);
});

test('a trigger starts no broker session once its function is deleted, even for a namesake', async () => {
  const { apply, service, world, pass } = await setUp();
  assert.ok(apply({ type: 'feature-level', level: SUPPORTED_LEVEL, members: [] }).ok);
  assert.ok(apply({ type: 'task-delete', taskId: TASK.id }).ok);
  world.disconnect();
  await pass();
  assert.deepEqual([world.sessions, service.problems().length > 0], [1, true]);
  apply({ type: 'task-create', task: TASK });
  await pass();
  assert.equal(world.sessions, 1);
  assert.match(service.problems()[0]?.details ?? '', /~deleted/);
});

test("a trigger does not reconnect while an unfinished message is near the broker's delivery limit", async () => {
  for (const nearsDeliveryLimit of [false, true]) {
    const { apply, world, deliver, pass } = await setUp();
    await deliver();
    world.disconnect();
    await pass();
    await deliver({ redelivered: true, nearsDeliveryLimit });
    world.disconnect();
    await pass();
    assert.equal(world.sessions, nearsDeliveryLimit ? 2 : 3);
    apply(finish('run1'));
    await pass();
    assert.equal(world.sessions, 3);
  }
});

test('a dead letter runs again each time it is republished, until its run succeeds', async () => {
  const { apply, deliver, pass, runCount } = await setUp();
  const counts = [];
  for (const [failures, state] of [
    [0, 'failed'],
    [0, 'failed'],
    [1, 'failed'],
    [1, 'failed'],
    [1, 'succeeded'],
    [1, 'succeeded'],
  ] as const) {
    await deliver({ id: 'a', failures });
    counts.push(runCount());
    apply({ ...finish(`run${runCount()}`), state });
    await pass();
  }
  assert.deepEqual(counts, [1, 1, 2, 3, 4, 4]);
});
