import assert from 'node:assert/strict';
import { test } from 'node:test';
import { listRuns } from '../../../../../node/api/service/run-list.ts';
import { failedEventCounts } from '../../../../../node/cluster/store/history/failed-events.ts';
import { replayOf } from '../../../../../node/master/runs/event-spec.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { aliasOf } from '../../../../support/builders/entities.ts';
import { assignment, EXPIRE, restoredFrom, spec } from '../../cluster/state/fixtures.ts';
import { MAIL, rig } from './rig.ts';

const REPLAY = { type: 'replay' } as const;
const DISCARD = { type: 'discard' } as const;
const LARGE = JSON.stringify('x'.repeat(300_000));

async function listed(deps: ReturnType<typeof rig>, wanted: object = { function: MAIL }) {
  const filter = { state: null, taskId: null, within: null, limit: 1000, after: null, ...wanted };
  const { runs, total } = await listRuns({ ...filter, isFailedEvent: true }, deps);
  assert.equal(total, runs.length);
  return runs.map((run) => run.spec.parameters).reverse();
}

test('a run keeps its event after its last attempt fails, times out or is lost, and not otherwise', async () => {
  const all = rig();
  const { submit, end, apply, current } = all;
  end(await submit('1'), 'failed');
  end(await submit('2'), 'timed_out');
  apply({ ...EXPIRE, runId: (await submit('3')).spec.id, atMs: 1 });
  const { id: runId } = (await submit('4')).spec;
  for (let attempt = 1; current(runId).state !== 'lost'; attempt++) {
    apply({ type: 'run-assign', runId, assignment: assignment({ attempt }) });
    apply({ type: 'run-requeue', runId, attempt, reason: 'its node died', atMs: 1 });
  }
  const succeeded = end(await submit('5'), 'succeeded');
  const cancelled = (await submit('6')).spec.id;
  apply({ type: 'run-cancel', runId: cancelled, atMs: 1 });
  assert.equal(end(await submit('7', { asyncEvent: { defaultRetries: 1 } }), 'failed').state, 'queued');
  assert.deepEqual(await listed(all), ['1', '2', '3', '4']);
  assert.deepEqual([succeeded.spec.parameters, current(cancelled).spec.parameters], [null, null]);
  assert.partialDeepStrictEqual(await all.failed.eventOf(succeeded), { error: { code: 'NOT_FOUND' } });
});

test('a speculative attempt is no event of its own', async () => {
  const all = rig();
  const first = await all.submit('1', { race: true });
  all.apply({ type: 'run-assign', runId: first.spec.id, assignment: assignment() });
  const rival = { ...first.spec, id: 'rival', rivalOf: { runId: first.spec.id, expectedMs: 1 } };
  assert.ok(all.apply({ type: 'run-create', spec: rival, assignment: assignment({ node: 'node-b' }) }).ok);
  all.apply({ type: 'run-requeue', runId: 'rival', attempt: 1, reason: 'its node died', atMs: 1 });
  assert.deepEqual([all.current('rival').state, all.current('rival').isFailedEvent], ['lost', undefined]);
});

test('failed events outlast their version, the archive and a snapshot, and are listed by function and tenant', async () => {
  const all = rig({ onFailure: 'other' });
  all.deploy('other');
  await all.failure('1');
  await all.failure('2', { functionName: 'other' });
  await all.archiveAll();
  await all.failure('3');
  all.deploy('mail');
  assert.ok(all.apply({ type: 'task-delete', taskId: all.taskId }).ok);
  assert.deepEqual(await listed(all), ['1', '3']);
  assert.deepEqual(await listed(all, {}), ['1', '2', '3']);
  assert.deepEqual(await listed(all, { within: 'acme' }), []);
  assert.deepEqual(await listed(all, { function: { ...MAIL, tenant: 'acme' } }), []);
  const copy = restoredFrom(all.stateStore.snapshot());
  assert.equal(copy.fingerprint(), all.stateStore.fingerprint());
  assert.deepEqual(copy.deliveries.all(), all.stateStore.deliveries.all());
  assert.deepEqual(
    Array.from(failedEventCounts(copy), ({ name, count }) => `${name} ${count}`),
    ['mail 1', 'other 1', 'mail 1'],
  );
});

