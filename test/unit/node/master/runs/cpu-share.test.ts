import assert from 'node:assert/strict';
import { test } from 'node:test';
import { reservedCpus } from '../../../../../node/cluster/state/cpus.ts';
import { withCpuShare } from '../../../../../node/master/runs/cpu-share.ts';
import type { RunSpec } from '../../../../../protocols/schema/run.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { finish, spec, TASK } from '../../cluster/state/fixtures.ts';
import { NODE_A, notice, setUp } from './scheduling-fixture.ts';

const sized = (id: string, cpus: number) => withCpuShare(spec(id, { ways: 8, needs: { cpus } }), TASK, null);

test('runs with fractional CPUs fill the CPUs exactly, and a finished run frees only its fraction', async () => {
  const { scheduler, stateStore, apply, clock } = setUp({ nodes: [notice(NODE_A, 16, 2)] });
  await scheduler.admit(sized('large', 1.3));
  for (let n = 0; n < 9; n++) await scheduler.admit(sized(`r${n}`, 0.1));
  assert.deepEqual([stateStore.placedCount, stateStore.queueLength], [8, 2]);
  apply(finish('r0'));
  await clock.pass(1);
  assert.deepEqual([stateStore.placedCount, stateStore.queueLength], [8, 1]);
});

test('a partly used CPU can take a fractional run, but not a run that needs a whole CPU', async () => {
  const { scheduler, stateStore, clock } = setUp({ nodes: [notice(NODE_A, 16, 1)] });
  for (const run of [sized('a', 0.5), spec('b', { createdAtMs: clock.nowMs() }), sized('c', 0.5)])
    await scheduler.admit(run);
  assert.deepEqual(
    stateStore.activeRuns().map(({ state }) => state),
    ['assigned', 'queued', 'assigned'],
  );
});

test('runs that share a handler process divide its CPUs and use the shared pool of cache ways', () => {
  const task = handlerTask('echo', { concurrency: 6 });
  const share = (changes: Partial<RunSpec>, maxSlowdown: number | null = null) => {
    const run = withCpuShare(spec('r', { ways: 8, ...changes }), task, maxSlowdown);
    return [reservedCpus(run), run.ways, run.sensitive];
  };
  assert.deepEqual(share({}), [0.166, 1, false]);
  assert.deepEqual(share({ needs: { cpus: 3 } }), [0.5, 1, false]);
  assert.deepEqual(share({ outputs: ['out'] }), [1, 8, true]);
  assert.deepEqual(share({ needs: { cpus: 0.5 } }, 1.05), [0.5, 8, true]);
});
