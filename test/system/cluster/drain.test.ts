import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { NODE, SLEEPER, UNTIL_WOKEN, wakeUntil } from './programs.ts';

test('a stopping node waits for its runs, and a second signal returns them to the queue', async () => {
  await using cluster = await TestCluster.of(1, ['--drain-timeout', '1h']);
  const master = cluster.first;
  const leaver = await cluster.join(['--label', 'leaver']);
  await master.upload('sleeper.mjs', SLEEPER, { command: NODE });
  const request = { function_name: 'sleeper', parameters: { input_size: UNTIL_WOKEN }, requires: ['leaver'] };
  const { run_id: id } = (await master.post('/submit', request)).json;
  const until = (state: string) =>
    eventually(state, async () => {
      const { json } = await master.get(`/runs/${id}`);
      return json.state === state && json;
    });
  await until('running');

  const exited = leaver.kill('SIGTERM');
  await eventually('the node to wait', () => /waiting for runs/.test(leaver.logs));
  assert.ok(leaver.isUp);
  assert.match(await (await fetch(`${leaver.rest}/readyz`)).text(), /being stopped/);
  // Signals in quick succession count as one key press.
  await new Promise((resolve) => setTimeout(resolve, 500));
  process.kill(leaver.pid, 'SIGTERM');
  assert.equal(await exited, 0);
  assert.match(leaver.logs, /runs returned to the queue/);
  assert.equal((await until('queued')).error, 'its node was stopped');
  await leaver.start();
  await wakeUntil(until('succeeded'), [id]);
});
