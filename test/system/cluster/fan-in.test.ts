import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { BUNDLE, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { NODE, SLEEPER, UNTIL_WOKEN, wakeUntil } from './programs.ts';

test('a run waits for a whole array across a failover, and another tenant cannot depend on that run', async () => {
  await using cluster = await TestCluster.of(3);
  const master = await cluster.master();
  const node = await cluster.follower();
  const fsched = async (...args: string[]): Promise<string> =>
    (await promisify(execFile)(process.execPath, [BUNDLE, ...args], { env: node.environment })).stdout.trim();
  const runOf = async (id: string) => (await node.get(`/runs/${id}`)).json;
  await node.upload('sleeper.mjs', SLEEPER, { command: NODE });
  await eventually('a tenant, once all nodes have reported', () =>
    fsched('tenants', 'set', 'other').then(() => true),
  );

  const sleepy = [`{"input_size": ${UNTIL_WOKEN}}`, '--time-limit', '1h'];
  const printed = await fsched('submit', 'sleeper', ...sleepy, '--array', '1-3', '--spread');
  const parts = printed.split('\n');
  assert.equal(new Set((await Promise.all(parts.map(runOf))).map((run) => run.node)).size, 3);
  for (const part of parts) assert.equal((await runOf(part)).spread, true);
  const last = await fsched('submit', 'sleeper', '{"input_size": 1}', '--after', printed);
  assert.match((await runOf(last)).waits.why, /and 2 more/);

  const headers = { 'fsched-tenant': 'other' };
  const body = new FormData();
  body.set('file', new Blob(['true']), 'spy.sh');
  await node.request('/controller/task/new', { method: 'POST', body, headers });
  const spied = await node.post('/submit', { function_name: 'spy', after: last }, headers);
  assert.equal(spied.status, 404);
  assert.match(spied.json.message, /no run/);

  await master.kill('SIGKILL');
  const ended = eventually('the dependent run to finish', async () => {
    const run = await runOf(last);
    return run.result && run;
  });
  const { state, assigned_at } = await wakeUntil(ended, parts);
  assert.equal(state, 'succeeded');
  for (const part of parts) assert.ok((await runOf(part)).finished_at <= assigned_at);
  await cluster.untilStatesAreEqual();
});
