/** What a backup and an export keep of volumes besides their files: one moment for a function, and a pending seed. */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, existsSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { NO_SERVER_SANDBOX } from '../../support/server-sandbox.ts';

/** The worker stores each upload, and then its row. At any one moment, the two counts differ by at most one. */
const SHOP = `import os, time
files = [os.open(f"{name}/count", os.O_RDWR | os.O_CREAT) for name in ("uploads", "db")]
for number in range(1, 10 ** 9):
    for file in files:
        os.pwrite(file, b"%12d" % number, 0)
    time.sleep(0.002)
`;
const SHELL = `import subprocess
def handler(event):
    return subprocess.run(event["sh"], shell=True, stdout=-1, stderr=-2, text=True).stdout
`;
const lacksTools = spawnSync('sh', ['-c', 'command -v restic && command -v rsync']).status !== 0;
const skip = (lacksTools && 'needs restic and rsync') || NO_SERVER_SANDBOX;

test('backups of volumes', { skip }, async (t) => {
  await using cluster = await TestCluster.create(['--allow-network']);
  using user = new FunctionUser(await cluster.add());
  user.write({
    'shop/shop.py': SHOP,
    'shop/Procfile': 'web: python3 -m http.server $PORT --bind 127.0.0.1\nworker: python3 shop.py',
    'shell/app.py': SHELL,
    'shell/data/seed': '',
    password: 'open sesame\n',
    word: 'abracadabra',
  });
  const repository = join(user.directory, 'repository');
  const password = ['--password-file', 'password'];
  const sh = async (name: string, script: string) =>
    (await user.node.post(`/functions/${name}/invoke`, { sh: script })).json;
  const mounts = ['--volume', 'db:db:16M', '--volume', 'uploads:uploads:16M'];
  await user.ok('deploy', 'shop', ...mounts, '--scale', 'worker=1', '--network');
  for (const name of ['unused', 'emptied'])
    await user.ok(
      'deploy',
      'shell',
      '--name',
      name,
      '--volume',
      `${name}:data:16M`,
      '--no-verify',
      '--network',
      '--secret-env',
      'WORD=word',
    );
  assert.equal(await sh('emptied', 'ls data; rm data/seed'), 'seed\n');
  for (const name of ['unused', 'emptied']) await user.ok('volume', 'export', name, `${name}.tar`);
  await user.ok('backups', 'setup', repository, ...password);

  await t.test("hold all of a function's volumes as of one moment", () => {
    const script = `restic --no-cache -r repository ${password.join(' ')} dump --tag name=$0 latest /default_$0.tar | tar -xO ./count`;
    const count = (name: string) => Number(execFileSync('sh', ['-c', script, name], { cwd: user.directory }));
    const rows = count('db');
    const uploads = count('uploads');
    assert.ok(rows > 0 && (uploads === rows || uploads === rows + 1), `${rows} rows, ${uploads} uploads`);
  });

  await t.test('are restored together', async () => {
    const ids = async (): Promise<string[]> =>
      (await user.json('volume', 'list')).volumes.map(({ id }: { id: string }) => id);
    const before = await ids();
    assert.match(await user.ok('volume', 'restore', 'db', '--force', '--yes'), /restored db, uploads/);
    assert.equal((await ids()).filter((id) => !before.includes(id)).length, 2);
  });

  const assertSeeds = async () =>
    assert.deepEqual(
      { unused: await sh('unused', 'ls data; rm data/seed'), emptied: await sh('emptied', 'ls data') },
      { unused: 'seed\n', emptied: '' },
    );

  await t.test("give the code's files to an unused volume after its restore", async () => {
    for (const name of ['unused', 'emptied']) await user.ok('volume', 'restore', name, '--force', '--yes');
    await assertSeeds();
  });

  await t.test('and after its import', async () => {
    for (const name of ['unused', 'emptied'])
      await user.ok('volume', 'import', name, `${name}.tar`, '--force');
    await assertSeeds();
  });

  await t.test("and after the cluster's restore from another place, which has the secrets too", async () => {
    await user.node.kill('SIGKILL');
    renameSync(repository, `${repository}-moved`);
    const restore = ['restore', `${repository}-moved`, '--data-dir', cluster.nextDataDir];
    assert.match(await user.fails(1, ...restore, '--password-file', 'word'), /wrong password/);
    assert.match(await user.ok(...restore, ...password), /fsched start --data-dir \S+ --allow-network on\n/);
    const leftKeys = join(cluster.nextDataDir, 'backups/cluster-key');
    cpSync(join(user.node.dataDir, 'cluster-key'), leftKeys);
    user.node = await cluster.add();
    assert.equal(existsSync(leftKeys), false, 'the copy of the keys that a crash leaves');
    await eventually('the volumes', async () =>
      (await user.json('volume', 'list')).volumes.every(
        ({ status }: { status: string }) => status === 'ready',
      ),
    );
    await assertSeeds();
    assert.equal(await sh('unused', 'echo $WORD'), 'abracadabra\n');
    assert.equal((await user.json('backups')).state, 'paused');
    await user.ok('promote');
    assert.equal((await user.json('backups', 'off')).warning, null);
  });
});