test('a replay runs on the current version with its settings, and keeps what the submission asked for', async () => {
  const all = rig({ timeLimitMs: 1000 });
  const plain = await all.failure('{"id": 12345678901234567890}', { functionName: 'mail@1' });
  const own = await all.failure(null, {
    timeLimitMs: 5000,
    priority: 7,
    maxSlowdown: 1.5,
    startByMs: all.clock.nowMs(),
    outputs: ['out'],
    asyncEvent: { isOnce: true },
  });
  const taskId = all.deploy('mail', { timeLimitMs: 9000, eventRetries: 1 });
  const handled = await all.failed.handle([plain, own], REPLAY);
  const [first, second] = all.queued();
  assert.deepEqual(
    handled,
    succeed([
      { runId: plain.spec.id, ...succeed(first?.id) },
      { runId: own.spec.id, ...succeed(second?.id) },
    ]),
  );
  assert.partialDeepStrictEqual(all.queued(), [
    { taskId, parameters: '{"id": 12345678901234567890}', timeLimitMs: 9000, retry: { times: 1 } },
    {
      taskId,
      parameters: null,
      timeLimitMs: 5000,
      priority: 7,
      outputs: ['out'],
      asyncEvent: { maxSlowdown: 1.5 },
    },
  ]);
  assert.deepEqual([second?.retry, second?.startByMs], [undefined, undefined]);
  assert.deepEqual([await listed(all), all.current(plain.spec.id).spec.parameters], [[], null]);
});

test("an alias's event goes to that alias again, or to the one that the replay names", async () => {
  const all = rig();
  const alias = aliasOf('mail', all.taskId);
  all.apply({ type: 'alias-put', alias, replaces: null });
  const one = await all.failure('1', { functionName: 'mail@live' });
  const two = await all.failure('2');
  const newer = all.deploy('mail');
  assert.partialDeepStrictEqual(await all.failed.handle([two], { type: 'replay', to: 'typo' }), {
    value: [{ error: { message: 'there is no mail@typo; replay it to another alias or version' } }],
  });
  assert.deepEqual(await listed(all), ['1', '2']);
  await all.failed.handle([one], REPLAY);
  await all.failed.handle([two], { type: 'replay', to: '2' });
  assert.partialDeepStrictEqual(all.queued(), [{ taskId: all.taskId, qualifier: 'live' }, { taskId: newer }]);
});

test('a run with secrets of its own is not replayed without them', async () => {
  const run = await rig().failure('1');
  const withSecrets = { ...run, spec: spec('r', { secrets: [{ name: 'KEY', size: 1, sealed: null }] }) };
  assert.partialDeepStrictEqual(replayOf(withSecrets), { error: { code: 'CONFLICT' } });
});

test('a replay that is interrupted, repeated or concurrent creates one run', async () => {
  const all = rig();
  const run = await all.failure('1');
  await all.archiveAll();
  all.hooks.replicate = async () => fail({ code: 'NO_MASTER', message: 'deposed' });
  assert.equal((await all.failed.handle([run], REPLAY)).ok, false);
  assert.deepEqual([await listed(all), all.queued().length], [['1'], 1]);
  all.hooks.replicate = async () => succeed(undefined);
  all.deploy('mail', { eventRetries: 2 });
  const answers = await Promise.all([1, 2].map(() => all.elect().failed.handle([run], REPLAY)));
  const removed = (await all.history.run(run.spec.id)) ?? assert.fail();
  answers.push(await all.failed.handle([removed], REPLAY));
  for (const answer of answers)
    assert.partialDeepStrictEqual(answer, { value: [{ value: all.queued()[0]?.id }] });
  assert.deepEqual([await listed(all), all.queued().length, removed.spec.parameters], [[], 1, null]);
});

