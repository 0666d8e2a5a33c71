import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sourceConflictOf } from '../../../node/master/projects/project-sources.ts';
import { SILENCE_MS, SourceCoordinator } from '../../../node/master/sources/coordinator.ts';
import { PLACEMENT_MS } from '../../../node/master/sources/placement.ts';
import { type SourceRequest, SourceService } from '../../../node/master/sources/service.ts';
import { type ConsumerReport, MAX_EVENT_SOURCES } from '../../../protocols/schema/event-source.ts';
import { fail, succeed } from '../../../protocols/schema/outcome.ts';
import { FakeClock } from '../../support/fake-clock.ts';
import { domainState } from '../state/domain-fixtures.ts';
import { TASK } from '../state/fixtures.ts';
import { aReport, aSource, KAFKA, SQS, settingsOf } from './fixtures.ts';

const JOBS = { tenant: 'default', name: 'jobs' };
const KEY = 'a'.repeat(32);
const sealed = (name: string) => ({ name, size: 0, sealed: { keyId: KEY, box: '' } });

function setUp(level = 5) {
  const state = domainState(level);
  state.run({ type: 'cluster-key-put', id: KEY, removals: 0 });
  const environment = [
    { name: 'AWS_ACCESS_KEY_ID', value: 'plain' },
    { name: 'OTHER', value: 'x' },
  ];
  state.deploy(
    'work',
    {},
    { environment, secrets: [sealed('env:AWS_SECRET_ACCESS_KEY'), sealed('env:PRIVATE')] },
  );
  const world = {
    problem: null as string | null,
    hasKey: true,
    drained: '',
    removed: '',
    checked: [] as object[],
  };
  const { stateStore } = state;
  let ids = 0;
  const dependencies = {
    ...{
      stateStore,
      clock: new FakeClock(),
      statusCache: { get: () => undefined },
      random: { id: () => ['jobs', 'more'][ids++] ?? 'x' },
    },
    propose: async (command: Parameters<typeof state.apply>[0]) => succeed(state.apply(command)),
    async checkSource({ credentials }: { credentials: object }) {
      world.checked.push(credentials);
      return world.problem;
    },
    secretService: {
      seal: async (_: string, secrets: readonly { name: string }[]) =>
        succeed(secrets.map(({ name }) => sealed(name))),
      open: (owner: string, secrets: readonly { name: string }[]) =>
        world.hasKey
          ? succeed(secrets.map(({ name }) => ({ name, value: Buffer.from(owner) })))
          : fail({ code: 'NO_KEY', message: '' } as const),
    },
  };
  const service = new SourceService(dependencies);
  const put = async (request: Partial<SourceRequest> = {}) => {
    const answer = await service.put({ settings: settingsOf(), by: 'root', ...request });
    return answer.ok ? 'OK' : answer.error.code;
  };
  const elect = () => {
    const members = {
      member: (id: string) => (id === world.removed ? undefined : { name: id.toUpperCase() }),
      isDrained: (id: string) => id === world.drained,
    };
    const store = {
      eventSources: stateStore.eventSources,
      taskNamed: stateStore.taskNamed.bind(stateStore),
      ...members,
    };
    const coordinator = new SourceCoordinator({ ...dependencies, stateStore: store as never });
    /** Returns the node's orders as ID:CONCURRENCY. */
    const sync = (node: string, report?: Partial<ConsumerReport>, isLeaving = false) => {
      const reply = coordinator.sync(node, {
        type: 'source-sync',
        reports: report ? [aReport(report)] : [],
        isLeaving,
      });
      return reply.type === 'source-sync'
        ? reply.orders.map(({ id, concurrency }) => `${id}:${concurrency}`).join()
        : '';
    };
    return { sync, status: () => coordinator.statusOf(stateStore.eventSources.get('jobs') ?? assert.fail()) };
  };
  return { ...state, ...dependencies, dependencies, world, service, put, elect };
}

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
  assert.match(`${status().error} ${service.healthWarning}`, /cannot be unsealed.* 1 event source is/);
  world.hasKey = true;
  assert.deepEqual([status().state, service.healthWarning], ['connecting', null]);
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
    sourceConflictOf({ eventSources: Array(count).fill({ settings: another }) } as never, stateStore);
  assert.equal(conflictOf(1), null);
  assert.match(conflictOf(2) ?? '', /would exceed the limit/);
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
  assert.match(service.healthWarning ?? '', /^2 event sources are /);
});

test('a change that cannot be sealed or committed fails with its cause', async () => {
  const { put, dependencies, service } = setUp();
  await put();
  Object.assign(dependencies.secretService, { seal: () => fail({ code: 'NO_KEY' }) });
  Object.assign(dependencies, { propose: () => fail({ code: 'BUSY' }) });
  assert.deepEqual([await put({ credentials: {} }), await put()], ['NO_KEY', 'UNAVAILABLE']);
  assert.partialDeepStrictEqual(await service.remove(JOBS), fail({ code: 'UNAVAILABLE' }));
});
