/** Measures sixteen simultaneous calls with 6 MiB events and responses on three nodes. Most calls cross the mesh. */
import assert from 'node:assert/strict';
import { MAX_EVENT_BYTES } from '../../../protocols/schema/invocation.ts';
import { AS_SHIPPED, TestCluster } from '../../support/daemon-process.ts';
import { FunctionUser } from '../../support/function-user.ts';

const CALLS = 16;
const ROUNDS = 5;

export async function large(): Promise<void> {
  await using cluster = await TestCluster.of(3, AS_SHIPPED);
  await cluster.untilVoters(3);
  using user = new FunctionUser(cluster.first);
  user.write({ 'echo.py': 'def handler(event):\n    return event\n' });
  await user.ok('deploy', 'echo.py', '--max-instances', '2');
  const body = JSON.stringify('x'.repeat(MAX_EVENT_BYTES - 2));
  const call = async (index: number): Promise<number> => {
    const node = cluster.nodes[index % cluster.nodes.length] ?? assert.fail();
    const headers = { 'content-type': 'application/json' };
    const response = await node.fetch('/functions/echo/invoke', { method: 'POST', headers, body });
    return Number((await response.text()) !== body);
  };
  const term = async (): Promise<number> => (await cluster.first.get('/cluster')).json.term;
  const rows = [];
  for (let round = 0; round < ROUNDS; round++) {
    const before = await term();
    const startMs = performance.now();
    const failures = await Promise.all(Array.from({ length: CALLS }, (_, index) => call(index)));
    const ms = Math.round(performance.now() - startMs);
    rows.push({ ms, failed: failures.reduce((a, b) => a + b), elections: (await term()) - before });
  }
  console.table(rows);
}
