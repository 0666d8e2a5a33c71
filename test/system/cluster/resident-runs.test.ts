/** Durable runs on resident processes, which stay loaded between runs, with emulated cache partitions. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readProcess } from '../../../node/base/os/procfs.ts';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';

const COUNTER = `import subprocess, threading, time
threading.Thread(target=time.sleep, args=[600], daemon=True).start()
subprocess.Popen(["sleep", "600"])
calls = []
def handler(event):
    calls.append(event)
    return len(calls)
`;

test("a reused handler process joins each run's partition, gets no secrets, and ends with its function", async () => {
  await using cluster = await TestCluster.of(1, ['--llc', 'emulated']);
  using user = new FunctionUser(await cluster.master());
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
