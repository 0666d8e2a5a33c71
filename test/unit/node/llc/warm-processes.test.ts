/**
 * Tests the cache verification of runs whose processes exist before the run's lease of cache ways and outlive the
 * lease.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Rig, take } from './partitions-rig.ts';

test("a run's partition stays enforced if it is checked while its processes enter one by one", async () => {
  await using rig = new Rig();
  const node = await rig.node();
  const handler = rig.processes.fork();
  const lease = await take(rig, node);
  for (const pid of [handler, rig.processes.fork(handler), rig.processes.fork(handler)]) {
    await node.enter(lease, pid);
    await node.maintain();
  }
  await node.maintain();
  assert.equal(lease.recorded.enforcement, 'enforced');
});

test("a run's partition is reported as not enforced if a child process never enters the partition", async () => {
  await using rig = new Rig();
  const node = await rig.node();
  const handler = rig.processes.fork();
  rig.processes.fork(handler);
  const lease = await take(rig, node);
  await node.enter(lease, handler);
  await node.maintain();
  await node.maintain();
  assert.equal(lease.recorded.enforcement, 'unenforced');
});

test('runs that share a process are recorded as sharing their cache ways', async () => {
  for (const sensitive of [false, true]) {
    await using rig = new Rig();
    const node = await rig.node();
    const handler = rig.processes.fork();
    const leases = [await take(rig, node, { sensitive }), await take(rig, node, { sensitive: false })];
    for (const lease of leases) await node.enter(lease, handler);
    await node.maintain();
    await node.maintain();
    assert.deepEqual(
      leases.map(({ recorded }) => recorded.enforcement),
      ['shared', 'shared'],
    );
  }
});
