/** Archived results through a snapshot, a failover, a backup and expiry, on real daemons. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { readBackup } from '../../../node/cluster/recovery/backup-file.ts';
import { type DaemonProcess, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { TenantCaller } from '../../support/tenant-caller.ts';

const FLAKY = `yes "attempt $FSCHED_ATTEMPT" | head -n 2000
echo "note $FSCHED_ATTEMPT" >&2
echo product > out
[ "$FSCHED_ATTEMPT" = 2 ] || exit 3
`;
const logOf = (attempt: number): string => `attempt ${attempt}\n`.repeat(2000);
const COMPACT_AFTER = 100;

test('archived runs stay available until they expire', async (t) => {
  await using cluster = await TestCluster.of(1, [
    '--runs-in-memory',
    '1',
    '--compact-after',
    String(COMPACT_AFTER),
  ]);
  const { first } = cluster;
  using user = new FunctionUser(first);
  const api = () => new TenantCaller(user.node);
  await api().upload('flaky', FLAKY);
  await api().upload('child', 'cat after/0/out');
  const submit = (body: object, headers = {}) => api().ok('POST', '/submit?wait=300', body, headers);
  const submitFlaky = () =>
    submit({ function_name: 'flaky', retries: 1, outputs: ['out'] }, { 'idempotency-key': 'once' });
  const { run_id: id } = await submitFlaky();
  const { run_id: failed } = await submit({ function_name: 'child' });
  // These runs are cancelled at once. Their log entries push the archived runs out of the log.
  const fillLog = () =>
    api().ok('POST', '/runs/batch', {
      runs: Array(COMPACT_AFTER).fill({ function_name: 'child', after: failed }),
    });
  await fillLog();
  await eventually('the runs to leave memory', async () => {
    const { body } = await first.fetch('/cluster/backup', { method: 'POST' });
    const { stateStore } = await readBackup(body ?? assert.fail());
    return stateStore.run(id) === undefined && stateStore.run(failed) === undefined;
  });
  await fillLog();

  const assertReadable = async (node: DaemonProcess): Promise<void> => {
    const { json } = await node.get(`/runs/${id}`);
    assert.deepEqual([json.result.stdout, json.earlier_attempts[0].exit_status], [logOf(2), 3]);
    const expected = {
      output: logOf(2),
      'attempts/1/output': logOf(1),
      'attempts/2/output': logOf(2),
      'files/out': 'product\n',
    };
    for (const [path, content] of Object.entries(expected))
      assert.equal(await (await node.fetch(`/runs/${id}/${path}`)).text(), content);
    assert.equal((await node.get('/runs?state=failed')).json.runs[0].run_id, failed);
    assert.equal((await node.get('/runs')).json.total, 2 + 2 * COMPACT_AFTER);
  };

  await t.test('archived runs are served by nodes that joined later, after the master is gone', async () => {
    const joined = [await cluster.join(), await cluster.join()];
    await cluster.untilVoters(3);
    await eventually('their blobs on the new voters', () =>
      joined.every(({ dataDir }) =>
        [logOf(1), logOf(2), 'product\n'].every((content) =>
          existsSync(join(dataDir, 'blobs', hash('sha256', content))),
        ),
      ),
    );
    await first.kill('SIGKILL');
    user.node = await cluster.master();
    await assertReadable(user.node);
  });

  await t.test('archived runs are restored from a backup', async () => {
    assert.match(await user.ok('backup', 'all.backup'), /202 runs/);
    for (const node of cluster.up) await node.kill('SIGKILL');
    await user.ok('restore', 'all.backup', '--data-dir', cluster.nextDataDir);
    user.node = await cluster.add();
    await assertReadable(user.node);
  });

  await t.test('the CLI shows each attempt of an archived run', async () => {
    assert.match(await user.ok('runs', id), /attempt 1 +failed, exit status 3/);
    assert.equal(await user.ok('logs', id, '--attempt', '1', '--stderr'), 'note 1');
    assert.match(await user.fails(6, 'logs', id, '--attempt', '3'), /it has had 2/);
  });

  await t.test('archived runs keep their idempotency key, and new runs can depend on them', async () => {
    const repeated = await submitFlaky();
    assert.deepEqual([repeated.run_id, repeated.result.stdout], [id, logOf(2)]);
    assert.equal((await api().request('DELETE', `/runs/${id}`)).status, 409);
    assert.equal(
      (await submit({ function_name: 'child', after: id, after_outputs: true })).result.stdout,
      'product\n',
    );
    assert.match((await submit({ function_name: 'child', after: failed })).result.error, /did not succeed/);
    await api().ok('DELETE', `/runs/${id}/files`);
    assert.match((await user.node.get(`/runs/${id}/files/out`)).json.message, /were deleted/);
  });

  await t.test('an expired run is reported as expired, but only to its own tenant', async () => {
    assert.match(await user.fails(2, 'tenants', 'set', 'default', '--keep-runs', '5.000'), /5\.000/);
    await user.ok('tenants', 'set', 'default', '--keep-runs', '5');
    assert.deepEqual((await api().ok('PUT', '/tenants/default', { weight: 2 })).retention, { runs: 5 });
    await eventually('expiry', async () => (await user.node.get(`/runs/${id}`)).status === 404);
    assert.equal((await user.node.get('/runs')).json.total, 5);
    for (const path of ['output', 'value', 'files/out', 'attempts/1/output'])
      assert.equal((await user.node.get(`/runs/${id}/${path}`)).json.code, 'EXPIRED');
    assert.match(await user.fails(6, 'logs', id), /has expired/);
    assert.equal((await user.node.post('/submit', { function_name: 'child', after: id })).status, 404);
    assert.equal(
      (await new TenantCaller(user.node, { actsFor: 'other' }).request('GET', `/runs/${id}`)).status,
      404,
    );
  });
});
