/** Starts a voter and a second node from a copy of its data directory. The shared identity must not vote twice. */
import assert from 'node:assert/strict';
import { cp } from 'node:fs/promises';
import { test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';

const IS_A_COPY = /another process with the identity of this node runs at \/ip4\/127\.0\.0\.1\/tcp\/\d+/;

test('if two nodes share an identity, the newer one exits with a reason, and health names both', async () => {
  await using cluster = await TestCluster.of(3, ['--builds', 'off']);
  const [first, , voter] = cluster.nodes;
  assert.ok(first && voter);
  const health = async () => (await first.get('/cluster')).json.health;
  const isHealthy = async () => (await health()).state === 'healthy';

  await voter.kill('SIGTERM');
  await cp(voter.dataDir, cluster.nextDataDir, { recursive: true });
  await voter.start();
  await eventually('a restart not to be reported as a duplicate', isHealthy);
  await assert.rejects(cluster.add(), IS_A_COPY, 'the copy probes its previous address before it listens');
  const copy = cluster.nodes.at(-1);
  assert.ok(copy);
  assert.equal(copy.isUp, false);
  assert.ok(await isHealthy());

  // Now start the copy first. At startup, the voter looks for a duplicate only at its own previous address, and the
  // copy listens elsewhere. So the other members must detect the duplicate.
  await voter.kill('SIGTERM');
  await copy.start();
  await eventually('the copy to be accepted as the voter at a new address', isHealthy);
  await voter.start().catch(() => {});
  await eventually('the newer process to exit', () => !voter.isUp);
  assert.match(voter.logs, IS_A_COPY);
  const reasons: string[] = (await health()).reasons;
  const duplicateWarning = reasons.find((reason) => reason.includes('runs twice')) ?? '';
  for (const { mesh } of [copy, voter]) assert.ok(duplicateWarning.includes(mesh), `${reasons}`);
  assert.ok(copy.isUp);
});
