import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CallStats } from '../../../../../node/calls/routing/call-stats.ts';
import { answerActivity, withUsage } from '../../../../../node/calls/routing/node-activity.ts';
import { OutcomeLog } from '../../../../../node/calls/routing/outcome-log.ts';
import { RefusalLog } from '../../../../../node/calls/routing/refusal-log.ts';
import { MAX_CRASH_LOOPS } from '../../../../../protocols/schema/call-outcomes.ts';
import type { ProcessReport } from '../../../../../protocols/schema/function-activity.ts';
import { aHistory, unexpected } from '../../../../support/builders/calls.ts';
import { aHostedProcess } from '../../../../support/builders/calls-host.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { putTenant } from '../../../../support/builders/tenants.ts';
import { stateWithTask, TASK } from '../../cluster/state/fixtures.ts';

const reports = (count: number) =>
  Array.from({ length: count }, (_, id) => ({ id: `${id}` }) as ProcessReport);

test('only the listed processes are read, and one that is not running has no usage', async () => {
  const processes = [
    { id: '0', sample: () => ({ cpuMs: 1234.4, memoryBytes: 7 }) },
    { id: '1', sample: () => null },
    { id: 'unlisted', sample: () => assert.fail() },
  ];
  assert.deepEqual(await withUsage(reports(3), processes, { nowMs: () => 0 }), [
    { id: '0', cpuSeconds: 1.234, memoryBytes: 7 },
    { id: '1' },
    { id: '2' },
  ]);
});

test('reading many processes yields to the event loop, and stops in time', async () => {
  let nowMs = 0;
  function sample() {
    nowMs += 100;
    return { cpuMs: 0, memoryBytes: 1 };
  }
  const listed = reports(20);
  const reading = withUsage(
    listed,
    listed.map(({ id }) => ({ id, sample })),
    { nowMs: () => nowMs },
  );
  assert.equal(nowMs, 400);
  assert.deepEqual(
    (await reading).map(({ id, memoryBytes }) => [id, memoryBytes]),
    listed.map(({ id }, index) => [id, index < 6 ? 1 : undefined]),
  );
});

test("a node lists a tenant's processes oldest first, and a function's with its statistics, each with its usage", async () => {
  const process = (memoryBytes: number, tenant: string, name: string) =>
    aHostedProcess({
      id: `${memoryBytes}`,
      createdAtMs: -memoryBytes,
      task: { tenant, name },
      sample: () => ({ cpuMs: 0, memoryBytes }),
    });
  const node = {
    stateStore: {
      versionsOf: () => [],
      taskNamed: () => undefined,
      tenants: stateWithTask().stateStore.tenants,
      aliases: stateWithTask().stateStore.aliases,
      task: (id: string) => (id === 'f' ? { ...handlerTask('f'), tenant: 'a' } : undefined),
    },
    stats: new CallStats(),
    refusals: new RefusalLog(),
    failedResponses: new RefusalLog(),
    neutralResponses: new RefusalLog(),
    outcomes: new OutcomeLog({ stateStore: { task: () => undefined }, clock: { nowMs: () => 0 } }),
    hosted: {
      crashLoops: () => [],
      stopProcess: unexpected,
      processes: () => [process(1, 'a', 'f'), process(2, 'b', 'f'), process(3, 'a.x', 'g')],
    },
    history: aHistory({ confirm: () => {}, stats: async () => ({ intervals: [] }) }),
    clock: { nowMs: () => 0 },
  };
  for (const [request, expected] of [
    [{ type: 'process-list', within: 'a' }, [3, 1]],
    [{ type: 'function-stats', taskId: 'f' }, [1]],
    [{ type: 'function-stats', taskId: 'f', range: { sinceMs: 0, untilMs: 1, stepMs: 1 } }, [1]],
    [{ type: 'function-stats', taskId: 'deleted' }, []],
  ] as const) {
    const answer = await answerActivity(request, node);
    assert.deepEqual(
      'processes' in answer && answer.processes?.map(({ memoryBytes }) => memoryBytes),
      expected,
    );
  }
});

test("a tenant's many crash loops do not hide another's", async () => {
  const { stateStore, apply } = stateWithTask();
  apply(putTenant('beta'));
  apply({ type: 'task-create', task: { ...TASK, id: 'of-beta', tenant: 'beta' } });
  const taskIds = [...Array.from({ length: MAX_CRASH_LOOPS }, (_, at) => `f${at}`), 'of-beta'];
  const clock = { nowMs: () => 0 };
  const answer = await answerActivity(
    { type: 'call-outcomes', taskIds: [], recovered: [] },
    {
      stateStore,
      stats: new CallStats(),
      refusals: new RefusalLog(),
      failedResponses: new RefusalLog(),
      neutralResponses: new RefusalLog(),
      outcomes: new OutcomeLog({ stateStore, clock }),
      hosted: {
        crashLoops: () => taskIds.map((taskId) => ({ taskId, reason: 'it exited' })),
        stopProcess: unexpected,
        processes: () => [],
      },
      clock,
    },
  );
  assert.ok(answer.type === 'call-outcomes');
  assert.equal(answer.crashLoops?.length, MAX_CRASH_LOOPS);
  assert.partialDeepStrictEqual(answer.crashLoops, [{ taskId: 'of-beta' }]);
});
