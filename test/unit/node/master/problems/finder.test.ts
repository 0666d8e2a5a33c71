import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ProblemFinder } from '../../../../../node/master/problems/finder.ts';
import type { RunSpec } from '../../../../../protocols/schema/run.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { assignment, finish, spec, stateWithTask, TASK } from '../../cluster/state/fixtures.ts';

function setUp() {
  const { stateStore, apply } = stateWithTask();
  const nodes = { requests: 0 };
  const finder = new ProblemFinder({
    stateStore,
    statusCache: { get: () => undefined },
    clock: new FakeClock(),
    scheduler: { waitOf: () => assert.fail('no run is queued') },
    async askOutcomes() {
      nodes.requests += 1;
      return [];
    },
  });
  finder.start();
  const failRuns = async (purpose: RunSpec['purpose']): Promise<void> => {
    for (const id of [1, 2, 3].map((at) => `${purpose}${at}`)) {
      apply({ type: 'run-create', spec: spec(id, { purpose }), assignment: assignment() });
      apply({ ...finish(id), state: 'failed', error: 'exit code 1' });
    }
    await finder.search();
  };
  const codes = (): string[] => finder.found.map(({ code }) => code);
  return { stateStore, apply, finder, nodes, failRuns, codes };
}

test('failed runs are a problem, but failed commands are not', async () => {
  const { failRuns, codes } = setUp();
  await failRuns('exec');
  assert.deepEqual(codes(), []);
  await failRuns('run');
  assert.deepEqual(codes(), ['runs-failing']);
});

test('a problem lasts after its runs have moved to the archive', async (t) => {
  const { stateStore, finder, failRuns, codes } = setUp();
  await failRuns('run');
  t.mock.method(stateStore, 'finishedRuns', () => []);
  await finder.search();
  assert.deepEqual(codes(), ['runs-failing']);
});

test('a problem ends with its function, before the next search', async () => {
  const { apply, failRuns, codes } = setUp();
  await failRuns('run');
  apply({ type: 'task-delete', taskId: TASK.id });
  assert.deepEqual(codes(), []);
});

test('callers that arrive during a search share the next one', async () => {
  const { finder, nodes } = setUp();
  await Promise.all([finder.search(), finder.search(), finder.search()]);
  assert.equal(nodes.requests, 2);
});
