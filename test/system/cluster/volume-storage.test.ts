import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { chmodSync, existsSync, mkdtempDisposableSync, readdirSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { AS_USER, canDropRoot } from '../../support/as-user.ts';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';

const SHELL = `import subprocess
def handler(event):
    return subprocess.run(event["sh"], shell=True, stdout=-1, stderr=-2, text=True, errors="replace").stdout
`;
const ARCHIVES = `import io, sys, tarfile
def make(name, *members):
    with tarfile.open(name, "w:gz" if name.endswith("gz") else "w") as archive:
        for path, kind, value in members:
            info = tarfile.TarInfo(path)
            info.type, info.devmajor, info.linkname, info.size = kind, 1, *((value, 0) if kind != b"0" else ("", len(value)))
            archive.addfile(info, io.BytesIO(value) if kind == b"0" else None)
make("parent.tar", ("../escaped", b"0", b"x"))
make("link.tar", ("out", b"2", sys.argv[1]), ("out/escaped", b"0", b"x"))
make("hard.tar", ("copy", b"1", "/etc/passwd"))
make("device.tar", ("memory", b"3", ""))
make("bomb.tar.gz", *((f"f{n}", b"0", bytes(8 << 20)) for n in range(10)))
make("cut.tar", ("a", b"0", b"x"), ("b", b"0", b"y"))
open("cut.tar", "r+").truncate(1024)
open("text.tar", "w").write("no archive")
open("empty.tar", "w")
`;

for (const command of [[], AS_USER]) {
  const skip =
    command === AS_USER && !canDropRoot() && 'needs root, and a checkout that other users can read';
  test(`volumes of a daemon ${command === AS_USER ? 'without root' : 'of this user'}`, {
    skip,
  }, async (t) => {
    using root = mkdtempDisposableSync(join(tmpdir(), 'fsched-volumes-'));
    chmodSync(root.path, 0o777);
    await using cluster = await TestCluster.create();
    const node = await cluster.add([], root.path, command);
    using user = new FunctionUser(node);
    user.write({ 'shell/app.py': SHELL });
    await user.ok('deploy', 'shell', '--volume', 'files:/srv/files:16M', '--volume', 'inner:var/db:16M');
    const sh = async (script: string, query = '') =>
      (await node.post(`/functions/shell/invoke${query}`, { sh: script })).json;
    const volume = async () =>
      (await node.get('/volumes')).json.volumes.find(({ name }: { name: string }) => name === 'files');
    const listing = () =>
      sh('cd /srv/files; find . -mindepth 1 -printf "%p %y %m %n %l %T@\\n" | sort; cat sub/* | md5sum');
    t.diagnostic((await volume()).enforcement);

    await t.test('each process owns the files of the earlier ones', async () => {
      assert.equal(await sh('umask 077; mkdir var/db/own; echo a > var/db/own/f', '?durable=true'), '');
      await user.ok('exec', 'shell', '--', 'sh', '-c', 'echo b >> var/db/own/f');
      await node.kill('SIGKILL');
      await node.start();
      assert.equal(await sh('test -O var/db/own/f && cat /var/task/var/db/own/f'), 'a\nb\n');
    });

    await t.test('one handler takes calls and events in turn', async () => {
      const script =
        'mkdir var/db/lock && sleep 0.02 && rmdir var/db/lock && readlink /proc/self/ns/pid && echo $TMPDIR';
      const replies = await Promise.all(
        Array.from({ length: 12 }, (_, at) => sh(script, at % 2 ? '?durable=true' : '')),
      );
      assert.equal(new Set(replies).size, 1, JSON.stringify(replies));
    });

    await t.test('an export and an import keep names, links, modes and times', async () => {
      await sh(`cd /srv/files; mkdir sub empty; echo 1 > sub/grüße; echo 2 > "sub/$(printf '\\377')"; echo 3 > sub/${'n'.repeat(200)}
        ln sub/grüße hard; ln -s /etc/shadow link; chmod 400 hard; truncate -s 9M sub/sparse`);
      const python = (code: string) => sh(`cd /srv/files; python3 -c 'import os; print(${code})'`);
      await python('os.setxattr("sub/sparse", "user.type", b"text")');
      const before = await listing();
      await user.ok('volume', 'export', 'files', 'files.tar');
      await sh('touch /srv/files/later');
      await user.ok('volume', 'import', 'files', 'files.tar', '--force');
      assert.equal(await listing(), before);
      assert.match(before, /hard f 400 2/);
      assert.equal(await python('os.getxattr("sub/sparse", "user.type").decode()'), 'text\n');
    });

    await t.test('only the used blocks of a sparse file count', async () => {
      assert.equal(await sh('truncate -s 2G var/db/sparse && echo end >> var/db/sparse'), '');
      await user.ok('volume', 'export', 'inner', 'inner.tar');
      await user.ok('volume', 'import', 'inner', 'inner.tar', '--force');
      assert.equal(await sh('stat -c %s var/db/sparse; tail -c 4 var/db/sparse'), `${2 ** 31 + 4}\nend\n`);
    });

    await t.test('one allocation cannot take more than the disk limit', async () => {
      assert.match(await sh('fallocate -l 1025M /tmp/large'), /No space left/);
      assert.equal(await sh('fallocate -l 1M /tmp/small && fallocate -p -l 2G var/db/sparse'), '');
    });

    await t.test('concatenated archives are imported completely', async () => {
      execFileSync('sh', ['-c', 'touch a b; { tar -c a; tar -c b; } > both.tar'], { cwd: user.directory });
      await user.ok('volume', 'import', 'inner', 'both.tar', '--force');
      assert.equal(await sh('ls var/db'), 'a\nb\n');
    });

    await t.test('a bad archive changes nothing, and leaves nothing', async () => {
      const before = await listing();
      execFileSync('python3', ['-c', ARCHIVES, root.path], { cwd: user.directory });
      const causes = {
        'parent.tar': /\.\./,
        'link.tar': /escaped/,
        'hard.tar': /hard link/,
        'device.tar': /mknod/,
        'bomb.tar.gz': /does not fit/,
        'cut.tar': /truncated/,
        'text.tar': /tar archive/,
        'empty.tar': /empty/,
      };
      for (const [file, cause] of Object.entries(causes))
        assert.match((await user.run('volume', 'import', 'files', file, '--force')).stderr, cause, file);
      assert.equal(await listing(), before);
      assert.equal(existsSync(join(root.path, 'escaped')), false);
      const count = (path: string) => readdirSync(join(node.dataDir, path)).length;
      await eventually('the cleanup', async () => count('volumes') === 3 && count('volumes/tmp') === 0);
    });

    await t.test('a full volume refuses writes, until files are deleted or it grows', async () => {
      const fill = () =>
        sh('cd /srv/files; for n in $(seq 400); do head -c 1M /dev/zero > big$n || exit; sleep 0.02; done');
      const write = () => sh('head -c 2M /dev/zero > /srv/files/more');
      assert.match(JSON.stringify(await fill()), /No space left|volume files is full/);
      assert.match(await write(), /No space left|Read-only/);
      assert.equal((await volume()).status, 'full');
      assert.equal((await node.get('/healthz')).json.status, 'ok');
      await user.ok('exec', 'shell', '--', 'sh', '-c', 'rm /srv/files/big*');
      await eventually('room', async () => (await write()) === '');
      await fill();
      await user.ok('update', 'shell', '--volume', 'files:/srv/files:500M', '--volume', 'inner:var/db');
      assert.equal(await sh('head -c 30M /dev/zero > /srv/files/grown; cat /srv/files/hard'), '1\n');
    });
  });
}
