/** Old and new masters and hosts must interoperate. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SUPPORTED_LEVEL } from '../../../protocols/schema/features.ts';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { builtReleases } from './releases.ts';
import { HANDLER, stepsOf, Traffic } from './rolling.ts';

const MAX_RUNNING = 1;

for (const { name, program, level } of builtReleases())
  test(`three nodes of ${name} are upgraded under direct calls, and no call fails`, () =>
    roll(program, level));

async function roll(program: string, oldLevel: number): Promise<void> {
  await using cluster = await TestCluster.of(3, ['--drain-timeout', '1m'], program);
  const [a, b, c] = cluster.nodes;
  assert.ok(a && b && c);
  using user = new FunctionUser(a);
  user.write({ 'handler.py': HANDLER });
  await user.ok('deploy', 'handler.py', '--name', 'waiting', '--concurrency', '8');
  await user.ok('deploy', 'handler.py', '--name', 'limited', '--max-running', String(MAX_RUNNING));
  await using traffic = new Traffic(['waiting', 'waiting', 'limited']);
  for (const node of cluster.nodes) traffic.add(node);
  await traffic.flows('before the upgrade');

  const level = async (): Promise<number> => (await a.get('/cluster')).json.feature_level;
  const { upgrade, lead, hostOn } = stepsOf(cluster, traffic);

  // An old master moves the functions off a node that stops.
  await hostOn(c);
  await lead(a);
  await upgrade(c);
  // The master has the old version, and the node that hosts the functions has the new version.
  await hostOn(c);
  await lead(a);
  // The master has the new version. The node that hosts the functions has the old version, and then stops.
  await hostOn(b);
  await lead(c);
  await upgrade(b);
  // The last node with the old version is the master and hosts the functions.
  await hostOn(a);
  assert.equal(await level(), oldLevel);
  await upgrade(a);
  await eventually('the newest feature level', async () => (await level()) === SUPPORTED_LEVEL);
  await traffic.flows('at the newest feature level');

  await traffic[Symbol.asyncDispose]();
  assert.deepEqual(traffic.failures, []);
  const spans = traffic.served.filter(({ name }) => name === 'limited').map(({ json }) => json);
  const runningAt = (time: number) => spans.filter(({ start, end }) => start <= time && time < end).length;
  assert.equal(Math.max(...spans.map(({ start }) => runningAt(start))), MAX_RUNNING);
  await cluster.untilStatesAreEqual();
}
