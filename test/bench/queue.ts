/**
 * Fills the queue of a cluster with one array, cancels the array and reads its results. A change of term means that
 * the load caused an election.
 *
 *     npm run bench -- queue [--runs 100000] [--queue-limit 200000] [--nodes 3]
 */
import assert from 'node:assert/strict';
import { parseArgs } from 'node:util';
import { AS_SHIPPED, TestCluster } from '../support/daemon-process.ts';
import { eventually } from '../support/eventually.ts';
import { FunctionUser } from '../support/function-user.ts';

const { values } = parseArgs({
  options: {
    runs: { type: 'string', default: '100000' },
    'queue-limit': { type: 'string', default: '200000' },
    nodes: { type: 'string', default: '3' },
  },
});
const runs = Number(values.runs);
const limit = Number(values['queue-limit']);

await using cluster = await TestCluster.of(Number(values.nodes), [
  ...AS_SHIPPED,
  '--queue-limit',
  String(limit),
]);
using user = new FunctionUser(await cluster.master());
const term = async () => (await user.node.get('/healthz')).json.term;

async function step(label: string, work: () => Promise<unknown>) {
  const before = await term();
  const startMs = performance.now();
  await work();
  console.log(
    `${label.padEnd(10)}${((performance.now() - startMs) / 1000).toFixed(1).padStart(7)} s, ${(await term()) - before} elections`,
  );
}

await user.node.upload('noop.sh', 'true');
let id = '';
await step('queue', async () => {
  id = (await user.json('submit', 'noop', '--array', `1-${runs}`, '--requires', 'absent', '--detach'))
    .array_id;
  await eventually(
    'a full queue',
    async () => (await user.node.get('/runs?limit=1')).json.total >= Math.min(runs, limit / 2),
  );
});
await step('cancel', async () => {
  await user.ok('array', 'cancel', id);
  await user.run('array', 'wait', id);
});
await step('results', async () =>
  assert.equal((await user.run('array', 'results', id)).stdout.trim().split('\n').length, runs),
);
