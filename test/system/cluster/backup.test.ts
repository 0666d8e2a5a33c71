/** Restores the backup of a busy cluster as a second cluster, while the first keeps running. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { copyFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { BUNDLE, type DaemonProcess, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { NODE, SLEEPER, UNTIL_WOKEN } from './programs.ts';

const run = promisify(execFile);

/** A program that prints its secret, and more output than a run record stores inline. */
const REPORTER = `
import { readFileSync } from 'node:fs';
console.log(readFileSync(process.env.FSCHED_SECRETS_DIR + '/WORD', 'utf8') + 'x'.repeat(100_000));
`;

test('a backup of a busy cluster is restored elsewhere, and new nodes join the restored cluster', async () => {
  await using cluster = await TestCluster.of(2);
  const { first } = cluster;
  const [, second] = cluster.nodes as [DaemonProcess, DaemonProcess];
  const secrets = JSON.stringify({ WORD: Buffer.from('abracadabra').toString('base64') });
  await first.upload('teller.mjs', REPORTER, { command: NODE, secrets });
  await first.upload('sleeper.mjs', SLEEPER, { command: NODE });
  const submit = async (node: DaemonProcess, name: string, size: number, query = '') => {
    const body = { function_name: name, parameters: { input_size: size } };
    const reply = await node.post(`/submit${query}`, body);
    assert.ok(reply.status < 300, JSON.stringify(reply.json));
    return reply.json;
  };
  const over = await submit(first, 'teller', 1, '?wait=300');
  assert.match(over.result.stdout, /^abracadabrax{100000}\n$/);
  const waiting = await submit(first, 'sleeper', UNTIL_WOKEN);

  // Take the backup through a follower.
  const file = join(first.dataDir, 'cluster.backup');
  const { stdout } = await run(process.execPath, [BUNDLE, 'backup', file], { env: second.environment });
  assert.match(
    stdout,
    /cluster\.backup .*: 2 tasks and 2 runs\nincludes {2}3 stored files .*\nencrypted secrets of teller; /,
  );
  await first.upload('later.sh', 'echo later\n');

  const dataDir = cluster.nextDataDir;
  const restored = await run(process.execPath, [BUNDLE, 'restore', file, '--data-dir', dataDir]);
  assert.match(restored.stdout, /2 tasks and 2 runs.*single-node cluster/s);
  await copyFile(join(first.dataDir, 'cluster-key'), join(dataDir, 'cluster-key'));
  const founder = await cluster.add();
  const health = (await founder.get('/healthz')).json;
  assert.deepEqual([health.master, health.role], [founder.peer, 'master']);
  const { json } = await founder.get('/tasks');
  assert.deepEqual(json.tasks.map(({ name }: { name: string }) => name).sort(), ['sleeper', 'teller']);
  assert.equal((await founder.get(`/runs/${over.run_id}`)).json.result.stdout, over.result.stdout);
  assert.equal((await submit(founder, 'teller', 1, '?wait=300')).result.stdout, over.result.stdout);
  await eventually('the unfinished run to execute again', async () => {
    const { state, node } = (await founder.get(`/runs/${waiting.run_id}`)).json;
    return state === 'running' && node === founder.peer;
  });
  const trail = (await founder.get('/audit')).json.entries.map(({ action }: { action: string }) => action);
  assert.deepEqual(trail, ['restore', 'POST /cluster/backup']);

  const { token } = (await founder.post('/tokens', { kind: 'join' })).json;
  const tokenFile = join(dataDir, 'new-token');
  await writeFile(tokenFile, token, { mode: 0o600 });
  const joined = await cluster.add(['--join', founder.meshTarget, '--token-file', tokenFile]);
  await eventually('all tables', async () => (await joined.get('/tasks')).json.tasks.length === 2);
  assert.equal((await first.get('/cluster')).json.members.length, 2);
});
