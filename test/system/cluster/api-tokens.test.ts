/** API authentication on real daemons, for uploaded programs, local users and token holders. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { promisify } from 'node:util';
import { tokenId } from '../../../protocols/proof/token-keys.ts';
import { TestCluster } from '../../support/daemon-process.ts';
import { sharedCluster } from '../../support/shared-cluster.ts';

const BUNDLE = join(import.meta.dirname, '../../../dist/fsched.js');
const SANDBOXES = ['auto', 'off'] as const;

/**
 * A script that attempts what a program must not do: read the token and API data, submit a run, upload a task, remove
 * a member and create a token.
 */
const intruder = (url: string, tokenFile: string): string => `
head -c 4 '${tokenFile}' 2>/dev/null || echo unread
echo
ask() { echo "$1 $(curl -s -o /dev/null -w '%{http_code}' --max-time 20 -X "$@")"; }
for api in '${url}' '${url.replace('127.0.0.1', '[::ffff:127.0.0.1]')}'; do
  ask GET $api/tasks
  ask GET $api/metrics
  ask POST $api/submit -d '{"function_name": "intruder"}'
  ask POST -F file=@$0 $api/controller/task/new
  ask DELETE $api/cluster/workers/x
  ask POST $api/tokens -d '{"kind": "api", "scope": "admin"}'
done
`;

const oneNode = sharedCluster(1);

describe('a program that calls the API of its node', () => {
  for (const sandbox of SANDBOXES) {
    test(`a program that calls the API of its node is denied with --sandbox ${sandbox}`, async () => {
      await using cluster = await TestCluster.of(1, ['--sandbox', sandbox]);
      const { first } = cluster;
      await first.upload('intruder.sh', intruder(first.rest, first.apiTokenFile), { command: 'sh' });
      const body = { function_name: 'intruder', parameters: { input_size: 1 } };
      const { json } = await first.post('/submit?wait=300', body);
      assert.equal(json.state, 'succeeded', JSON.stringify(json));
      const [token, ...lines] = json.result.stdout.trim().split(/\s*\n/);
      // Without a sandbox, a program that runs as the daemon's user can read the daemon's files. The daemon warns
      // about this at startup.
      if (!first.logs.includes("programs run as the daemon's user")) assert.equal(token, 'unread');
      assert.equal(lines.length, 12, json.result.stdout);
      // curl prints 000 when the program has no network.
      for (const line of lines) assert.match(line, json.result.isolation.network ? / 401$/ : / 000$/);
      assert.equal((await first.get('/runs')).json.runs.length, 1);
    });
  }
});

test('a new node creates an owner-only API token, never logs it, and keeps it across a restart', async () => {
  await using cluster = await TestCluster.of(1);
  const { first } = cluster;
  const token = (await readFile(first.apiTokenFile, 'utf8')).trim();
  assert.match(token, /^fsa_[0-9a-f]{64}$/);
  assert.equal((await stat(first.apiTokenFile)).mode & 0o777, 0o600);
  const authorization = `Bearer ${token}`;
  assert.equal((await first.request('/cluster', { headers: { authorization } })).status, 200);
  await first.kill('SIGTERM');
  await first.start(['--log-level', 'debug']);
  assert.equal((await first.request('/cluster', { headers: { authorization } })).status, 200);
  for (const path of [
    `/tasks?x=${token}`,
    `/tasks/${token}`,
    `/nothing/${token}`,
    `/tasks?token=%66${token.slice(1)}`,
  ])
    await first.request(path);
  assert.equal((await readFile(first.apiTokenFile, 'utf8')).trim(), token);
  await first.kill('SIGTERM');
  assert.match(first.logs, /"url":"\/tasks\?x=…"/);
  assert.ok(!first.logs.includes(token.slice(1)));
});

test('--api-token-file sets the location of the token', async () => {
  await using cluster = await TestCluster.create();
  const folder = await mkdtemp(join(tmpdir(), 'fsched-token-'));
  const file = join(folder, 'token');
  await writeFile(file, 'a-token-of-sixteen-or-more\n', { mode: 0o600 });
  const first = await cluster.add(['--api-token-file', file]);
  await rm(folder, { recursive: true });
  const authorization = 'Bearer a-token-of-sixteen-or-more';
  assert.equal((await first.request('/cluster', { headers: { authorization } })).status, 200);
});

