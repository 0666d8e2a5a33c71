import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { accessSync, chmodSync, constants } from 'node:fs';
import { chmod, chown, mkdir, mkdtemp, readdir, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { removeTree } from '../../../../node/base/os/remove-tree.ts';
import { makeWorkDirectory } from '../../../../node/worker/isolation/work-directory.ts';
import { directoryWith } from '../../../support/builders/directories.ts';

const NOBODY = 65534;

/** Keeps swapping a directory with a link to another directory (renameat2 with RENAME_EXCHANGE). */
const SWAPPER = `
import ctypes, os, sys
libc = ctypes.CDLL(None, use_errno=True)
os.mkdir('a')
for i in range(100): open('a/%d' % i, 'w').close()
os.symlink(sys.argv[1], 'b')
print('ready', flush=True)
while True: libc.renameat2(-100, b'a', -100, b'b', 2)
`;
const SKIP_SWAP =
  process.getuid?.() !== 0
    ? 'only root can remove the files of other users'
    : spawnSync('python3', ['-c', 'import ctypes; ctypes.CDLL(None).renameat2']).status !== 0 &&
      'python3 is not installed, or its libc has no renameat2';

describe('working directories', () => {
  test('a working directory is created empty, replacing an old one', async (t) => {
    const root = directoryWith(t);
    await mkdir(join(root, 'r-1/old'), { recursive: true });
    const directory = await makeWorkDirectory(root, 'r', 1);
    assert.deepEqual(await readdir(directory), []);
  });

  test('working directories are removed without following links', async (t) => {
    const root = directoryWith(t);
    await mkdir(join(root, 'kept'));
    await writeFile(join(root, 'kept/file'), '');
    await mkdir(join(root, 'gone'));
    await symlink('../kept', join(root, 'gone/link'));
    await removeTree(join(root, 'gone'));
    assert.deepEqual(await readdir(root), ['kept']);
    assert.deepEqual(await readdir(join(root, 'kept')), ['file']);
  });

  test('working directories are removed however deep and full they are', async () => {
    const root = await mkdtemp(join(tmpdir(), 'fsched-work-'));
    const directory = join(root, 'r-1');
    try {
      // The tree is far deeper than PATH_MAX (4,096 bytes), so it is created one level at a time.
      const script = `
        const fs = require('node:fs');
        fs.mkdirSync(process.argv[1]);
        process.chdir(process.argv[1]);
        for (let i = 0; i < 60; i++) {
          const name = String(i).padStart(200, '0');
          fs.mkdirSync(name);
          process.chdir(name);
        }`;
      const made = spawnSync(process.execPath, ['-e', script, directory], { encoding: 'utf8' });
      assert.equal(made.status, 0, made.stderr);
      await Promise.all(Array.from({ length: 2000 }, (_, i) => writeFile(join(directory, `${i}`), '')));
      await removeTree(directory);
      assert.deepEqual(await readdir(root), []);
    } finally {
      spawnSync('rm', ['-rf', root]);
    }
  });

  test('working directories are removed even if file names are not valid UTF-8', async (t) => {
    const root = directoryWith(t);
    const directory = join(root, 'r-1');
    await mkdir(directory);
    await writeFile(Buffer.concat([Buffer.from(`${directory}/`), Buffer.from([0xff, 0xfe, 0x0a])]), '');
    await removeTree(directory);
    assert.deepEqual(await readdir(root), []);
  });

  test('working directories are removed as their owner, so a swapped link cannot delete other files', {
    skip: SKIP_SWAP,
  }, async (t) => {
    const root = directoryWith(t);
    await chmod(root, 0o711);
    const kept = join(root, 'kept');
    await mkdir(kept, { mode: 0o700 });
    for (let i = 0; i < 100; i++) await writeFile(join(kept, `${i}`), '');
    for (let round = 0; round < 8; round++) {
      const directory = join(root, `r-${round}`);
      await mkdir(directory);
      await chown(directory, NOBODY, NOBODY);
      const attacker = spawn('python3', ['-c', SWAPPER, kept], {
        cwd: directory,
        uid: NOBODY,
        gid: NOBODY,
      });
      await once(attacker.stdout, 'data');
      await removeTree(directory).catch(() => undefined);
      attacker.kill('SIGKILL');
      await once(attacker, 'exit');
      await removeTree(directory);
    }
    assert.equal((await readdir(kept)).length, 100);
    assert.deepEqual(await readdir(root), ['kept']);
  });

  test('an unprivileged daemon removes a working directory even if its permissions were removed', (context) => {
    const module = fileURLToPath(new URL('../../../../node/base/os/remove-tree.ts', import.meta.url));
    const isRoot = process.getuid?.() === 0;
    const root = directoryWith(context);
    if (isRoot) chmodSync(root, 0o777);
    const script = `
        const fs = require('node:fs');
        const root = ${JSON.stringify(root)} + '/tree';
        fs.accessSync(${JSON.stringify(module)});
        fs.mkdirSync(root + '/a/b/c', { recursive: true });
        fs.writeFileSync(root + '/a/b/c/file', '');
        for (const path of ['/a/b/c', '/a/b', '/a', '']) fs.chmodSync(root + path, 0);
        import(${JSON.stringify(module)}).then(({ removeTree }) => removeTree(root))
          .then(() => console.log(fs.existsSync(root) ? 'there' : 'gone'));
      `;
    // Run as an ordinary user, because permissions do not restrict root.
    const user = isRoot ? { uid: NOBODY, gid: NOBODY } : {};
    const { stdout, stderr } = spawnSync(process.execPath, ['-e', script], {
      ...user,
      encoding: 'utf8',
      cwd: '/',
    });
    if (isRoot && /EACCES/.test(stderr) && !isWorldReadable(module)) {
      context.skip('another user may not read this project');
      return;
    }
    assert.equal(stdout, 'gone\n', stderr);
  });
});

/** An approximate check, used only to explain why the test is skipped. */
function isWorldReadable(path: string): boolean {
  try {
    accessSync(path, constants.R_OK);
    return spawnSync('cat', [path], { uid: NOBODY, gid: NOBODY }).status === 0;
  } catch {
    return false;
  }
}
