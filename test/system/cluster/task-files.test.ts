/** Task files that are damaged, archived or deleted. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { chmod, open, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { storedZip } from '../../support/builders/archives.ts';
import { type DaemonProcess, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { sharedCluster } from '../../support/shared-cluster.ts';
import { NODE, SLEEPER, SQUARES, UNTIL_WOKEN } from './programs.ts';

const sha256 = createHash('sha256').update(SQUARES).digest('hex');
const fileOn = ({ dataDir }: DaemonProcess): string => join(dataDir, 'blobs', sha256);

/**
 * Overwrites the node's copy of the task file with another valid program. The node may notice the damage and delete
 * the file before this function returns.
 */
async function overwrite(node: DaemonProcess): Promise<void> {
  await chmod(fileOn(node), 0o600);
  await using file = await open(fileOn(node), 'r+');
  await file.write("console.log('wrong')".padEnd(SQUARES.length));
  await file.utimes(1, 1);
}

const twoNodes = sharedCluster(2);

test('a task file that is corrupted on all nodes but one is never run, and is repaired', async () => {
  await using cluster = await TestCluster.of(3);
  const [first, ...others] = cluster.nodes as [DaemonProcess, ...DaemonProcess[]];
  await first.upload('squares.mjs', SQUARES, { command: NODE });
  await eventually('a copy on all three nodes', async () => {
    const copies = await Promise.all(
      cluster.nodes.map((node) => readFile(fileOn(node), 'utf8').catch(String)),
    );
    return copies.every((copy) => copy === SQUARES);
  });
  await Promise.all(others.map(overwrite));
  const runs = Array.from({ length: 9 }, () =>
    first.post('/submit?wait=300', { function_name: 'squares', parameters: { input_size: 100 } }),
  );
  for (const { json } of await Promise.all(runs))
    assert.equal(json.result?.stdout, '328350\n', JSON.stringify(json));
  for (const node of others) {
    await eventually(
      'the file to be repaired',
      async () => (await readFile(fileOn(node), 'utf8').catch(String)) === SQUARES,
    );
    const { troubles } = (await node.get('/healthz')).json;
    assert.match(troubles.join(), /a stored file was damaged and dropped/);
  }
});

test('an archive is validated at upload, and unpacked for its runs on any node', async () => {
  const cluster = await twoNodes();
  const follower = await cluster.follower();
  const main = "import word from './lib/word.mjs'; console.log(word, process.env.MODE)";
  const archive = storedZip({ 'src/main.mjs': main, 'src/lib/word.mjs': 'export default "unpacked"' });
  const fields = { command: NODE, entry: 'src/main.mjs', environment: '{"MODE": "fast"}' };
  const task = await follower.upload('words.zip', archive, fields);
  assert.equal(await follower.upload('words.zip', archive, fields), task);
  assert.equal((await follower.get(`/tasks/${task}`)).json.entry, 'src/main.mjs');
  const runs = Array.from({ length: 8 }, () => follower.post('/submit?wait=300', { function_name: 'words' }));
  const nodes = new Set<string>();
  for (const { json } of await Promise.all(runs)) {
    assert.equal(json.result?.stdout, 'unpacked fast\n', JSON.stringify(json));
    nodes.add(json.node);
  }
  assert.equal(nodes.size, 2);
  const form = new FormData();
  form.set('entry', 'main.mjs');
  form.set('file', new Blob([archive]), 'words.zip');
  const refused = await follower.request('/controller/task/new', { method: 'POST', body: form });
  assert.deepEqual([refused.status, refused.json.message], [400, 'there is no file main.mjs in the archive']);
});

test('a task can be deleted through any node and uploaded again, and force cancels its runs', async () => {
  const cluster = await twoNodes();
  const follower = await cluster.follower();
  const old = await follower.upload('sleeper.mjs', `${SLEEPER}\n`, { command: NODE });
  const task = await follower.upload('sleeper.mjs', SLEEPER, { command: NODE });
  assert.equal(await follower.upload('sleeper.mjs', SLEEPER, { command: NODE }), task);
  const submit = async (size: number, query = '') => {
    const body = { function_name: 'sleeper', parameters: { input_size: size } };
    return (await follower.post(`/submit${query}`, body)).json;
  };
  const run = await submit(UNTIL_WOKEN);
  assert.equal((await follower.get(`/runs/${run.run_id}`)).json.task_id, task);
  const remove = (id: string, query = '') => follower.request(`/tasks/${id}${query}`, { method: 'DELETE' });
  assert.equal((await remove(task)).status, 409);
  const { status, json } = await remove(task, '?force=true');
  assert.deepEqual([status, json.cancelled_runs], [200, [run.run_id]]);
  assert.equal((await follower.get(`/runs/${run.run_id}`)).json.state, 'cancelled');
  assert.equal((await submit(1, '?wait=300')).task_id, old);
  assert.equal((await follower.upload('sleeper.mjs', SLEEPER, { command: NODE })) === task, false);
  const first = { function_name: 'sleeper@1', parameters: { input_size: 1 } };
  assert.equal((await follower.post('/submit?wait=300', first)).json.task_id, old);
  const tasks: { task_id: string; name: string; version: number }[] = (await follower.get('/tasks')).json
    .tasks;
  const versions = tasks.filter(({ name }) => name !== 'words');
  assert.deepEqual(
    versions.map(({ version }) => version),
    [2, 1],
  );
  for (const { task_id } of versions) assert.equal((await remove(task_id)).status, 200);
  assert.equal((await submit(1)).code, 'NOT_FOUND');
  const again = await follower.upload('sleeper.mjs', SLEEPER, { command: NODE });
  assert.equal((await submit(1, '?wait=300')).task_id, again);
  await cluster.untilStatesAreEqual();
});
