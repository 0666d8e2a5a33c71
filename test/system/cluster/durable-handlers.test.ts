/** Fractional CPUs, per-instance concurrency and pipelined dispatch on a real daemon. */
import assert from 'node:assert/strict';
import { availableParallelism } from 'node:os';
import { after, test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';

const cluster = await TestCluster.of(1, ['--rate-limit', 'none', '--llc', 'emulated']);
const node = cluster.first;
const user = new FunctionUser(node);
after(async () => {
  user[Symbol.dispose]();
  await cluster[Symbol.asyncDispose]();
});

/**
 * Submits events with n = 0, 1, 2, … at once, and checks that each run returns its own event. Returns the runs' pids.
 */
async function expectEchoes(name: string, count: number): Promise<Set<number>> {
  const submit = async (_: unknown, n: number): Promise<string> =>
    (await node.post('/submit', { function_name: name, parameters: { n } })).json.run_id;
  const ids = await Promise.all(Array.from({ length: count }, submit));
  const pids = new Set<number>();
  // Wait for one run at a time, because on a loaded machine the backlog can take longer than one request may wait.
  for (const [n, id] of ids.entries()) {
    const run = await eventually(`run ${n} finishes`, async () => {
      const { json } = await node.get(`/runs/${id}`);
      return json.finished_at != null && json;
    });
    assert.deepEqual([run.state, run.result?.value], ['succeeded', n], JSON.stringify(run));
    pids.add(run.result.pid);
  }
  return pids;
}

test('runs that share a handler process all execute at the same time', async () => {
  const barrier = 'import threading\nbarrier = threading.Barrier(20)\n';
  user.write({
    'meet/app.py': `${barrier}def handler(event, context):\n    barrier.wait(40)\n    return event["n"]\n`,
  });
  await user.ok('deploy', 'meet', '--concurrency', '20');
  await expectEchoes('meet', 20);
});

test('each run in a backlog gets its own result, although a few processes serve all runs', async () => {
  user.write({ 'echo/app.py': 'def handler(event, context):\n    return event["n"]\n' });
  await user.ok('deploy', 'echo');
  const { size } = await expectEchoes('echo', 100);
  // Normally there is one process per CPU. The margin allows for an extreme stall of the machine, which the node
  // mistakes for a handler that waits for I/O.
  assert.ok(size <= availableParallelism() + 20, `${size} processes`);
});

test('ten runs with a tenth of a CPU fit on each CPU', async () => {
  const count = 10 * Math.min(2, availableParallelism());
  await node.upload('nap.sh', 'sleep 600', { cpus: '0.5' });
  await user.ok('submit', 'nap', '--cpus', '0.1', '--array', `1-${count}`, '--detach');
  const running = async () => (await node.get('/runs?state=running')).json;
  await eventually(`${count} running runs`, async () => (await running()).total === count);
  assert.equal((await running()).runs[0].cpus, 0.1);
});
