/** API authentication on real daemons, for uploaded programs, local users and token holders. */
import assert from 'node:assert/strict';
import { readFile, stat } from 'node:fs/promises';
import { test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';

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

for (const sandbox of ['auto', 'off']) {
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

test('a new node creates an owner-only API token, never logs it, and keeps it across a restart', async () => {
  await using cluster = await TestCluster.of(1);
  const { first } = cluster;
  const token = (await readFile(first.apiTokenFile, 'utf8')).trim();
  assert.match(token, /^fsa_[0-9a-f]{64}$/);
  assert.equal((await stat(first.apiTokenFile)).mode & 0o777, 0o600);
  // The original API's curl commands send no token. The node's own user needs none if programs run as other users.
  const needsToken = first.logs.includes('also needs a token on loopback');
  assert.equal((await fetch(`${first.rest}/scheduler/generosity`)).status, needsToken ? 401 : 200);
  const authorization = `Bearer ${token}`;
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
