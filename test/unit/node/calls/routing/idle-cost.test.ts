/** Tests that periodic work leaves functions without calls alone. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FunctionSite } from '../../../../../node/calls/host/function-site.ts';
import { PlacedSite } from '../../../../../node/calls/host/placed-site.ts';
import { FunctionScaler } from '../../../../../node/master/budgets/function-scaler.ts';
import { UseMeter } from '../../../../../node/worker/handlers/use-meter.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { NODE_A } from '../../master/runs/scheduling-fixture.ts';
import { cluster } from './fixture.ts';

test('a loaded function without calls is neither followed nor metered, and is reviewed rarely', async (t) => {
  const task = handlerTask('f');
  const { call, within, pass } = cluster([task], { ids: [NODE_A] });
  assert.equal(await within(2500, call(task)), 'value');
  await pass(10_000);
  const spies = [
    t.mock.method(PlacedSite.prototype, 'follow'),
    t.mock.method(UseMeter.prototype, 'takeCpuMs'),
    t.mock.method(FunctionSite.prototype, 'review'),
    t.mock.method(FunctionScaler.prototype, 'review'),
  ];
  const counts = () => spies.map(({ mock }) => mock.callCount());
  await pass(10_000);
  assert.deepEqual(counts(), [0, 0, 1, 2]);

  for (const { mock } of spies) mock.resetCalls();
  assert.equal(await within(1500, call(task)), 'value');
  assert.equal(counts()[0], 0, 'a short call does not renew the dispatch');
  assert.equal(await within(1500, call(task, 100)), 'value');
  assert.ok(
    counts().every((count) => count > 0),
    `${counts()}`,
  );
});

test('the first call after a pause starts the measurement of the event loop delay', async (t) => {
  const task = handlerTask('f');
  const { call, within, pass } = cluster([task], { ids: [NODE_A] });
  assert.equal(await within(2500, call(task)), 'value');
  await pass(10_000);
  const { mock } = t.mock.method(UseMeter.prototype, 'expectWork');
  assert.deepEqual(await within(400, Promise.all([call(task), call(task)])), ['value', 'value']);
  assert.equal(mock.callCount(), 1);
});
