/** The indexes of unfinished runs must always equal a full scan of the runs. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import type { StateStore } from '../../../../../node/cluster/state/state-store.ts';
import type { Command } from '../../../../../protocols/schema/command.ts';
import { isPlaced, isTerminal, type Run, type RunSpec } from '../../../../../protocols/schema/run.ts';
import { assignment, finish, restoredFrom, spec, stateWithTask } from './fixtures.ts';

const NODES = ['node-a', 'node-b'];
const DOMAINS = [0, 1];
const ids = fc.integer({ min: 1, max: 12 }).map((number) => `r${number}`);
const placement = fc.record({
  node: fc.constantFrom(...NODES),
  domain: fc.constantFrom(...DOMAINS),
  ways: fc.integer({ min: 1, max: 4 }),
});
const demand: fc.Arbitrary<Partial<RunSpec>> = fc.constantFrom(
  { ways: 1 },
  { ways: 2 },
  { ways: 1, sensitive: false },
  { ways: 3, yields: true },
  { ways: 2, pinnedTo: { node: 'node-a', domain: 1 } },
  { ways: 2, measure: { profiler: 'resctrl', ways: 2, wayBytes: 1 } },
);
const attempts = fc.integer({ min: 1, max: 3 });

/**
 * Most generated steps carry the run's current term and attempt number, because steps with stale values change
 * nothing.
 */
const anyStep: fc.Arbitrary<(stateStore: StateStore) => Command> = fc.oneof(
  fc
    .record({ id: ids, demand, placed: fc.option(placement) })
    .map(({ id, demand: wanted, placed }) => (): Command => {
      return { type: 'run-create', spec: spec(id, wanted), assignment: placed && assignment(placed) };
    }),
  fc
    .record({ runId: ids, placement })
    .map(({ runId, placement: where }) => (stateStore: StateStore): Command => {
      const attempt = (stateStore.run(runId)?.attempts ?? 0) + 1;
      return { type: 'run-assign', runId, assignment: assignment({ ...where, attempt }) };
    }),
  fc
    .record({ runId: ids, attempt: attempts })
    .map((fence) => (): Command => ({ type: 'run-start', term: 1, atMs: 5, ...fence })),
  fc.record({ runId: ids, attempt: attempts }).map(
    ({ runId, attempt }) =>
      () =>
        finish(runId, attempt),
  ),
  fc.record({ runId: ids }).map(({ runId }) => (stateStore: StateStore): Command => {
    const attempt = stateStore.run(runId)?.attempts ?? 1;
    return { type: 'run-requeue', runId, attempt, reason: 'refused', atMs: 6 };
  }),
  ids.map((runId) => (): Command => ({ type: 'run-cancel', runId, atMs: 7 })),
  fc.constant((): Command => ({ type: 'runs-forget', endedBeforeMs: 0, keep: 0 })),
);

function checkIndexes(stateStore: StateStore): void {
  const active = [...stateStore.runs()].filter((run) => !isTerminal(run));
  const placed = active.filter(isPlaced);
  const queued = active.filter((run) => !isPlaced(run));
  assert.deepEqual(stateStore.activeRuns(), active);
  assert.deepEqual([stateStore.placedCount, stateStore.queueLength], [placed.length, queued.length]);
  for (const node of NODES) {
    const there = placed.filter((run) => run.assignment?.node === node);
    assert.equal(stateStore.allocated.runsOn(node), there.length);
    for (const domain of DOMAINS) {
      const here = there.filter((run) => run.assignment?.domain === domain);
      const own = here.filter((run) => run.spec.sensitive);
      const yielding = here.filter((run) => run.spec.yields === true);
      const waysOf = (runs: readonly Run[]): number =>
        runs.reduce((sum, run) => sum + (run.assignment?.ways ?? 0), 0);
      const lent = stateStore.allocated.on(node).get(domain);
      assert.equal(lent === undefined, here.length === 0);
      if (lent === undefined) continue;
      assert.deepEqual(lent, {
        runs: here.length,
        cpus: here.length,
        ways: waysOf(own),
        sharing: here.length - own.length,
        yielding: yielding.length,
        yieldingWays: waysOf(yielding),
        alone: here.filter((run) => run.spec.measure !== null).length,
      });
    }
  }
}

test('the indexes of active runs equal a full scan, after any commands and after a restore', async () => {
  const waiting = fc.array(demand, { minLength: 5, maxLength: 10 });
  await fc.assert(
    fc.property(waiting, fc.array(anyStep, { maxLength: 80, size: 'max' }), (demands, steps) => {
      const { stateStore, apply } = stateWithTask();
      demands.forEach((wanted, index) => {
        apply({ type: 'run-create', spec: spec(`r${index + 1}`, wanted), assignment: null });
      });
      checkIndexes(stateStore);
      for (const step of steps) {
        apply(step(stateStore));
        checkIndexes(stateStore);
      }
      const copy = restoredFrom(stateStore.snapshot());
      checkIndexes(copy);
      copy.reset();
      checkIndexes(copy);
    }),
    { numRuns: 200 },
  );
});
