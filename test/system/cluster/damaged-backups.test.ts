/** Backups of three nodes beside damage and failures: one that is called complete can be restored without a cache. */
import assert from 'node:assert/strict';
import { execSync, spawnSync } from 'node:child_process';
import { hash, randomBytes } from 'node:crypto';
import { existsSync, globSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { scratch } from '../../support/builders/directories.ts';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';

const PASSWORD = 'open sesame';
const STORE = `import hashlib
def handler(event):
    return hashlib.sha256(open("data/photo", "rb").read()).hexdigest()
`;
const DEEP = `import os
def handler(event):
    for number in (1, 2, 3):
        os.chdir(f"/data{number}")
        for _ in range(25):
            os.mkdir("d" * 200)
            os.chdir("d" * 200)
`;
/** restic's chunks have 0.5 to 8 MiB, and only the first one of an unchanged volume's archive may be new. */
const PHOTO = randomBytes(9 * 2 ** 20);
const STRIDE_BYTES = 2 ** 18;
const skip =
  spawnSync('sh', ['-c', 'command -v restic && command -v rsync']).status !== 0 && 'needs restic and rsync';

/** Flips a bit in the middle of a small file, or one in each chunk of a large one, until disposal. */
function damage(file: string): Disposable {
  const original = existsSync(file) ? readFileSync(file) : null;
  const put = (content: Buffer | null) => {
    rmSync(file, { force: true });
    if (content !== null) writeFileSync(file, content);
  };
  const changed = Buffer.from(original ?? Buffer.alloc(200));
  for (let at = (changed.length >> 1) % STRIDE_BYTES; at < changed.length; at += STRIDE_BYTES)
    changed.writeUInt8(changed.readUInt8(at) ^ 1, at);
  put(changed);
  return { [Symbol.dispose]: () => (existsSync(file) ? put(original) : undefined) };
}

test('backups of three nodes', { skip }, async (t) => {
  using root = scratch();
  const repository = root.at('a'.repeat(220), 'b'.repeat(220));
  await using cluster = await TestCluster.of(3);
  using user = new FunctionUser(cluster.first);
  user.write({ 'store/app.py': STORE, 'store/data/photo': PHOTO, 'deep.py': DEEP, password: PASSWORD });
  const access = [repository, '--password-file', 'password'];
  await user.ok('deploy', 'store', '--volume', 'photos:data:32M');
  await user.ok('invoke', 'store', '{}');
  await user.ok('backups', 'setup', ...access, '--keep', '400d', '--cron', '0 4 1 1 *');

  let restores = 0;
  const restore = (...flags: string[]) =>
    user.run('restore', ...access, '--data-dir', root.at(`restored-${++restores}`), ...flags);
  const health = async () => (await user.node.get('/cluster')).json.health.reasons.join('\n');
  const largest = (pattern: string) =>
    globSync(join(repository, pattern)).toSorted((a, b) => statSync(b).size - statSync(a).size)[0] ??
    assert.fail(pattern);

  for (const [folder, file] of Object.entries({
    // Each later backup shares the photo's data. It comes first, because a check after other damage reads all data.
    data: () => largest('data/*/*'),
    config: () => join(repository, 'config'),
    keys: () => largest('keys/*'),
    snapshots: () => largest('snapshots/*'),
    locks: () => join(repository, 'locks', 'a'.repeat(64)),
  }))
    await t.test(`are restorable or fail, with a damaged file in ${folder}`, async () => {
      using _ = damage(file());
      const backup = await user.run('backups', 'now');
      if (backup.exitCode === 0) return assert.partialDeepStrictEqual(await restore(), { exitCode: 0 });
      await eventually('the warning', async () => /the last backup failed/.test(await health()));
    });

  await t.test('name the repair of a damaged index, which the cache must not hide', async () => {
    await user.ok('backups', 'now');
    damage(largest('index/*'));
    const repair = /"(restic -r \S+ rebuild-index)"/;
    assert.match(await user.fails(1, 'backups', 'now'), repair);
    await eventually('the warning', async () => /rebuild-index/.test(await health()));
    const { exitCode, stderr } = await restore();
    assert.equal(exitCode, 1);
    execSync(`${repair.exec(stderr)?.[1]} --no-cache`, {
      env: { ...process.env, RESTIC_PASSWORD: PASSWORD },
    });
    assert.partialDeepStrictEqual(await restore(), { exitCode: 0 });
    await user.ok('backups', 'now');
  });

  await t.test('end no master with a long warning', async () => {
    const master = await cluster.master();
    const volumes = [1, 2, 3].flatMap((at) => ['--volume', `${'v'.repeat(60)}${at}:/data${at}:16M`]);
    await user.ok('deploy', 'deep.py', ...volumes);
    await user.ok('invoke', 'deep', '{}');
    assert.match(await user.fails(1, 'backups', 'now'), /was not saved/);
    const follower = await cluster.follower();
    await eventually('the shortened warning', async () =>
      /the last backup failed.*….*tries again/.test(JSON.stringify((await follower.inspect()).cluster)),
    );
    assert.deepEqual(
      { up: cluster.up.length, master: (await cluster.master()).name },
      { up: 3, master: master.name },
    );
  });

  await t.test('that have failed are passed over, and restored only by their time', async () => {
    await user.ok('backups', 'off');
    const { backups } = await user.json('backups', 'list');
    assert.deepEqual(
      { newest: backups[0].complete, first: backups.at(-1).complete },
      { newest: false, first: true },
    );
    const named = await restore('--at', backups[0].finished_at);
    assert.equal(named.exitCode, 1);
    assert.match(named.stderr, /no backup has the files of these volumes: v+1/);
    await Promise.all(cluster.nodes.map((node) => node.kill('SIGKILL')));
    const output = await user.ok('restore', ...access, '--data-dir', cluster.nextDataDir);
    assert.match(output, /PASSED OVER \d+ later backups? that failed; --at 20/);
    assert.doesNotMatch(output, /EARLIER/);
  });

  await t.test('keep their settings when the restored cluster sets them up again', async () => {
    user.node = await cluster.add();
    const plan = await user.json('backups', 'setup', ...access);
    assert.partialDeepStrictEqual(plan, { keep_seconds: 400 * 86_400, cron: '0 4 1 1 *', warning: null });
    assert.equal(JSON.parse(await user.ok('invoke', 'store', '{}')), hash('sha256', PHOTO));
  });
});
