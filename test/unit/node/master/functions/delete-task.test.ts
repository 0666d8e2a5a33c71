import assert from 'node:assert/strict';
import { test } from 'node:test';
import { deleteTask } from '../../../../../node/master/functions/delete-task.ts';
import type { Propose } from '../../../../../node/master/propose.ts';
import { type Answer, fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import type { Run } from '../../../../../protocols/schema/run.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { mounting } from '../../../../support/builders/volumes.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { assignment, finish, spec, stateWithTask, TASK } from '../../cluster/state/fixtures.ts';

function setUp(runs: number) {
  const { stateStore, apply } = stateWithTask();
  const start = (id: string): void => {
    apply({ type: 'run-create', spec: spec(id), assignment: null });
  };
  for (let index = 0; index < runs; index++) start(`r${index}`);
  const state = { onPropose: () => {}, concurrent: 0, maxConcurrent: 0 };
  const propose: Propose = async (command) => {
    state.onPropose();
    return succeed(apply(command));
  };
  const cancel = async (runId: string): Promise<Answer<Run>> => {
    state.maxConcurrent = Math.max(state.maxConcurrent, ++state.concurrent);
    await null;
    state.concurrent -= 1;
    const { ok } = apply({ type: 'run-cancel', runId, atMs: 5 });
    const run = stateStore.run(runId);
    return ok && run ? succeed(run) : fail({ code: 'CONFLICT', message: 'it is over' });
  };
  const remove = async (force: boolean, over: { readonly cancel?: typeof cancel } = {}) => {
    const answer = await deleteTask(
      { id: TASK.id, force },
      { stateStore, propose, cancel, clock: new FakeClock(), ...over },
    );
    return answer.ok ? answer.value.cancelledRuns.length : answer.error;
  };
  return { stateStore, apply, start, state, remove };
}

test('a task without runs is deleted, and a second deletion fails as not found', async () => {
  const { remove, stateStore } = setUp(0);
  assert.equal(await remove(false), 0);
  assert.equal(stateStore.task(TASK.id), undefined);
  const again = await remove(true);
  assert.ok(typeof again === 'object' && again.code === 'NOT_FOUND');
  assert.match(again.message, /task-1/);
});

test("queued runs block a task's deletion, and the error suggests --force", async () => {
  const { remove, stateStore } = setUp(2);
  const refused = await remove(false);
  assert.ok(typeof refused === 'object' && refused.code === 'CONFLICT');
  assert.match(refused.message, /^2 runs .*task-1.*--force/);
  assert.equal(stateStore.activeRuns().length, 2);
});

test('a forced deletion cancels runs in batches, including runs that arrive meanwhile', async () => {
  const { remove, stateStore, start, state } = setUp(150);
  let late = 0;
  state.onPropose = () => {
    if (late < 2) start(`late${late++}`);
  };
  assert.equal(await remove(true), 152);
  assert.equal(state.maxConcurrent, 64);
  assert.equal(stateStore.task(TASK.id), undefined);
  assert.ok([...stateStore.runs()].every((run) => run.state === 'cancelled'));
});

test('a run that finishes by itself does not fail a forced deletion', async () => {
  const { remove, apply } = setUp(1);
  const cancel = async () => {
    apply({ type: 'run-assign', runId: 'r0', assignment: assignment() });
    apply(finish('r0'));
    return fail({ code: 'CONFLICT', message: 'it is over' } as const);
  };
  assert.equal(await remove(true, { cancel }), 0);
});

test('a forced deletion gives up if runs keep arriving or cancellations cannot be committed', async () => {
  const { remove, start, state, stateStore } = setUp(0);
  let late = 0;
  state.onPropose = () => start(`late${late++}`);
  const refused = await remove(true);
  assert.ok(typeof refused === 'object' && refused.code === 'CONFLICT');
  assert.match(refused.message, /^1 runs of task task-1 .* new runs arrived/);
  const cancel = async () => fail({ code: 'NO_MASTER', message: 'try again', retryAfterSeconds: 1 } as const);
  const lost = await remove(true, { cancel });
  assert.ok(typeof lost === 'object' && lost.code === 'NO_MASTER');
  assert.ok(stateStore.task(TASK.id));
});

test('a deletion does not bring back a version whose volume another function has taken', async () => {
  const { stateStore, apply } = stateWithTask();
  const versions = [mounting({ id: 'v1' }), handlerTask('f'), mounting({ id: 'g', name: 'g' })];
  for (const task of versions) apply({ type: 'task-create', task });
  const propose: Propose = async (command) => succeed(apply(command));
  const remove = async (id: string) => {
    const dependencies = { stateStore, propose, cancel: () => assert.fail(), clock: new FakeClock() };
    const answer = await deleteTask({ id, force: true }, dependencies);
    return answer.ok || answer.error.code;
  };
  assert.equal(await remove('f'), 'CONFLICT');
  assert.equal(await remove('v1'), true);
  assert.equal(await remove('f'), true);
});
