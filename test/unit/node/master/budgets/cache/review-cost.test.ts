/** A review must not block the master's event loop, however many functions there are. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PREDICTING_MS } from '../../../../../../node/master/budgets/cache/cache-map.ts';
import {
  CachePlacer,
  PER_REVIEW,
  TURN_MS,
} from '../../../../../../node/master/budgets/cache/cache-placer.ts';
import { FunctionScaler } from '../../../../../../node/master/budgets/function-scaler.ts';
import { handlerTask } from '../../../../../support/builders/handler-task.ts';
import { masterRig } from '../master-rig.ts';

test('each review makes few predictions, and reviews few functions once all are predicted', async () => {
  const tasks = Array.from({ length: 12 }, (_, at) => handlerTask(`f${at}`));
  const rig = masterRig(tasks, { nodes: ['a', 'b'], level: 10 });
  await rig.report(Object.fromEntries(tasks.map(({ id }) => [id, 1])));
  const dependencies = rig.scalerDependencies();
  const scalers = new Map(tasks.map((task) => [task.id, new FunctionScaler(task, dependencies)]));
  const spent = { nowMs: 0, predictions: 0, reviewed: new Set<string>() };
  for (const [id, { move }] of scalers)
    Object.defineProperty(move, 'isBusy', {
      get() {
        spent.reviewed.add(id);
        spent.nowMs += PER_REVIEW.ms / 5;
        return true;
      },
    });
  const placer = new CachePlacer({
    ...dependencies,
    clock: Object.assign(Object.create(rig.clock), { monotonicMs: () => spent.nowMs }),
    scalerOf: (id) => scalers.get(id),
    traitsOf() {
      spent.predictions += 1;
      spent.nowMs += PREDICTING_MS / 4;
      return { pressure: 1 };
    },
  });
  const use = { domain: 0, cpus: 0.1, cpuShare: 1, callMs: 9, startMs: 9, memoryBytes: null, samples: [] };
  for (const { spec, assignment } of rig.stateStore.blocks.all())
    placer.report(assignment.node, [{ ...use, taskId: spec.taskId }]);
  placer.review();
  spent.nowMs += TURN_MS;
  const totals = Array.from({ length: 5 }, () => {
    placer.review();
    spent.nowMs += 1000;
    return `${spent.predictions} predicted, ${spent.reviewed.size} reviewed`;
  });
  assert.deepEqual(totals, [
    '4 predicted, 0 reviewed',
    '8 predicted, 0 reviewed',
    '12 predicted, 5 reviewed',
    '12 predicted, 10 reviewed',
    '12 predicted, 12 reviewed',
  ]);
});
