/** A backup file of a busy cluster is restored as a second cluster, while the first keeps running. */
import assert from 'node:assert/strict';
import { copyFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { TenantCaller } from '../../support/tenant-caller.ts';
import { backedUpState } from '../../support/tenant-traces.ts';

/** Writes its secret to a file, prints more than a run record stores inline, and fails its first attempt. */
const TELLER = `yes "attempt $FSCHED_ATTEMPT" | head -n 2000
echo "note $FSCHED_ATTEMPT" >&2
cat "$FSCHED_SECRETS_DIR/WORD" > out
[ "$FSCHED_ATTEMPT" = 2 ] || exit 3
`;
const TELL = { function_name: 'teller', retries: 1 };

test('a backup file', async (t) => {
  await using cluster = await TestCluster.of(2, ['--runs-in-memory', '1']);
  const { first } = cluster;
  using user = new FunctionUser(await cluster.follower());
  const api = () => new TenantCaller(user.node);
  const submit = (body: object) => api().ok('POST', '/submit?wait=300', body);
  const fileOf = async (id: string) => (await user.node.fetch(`/runs/${id}/files/out`)).text();
  user.write({ 'teller.sh': TELLER, word: 'abracadabra' });
  await user.ok('task', 'upload', 'teller.sh', '--output', 'out', '--secret', 'WORD=word');
  await first.upload('child.sh', 'cat after/0/out');
  await first.upload('sleeper.sh', 'sleep 3600');
  const { run_id: id } = await submit(TELL);
  await submit({ function_name: 'child' });
  await eventually('the archive', async () => (await backedUpState(first)).run(id) === undefined);
  const waiting = await api().ok('POST', '/submit', { function_name: 'sleeper' });

  await t.test(
    'is taken through a follower, and restored elsewhere with its secrets and unfinished runs',
    async () => {
      const { id: tokenId, token } = await api().ok('POST', '/tokens', { kind: 'api' });
      assert.match(
        await user.ok('backup', 'file'),
        /: 3 tasks and 3 runs\nincludes {2}\d+ stored files .*\nencrypted secrets of teller; /,
      );
      await user.ok('token', 'revoke', tokenId);
      await first.upload('later.sh', 'echo later\n');
      assert.match(
        await user.ok('restore', 'file', '--data-dir', cluster.nextDataDir),
        /3 tasks and 3 runs.*single-node cluster/s,
      );
      await copyFile(join(first.dataDir, 'cluster-key'), join(cluster.nextDataDir, 'cluster-key'));
      user.node = await cluster.add();
      const headers = { authorization: `Bearer ${token}` };
      assert.equal((await user.node.fetch('/whoami', { headers })).status, 401);
      assert.equal((await api().ok('GET', '/tasks')).tasks.length, 3);
      assert.equal(await fileOf((await submit(TELL)).run_id), 'abracadabra');
      await eventually('the unfinished run to execute again', async () => {
        const { state, node } = await api().ok('GET', `/runs/${waiting.run_id}`);
        return state === 'running' && node === user.node.peer;
      });
      const { entries } = await api().ok('GET', '/audit');
      assert.partialDeepStrictEqual(entries, [{ action: 'restore' }, { action: 'POST /cluster/backup' }]);
    },
  );

  await t.test('has the attempts and files of archived runs, until they expire', async () => {
    assert.match(await user.ok('runs', id), /attempt 1 +failed, exit status 3/);
    assert.equal(await user.ok('logs', id, '--attempt', '1', '--stderr'), 'note 1');
    assert.match(await user.fails(6, 'logs', id, '--attempt', '3'), /it has had 2/);
    assert.equal((await api().ok('GET', `/runs/${id}`)).result.stdout, 'attempt 2\n'.repeat(2000));
    assert.equal(
      (await submit({ function_name: 'child', after: id, after_outputs: true })).result.stdout,
      'abracadabra',
    );
    assert.equal(await fileOf(id), 'abracadabra');
    await api().ok('DELETE', `/runs/${id}/files`);
    assert.match(await fileOf(id), /were deleted/);
    assert.match(await user.fails(2, 'tenants', 'set', 'default', '--keep-runs', '5.000'), /5\.000/);
    await user.ok('tenants', 'set', 'default', '--keep-runs', '1');
    await eventually('expiry', async () => (await user.node.get(`/runs/${id}`)).status === 404);
    assert.match(await user.fails(6, 'logs', id), /has expired/);
  });

  await t.test('gives a cluster that new nodes join', async () => {
    user.write({ token: (await api().ok('POST', '/tokens', { kind: 'join' })).token });
    const joined = await cluster.add([
      '--join',
      user.node.meshTarget,
      '--token-file',
      join(user.directory, 'token'),
    ]);
    await eventually('all tables', async () => (await joined.get('/tasks')).json.tasks.length === 3);
    assert.equal((await first.get('/cluster')).json.members.length, 2);
  });
});
