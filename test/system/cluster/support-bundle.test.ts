import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { openSync } from 'node:fs';
import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { gunzipSync } from 'node:zlib';
import { unpackTar } from 'modern-tar';
import { BUNDLE, type DaemonProcess, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';

const PLANTED = 'a secret that was planted in the environment';
const OF_A_FUNCTION = 'a secret of a function';

/** Asserts that the archive contains none of the `secrets`, and returns the text of its files by name. */
async function open(file: string, secrets: readonly (string | Buffer)[]) {
  const packed = await readFile(file);
  const archive = gunzipSync(packed);
  for (const secret of secrets) {
    const bytes = Buffer.from(secret);
    const forms = [bytes, ...(['hex', 'base64', 'base64url'] as const).map((form) => bytes.toString(form))];
    for (const form of forms) assert.ok(!packed.includes(form) && !archive.includes(form), String(form));
  }
  assert.equal((await stat(file)).mode & 0o777, 0o600);
  const entries = await unpackTar(archive);
  return Object.fromEntries(
    entries.map(({ header, data }) => [header.name.split('/').at(-1), Buffer.from(data ?? []).toString()]),
  );
}

async function bundle(node: DaemonProcess, file: string) {
  const env = { ...process.env, FSCHED_API_TOKEN: PLANTED };
  await promisify(execFile)(
    process.execPath,
    [BUNDLE, 'support-bundle', file, '--data-dir', node.dataDir, '--json'],
    { env },
  );
}

test('a support bundle has no secrets, and describes a node with a master, without a master, or down', async () => {
  await using cluster = await TestCluster.of(2);
  const node = await cluster.follower();
  const secret = { S: Buffer.from(OF_A_FUNCTION).toString('base64') };
  await node.upload('f.sh', 'echo', { command: 'sh', name: 'f', secrets: JSON.stringify(secret) });
  // The upload needs the cluster key only at a quorum, so this follower may receive it later.
  await eventually(
    'the cluster key',
    async () => JSON.parse(await readFile(join(node.dataDir, 'cluster-key'), 'utf8')).keys.length > 0,
  );
  // After the restart, the node's log goes to a file, as it does under many supervisors.
  await node.kill('SIGKILL');
  const logFile = join(node.dataDir, '..', 'node.log');
  await node.start(['--log-level', 'debug'], openSync(logFile, 'a'));
  const files = ['peer-key', 'cluster-key', 'api-token', 'join-token'];
  const contents = await Promise.all(
    files.map((name) => readFile(join(node.dataDir, name)).catch(() => null)),
  );
  const keys = contents.filter((content) => content !== null);
  const sealed = JSON.parse(keys[1]?.toString() ?? '{}').keys;
  assert.ok(keys.length >= 3 && sealed.length > 0, 'the search has something to find');
  const token = await readFile(cluster.tokenFile, 'utf8');
  const secrets = [...keys, ...sealed, token.trim(), node.apiToken, PLANTED, OF_A_FUNCTION];

  const path = (name: string) => join(node.dataDir, '..', `${name}.tar.gz`);
  await bundle(node, path('whole'));
  const whole = await open(path('whole'), secrets);
  assert.deepEqual(JSON.parse(whole['about.json'] ?? ''), { node: node.name, runs: true, missing: {} });
  assert.equal(
    JSON.parse(whole['config.json'] ?? '').logLevel,
    'debug',
    "the bundle has the node's start options",
  );
  assert.equal(JSON.parse(whole['inspection.json'] ?? '').node.id, node.peer);
  assert.match(whole['metrics.txt'] ?? '', /fsched_build_info/);
  assert.match(whole['log.ndjson'] ?? '', /"room":"master"/);

  for (const other of cluster.up) if (other !== node) await other.kill('SIGKILL');
  await bundle(node, path('alone'));
  const alone = await open(path('alone'), secrets);
  assert.equal(JSON.parse(alone['cluster.json'] ?? '').members.length, 2);
  assert.equal(JSON.parse(alone['inspection.json'] ?? '').node.id, node.peer);

  await node.kill('SIGKILL');
  await bundle(node, path('down'));
  const down = await open(path('down'), secrets);
  const { node: id, others, salvage } = JSON.parse(down['stored.json'] ?? '');
  assert.deepEqual([id, others.length, salvage], [node.peer, 1, null]);
  assert.match(down['data-directory.txt'] ?? '', / peer-key$/m);
  const { missing, runs } = JSON.parse(down['about.json'] ?? '');
  assert.deepEqual([runs, missing['health.json']], [false, 'the node is not running']);
});
