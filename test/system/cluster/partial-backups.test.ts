/** A volume that cannot be copied costs only its own function a backup. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { NO_SERVER_SANDBOX } from '../../support/server-sandbox.ts';

const NOTES = `import os
def handler(event):
    if "note" in event:
        with open("/data/note", "w") as file:
            file.write(event["note"])
    parent = os.open("/data", os.O_RDONLY)
    for _ in range(event.get("depth", 0)):
        os.mkdir("d" * 200, dir_fd=parent)
        parent = os.open("d" * 200, os.O_RDONLY, dir_fd=parent)
    return open("/data/note").read()
`;
const lacksTools = spawnSync('sh', ['-c', 'command -v restic && command -v rsync']).status !== 0;
const skip = (lacksTools && 'needs restic and rsync') || NO_SERVER_SANDBOX;

test('a path over 4,000 bytes ages the restore of only its own function', { skip }, async () => {
  await using cluster = await TestCluster.create([]);
  using user = new FunctionUser(await cluster.add());
  user.write({ 'notes/app.py': NOTES, password: 'open sesame\n' });
  const repository = [join(user.directory, 'repository'), '--password-file', 'password'];
  const call = (name: string, event = {}) => user.node.post(`/functions/${name}/invoke`, event);
  const volumes = async (): Promise<Record<'name' | 'status' | 'problem', string>[]> =>
    (await user.json('volume', 'list')).volumes;
  for (const name of ['deep', 'shop']) {
    await user.ok('deploy', 'notes', '--name', name, '--volume', `${name}:/data:16M`, '--no-verify');
    await call(name, { note: 'old' });
  }
  await user.ok('backups', 'setup', ...repository);
  assert.equal((await call('deep', { note: 'new', depth: 25 })).json, 'new');
  await call('shop', { note: 'new' });
  assert.match(await user.fails(1, 'backups', 'now'), /volume\s+deep.*4,000\s+bytes/s);
  const { warning } = await user.json('backups');
  const before = await volumes();

  await user.node.kill('SIGKILL');
  const report = await user.fails(1, 'restore', ...repository, '--data-dir', cluster.nextDataDir);
  assert.match(report, /older\s+than\s+the\s+rest.*deep/s);
  assert.equal(warning, null);
  assert.match(before.find(({ name }) => name === 'deep')?.problem ?? '', /4,000 bytes/);
  user.node = await cluster.add();
  await eventually('the volumes', async () => {
    const statuses = (await volumes()).map(({ name, status }) => `${name} ${status}`);
    return statuses.toSorted().join() === 'deep went-back,shop ready';
  });
  assert.equal((await call('shop')).json, 'new');
  assert.notEqual((await call('deep')).status, 200);
  await user.ok('volume', 'accept', 'deep');
  await eventually('the older files', async () => (await call('deep')).json === 'old');
});
