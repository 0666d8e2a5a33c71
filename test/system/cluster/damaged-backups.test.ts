/** Backups to a damaged repository: one that is called complete can be restored without a cache. */
import assert from 'node:assert/strict';
import { execSync, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { existsSync, globSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { scratch } from '../../support/builders/directories.ts';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';

const PASSWORD = 'open sesame';
const STORE = 'def handler(event): return 1';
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

test('backups', { skip }, async (t) => {
  using root = scratch();
  const repository = root.at('repository');
  await using cluster = await TestCluster.of(1);
  using user = new FunctionUser(cluster.first);
  user.write({ 'store/app.py': STORE, 'store/data/photo': PHOTO, password: PASSWORD });
  const access = [repository, '--password-file', 'password'];
  await user.ok('deploy', 'store', '--volume', 'photos:data:32M');
  await user.ok('invoke', 'store', '{}');
  await user.ok('backups', 'setup', ...access, '--cron', '0 4 1 1 *');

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

  await t.test("fail the restore if a volume's data is damaged afterwards", async () => {
    const restic = (...words: string[]) =>
      spawnSync('restic', ['--no-lock', '--no-cache', '-r', repository, ...words], {
        encoding: 'utf8',
        env: { ...process.env, RESTIC_PASSWORD: PASSWORD },
      }).stdout;
    // The state shares the photo's chunks, but not the first one of the volume's archive.
    const { tree } = JSON.parse(restic('snapshots', '--json', '--tag', 'name=photos')).at(-1);
    const [blob] = JSON.parse(restic('cat', 'blob', tree)).nodes[0].content;
    const [, pack = ''] = /pack (\w{64})/.exec(restic('find', '--show-pack-id', '--blob', blob)) ?? [];
    using _ = damage(join(repository, 'data', pack.slice(0, 2), pack));
    const { exitCode, stderr } = await restore('--rehearsal');
    assert.equal(exitCode, 1);
    assert.match(stderr, /these volumes cannot be read: .*photos/);
  });
});
