/** The split of latency against a handler's own clocks, for calls that another node executes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { FunctionUser } from '../../support/function-user.ts';

const HANDLER = `
import subprocess, time
time.sleep(0.5)
def handler(event, context):
    if event.get('child'): return subprocess.call(['sleep', '0.2'])
    end = time.process_time() + 0.05
    while time.process_time() < end: pass
    time.sleep(0.1)
`;

test("stats tells a cold start, computing and sleeping apart, and does not guess at a child's time", async () => {
  await using cluster = await TestCluster.create();
  using user = new FunctionUser(await cluster.add());
  const entry = await cluster.join();
  await user.ok('drain', entry.name);
  user.write({ 'f.py': HANDLER });
  await user.ok('deploy', 'f.py', '--max-slowdown', '1.1', '--no-verify');
  user.node = entry;
  await user.ok('invoke', 'f', '{}');
  const { latency_split: split, target } = await user.json('stats', 'f');
  const shown = JSON.stringify(split);
  assert.ok(split.cold_start_ms >= 490 && split.own_wait_ms >= 50, shown);
  assert.ok(split.compute_ms >= 45 && split.compute_ms < 100, shown);
  assert.deepEqual([split.samples, split.unknown_ms, target.missed], [1, 0, 1]);
  await user.ok('invoke', 'f', '{"child":true}');
  assert.match(await user.ok('stats', 'f', '--since', '1h'), /^ +not attributable +\d/m);
});
