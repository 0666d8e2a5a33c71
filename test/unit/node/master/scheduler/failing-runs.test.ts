/** Runs and events avoid the nodes on which their function fails. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { REMEMBERED_MS } from '../../../../../node/master/scheduler/filters/failing-runs.ts';
import { SUPPORTED_LEVEL } from '../../../../../protocols/schema/features.ts';
import type { RunSpec } from '../../../../../protocols/schema/run.ts';
import { peerId } from '../../../../support/builders/entities.ts';
import { finish, spec, TASK } from '../../cluster/state/fixtures.ts';
import { notice, setUp } from '../runs/scheduling-fixture.ts';

const NAMES = ['a', 'b', 'c', 'd'];
const IDS = NAMES.map((name) => peerId(name));
const retry = { times: 2, backoffMs: 1, timeouts: false, exits: null };

function cluster(sick: string, nodes = 4, failure: 'failed' | 'timed_out' = 'failed') {
  // The scheduler prefers the best fit, which is the first node.
  const members = IDS.slice(0, nodes);
  const { apply, scheduler, clock, stateStore, reportAll } = setUp({
    nodes: members.map((id, at) => notice(id, 12 + at, 1)),
    queueLimit: 100,
  });
  apply({ type: 'feature-level', level: SUPPORTED_LEVEL, members });
  clock.every(1000, reportAll);
  const { ejections } = scheduler.demands;
  const world = { sick };
  const nameOf = (node: string) => NAMES[IDS.indexOf(node)] ?? '';
  let ids = 0;
  async function submit(changes: Partial<RunSpec> = {}) {
    const id = `r${++ids}`;
    await scheduler.admit(spec(id, { createdAtMs: clock.nowMs(), ...changes }));
    return id;
  }
  /** Executes runs one after another, and returns the nodes of their attempts. */
  async function run(count: number, changes: Partial<RunSpec> = {}, gapMs = 500) {
    let path = '';
    for (let left = count; left > 0; left--)
      for (
        const id = await submit(changes);
        stateStore.run(id)?.state === 'assigned';
        await clock.pass(gapMs)
      ) {
        const { node, attempt } = stateStore.run(id)?.assignment ?? assert.fail();
        const state = world.sick.includes(nameOf(node)) ? failure : 'succeeded';
        path += nameOf(node);
        apply({ ...finish(id, attempt), state, atMs: clock.nowMs() });
      }
    return path;
  }
  const ejected = () => [...(ejections.ejected(TASK.id) ?? [])].map(nameOf).join('');
  const named = () =>
    ejections
      .sick()
      .map(({ node }) => nameOf(node))
      .join('');
  return { world, run, submit, ejected, named, clock, stateStore, apply, ejections };
}

test('five failures eject a node, and runs then wait for another although it is free', async () => {
  const { run, submit, ejected, named, stateStore, clock } = cluster('a', 2);
  assert.deepEqual([await run(7), ejected(), named()], ['aaaaabb', 'a', '']);
  await submit();
  const waiting = await submit();
  assert.equal(stateStore.run(waiting)?.state, 'queued');
  await clock.pass(30_000);
  assert.equal(stateStore.run(waiting)?.assignment?.node, IDS[0]);
});

test('a node that fails again after its readmission is named, until a run succeeds there', async () => {
  const { run, submit, named, clock, apply, world } = cluster('a', 2);
  await run(5);
  const other = await submit();
  await clock.pass(30_000);
  assert.equal(await run(1), 'a');
  apply(finish(other));
  assert.equal(named(), 'a');
  await submit();
  await clock.pass(60_000);
  world.sick = '';
  assert.deepEqual([await run(1), named()], ['a', '']);
});

test('a retry prefers another node, and its success there names an ejected one', async () => {
  const { run, named, clock, ejections } = cluster('a');
  assert.deepEqual([await run(4, { retry }), named()], ['abababab', '']);
  assert.deepEqual([await run(2, { retry }), named()], ['abb', 'a']);
  await clock.pass(90_000);
  ejections.expire();
  assert.equal(named(), '');
  assert.equal(await cluster('abcd').run(1, { retry }), 'abc');
  assert.equal(await cluster('a', 1).run(1, { retry }), 'aaa');
});

test('rare runs and the next version avoid the node after its ejection has ended, for two days', async () => {
  const { run, ejected, apply, clock } = cluster('a');
  assert.deepEqual([await run(7, {}, 40_000), ejected()], ['aaaaabb', '']);
  apply({ type: 'task-create', task: { ...TASK, id: 'next' } });
  assert.equal(await run(1, { taskId: 'next' }), 'b');
  const nowMs = clock.monotonicMs.bind(clock);
  clock.monotonicMs = () => nowMs() + REMEMBERED_MS;
  await clock.pass(1000);
  assert.match(await run(2), /^[^a]a$/);
});

test('one failure is enough for a replay or a release command to try another node', async () => {
  assert.equal(await cluster('a').run(2, { asyncEvent: { isReplay: true } }), 'ab');
  assert.equal(await cluster('a').run(2, { purpose: 'release' }), 'ab');
});

test('a function that fails everywhere tries three nodes, and marks none', async () => {
  const { run, ejected, named } = cluster('abcd');
  assert.match(await run(40), /^a{5}b{5}c{5}(.)\1+$/);
  assert.deepEqual([ejected(), named()], ['', '']);
});

test('a function that fails now and then stays on its node', async () => {
  const { run, world } = cluster('');
  for (let round = 0; round < 6; round++) {
    world.sick = round % 2 === 0 ? 'a' : '';
    assert.equal(await run(4), 'aaaa');
  }
});

test('a timeout counts as a failure', async () => {
  assert.equal(await cluster('a', 2, 'timed_out').run(6), 'aaaaab');
});
