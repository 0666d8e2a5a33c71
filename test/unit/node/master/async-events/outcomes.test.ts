/** An accepted event ends somewhere, whatever happens to its version, its alias or its function. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { deleteTask } from '../../../../../node/master/functions/delete-task.ts';
import type { Command } from '../../../../../protocols/schema/command.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { aliasOf } from '../../../../support/builders/entities.ts';
import { assignment, EXPIRE, finish } from '../../cluster/state/fixtures.ts';
import { MAIL, QUEUE, rig } from './rig.ts';

const SETTINGS = { deadLetterQueue: QUEUE, eventRetries: 1 };
const LIVE = { functionName: 'mail@live' };

function withAlias(level?: number) {
  const all = rig(SETTINGS, level);
  const { apply, current, clock, world, deliveries } = all;
  const alias = aliasOf('mail', all.taskId);
  apply({ type: 'alias-put', alias, replaces: null });
  const propose = async (command: Command) => succeed(apply(command));
  const cancel = async (runId: string) => {
    apply({ type: 'run-cancel', runId, atMs: 1 });
    return succeed(current(runId));
  };
  return {
    ...all,
    cancel,
    moveAlias(): string {
      const taskId = all.deploy('mail', SETTINGS);
      apply({ type: 'alias-put', alias: { ...alias, taskId }, replaces: alias.revision });
      return taskId;
    },
    deleteAlias: () => assert.ok(apply({ type: 'alias-delete', key: alias, revision: alias.revision }).ok),
    deleteFirst: () => deleteTask({ id: all.taskId, force: true }, { ...all, propose, cancel }),
    listed: () =>
      [...all.stateStore.finishedRuns()].flatMap((run) => (run.isFailedEvent ? run.spec.parameters : [])),
    async deadLetters() {
      deliveries.start();
      await clock.pass(50);
      return world.sent.map(({ message }) => message.body).sort();
    },
  };
}

test('the waiting, retried and running events of a deleted version fail, and replay on its successor', async () => {
  const all = withAlias();
  const runs = [
    await all.failure('1', LIVE),
    await all.submit('2', { functionName: 'mail@1' }),
    await all.submit('3'),
    await all.submit('"a caller waits"', {}, false),
  ].map(({ spec }) => spec.id);
  all.apply({ type: 'run-assign', runId: runs[2] ?? '', assignment: assignment() });
  const next = all.moveAlias();
  assert.partialDeepStrictEqual(await all.deleteFirst(), { value: { cancelledRuns: runs } });
  assert.deepEqual(all.listed(), ['1', '2', '3']);
  assert.deepEqual(await all.deadLetters(), ['1', '2', '3']);
  for (const { message } of all.world.sent) assert.match(`${message.attributes.ErrorMessage}`, /deleted/);
  assert.deepEqual(
    all.deliveries.statuses().map(({ delivered }) => delivered),
    [1, 1, 1],
  );
  await all.failed.handleAll(MAIL, all.clock.nowMs(), { type: 'replay' });
  assert.deepEqual(
    all.queued().map(({ taskId }) => taskId),
    [next, next, next],
  );
});

test('the events of a deleted function stay listed', async () => {
  const all = withAlias();
  await all.submit('1', LIVE);
  all.deleteAlias();
  assert.ok((await all.deleteFirst()).ok);
  assert.deepEqual([await all.deadLetters(), all.listed()], [[], ['1']]);
});

test("from level 7, an event whose alias was deleted reaches the function's dead-letter queue", async () => {
  for (const level of [6, 7]) {
    const all = withAlias(level);
    const run = await all.failure('1', LIVE);
    all.deleteAlias();
    all.end(run, 'failed');
    assert.deepEqual(await all.deadLetters(), level === 7 ? ['1'] : []);
  }
});

test('from level 7, an event fails if its node reports a cancellation that no user requested', async () => {
  for (const level of [6, 7]) {
    const all = withAlias(level);
    const { spec } = await all.submit('1');
    all.apply({ type: 'run-assign', runId: spec.id, assignment: assignment() });
    assert.ok(all.apply({ ...finish(spec.id), state: 'cancelled' }).ok);
    assert.deepEqual(all.listed(), level === 7 ? ['1'] : []);
  }
});

test('an event is withdrawn by its own cancellation, and by the failure of a parent that had to succeed', async () => {
  const all = withAlias();
  await all.cancel((await all.submit('1')).spec.id);
  all.apply({ ...EXPIRE, state: 'cancelled', runId: (await all.submit('2')).spec.id, atMs: 1 });
  assert.deepEqual([all.queued(), all.listed(), await all.deadLetters()], [[], [], []]);
});

test('an event stores its version for either destination, because the version may be deleted first', async () => {
  const versions = [];
  for (const settings of [{ onSuccess: QUEUE }, { onFailure: QUEUE }, SETTINGS])
    versions.push((await rig(settings).submit('1')).spec.asyncEvent?.executedVersion);
  assert.deepEqual(versions, ['1', '1', undefined]);
});
