/** Tests what remains of a function after the idle timeout. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DEFAULT_IDLE_TIMEOUT_MS } from '../../../../../protocols/schema/function.ts';
import { toSettings } from '../../../../../protocols/schema/function-config.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { NODE_A } from '../../master/runs/scheduling-fixture.ts';
import { cluster } from './fixture.ts';

test('the last instance of a current version stays, without commits, unless the idle timeout is set', async () => {
  const old = { ...handlerTask('f'), id: 'old' };
  const current = handlerTask('f');
  const explicit = { ...handlerTask('explicit'), settings: toSettings({ idle_timeout_seconds: 300 }) };
  const { burst, call, within, pass, clock, launched, state, stateStore } = cluster(
    [old, current, explicit],
    {
      ids: [NODE_A],
    },
  );
  const idle = async (ms: number): Promise<void> => {
    for (let left = ms; left > 0; left -= 1000) {
      clock.advance(999);
      await pass(1);
    }
  };
  await within(2000, Promise.all([old, current, explicit].map((task) => burst(task, 8, 1000))));
  await idle(DEFAULT_IDLE_TIMEOUT_MS + 20_000);
  const alive = launched.flatMap(({ taskId, process }) =>
    process.state === 'ended' ? [] : [[taskId, process.state]],
  );
  assert.deepEqual(alive, [['f', 'frozen']]);
  assert.deepEqual(
    stateStore.blocks.all().map(({ spec }) => spec.taskId),
    ['f'],
  );
  const before = [state.commits, launched.length];
  await idle(DEFAULT_IDLE_TIMEOUT_MS);
  assert.deepEqual([await within(100, call(current)), state.commits, launched.length], ['value', ...before]);
});