test('all events are replayed oldest first, up to a full queue, and a replay that fails is not taken again', async () => {
  const all = rig();
  all.deploy('other');
  for (const event of ['1', '2', '3', '4', '5', '6']) {
    await all.failure(event);
    await all.failure('0', { functionName: 'other' });
    if (event === '2' || event === '4') await all.archiveAll();
  }
  const untilMs = all.clock.nowMs();
  all.world.room = 3;
  const first = await all.failed.handleAll(MAIL, untilMs, REPLAY);
  assert.partialDeepStrictEqual(first, { value: { remaining: 3, obstacle: { code: 'QUEUE_FULL' } } });
  assert.deepEqual([first.ok && first.value.handled.length, await listed(all)], [3, ['4', '5', '6']]);
  all.clock.advance(1);
  all.end(all.stateStore.activeRuns()[0] ?? assert.fail(), 'failed');
  all.world.room = 100;
  assert.partialDeepStrictEqual(await all.failed.handleAll(MAIL, untilMs, REPLAY), {
    value: { remaining: 0, obstacle: null },
  });
  assert.deepEqual(
    [all.queued().map(({ parameters }) => parameters), await listed(all)],
    [['2', '3', '4', '5', '6'], ['1']],
  );
});

test('a request for all events returns when its time is up', async () => {
  const all = rig();
  await all.failure('1');
  await all.archiveAll();
  await all.failure('2');
  all.hooks.beforeApply = () => all.clock.advance(15_000);
  assert.partialDeepStrictEqual(await all.failed.handleAll(MAIL, all.clock.nowMs(), DISCARD), {
    value: { remaining: 1, obstacle: null },
  });
});

test('a discard deletes the event in memory and in the archive, and an unreadable one is not replayed as empty', async () => {
  const all = rig();
  const archived = await all.failure(LARGE);
  await all.archiveAll();
  const recent = await all.failure('2');
  assert.deepEqual(await all.failed.eventOf(archived), succeed(LARGE));
  assert.equal(all.stateStore.archive.segments[0]?.hasBlobs, true);
  all.blobs.delete(archived.spec.eventBlob?.sha256 ?? '');
  assert.partialDeepStrictEqual(await all.failed.handle([archived], REPLAY), {
    value: [{ error: { code: 'UNAVAILABLE' } }],
  });
  await all.failed.handleAll(MAIL, all.clock.nowMs(), DISCARD);
  assert.deepEqual(
    [await listed(all), all.queued(), all.stateStore.archive.segments[0]?.hasBlobs],
    [[], [], false],
  );
  for (const action of [REPLAY, DISCARD])
    assert.partialDeepStrictEqual(await all.failed.handle([all.current(recent.spec.id)], action), {
      value: [{ error: { code: 'NOT_FOUND' } }],
    });
});

test('an event that is removed while it is being archived does not return', async () => {
  const all = rig();
  const run = await all.failure('1');
  all.hooks.beforeApply = () => void all.apply({ type: 'failed-events-remove', runIds: [run.spec.id] });
  await assert.rejects(all.archiveAll());
  assert.deepEqual(await listed(all), []);
});

test('a replay gets the input files of its event', async () => {
  const run = await rig().failure('1');
  const inputs = [{ name: 'in', sha256: 'a'.repeat(64), size: 1 }];
  assert.partialDeepStrictEqual(replayOf({ ...run, spec: { ...run.spec, inputs } }), { value: { inputs } });
});

test('a cancelled replay is listed again, and goes to no destination', async () => {
  const all = rig();
  await all.failed.handle([await all.failure('1')], REPLAY);
  all.deploy('mail', { onFailure: 'other' });
  all.apply({ type: 'run-cancel', runId: all.queued()[0]?.id ?? '', atMs: 1 });
  assert.deepEqual([await listed(all), all.stateStore.deliveries.isEmpty], [['1'], true]);
});

test('a discarded event is also removed from the pinned copy of its run', async () => {
  const all = rig();
  const run = await all.failure('1');
  await all.archiveAll();
  all.apply({ type: 'run-pin', run });
  await all.failed.handle([run], DISCARD);
  const pinned = all.stateStore.run(run.spec.id);
  assert.deepEqual(
    [pinned?.state, pinned?.isFailedEvent, pinned?.spec.parameters],
    ['failed', undefined, null],
  );
});

test('a replay is untrusted if the submission was, whoever asks for it', async () => {
  const run = await rig().failure('1');
  const replay = replayOf({ ...run, spec: { ...run.spec, untrusted: true } });
  assert.partialDeepStrictEqual(replay, succeed({ untrusted: true }));
});
