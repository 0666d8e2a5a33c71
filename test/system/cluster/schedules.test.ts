/** This test takes up to a minute, almost all of it waiting, because a minute is the shortest schedule interval. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { NODE, SQUARES } from './programs.ts';

test('a schedule survives a master failover, and each due time gets exactly one run', async () => {
  await using cluster = await TestCluster.of(3);
  const master = await cluster.master();
  await master.upload('squares.mjs', SQUARES, { command: NODE });
  const asked = { name: 'each-minute', function_name: 'squares', cron: '* * * * *', missed: 'all' };
  // The master refuses to create the schedule until all members have reported that they support schedules.
  const made = await eventually('the schedule', async () => {
    const { status, json } = await master.post('/schedules', { ...asked, parameters: { input_size: 4 } });
    return status === 201 && json;
  });
  await master.kill('SIGKILL');
  const next = await cluster.master();
  await eventually('a run that has ended', async () => {
    const { last_run: last } = (await next.get('/schedules/each-minute')).json;
    return last?.state === 'succeeded';
  });
  const paused = (await next.post('/schedules/each-minute/pause', { paused: true })).json;
  const minutes = (Date.parse(paused.last_run.due_at) - Date.parse(made.next_at)) / 60_000;
  const { runs } = (await next.get('/runs')).json;
  assert.equal(runs.length, 1 + minutes);
  assert.equal((await next.get(`/runs/${paused.last_run.run_id}`)).json.result.stdout, '14\n');
});
