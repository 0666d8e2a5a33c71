/** Durable runs on resident processes, which stay loaded between runs, with emulated cache partitions. */
import assert from 'node:assert/strict';
import { availableParallelism } from 'node:os';
import { test } from 'node:test';
import { readProcess } from '../../../node/base/os/procfs.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { sharedCluster } from '../../support/shared-cluster.ts';

const oneNode = sharedCluster(1, ['--llc', 'emulated']);

const COUNTER = `import subprocess, threading, time
threading.Thread(target=time.sleep, args=[600], daemon=True).start()
subprocess.Popen(["sleep", "600"])
calls = []
def handler(event):
    calls.append(event)
    return len(calls)
`;

test("a reused handler process joins each run's partition, gets no secrets, and ends with its function", async () => {
  using user = new FunctionUser((await oneNode()).first);
  user.write({ 'counter.py': COUNTER, key: 'secret' });
  // The deployment's verification is skipped, because it counts as a direct call. For a while after a direct call,
  // runs of the function share their cache ways with calls.
  const { task_id } = await user.json('deploy', 'counter.py', '--no-verify');
  const run = async (...flags: string[]) =>
    (await user.json('submit', 'counter', '{}', '--wait', '5m', '--max-slowdown', '1.01', ...flags)).result;
  const first = await run();
  const secret = await run('--secret', 'KEY=key');
  const second = await run();
  assert.deepEqual([first.value, secret.value, second.value], [1, 1, 2]);
  assert.equal(second.pid, first.pid);
  assert.match(second.enforcement_reason, /would be enforced$/);
  assert.ok(readProcess(first.pid)?.alive);
  assert.ok((await user.node.fetch(`/tasks/${task_id}`, { method: 'DELETE' })).ok);
  await eventually('the process ends', () => readProcess(first.pid) === null);
});

test('a sleeping handler gets more concurrent runs than there are CPUs, even before any run finishes', async () => {
  using user = new FunctionUser((await oneNode()).first);
  user.write({ 'wait.py': 'import time\ndef handler(event):\n    time.sleep(600)\n' });
  await user.ok('deploy', 'wait.py');
  const count = availableParallelism() + 6;
  await user.node.post('/runs/batch', {
    runs: Array(count).fill({ function_name: 'wait', time_limit_seconds: 600 }),
  });
  await eventually('all runs', async () => (await user.node.get('/runs?state=running')).json.total === count);
});
