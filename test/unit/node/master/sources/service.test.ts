import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sourceConflictOf } from '../../../../../node/master/projects/project-sources.ts';
import { MAX_EVENT_SOURCES } from '../../../../../protocols/schema/event-source.ts';
import { fail } from '../../../../../protocols/schema/outcome.ts';
import { aSource, KAFKA, SQS, settingsOf } from '../../calls/sources/fixtures.ts';
import { TASK } from '../../cluster/state/fixtures.ts';
import { JOBS, setUp } from './master-fixture.ts';

test("a source uses its own credentials, keeps them unless they are replaced, and otherwise gets only its function's", async () => {
  const { put, world } = setUp();
  for (const credentials of [{ AWS_ACCESS_KEY_ID: 'a' }, undefined, {}])
    assert.equal(await put({ credentials }), 'OK');
  const own = { AWS_ACCESS_KEY_ID: 'trigger jobs' };
  assert.deepEqual(world.checked, [
    own,
    own,
    { AWS_ACCESS_KEY_ID: 'plain', AWS_SECRET_ACCESS_KEY: 'task work' },
  ]);
});

test('stored credentials go to no new broker, which could read a password', async () => {
  const { put, world } = setUp();
  const at = (...brokers: string[]) => ({ settings: settingsOf({ kafka: { ...KAFKA, brokers } }) });
  const credentials = { KAFKA_PASSWORD: 'a' };
  assert.deepEqual([await put(at('a:1')), await put(at('b:1'))], ['OK', 'OK']);
  assert.deepEqual([await put({ ...at('a:1', 'b:1'), credentials }), await put(at('b:1'))], ['OK', 'OK']);
  assert.deepEqual([await put(at('b:1', 'c:1')), world.checked.length], ['CONFLICT', 4]);
  assert.equal(await put({ ...at('c:1'), credentials }), 'OK');
});

test('a refused request changes nothing', async () => {
  assert.equal(await setUp(4).put(), 'CONFLICT');
  const { put, world, stateStore, service } = setUp();
  assert.equal(await put({ settings: settingsOf({ sqs: SQS }, { functionName: 'missing' }) }), 'NOT_FOUND');
  assert.equal(await put({ settings: settingsOf({ sqs: SQS }, { functionName: TASK.name }) }), 'CONFLICT');
  assert.equal(await put({ credentials: { KAFKA_PASSWORD: 'a' } }), 'BAD_REQUEST');
  assert.deepEqual([stateStore.eventSources.all(), await put()], [[], 'OK']);
  const stored = stateStore.eventSources.all();
  assert.equal(await put({ settings: settingsOf({ kafka: KAFKA }) }), 'CONFLICT');
  world.problem = 'down';
  assert.equal(await put({ settings: settingsOf({ sqs: SQS, batch_size: 1 }) }), 'UNPROCESSABLE');
  assert.deepEqual(stateStore.eventSources.all(), stored);
  // A source can be paused while its broker is down.
  assert.deepEqual(
    [await put({ paused: true }), await put(), stateStore.eventSources.get('jobs')?.paused],
    ['OK', 'OK', true],
  );
  assert.ok((await service.pause(JOBS, false)).ok && stateStore.eventSources.get('jobs')?.revision === 4);
  assert.deepEqual(
    [(await service.remove(JOBS)).ok, (await service.remove(JOBS)).ok, (await service.pause(JOBS, true)).ok],
    [true, false, false],
  );
});

