import assert from 'node:assert/strict';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { ShiftedClock } from '../../support/shifted-clock.ts';
import { NODE, SQUARES } from './programs.ts';

const DAY_MS = 86_400_000;

test('a step of the clock is ignored, also across a restart, and a schedule that one reached resumes', async () => {
  await using cluster = await TestCluster.create();
  const clock = new ShiftedClock(`${cluster.nextDataDir}.clock`);
  const node = await cluster.add([], undefined, clock.command());
  await node.upload('squares.mjs', SQUARES, { command: NODE });
  const schedule = {
    name: 'often',
    function_name: 'squares',
    cron: '* * * * *',
    parameters: { input_size: 4 },
  };
  assert.equal((await node.post('/schedules', schedule)).status, 201);
  const { token } = (
    await node.post('/tokens', { kind: 'api', name: 'day', scope: 'read', ttl_seconds: 86_400 })
  ).json;

  const isDueSoon = async (): Promise<boolean> =>
    Math.abs(Date.parse((await node.get('/schedules/often')).json.next_at) - Date.now()) < DAY_MS;
  const isReported = async (): Promise<boolean> =>
    /system clock jumped/.test(JSON.stringify((await node.get('/cluster')).json.health));
  const assertIgnored = async (): Promise<void> => {
    await eventually('the warning', isReported);
    const reply = await node.request('/schedules', { headers: { authorization: `Bearer ${token}` } });
    assert.deepEqual([reply.status, await isDueSoon()], [200, true]);
  };
  const restart = async (): Promise<void> => {
    await node.kill('SIGKILL');
    await node.start();
    await cluster.master();
  };

  await clock.set(node, { aheadMs: 30 * DAY_MS });
  await assertIgnored();
  await restart();
  await assertIgnored();

  // Without its anchor, the node trusts the system clock, as earlier releases did.
  const anchor = join(node.dataDir, 'clock');
  await rm(anchor);
  await restart();
  await eventually('a due time in the future', async () => !(await isDueSoon()));
  await clock.set(node, {});
  await rm(anchor);
  await restart();
  await eventually('the rewound schedule', isDueSoon);
  assert.equal(await isReported(), false);
});
