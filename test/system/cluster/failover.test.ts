import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { NODE, SLEEPER, UNTIL_WOKEN, wakeUntil } from './programs.ts';

test('a run that outlives its master reports to the next master, and the client gets one response', async () => {
  await using cluster = await TestCluster.of(3);
  const master = await cluster.master();
  const follower = await cluster.follower();
  const task = await follower.upload('survivor.mjs', SLEEPER);
  await follower.post('/controller/task/benchmark', { command: NODE, task_id: task, input_size: 1 });
  // The master is kept busy, so that the run is placed on another node and survives the master.
  const request = { command: NODE, task_id: task, input_size: UNTIL_WOKEN };
  const answers = [1, 2, 3, 4, 5, 6].map(() => follower.post('/controller/task/run', request));
  const running = await eventually('six runs', async () => {
    const { runs } = (await follower.get('/runs?state=running')).json;
    return runs.length === 6 && runs;
  });
  const before = new Map<string, { node: string; attempts: number }>(
    running.map((run: { run_id: string; node: string; attempts: number }) => [run.run_id, run]),
  );
  assert.ok([...before.values()].some((run) => run.node !== master.peer));
  await master.kill('SIGKILL');
  for (const answer of await wakeUntil(Promise.all(answers), [...before.keys()])) {
    assert.equal(answer.status, 200, JSON.stringify(answer.json));
    const { result } = answer.json;
    assert.equal(result.stdout, 'started\ndone\n');
    const then = before.get(result.id);
    assert.ok(then, 'the retry returns the original run');
    // A run on the dead master's own worker had to restart. Runs on other nodes were not affected.
    assert.equal(result.attempts, then.node === master.peer ? 2 : 1);
    assert.notEqual(result.node, master.peer);
  }
});