test('the log refuses a stale change, a taken name and a missing function, and a tenant takes its sources along', () => {
  const { run, deploy, stateStore } = setUp();
  const put = (changes = {}, replaces: number | null = null) =>
    run({ type: 'event-source-put', source: aSource(changes), replaces });
  assert.equal(setUp(4).run({ type: 'event-source-put', source: aSource(), replaces: null }), 'STALE');
  assert.deepEqual(
    [put({}, 1), put(), put(), put({ revision: 2 }, 1), put({}, 1), put({ id: 'other' })],
    ['STALE', 'OK', 'STALE', 'OK', 'STALE', 'EXISTS'],
  );
  const foreign = { id: 'acme', settings: settingsOf({ sqs: SQS }, { tenant: 'acme' }) };
  assert.equal(put(foreign), 'NOT_FOUND');
  deploy('work#2', {}, { tenant: 'acme' });
  assert.equal(put(foreign), 'OK');
  run({ type: 'task-delete', taskId: 'work-2', keepsVersions: true, atMs: 1 });
  assert.equal(run({ type: 'tenant-delete', name: 'acme' }), 'OK');
  assert.deepEqual(
    stateStore.eventSources.all().map(({ id }) => id),
    ['jobs'],
  );
});

test("a source is refused before its broker is tried if a trigger has its name, or at the cluster's limit", async (t) => {
  const { put, world, stateStore } = setUp();
  const named = t.mock.method(stateStore.triggers, 'named', () => ({}));
  assert.deepEqual([await put(), world.checked], ['CONFLICT', []]);
  named.mock.restore();
  assert.equal(await put(), 'OK');
  t.mock.method(stateStore.eventSources, 'all', () => Array(MAX_EVENT_SOURCES).fill(aSource()));
  const another = settingsOf({ sqs: SQS }, { name: 'more' });
  assert.deepEqual([await put({ settings: another }), world.checked.length], ['CONFLICT', 1]);
  assert.equal(await put(), 'OK', 'an existing source can still change');
  t.mock.method(stateStore.eventSources, 'ofProject', () => [aSource()]);
  const conflictOf = (count: number) =>
    sourceConflictOf(
      { tenant: 'default', name: 'shop', eventSources: Array(count).fill({ settings: another }) },
      stateStore,
    );
  assert.equal(conflictOf(1), null);
  assert.match(conflictOf(2) ?? '', /would exceed its share of the cluster's limit/);
});

test('a new source is tried even if it is paused, and a repeated pause commits nothing', async () => {
  const { put, world, service, stateStore } = setUp();
  world.problem = 'down';
  assert.equal(await put({ paused: true }), 'UNPROCESSABLE');
  world.problem = null;
  for (const name of ['jobs', 'more']) await put({ settings: settingsOf({ sqs: SQS }, { name }) });
  assert.ok((await service.pause(JOBS, false)).ok);
  assert.equal(stateStore.eventSources.named(JOBS)?.revision, 1);
  world.hasKey = false;
  assert.equal(await put(), 'UNPROCESSABLE');
  assert.deepEqual(
    service.problems().map(({ code }) => code),
    ['trigger-stalled', 'trigger-stalled'],
  );
});

test('a change that cannot be sealed or committed fails with its cause', async () => {
  const { put, dependencies, service } = setUp();
  await put();
  Object.assign(dependencies.secretService, { seal: () => fail({ code: 'NO_KEY' }) });
  Object.assign(dependencies, { propose: () => fail({ code: 'BUSY' }) });
  assert.deepEqual([await put({ credentials: {} }), await put()], ['NO_KEY', 'UNAVAILABLE']);
  assert.partialDeepStrictEqual(await service.remove(JOBS), fail({ code: 'UNAVAILABLE' }));
});

test("concurrent requests and projects of one tenant leave a share of the cluster's sources to another", async (t) => {
  const { put, stateStore } = setUp(7);
  const stored = stateStore.eventSources.all.bind(stateStore.eventSources);
  t.mock.method(stateStore.eventSources, 'all', () => [...Array(499).fill(aSource()), ...stored()]);
  const named = (name: string) => ({ settings: settingsOf({ sqs: SQS }, { name }) });
  assert.deepEqual(await Promise.all([put(named('a')), put(named('b'))]), ['OK', 'CONFLICT']);
  const fits = (tenant: string, count: number) =>
    sourceConflictOf({ tenant, name: 'shop', eventSources: Array(count).fill(named('c')) }, stateStore) ===
    null;
  assert.deepEqual([fits('default', 1), fits('acme', 125), fits('acme', 126)], [false, true, false]);
});
