/** A node whose state may be outdated runs no workers from it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { budgetOf } from '../../../../../node/calls/host/budget.ts';
import { UsableBlocks } from '../../../../../node/calls/routing/usable-blocks.ts';
import { WorkerReporter } from '../../../../../node/calls/routing/worker-reporter.ts';
import { BlockTable } from '../../../../../node/cluster/state/blocks.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { IDS, version, workerCluster } from '../../master/budgets/workers/fixture.ts';

test('after a boot, workers wait for current state, and always-on instances for a call', async () => {
  const world = workerCluster([version('v1', { scale: { worker: 1 }, always_on: true })], 1);
  await world.after(1);
  const hosted = (wasCurrent: boolean) => {
    const blocks = new UsableBlocks({
      ...world,
      self: IDS.a,
      lease: { isOutage: true, wasCurrent, holds: () => true, refusal: () => null },
      localStarts: { place: () => assert.fail(), order: () => assert.fail() },
      onChange: () => undefined,
      logger: silentLogger,
    });
    return budgetOf(blocks.hosted(), { concurrency: 1, isLimited: false, isReserved: false });
  };
  assert.partialDeepStrictEqual(hosted(true), { processes: 2, loaded: 2 });
  assert.partialDeepStrictEqual(hosted(false), { processes: 1, loaded: 0 });
});

test('a node that no longer applies the log stops the workers that the master has dismissed', async () => {
  const { after, deploy, stateStore, master, clock } = workerCluster(
    [version('v1', { scale: { worker: 1 } })],
    1,
  );
  await after(1);
  const blocks = new BlockTable();
  for (const block of stateStore.blocks.all()) blocks.put(block);
  const states: string[] = [];
  const reporter: WorkerReporter = new WorkerReporter({
    self: IDS.a,
    stateStore: { blocks },
    stateOf: () => undefined,
    cpuMsOf: () => undefined,
    callMaster: (request) =>
      request.type === 'instance-workers' ? master.handle(IDS.a, request) : assert.fail(),
    onDismissal: () => states.push(...reporter.withDismissals(blocks.all()).map(({ state }) => state)),
    clock,
  });
  reporter.start();
  await after(2);
  assert.equal(states.length, 0);
  deploy(version('v2', { scale: { worker: 1 } }));
  await after(4);
  assert.deepEqual(states, ['draining']);
});

test("every fifth report has a worker's CPUs, except after its restart", async () => {
  const { after, stateStore, clock } = workerCluster([version('v1', { scale: { worker: 1 } })], 1);
  await after(1);
  const cpuMs = [1000, 3500, 100, 5100];
  const reported: number[] = [];
  new WorkerReporter({
    self: IDS.a,
    stateStore,
    stateOf: () => undefined,
    cpuMsOf: () => cpuMs.shift(),
    callMaster: async (request) => {
      if (request.type === 'instance-workers')
        reported.push(...request.workers.flatMap(({ cpus }) => cpus ?? []));
      return null;
    },
    onDismissal: () => {},
    clock,
  }).start();
  await after(21);
  assert.deepEqual(reported, [0.5, 1]);
});
