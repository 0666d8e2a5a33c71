/** Recovery of clusters that have lost their quorum or their log. */
import assert from 'node:assert/strict';
import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { type DaemonProcess, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';

/** The path of LevelDB's write-ahead log, which holds the newest entries. */
async function logOf({ dataDir }: DaemonProcess): Promise<string> {
  const directory = join(dataDir, 'log');
  const [name = ''] = (await readdir(directory)).filter((file) => file.endsWith('.log'));
  return join(directory, name);
}

/** @param spared the number of leading bytes that stay intact */
async function flipByte(node: DaemonProcess, at: number, spared = 0): Promise<void> {
  const bytes = await readFile(await logOf(node));
  const index = spared + Math.floor((bytes.length - spared) * at);
  bytes[index] = (bytes[index] ?? 0) ^ 0xff;
  await writeFile(await logOf(node), bytes);
}

test('a cluster recovers from damaged logs and from the loss of its majority', async (t) => {
  await using cluster = await TestCluster.of(3);
  const left = cluster.first;
  using user = new FunctionUser(left);
  const recover = ['recover', '--data-dir', left.dataDir];
  const countTasks = async (node = left): Promise<number> => (await node.get('/tasks')).json.tasks.length;
  const upload = async (from: number, to: number) => {
    for (let number = from; number < to; number++) await left.upload(`f${number}.sh`, `echo ${number}\n`);
  };

  await t.test('a voter with a damaged log catches up from the others without any loss', async () => {
    // A node that has lost the entries which name the other voters refuses to start.
    const { length: ofMembership } = await readFile(await logOf(left));
    await upload(0, 5);
    await cluster.untilStatesAreEqual();
    await left.kill('SIGKILL');
    const master = await cluster.master();
    await flipByte(left, 0.5, ofMembership);
    await left.start();
    assert.match(left.logs, /the log was damaged/);
    await cluster.untilStatesAreEqual();
    await eventually(
      'its vote',
      async () => !JSON.stringify((await left.get('/healthz')).json).includes('its log was damaged'),
    );
    // With the master gone, the election needs the repaired voter.
    await master.kill('SIGKILL');
    assert.equal(await countTasks(await cluster.master()), 5);
  });

  await t.test('the last of three voters recovers alone, and a new node joins it', async () => {
    await user.fails(11, ...recover, '--yes');
    const { id, token } = (await left.post('/tokens', { kind: 'api' })).json;
    const statusOfToken = async () =>
      (await left.fetch('/whoami', { headers: { authorization: `Bearer ${token}` } })).status;
    for (const node of cluster.up) if (node !== left) await node.kill('SIGKILL');
    await eventually(
      'a node without a master',
      async () => (await left.get('/healthz')).json.master === null,
    );
    assert.match(await user.ok('task', 'list', '--stale'), /f4/);
    await left.kill('SIGKILL');
    assert.match(
      await user.ok(...recover),
      /5 tasks and 0 runs.*removed +node-2, node-3.*Nothing was changed/s,
    );
    const { newClusterId, removed, salvage } = await user.json(...recover, '--yes');
    assert.deepEqual([removed.length, salvage], [2, null]);
    assert.ok((await readdir(left.dataDir)).includes(`log.before-${newClusterId}`), 'the old log is kept');

    await left.start();
    assert.equal((await left.post('/submit?wait=300', { function_name: 'f4' })).json.result.stdout, '4\n');
    assert.partialDeepStrictEqual((await left.get('/audit')).json.entries, [{ action: 'recover' }]);
    assert.equal(await statusOfToken(), 401, 'the lost voters may have revoked it');
    await user.ok('token', 'confirm', id);
    assert.equal(await statusOfToken(), 200);
    // A lost voter returns. It has no majority, and the recovered cluster does not admit it.
    const lost = await (cluster.nodes[1] ?? assert.fail()).start();
    assert.equal((await left.get('/cluster')).json.members.length, 1);
    assert.notEqual((await lost.get('/healthz')).json.master, left.peer);
    await lost.kill('SIGKILL');

    user.write({ token: (await left.post('/tokens', { kind: 'join' })).json.token });
    const joined = await cluster.add([
      '--join',
      left.meshTarget,
      '--token-file',
      join(user.directory, 'token'),
    ]);
    await eventually('all tables', async () => (await countTasks(joined)) === 5);
    await left.request(`/cluster/workers/${joined.peer}`, { method: 'DELETE' });
    await joined.kill('SIGKILL');
  });

  await t.test('a single node with a damaged log recovers the entries before the damage', async () => {
    await upload(5, 45);
    await left.kill('SIGKILL');
    await flipByte(left, 0.7);
    await assert.rejects(left.start(), /is damaged .* fsched recover/s);
    assert.match(await user.ok(...recover, '--yes'), /damaged .* after \d+ .*lost; .*\d+ entries/);
    await left.start();
    const kept = await countTasks();
    assert.ok(kept > 5 && kept < 45, `${kept} tasks`);
    await upload(45, 46);
  });
});
