/** One fixed seed of the cluster simulation, through the production placement and pause policy. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fschedNodes, type NodesVariant } from '../bench/policy/nodes/fsched-nodes.ts';
import { CLUSTERS, clusterTraffic, TIMES } from '../bench/policy/nodes/scenarios.ts';
import { shippedPrograms } from '../bench/policy/programs.ts';
import { simulateCalls } from '../bench/policy/simulate-calls.ts';
import { mean } from '../bench/policy/summary.ts';

test('time sharing slows the other calls, and placement removes much of that', async () => {
  const { server } = CLUSTERS[0] ?? assert.fail();
  const traffic = clusterTraffic(server, await shippedPrograms(), 1, 90_000);
  const othersWith = async (variant: NodesVariant) => {
    const { calls } = await simulateCalls(server, traffic, fschedNodes(variant));
    const others = calls.filter(({ call }) => call.arrivalMs >= TIMES.countedMs && !call.callee.maxSlowdown);
    return mean(others.map(({ slowdown }) => slowdown));
  };
  const unpaused = await othersWith({ sharesCacheInTime: false, traitsOf: () => ({}) });
  const byLoad = await othersWith({ sharesCacheInTime: true, traitsOf: () => ({}) });
  const placed = await othersWith({ sharesCacheInTime: true });
  assert.ok(byLoad > unpaused + 0.2, `${byLoad} with pauses, ${unpaused} without`);
  assert.ok(placed < (byLoad + unpaused) / 2, `${placed} with placement, ${byLoad} by load`);
});
