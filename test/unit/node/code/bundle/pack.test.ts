import assert from 'node:assert/strict';
import { chmodSync, existsSync, readFileSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { gunzipSync } from 'node:zlib';
import { unpackTar } from 'modern-tar';
import { packDirectory } from '../../../../../node/code/bundle/pack.ts';
import { directoryWith } from '../../../../support/builders/directories.ts';

async function pack(directory: string, onProgress?: () => void) {
  const target = join(directory, 'bundle.tgz');
  const packed = await packDirectory(directory, target, onProgress);
  assert.equal(existsSync(target), packed.ok);
  if (!packed.ok) throw new Error(packed.error);
  const bytes = readFileSync(target);
  const headers = (await unpackTar(gunzipSync(bytes)))
    .map(({ header }) => header)
    .filter(({ type }) => type !== 'directory');
  return {
    bytes,
    headers,
    names: headers.map(({ name }) => name).filter((name) => !name.endsWith('.fschedignore')),
  };
}

const empty = (names: string) => Object.fromEntries(names.split(' ').map((name) => [name, '']));

describe('packing a directory', () => {
  test('packing skips .git, virtual environments and .env files unless a rule re-includes them', async (t) => {
    const files = empty('.git/HEAD .env sub/.env.local tools/pyvenv.cfg venv/code.py');
    assert.deepEqual((await pack(directoryWith(t, files))).names, ['venv/code.py']);
    const { names } = await pack(directoryWith(t, { ...files, '.fschedignore': '!.env\n!tools/' }));
    assert.deepEqual(names, ['.env', 'tools/pyvenv.cfg', 'venv/code.py']);
  });

  test('packing applies nested ignore files as Git does, in any encoding', async (t) => {
    const directory = directoryWith(t, {
      ...empty('a.log A.LOG top data/a sub/top sub/secret sub/data/b sub/data/b.log'),
      '.fschedignore': Buffer.from('\ufeff*.log\r\n/top\r\ndata/\r\n', 'utf16le'),
      'sub/.fschedignore': '/secret\n!data/',
    });
    assert.deepEqual((await pack(directory)).names, ['A.LOG', 'sub/data/b', 'sub/top']);
  });

  test('packing keeps mtimes, modes and links, and produces identical bytes when repeated', async (t) => {
    const directory = directoryWith(t, { 'd/tool': 'x'.repeat(600_000) });
    const tool = join(directory, 'd/tool');
    chmodSync(tool, 0o700);
    utimesSync(tool, 0, 1000.9999);
    symlinkSync(tool, join(directory, 'link'));
    const {
      bytes,
      headers: [file, link],
    } = await pack(directory);
    assert.deepEqual([file?.mode, file?.mtime, link?.linkname], [0o755, new Date(1_000_000), 'd/tool']);
    utimesSync(join(directory, 'd'), 5, 5);
    assert.deepEqual((await pack(directory)).bytes, bytes);
  });

  test('packing fails with an error that names the file that cannot be packed', async (t) => {
    for (const [target, reason] of [
      ['..', /"link".*outside/],
      ['.env', /"link".*excluded/],
    ] as const) {
      const directory = directoryWith(t, empty('a .env'));
      symlinkSync(target, join(directory, 'link'));
      await assert.rejects(pack(directory), reason);
    }
    await assert.rejects(pack(directoryWith(t, empty('.env'))), /has no files/);
    const changing = directoryWith(t, { a: 'x', b: 'x' });
    await assert.rejects(
      pack(changing, () => writeFileSync(join(changing, 'b'), 'longer')),
      /"b" changed/,
    );
  });
});