test('a new token works on every node at once, within its scope, and on none after it is revoked', async (t) => {
  await using cluster = await TestCluster.of(3, ['--log-level', 'debug']);
  const master = await cluster.master();
  const follower = await cluster.follower();
  const fsched = async (...args: string[]) =>
    (
      await promisify(execFile)(process.execPath, [BUNDLE, ...args], { env: follower.environment })
    ).stdout.trim();
  const statuses = (path: string, token: string, init: RequestInit = {}) => {
    const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
    return Promise.all(
      cluster.nodes.map(async (node) => (await node.fetch(path, { ...init, headers })).status),
    );
  };
  const reader = await fsched('token', 'create', '--scope', 'read', '--name', 'dashboard');
  assert.match(reader, /^fsa_[0-9a-f]{64}$/);
  assert.deepEqual(await statuses('/cluster', reader), [200, 200, 200]);
  assert.deepEqual(await statuses('/metrics', reader), [200, 200, 200]);
  for (const [method, path, body] of [
    ['POST', '/submit', { function_name: 'f' }],
    ['POST', '/predictor/model/select', { version: 0 }],
    ['POST', '/tokens', { kind: 'api', scope: 'admin' }],
    ['DELETE', `/cluster/workers/${follower.peer}`, undefined],
  ] as const) {
    const init = { method, ...(body && { body: JSON.stringify(body) }) };
    assert.deepEqual(await statuses(path, reader, init), [403, 403, 403], path);
  }

  const id = tokenId(reader);
  const next = await fsched('token', 'rotate', id);
  assert.deepEqual(await statuses('/cluster', reader), [401, 401, 401]);
  assert.deepEqual(await statuses('/cluster', next), [200, 200, 200]);
  await fsched('token', 'revoke', tokenId(next));
  assert.deepEqual(await statuses('/cluster', next), [401, 401, 401]);

  const { entries } = JSON.parse(await fsched('audit', '--json'));
  const auditEvents = entries.map((entry: Record<string, string>) => [
    entry.action,
    entry.subject,
    entry.node,
    entry.who,
  ]);
  const by = [follower.peer, `node ${follower.name}`];
  assert.deepEqual(auditEvents, [
    ['DELETE /tokens/:id', tokenId(next), ...by],
    ['POST /tokens/:id/rotate', id, ...by],
    ['POST /tokens', 'api read "dashboard"', ...by],
  ]);

  await cluster.untilStatesAreEqual();
  await t.test("a node's API token works on every node until that member is removed", async () => {
    assert.deepEqual(await statuses('/cluster', follower.apiToken), [200, 200, 200]);
    assert.equal(
      (await master.request(`/cluster/workers/${follower.peer}`, { method: 'DELETE' })).status,
      200,
    );
    const stranger = await master.request('/cluster', {
      headers: { authorization: `Bearer ${follower.apiToken}` },
    });
    assert.equal(stranger.status, 401, JSON.stringify(stranger.json));
  });
  for (const node of cluster.nodes) {
    await node.kill('SIGTERM');
    for (const token of [reader, next]) {
      assert.ok(!node.logs.includes(token.slice(4)), node.name);
      for (const file of await readdir(join(node.dataDir, 'log'))) {
        const kept = await readFile(join(node.dataDir, 'log', file), 'latin1');
        assert.ok(!kept.includes(token.slice(4, 36)), `${node.name} ${file}`);
      }
    }
  }
  assert.notEqual(master, follower);
});

test('the token of a worker-only member can submit runs, but cannot manage members or tokens', async () => {
  const cluster = await oneNode();
  const { first } = cluster;
  const made = await first.post('/tokens', { kind: 'join', role: 'worker' });
  assert.equal(made.status, 201, JSON.stringify(made.json));
  const folder = await mkdtemp(join(tmpdir(), 'fsched-token-'));
  const file = join(folder, 'token');
  await writeFile(file, made.json.token, { mode: 0o600 });
  const worker = await cluster.add(['--join', first.meshTarget, '--token-file', file]);
  await rm(folder, { recursive: true });
  await cluster.master();
  assert.equal((await worker.get('/tasks')).status, 200);
  assert.equal((await worker.post('/submit', { function_name: 'f' })).status, 404);
  for (const [method, path, body] of [
    ['DELETE', `/cluster/workers/${first.peer}`, null],
    ['POST', '/tokens', { kind: 'api', scope: 'admin' }],
    ['POST', '/predictor/model/select', { version: 0 }],
    ['GET', '/audit', null],
  ] as const) {
    const init = { method, ...(body && { body: JSON.stringify(body) }) };
    const headers = { 'content-type': 'application/json' };
    // The worker's token is refused by both its own API and the master's.
    assert.equal((await worker.request(path, { ...init, headers })).status, 403, path);
    const authorization = `Bearer ${(await readFile(worker.apiTokenFile, 'utf8')).trim()}`;
    const atMaster = await first.request(path, { ...init, headers: { ...headers, authorization } });
    assert.equal(atMaster.status, 403, path);
  }
  const removed = await first.request(`/cluster/workers/${worker.peer}`, { method: 'DELETE' });
  assert.deepEqual(removed.json, {
    message: 'worker node successfully removed',
    revoked_tokens: [made.json.id],
  });
});

describe('the curl commands of the original API', () => {
  test("the node's own user needs no token for the original API if programs run as other users", async () => {
    const cluster = await oneNode();
    const { first } = cluster;
    const curl = (...args: string[]) =>
      new Promise<string>((resolve) => {
        execFile('curl', ['-s', ...args], (_error, stdout) => resolve(stdout));
      });
    const asked = first.logs.includes('also needs a token on loopback');
    const answer = await curl(`${first.rest}/scheduler/generosity`);
    assert.match(answer, asked ? /UNAUTHORIZED/ : /^\{"generosity":/);
  });
});
