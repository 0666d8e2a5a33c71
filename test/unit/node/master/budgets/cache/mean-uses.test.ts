import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TICK_MS } from '../../../../../../node/calls/routing/policy.ts';
import { FORGOTTEN_MS, MeanUses } from '../../../../../../node/master/budgets/cache/mean-uses.ts';

const use = (cpus: number, more = {}) => ({
  taskId: 'f',
  domain: 0,
  cpus,
  cpuShare: null,
  memoryBytes: null,
  samples: [],
  ...more,
});

function steady(seconds: number, cpusByNode: Record<string, number>) {
  const uses = new MeanUses();
  for (let atMs = 0; atMs < 1000 * seconds; atMs += TICK_MS)
    for (const [node, cpus] of Object.entries(cpusByNode)) uses.add(node, use(cpus), atMs);
  const at = (second: number) =>
    uses.of('f', 1000 * second).map(({ node, domain, cpus }) => `${node}/${domain} ${cpus.toFixed(1)}`);
  return { uses, at };
}

test('a steady load is known after ten seconds, and fades within minutes', () => {
  assert.deepEqual(steady(10, { a: 2 }).at(10), ['a/0 2.0']);
  const { at } = steady(600, { a: 2 });
  assert.deepEqual([at(600), at(660), at(900)], [['a/0 2.0'], ['a/0 0.7'], ['a/0 0.0']]);
});

test('a first burst does not look like a steady load', () => {
  assert.deepEqual(steady(1, { a: 2 }).at(1), ['a/0 0.2']);
});

test('a node with a minor part of the work is not one of its nodes', () => {
  assert.deepEqual(steady(20, { a: 2, b: 0.2, c: 0.1 }).at(20), ['a/0 2.0', 'b/0 0.2']);
});

test('a move takes the past work along', () => {
  const { uses, at } = steady(20, { a: 2, b: 1, c: 1 });
  uses.move('f', 'a', { node: 'b', domain: 0 });
  assert.deepEqual(at(20), ['b/0 3.0', 'c/0 1.0']);
});

test("a call's CPU time comes from the latest node that reports it", () => {
  const { uses } = steady(1, { a: 1 });
  assert.equal(uses.version('f')?.times, null);
  uses.add('a', use(1, { callMs: 40, cpuShare: 0.25, startMs: 90 }), 1000);
  uses.add('old', use(1), 1000);
  assert.deepEqual(uses.version('f')?.times, { cpuMs: 10, startMs: 90 });
});

test('a version is forgotten once it is deleted, or has had no work for long', () => {
  const { uses } = steady(0.5, { a: 1 });
  uses.add('a', use(1, { taskId: 'deleted' }), 0);
  uses.expire(FORGOTTEN_MS, (taskId) => taskId === 'f');
  assert.deepEqual(uses.taskIds, ['f']);
  uses.add('a', use(0), FORGOTTEN_MS);
  uses.expire(FORGOTTEN_MS + 1, () => true);
  assert.deepEqual(uses.taskIds, []);
});
