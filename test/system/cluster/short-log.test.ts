/** Tests that a member gets the whole state although the logs are compacted, when it returns, joins or restarts. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type DaemonProcess, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { follow } from '../../support/follow-events.ts';

const TASKS = 60;

test("members that are behind the compacted log catch up from the master's snapshot", async () => {
  await using cluster = await TestCluster.of(3, ['--compact-after', '20']);
  const master = await cluster.master();
  const away = await cluster.follower();
  const names = new Set<string>();
  const upload = async (node: DaemonProcess, name: string): Promise<void> => {
    await node.upload('f.sh', `echo ${name}\n`, { name });
    names.add(name);
  };
  await upload(master, 'first');
  await away.kill('SIGKILL');
  for (let number = 0; number < TASKS; number += 1) await upload(master, `f${number}`);
  const command = { command: 'sh', task_id: await master.upload('g.sh', 'echo $2\n'), input_size: 1 };
  assert.equal((await master.post('/controller/task/run', command)).status, 200);
  await away.start();
  await cluster.untilStatesAreEqual();
  assert.match(away.logs, /snapshot installed/);
  const joined = await cluster.join();
  await cluster.untilStatesAreEqual();
  // The other nodes compact too, so no log still has its first entries.
  for (const node of cluster.nodes) {
    await eventually(`a short log of ${node.name}`, () => /log compacted|snapshot installed/.test(node.logs));
    await node.kill('SIGKILL');
  }
  await Promise.all(cluster.nodes.map((node) => node.start()));
  await cluster.master();
  await cluster.untilStatesAreEqual();
  const [missed] = await follow(joined, 1, () => true);
  assert.ok(missed?.type === 'events-missed' && missed.id >= TASKS, JSON.stringify(missed));
  const { tasks } = (await joined.get('/tasks')).json;
  const known = new Set(tasks.map(({ name }: { name: string }) => name));
  for (const name of names) assert.ok(known.has(name), name);
  assert.equal((await joined.post('/controller/task/run', command)).status, 200);
});
