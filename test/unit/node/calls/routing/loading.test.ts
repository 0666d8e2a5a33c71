/**
 * Tests the loading of a staged function version (deployed but not yet live), with real hosts and a real autoscaler.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { NODE_A, NODE_B } from '../../master/runs/scheduling-fixture.ts';
import { cluster } from './fixture.ts';

function setUp(live: Task) {
  const world = cluster([live]);
  const next = { ...live, id: 'next' };
  const load = (taskId: string, replaces?: string) =>
    world.master.load(taskId, { replaces, signal: new AbortController().signal });
  const stage = () => {
    world.apply({ type: 'task-create', task: { ...next, staged: true } });
    return load(next.id, live.id);
  };
  const commit = () => world.apply({ type: 'task-create', task: next, replacesStaged: true });
  const processesOfNext = () => world.launched.filter(({ taskId }) => taskId === next.id);
  return { ...world, stage, commit, processesOfNext };
}

test('under load, a new function version has its processes ready before it gets a call', async () => {
  const f = handlerTask('f');
  const { load, pass, within, stage, commit, processesOfNext, machine, stateStore } = setUp(f);
  const outcomes = load(f, 12);
  await pass(5_000);
  machine.loadMs = 700;
  assert.deepEqual(await within(5_000, stage()), { type: 'loaded' });
  const loaded = processesOfNext().length;
  assert.ok(loaded >= 12, `${loaded}`);
  assert.equal(stateStore.taskNamed('f')?.id, 'f');
  commit();
  const before = outcomes.length;
  await pass(1_050);
  assert.ok(outcomes.length - before >= 120, `${outcomes.length - before}`);
  assert.deepEqual([[...new Set(outcomes)], stateStore.taskNamed('f')?.id], [['value'], 'next']);
});

test('a new version of an idle function loads in one process, which then takes the first call', async () => {
  for (const f of [
    handlerTask('f'),
    handlerTask('f', { minInstances: 1, maxInstances: 1 }),
    handlerTask('f', { idleTimeoutMs: 0 }),
    { ...handlerTask('f'), needs: { cpus: 1 } },
    { ...handlerTask('f'), maxRunning: 1 },
  ]) {
    const { pass, within, call, stage, commit, processesOfNext, machine, state } = setUp(f);
    await pass(1_000);
    machine.loadMs = 900;
    assert.deepEqual([await within(1_100, stage()), state.started], [{ type: 'loaded' }, 0]);
    commit();
    assert.deepEqual([await within(200, call(f)), processesOfNext().length], ['value', 1], JSON.stringify(f));
  }
});

test('a new version loads even when the live version uses up the concurrency limit', async () => {
  const f = { ...handlerTask('f'), maxRunning: 1 };
  const { load, pass, within, stage, commit, state, tenant } = setUp(f);
  tenant('default', { runs: 1 });
  const outcomes = load(f, 2);
  await pass(1_000);
  assert.deepEqual(await within(500, stage()), { type: 'loaded' });
  commit();
  await pass(10_000);
  assert.deepEqual([[...new Set(outcomes)], state.peak], [['value'], 1]);
});

test('loading moves to another node if a node cannot start the version or does not respond', async () => {
  for (const fault of ['broken', 'mute']) {
    const { within, stage, faults, mute, processesOfNext } = setUp(handlerTask('f', { maxInstances: 1 }));
    if (fault === 'broken') faults.set(NODE_A, 'broken');
    else mute.add(NODE_A);
    assert.deepEqual(await within(3_000, stage()), { type: 'loaded' }, fault);
    assert.equal(processesOfNext().at(-1)?.node, NODE_B);
  }
});

test('loading a version fails with the reason if no node can start the version', async () => {
  const { within, stage, faults } = setUp(handlerTask('f'));
  for (const node of [NODE_A, NODE_B]) faults.set(node, 'broken');
  assert.deepEqual(await within(5_000, stage()), { type: 'no-node', reason: 'no interpreter' });
});
