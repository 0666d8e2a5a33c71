import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { readdirSync, readFileSync, statSync, symlinkSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { packTar, type TarEntry } from 'modern-tar';
import { extract } from '../../../../../node/code/bundle/extract.ts';
import { openBundleFiles } from '../../../../../node/code/bundle/files.ts';
import { storedZip } from '../../../../support/builders/archives.ts';
import { directoryWith } from '../../../../support/builders/directories.ts';

const file = (name: string, body: string, more = {}): TarEntry => ({
  header: { name, size: body.length, ...more },
  body,
});
const link = (name: string, linkname: string, type = 'symlink'): TarEntry =>
  file(name, '', { type, linkname });
const hasGnuTar = String(spawnSync('tar', ['--version']).stdout).includes('GNU');

async function extracted(t: TestContext, fileName: string, blob: string | Uint8Array): Promise<string> {
  const root = directoryWith(t, { blob });
  await extract({ blobPath: join(root, 'blob'), fileName, directory: join(root, 'out') }, () => undefined);
  return join(root, 'out');
}

describe('extracting a bundle', () => {
  test('extraction keeps mtimes, executable bits and link chains within the bundle, and drops setuid', async (t) => {
    const mtime = new Date('2021-03-04T05:06:07Z');
    const tar = await packTar([
      link('bin/tool', '../lib64/hard'),
      link('lib64', 'lib'),
      file('lib/tool', 'x', { mode: 0o4700, mtime }),
      link('lib/hard', 'lib/tool', 'link'),
      link('dangling', 'absent'),
    ]);
    const stats = statSync(join(await extracted(t, 'a.tar', gzipSync(tar)), 'bin/tool'));
    assert.deepEqual([stats.mtime, stats.mode & 0o7577, stats.nlink], [mtime, 0o555, 2]);
  });

  test('extraction rejects unsafe links and names the link in the error', async (t) => {
    for (const [members, reason] of [
      [[link('a', '/absent')], /"a" -> "\/absent" leads outside/],
      [[link('d/a', '../../out/d')], /"d\/a".*leads outside/],
      [[link('b', 'd/up/..'), link('d/up', '..')], /"b".*leads outside/],
      [[link('d/up', '..'), link('b', 'd/up', 'link')], /"b".*leads outside/],
      [[link('a', 'b'), link('b', 'a')], /"a".*loop/],
      [[link('a', '')], /"a".*invalid target/],
      [[link('a', '../blob', 'link')], /hard link "a"/],
      [[link('a', '.'), file('a/b', 'x')], /below the link "a"/],
    ] as const)
      await assert.rejects(extracted(t, 'a.tar', await packTar(members)), reason);
  });

  test('extraction reads zip files made on Windows and macOS', async (t) => {
    const metadata = '\x00\x05\x16\x07';
    const zip = storedZip({
      'src\\': '',
      'src\\größe.py': 'x',
      '__MACOSX/._a': metadata,
      '._b': metadata,
      '._kept': 'x',
    });
    assert.deepEqual(readdirSync(await extracted(t, 'a.zip', zip), { recursive: true }).sort(), [
      '._kept',
      'src',
      'src/größe.py',
    ]);
    await assert.rejects(extracted(t, 'a.zip', storedZip({ '..\\a': 'x' })), /invalid relative path/);
  });

  test('extraction makes programs executable when the archive has no file modes', async (t) => {
    for (const [content, bits] of [
      ['\x7fELF', 0o111],
      ['#!/bin/sh', 0o111],
      ['text', 0],
    ] as const)
      for (const directory of [
        await extracted(t, 'f', content),
        await extracted(t, 'a.zip', storedZip({ f: content })),
      ])
        assert.equal(statSync(join(directory, 'f')).mode & 0o111, bits);
  });

  test('extraction rejects corrupt content and unusable file names', async (t) => {
    const zip = storedZip({ a: 'content' });
    zip.write('C', zip.indexOf('content'));
    await assert.rejects(extracted(t, 'a.zip', zip), /"a".*CRC mismatch/);
    const gzip = gzipSync(await packTar([file('a', 'x')]));
    await assert.rejects(extracted(t, 'a.tgz', gzip.fill(0, gzip.length - 8)), /incorrect data check/);
    await assert.rejects(extracted(t, 'a.zip', storedZip({ ['é'.repeat(128)]: '' })), /at most 255 bytes/);
    await assert.rejects(extracted(t, '../a', ''), /not a valid file name/);
  });

  test('extraction either restores a sparse file at its full length or rejects the archive', {
    skip: !hasGnuTar && 'needs GNU tar',
  }, async (t) => {
    const cwd = directoryWith(t, { first: 'x'.repeat(300_000), holes: 'x' });
    truncateSync(join(cwd, 'holes'), 500_000);
    for (const format of ['gnu', 'pax']) {
      // Some file systems have no holes, and then tar stores the whole file.
      await extracted(t, 'a.tgz', execFileSync('tar', ['-czSH', format, 'first', 'holes'], { cwd })).then(
        (directory) => assert.equal(readFileSync(join(directory, 'holes')).length, 500_000),
        (error) => assert.match(error.message, /"holes".*sparse/),
      );
    }
  });
});

test('reading a bundle file follows only links that stay inside the bundle', async (t) => {
  const directory = join(directoryWith(t, { outside: 'x', 'bundle/d/a': 'abcdef' }), 'bundle');
  symlinkSync('d/a', join(directory, 'in'));
  symlinkSync('../outside', join(directory, 'out'));
  const files = await openBundleFiles(directory);
  assert.deepEqual(files.paths, ['d/a', 'in']);
  assert.equal(String(await files.read('in', 2, 3)), 'de');
  for (const path of ['out', '../outside', 'd', 'absent', 'a\0'])
    assert.equal(await files.read(path, 1), null);
});
