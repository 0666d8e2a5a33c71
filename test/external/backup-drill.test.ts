/** A SQLite application takes writes while backups run and nodes die. Then the manual's commands bring it back from S3 alone. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { ROOT } from '../../site/navigation.ts';
import { NO_CONDA } from '../support/conda.ts';
import { TestCluster } from '../support/daemon-process.ts';
import { eventually } from '../support/eventually.ts';
import { FunctionUser } from '../support/function-user.ts';
import { LEDGER_FILES } from '../support/ledger-app.ts';
import { BUCKET, SeaweedFs } from '../support/seaweedfs.ts';

const MANUAL = readFileSync(join(ROOT, 'docs/operate/backup.md'), 'utf8');

test('a cluster that has lost every data directory serves again, with every row that was backed up', {
  skip: NO_CONDA,
}, async (t) => {
  await using store = await SeaweedFs.start();
  const manual = (command: string): string[] =>
    (new RegExp(`^fsched (${command} s3:.*)$`, 'm').exec(MANUAL)?.[1] ?? assert.fail(command))
      .replace('https://s3.example.org/backups', `${store.endpoint}/${BUCKET}`)
      .split(' ');
  await using cluster = await TestCluster.of(3);
  const original = [...cluster.nodes];
  using user = new FunctionUser(cluster.first);
  user.write({
    ...LEDGER_FILES,
    'backup-password': `${randomBytes(20).toString('hex')}\n`,
    version: 'secret',
  });
  await user.ok(
    'deploy',
    'ledger',
    '--volume',
    'books:data:64M',
    '--scale',
    'worker=1',
    '--secret-env',
    'V=version',
  );
  const [{ node_name }] = (await user.json('volume', 'list')).volumes;
  const home = original.find(({ name }) => name === node_name) ?? assert.fail();

  const acknowledged: { note: string; atMs: number }[] = [];
  let isOver = false;
  t.after(() => {
    isOver = true;
  });
  const writers = original.map(async (node) => {
    for (let count = 0; !isOver; count++) {
      const note = `${node.name} ${count}`;
      const reply = await node.post('/functions/ledger/invoke', { note }).catch(() => null);
      if (reply?.status === 200) acknowledged.push({ note, atMs: Date.now() });
      await sleep(50);
    }
  });
  await user.ok(...manual('backups setup'));

  const plan = async () => (await (await cluster.master()).get('/backups/plan')).json;
  const begin = async () => assert.equal((await (await cluster.master()).post('/backups', {})).status, 202);
  const untilLogged = (node: typeof home, text: string, before: number) =>
    eventually(text, () => node.logs.split(text).length > before);
  for (const role of ['master', "volume's node"]) {
    const master = await cluster.master();
    const victim = role === 'master' ? master : home;
    const { complete_at: before } = await plan();
    const saved = master.logs.split('volume stored').length;
    await begin();
    // The master dies between the parts of a backup, and the other node before it is asked for its volume.
    if (role === 'master') await untilLogged(master, 'volume stored', saved);
    await victim.kill('SIGKILL');
    await cluster.master();
    await eventually('the end of the backup', async () => (await plan()).state === 'waiting');
    const { problem, complete_at: after } = await plan();
    if (victim === home) assert.match(problem, /the volume books was not saved/);
    else assert.ok(after > before, `the next master finishes the backup: ${problem}`);
    await victim.start();
    const count = acknowledged.length;
    await eventually('more rows', () => acknowledged.length > count + 20);
    await user.ok('backups', 'now');
  }
  const beganMs = Date.parse((await plan()).complete_at);
  await begin();
  await sleep(1500);
  await Promise.all(original.map((node) => node.kill('SIGKILL')));
  isOver = true;
  await Promise.all(writers);
  for (const { dataDir } of original) rmSync(dataDir, { recursive: true });

  await user.ok(...manual('restore'), '--data-dir', cluster.nextDataDir);
  const node = await cluster.add();
  const query = (sql: string) => node.post('/functions/ledger/invoke', { sql });
  await eventually('the application', async () => (await query('select 1')).status === 200);
  const { rows, version } = (await query('select note from rows')).json;
  const stored = new Set(rows.flat());
  const owed = acknowledged.filter(({ atMs }) => atMs < beganMs);
  t.diagnostic(
    `${owed.length} rows were committed before the last backup began, and ${stored.size} are back`,
  );
  assert.ok(owed.length > 40);
  assert.deepEqual(
    owed.filter(({ note }) => !stored.has(note)),
    [],
  );
  assert.deepEqual((await query('pragma integrity_check')).json.rows, [['ok']]);
  assert.equal(version, 'secret');
});
