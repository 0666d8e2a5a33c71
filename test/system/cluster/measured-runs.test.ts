/** Tests that durable runs of a mostly waiting handler reserve only the CPU that the handler was measured to use. */
import assert from 'node:assert/strict';
import { availableParallelism } from 'node:os';
import { test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';

test('a sleeping handler gets more concurrent runs than there are CPUs, even before any run finishes', async () => {
  await using cluster = await TestCluster.of(1);
  using user = new FunctionUser(await cluster.master());
  user.write({ 'wait.py': 'import time\ndef handler(event):\n    time.sleep(600)\n' });
  await user.ok('deploy', 'wait.py');
  const count = availableParallelism() + 6;
  const request = {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ function_name: 'wait', time_limit_seconds: 600 }),
  };
  for (let left = count; left > 0; left--) assert.ok((await user.node.fetch('/submit', request)).ok);
  await eventually('all runs are running', async () => {
    const page = (await (await user.node.fetch('/runs?state=running')).json()) as { total: number };
    return page.total === count;
  });
});
