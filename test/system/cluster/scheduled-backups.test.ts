/** Backups of a running function to a directory, with the real restic and rsync. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { chmodSync, mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { AS_USER, canDropRoot } from '../../support/as-user.ts';
import { TestCluster } from '../../support/daemon-process.ts';
import { FunctionUser } from '../../support/function-user.ts';

/**
 * The worker writes each number to a mapped page, and then to 200 files in turn, without changing their sizes or times.
 * At any one moment, the numbers in that order never rise, and differ by at most one. The files are large enough that
 * copying them takes many rounds.
 */
const COUNTER = `import mmap, os, time
if os.fork():
    time.sleep(3600)
names = [f"data/{at:03}" for at in range(201)]
files = [os.open(name, os.O_RDWR | os.O_CREAT) for name in names]
for file in files:
    os.pwrite(file, bytes(8) + os.urandom(65536), 0)
page = mmap.mmap(files[0], 8)
for number in range(1, 10 ** 9):
    page[:] = number.to_bytes(8, "little")
    for file in files[1:]:
        os.pwrite(file, number.to_bytes(8, "little"), 0)
        os.utime(file, (0, 0))
    time.sleep(0.002)
`;
const READER = `import glob
def handler(event):
    return [int.from_bytes(open(name, "rb").read(8), "little") for name in sorted(glob.glob("data/*"))]
`;
const lacksTools = spawnSync('sh', ['-c', 'command -v restic && command -v rsync']).status !== 0;

for (const command of [[], AS_USER]) {
  const skip =
    (lacksTools && 'needs restic and rsync') ||
    (command === AS_USER && !canDropRoot() && 'needs root, and a checkout that other users can read');
  test(`backups of a daemon ${command === AS_USER ? 'without root' : 'of this user'} hold one moment`, {
    skip,
  }, async () => {
    using root = mkdtempDisposableSync(join(tmpdir(), 'fsched-backups-'));
    chmodSync(root.path, 0o777);
    const repository = join(root.path, 'repository');
    await using cluster = await TestCluster.create(['--allow-network']);
    const node = await cluster.add([], root.path, command);
    using user = new FunctionUser(node);
    user.write({
      'counter/count.py': COUNTER,
      'counter/Procfile': 'web: python3 -m http.server $PORT --bind 127.0.0.1\nworker: python3 count.py',
      'reader/app.py': READER,
      password: 'open sesame\n',
    });
    const password = ['--password-file', 'password'];
    await user.ok('deploy', 'counter', '--volume', 'counts:data:32M', '--scale', 'worker=1', '--network');
    const instances = async () =>
      (await user.json('instances')).instances.map(({ id }: { id: string }) => id).sort();
    const restoredNumber = async (...flags: string[]) => {
      await user.ok('volume', 'restore', 'counts', '--as', 'copy', '--force', '--yes', ...flags);
      await user.ok('deploy', 'reader', '--volume', 'copy:data');
      const numbers = (await node.post('/functions/reader/invoke', {})).json;
      assert.equal(numbers.length, 201);
      assert.deepEqual(
        numbers,
        numbers.toSorted((a: number, b: number) => b - a),
      );
      assert.ok(numbers[0] - numbers[200] <= 1 && numbers[200] > 0, `from ${numbers[0]} to ${numbers[200]}`);
      return numbers[0];
    };

    const before = await instances();
    const plan = await user.json('backups', 'setup', repository, ...password, '--keep', '90d');
    assert.partialDeepStrictEqual(plan, { state: 'waiting', keep_seconds: 90 * 86_400 });
    assert.deepEqual(await instances(), before);
    const first = await restoredNumber();
    await user.ok('backups', 'now');
    assert.ok((await restoredNumber()) > first);
    const { backups } = await user.json('backups', 'list');
    assert.equal(await restoredNumber('--at', backups.at(-1).finished_at.replace(/\.\d+/, '')), first);
    const tooEarly = ['restore', repository, ...password, '--at', '2020-01-01T00:00:00Z'];
    assert.match(await user.fails(1, ...tooEarly, '--data-dir', cluster.nextDataDir), /give a later --at/);
  });
}
