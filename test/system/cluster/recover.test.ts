/** Recovery of clusters that have lost their quorum or their log. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { BUNDLE, type DaemonProcess, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';

function fsched(...args: string[]): Promise<{ code: number; stdout: string; stderr: string }> {
  return new Promise((resolve) => {
    execFile(process.execPath, [BUNDLE, ...args], (error, stdout, stderr) => {
      resolve({ code: error === null ? 0 : Number(error.code), stdout, stderr });
    });
  });
}
const namesOf = async (node: DaemonProcess): Promise<string[]> =>
  (await node.get('/tasks')).json.tasks.map(({ name }: { name: string }) => name);

test('after two of three voters are lost, the surviving voter recovers alone and a new node joins it', async () => {
  await using cluster = await TestCluster.of(3);
  const [left, lost] = cluster.nodes as [DaemonProcess, DaemonProcess];
  const task = await left.upload('kept.sh', 'echo kept\n');
  await cluster.untilStatesAreEqual();
  const inUse = await fsched('recover', '--data-dir', left.dataDir, '--yes');
  assert.equal(inUse.code, 11, inUse.stderr);
  for (const node of cluster.nodes.slice(1)) await node.kill('SIGKILL');
  await eventually('a node without a master', async () => (await left.get('/healthz')).json.master === null);
  const old = await fsched('task', 'list', '--stale', '--api', left.rest);
  assert.match(`${old.code} ${old.stdout}`, /^0 .*kept/s);
  await left.kill('SIGKILL');

  const preview = await fsched('recover', '--data-dir', left.dataDir);
  assert.equal(preview.code, 0, preview.stderr);
  assert.match(preview.stdout, /1 tasks and 0 runs.*removed +node-2, node-3.*Nothing was changed/s);
  const done = await fsched('recover', '--data-dir', left.dataDir, '--yes', '--json');
  assert.equal(done.code, 0, done.stderr);
  const { newClusterId, removed, salvage } = JSON.parse(done.stdout);
  assert.deepEqual([removed.length, salvage], [2, null]);
  assert.ok((await readdir(left.dataDir)).includes(`log.before-${newClusterId}`), 'the old log is kept');

  await left.start();
  const health = (await left.get('/healthz')).json;
  assert.deepEqual([health.master, health.role], [left.peer, 'master']);
  assert.deepEqual(await namesOf(left), ['kept']);
  const run = await left.post('/controller/task/run', { command: 'sh', task_id: task, input_size: 1 });
  assert.equal(run.status, 200, JSON.stringify(run.json));
  const trail = (await left.get('/audit')).json.entries;
  assert.ok(trail.some(({ action }: { action: string }) => action === 'recover'));
  // A lost voter returns. It has no majority, and the recovered cluster does not admit it.
  await lost.start();
  assert.equal((await left.get('/cluster')).json.members.length, 1);
  assert.notEqual((await lost.get('/healthz')).json.master, left.peer);
  await lost.kill('SIGKILL');

  const token = await left.post('/tokens', { kind: 'join' });
  const tokenFile = join(left.dataDir, 'new-token');
  await writeFile(tokenFile, token.json.token, { mode: 0o600 });
  const joined = await cluster.add(['--join', left.meshTarget, '--token-file', tokenFile]);
  await eventually('all tables', async () => (await namesOf(joined)).includes('kept'));
});

/** Corrupts LevelDB's write-ahead log, which holds the newest entries. */
async function flipByte({ dataDir }: DaemonProcess, at: number): Promise<void> {
  const directory = join(dataDir, 'log');
  const [name = ''] = (await readdir(directory)).filter((file) => file.endsWith('.log'));
  const bytes = await readFile(join(directory, name));
  const index = Math.floor(bytes.length * at);
  bytes[index] = (bytes[index] ?? 0) ^ 0xff;
  await writeFile(join(directory, name), bytes);
}

test('a voter with a damaged log catches up from the others without any loss', async () => {
  await using cluster = await TestCluster.of(3);
  const master = await cluster.master();
  const damaged = await cluster.follower();
  for (let number = 0; number < 5; number += 1)
    await master.upload('f.sh', `echo ${number}\n`, { name: `f${number}` });
  await cluster.untilStatesAreEqual();
  await damaged.kill('SIGKILL');
  await flipByte(damaged, 0.7);
  await damaged.start();
  assert.match(damaged.logs, /the log was damaged/);
  await cluster.untilStatesAreEqual();
  const isTrusted = async (): Promise<boolean> =>
    !JSON.stringify((await damaged.get('/healthz')).json).includes('its log was damaged');
  await eventually('its vote', isTrusted);
  // With the master gone, the election needs the repaired voter.
  await master.kill('SIGKILL');
  const next = await cluster.master();
  assert.equal((await namesOf(next)).length, 5);
});

test('a single node with a damaged log recovers the entries before the damage', async () => {
  await using cluster = await TestCluster.of(1);
  const { first } = cluster;
  for (let number = 0; number < 20; number += 1)
    await first.upload('f.sh', `echo ${number}\n`, { name: `f${number}` });
  await first.kill('SIGKILL');
  await flipByte(first, 0.7);
  await assert.rejects(first.start(), /is damaged .* fsched recover/s);
  const done = await fsched('recover', '--data-dir', first.dataDir, '--yes');
  assert.equal(done.code, 0, done.stderr);
  assert.match(done.stdout, /damaged .* after \d+ .*lost; .*\d+ entries/);
  await first.start();
  const kept = await namesOf(first);
  assert.ok(kept.length > 0 && kept.length < 20, `${kept.length} tasks`);
  await first.upload('more.sh', 'echo more\n');
});
