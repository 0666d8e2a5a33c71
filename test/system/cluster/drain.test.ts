import assert from 'node:assert/strict';
import { availableParallelism } from 'node:os';
import { test } from 'node:test';
import { type DaemonProcess, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { NODE, SLEEPER, UNTIL_WOKEN, wakeUntil } from './programs.ts';

const LONG_DRAIN = ['--drain-timeout', '1h'];

async function submit(node: DaemonProcess, count: number): Promise<readonly string[]> {
  const request = { function_name: 'sleeper', parameters: { input_size: UNTIL_WOKEN } };
  const replies = await Promise.all(Array.from({ length: count }, () => node.post('/submit', request)));
  for (const { status, json } of replies) assert.equal(status, 202, JSON.stringify(json));
  return replies.map(({ json }) => json.run_id);
}

/** Waits until all these runs are running, and returns those that are on `node`. */
const runsOn = (
  node: DaemonProcess,
  via: DaemonProcess,
  ids: readonly string[],
): Promise<readonly string[]> =>
  eventually('all runs to run', async () => {
    const runs = await Promise.all(ids.map(async (id) => (await via.get(`/runs/${id}`)).json));
    return (
      runs.every(({ state }) => state === 'running') &&
      runs.filter((run) => run.node === node.peer).map((run) => run.run_id)
    );
  });

test('a drained master transfers leadership, gets no runs, and stays drained under the next master', async () => {
  await using cluster = await TestCluster.of(3);
  const master = await cluster.master();
  await master.upload('sleeper.mjs', SLEEPER, { command: NODE });
  const path = `/cluster/workers/${master.peer}/drain`;
  assert.equal((await master.post(path, { drained: true })).status, 200);
  const next = await eventually('another master', async () => {
    const now = await cluster.master();
    return now !== master && now;
  });
  const readiness = async (node: DaemonProcess) => (await fetch(`${node.rest}/readyz`)).status;
  assert.deepEqual([await readiness(master), await readiness(next)], [503, 200]);
  const ids = await submit(next, 2);
  assert.deepEqual(await runsOn(master, next, ids), []);
  const { members } = (await next.get('/cluster')).json;
  const drained = members.filter((member: { drained: boolean }) => member.drained);
  assert.deepEqual(
    drained.map(({ id, runs }: { id: string; runs: number }) => [id, runs]),
    [[master.peer, 0]],
  );
  assert.equal(await master.kill('SIGTERM'), 0);
});

test('a stopping node waits for its runs, and a second signal returns them to the queue', async () => {
  await using cluster = await TestCluster.of(3, LONG_DRAIN);
  const master = await cluster.master();
  const leaver = await cluster.follower();
  await master.upload('sleeper.mjs', SLEEPER, { command: NODE });
  // Submit one run per CPU of the cluster, so that requeued runs find no capacity elsewhere and stay queued.
  const ids = await submit(master, 3 * availableParallelism());
  const there = await runsOn(leaver, master, ids);
  assert.ok(there.length > 0, 'nothing ran on the node');

  const exited = leaver.kill('SIGTERM');
  await eventually('the node to wait', () => /waiting for runs/.test(leaver.logs));
  assert.ok(leaver.isUp);
  assert.match(await (await fetch(`${leaver.rest}/readyz`)).text(), /being stopped/);
  // Signals in quick succession count as one key press.
  await new Promise((resolve) => setTimeout(resolve, 500));
  process.kill(leaver.pid, 'SIGTERM');
  assert.equal(await exited, 0);
  assert.match(leaver.logs, /runs returned to the queue/);
  const stateOf = async (id: string): Promise<unknown> => (await master.get(`/runs/${id}`)).json;
  await eventually('its runs to wait for another node', async () => {
    const runs = (await Promise.all(there.map(stateOf))) as { state: string; error: string }[];
    return runs.every(({ state, error }) => state === 'queued' && error === 'its node was stopped');
  });
  await wakeUntil(
    eventually('all runs to finish', async () => {
      const runs = (await Promise.all(ids.map(stateOf))) as { state: string }[];
      return runs.every(({ state }) => state === 'succeeded');
    }),
    ids,
  );
});
