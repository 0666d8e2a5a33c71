import assert from 'node:assert/strict';
import { mkdir, readdir, readFile, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { packTar, type TarEntry } from 'modern-tar';
import { unpack } from '../../../../node/worker/archive.ts';
import { storedZip } from '../../../support/builders/archives.ts';
import { sharedDirectory } from '../../../support/builders/directories.ts';

const file = (name: string, body = '', more: Partial<TarEntry['header']> = {}): TarEntry => ({
  header: { name, size: Buffer.byteLength(body), ...more },
  body,
});

describe('an archive', () => {
  const folder = sharedDirectory();

  let count = 0;
  const optionsFor = async (content: Uint8Array, fileName: string) => {
    const path = join(folder, `${++count}`);
    await writeFile(path, content);
    const directory = join(folder, `${count}.d`);
    await mkdir(directory);
    const common = { path, fileName, entry: 'src/main.py', owner: null, check: () => undefined };
    return { ...common, directory };
  };
  /** Returns the error from unpacking an archive, after checking that validation alone gives the same error. */
  const refused = async (content: Uint8Array, fileName = 'a.tar') => {
    const given = await optionsFor(content, fileName);
    const done = await unpack(given);
    const validated = await unpack({ ...given, directory: null });
    assert.ok(!done.ok && !validated.ok);
    assert.equal(done.error, validated.error);
    return done.error;
  };

  /** Validates without unpacking, so that the test does not fill the disk. */
  const validate = async (content: Uint8Array, fileName: string) => {
    const validated = await unpack({ ...(await optionsFor(content, fileName)), directory: null });
    return validated.ok ? 'taken' : validated.error;
  };

  const MEMBERS = [
    file('./', '', { type: 'directory' }),
    file('./src/main.py', 'print(1)'),
    file('src/lib/', '', { type: 'directory' }),
    file('src/lib/tool', '#!/bin/sh', { mode: 0o755 }),
    file(`deep/${'long'.repeat(40)}.txt`, 'x'),
  ];

  test('an archive is unpacked, including parent directories that it does not list', async () => {
    const tar = await packTar(MEMBERS);
    const zip = storedZip({ 'src/': '', 'src/main.py': 'print(1)', 'src/lib/tool': '#!/bin/sh' });
    for (const [name, content] of [
      ['a.tar', tar],
      ['a.TGZ', gzipSync(tar)],
      ['a.tar.gz', gzipSync(tar)],
      ['a.zip', zip],
    ] as const) {
      const given = await optionsFor(content, name);
      const done = await unpack(given);
      assert.ok(done.ok, done.ok ? '' : done.error);
      assert.deepEqual([String(Buffer.from(done.value.head)), done.value.bytes > 16], ['print(1)', true]);
      assert.equal(await readFile(join(given.directory, 'src/main.py'), 'utf8'), 'print(1)');
      assert.deepEqual((await readdir(join(given.directory, 'src'))).sort(), ['lib', 'main.py']);
      assert.equal((await stat(join(given.directory, 'src/main.py'))).mode & 0o777, 0o700);
      if (name !== 'a.zip')
        assert.equal((await stat(join(given.directory, 'src/lib/tool'))).mode & 0o777, 0o700);
    }
  });

  test('an unpacked archive keeps its mtimes and internal links, and its entry file may be a link', async () => {
    const mtime = new Date('2020-02-02T02:02:02Z');
    const tar = await packTar([
      file('src/main.py', '', { type: 'symlink', linkname: '../hard' }),
      file('real', '#!/bin/sh', { mtime }),
      file('hard', '', { type: 'link', linkname: 'real' }),
    ]);
    const given = await optionsFor(tar, 'a.tar');
    assert.deepEqual(await unpack(given), { ok: true, value: { bytes: 9, head: Buffer.from('#!/bin/sh') } });
    const started = await stat(join(given.directory, 'src/main.py'));
    assert.deepEqual([started.mtime, started.nlink, started.mode & 0o777], [mtime, 2, 0o700]);
  });

  test('unpacking an archive returns the first 256 KiB of its entry file', async () => {
    const done = await unpack(await optionsFor(storedZip({ 'src/main.py': 'x'.repeat(300_000) }), 'a.zip'));
    assert.equal(done.ok && done.value.head.length, 256 * 1024);
  });

  test('an archive is rejected for escaping paths, devices, duplicate names or a missing entry file', async () => {
    const outside = join(folder, 'outside');
    const main = file('src/main.py', 'x');
    for (const [members, reason] of [
      [[file('../outside', 'x')], /not a path inside/],
      [[file('a/../../outside', 'x')], /not a path inside/],
      [[file(outside, 'x')], /not a path inside/],
      [[file('a\\b', 'x')], /not a path inside/],
      [[file('a\nb', 'x')], /not a path inside/],
      [[file(`${'a/'.repeat(40)}b`, 'x')], /not a path inside/],
      [[file('a', '', { type: 'symlink', linkname: folder }), file('a/outside', 'x')], /below the link "a"/],
      [[main, file('b', '', { type: 'link', linkname: '../outside' })], /hard link "b"/],
      [[file('a', '', { type: 'character-device' })], /is a device/],
      [[file('a', '', { type: 'fifo' })], /is a device/],
      [[main, main], /twice/],
      [[file('a', 'x'), file('a/b', 'x')], /twice/],
      [[file('src', 'x')], /there is no file src\/main.py/],
      [[file('src/main.py', '', { type: 'directory' })], /there is no file/],
    ] as const)
      assert.match(await refused(await packTar(members)), reason);
    assert.match(await refused(storedZip({ '../outside': 'x' }), 'a.zip'), /invalid relative path/);
    assert.match(await refused(storedZip({ a: '/etc' }, 0o120777), 'a.zip'), /leads outside/);
    await assert.rejects(stat(outside));
  });

  test('an archive is rejected if it is corrupt or its unpacked contents are too large', async () => {
    const many = Array.from({ length: 10_001 }, (_, at) => file(`f${at}`));
    assert.match(await validate(await packTar(many), 'a.tar'), /more than 10000 files/);
    // A gzip file may consist of several concatenated members.
    const zeros = Buffer.alloc(60 * 1024 ** 2);
    const body = gzipSync(zeros, { level: 1 });
    const pieces: Buffer[] = [];
    for (let at = 0; at < 9; at++) {
      const tar = await packTar([{ header: { name: `f${at}`, size: zeros.length }, body: zeros }]);
      pieces.push(gzipSync(tar.subarray(0, 512)), body);
    }
    const large = Buffer.concat(pieces);
    assert.match(await validate(large, 'a.tgz'), /more than 512 MiB unpacked/);
    const tar = await packTar(MEMBERS);
    assert.match(await refused(tar.subarray(0, 1100)), /can't be read/);
    assert.match(await refused(gzipSync(tar).subarray(0, 100), 'a.tgz'), /can't be read/);
    for (const name of ['a.tar', 'a.tgz', 'a.zip'])
      assert.match(await refused(Buffer.alloc(2000, 'x'), name), /can't be read/);
  });

  test("an archive is not reported as invalid when unpacking fails because of the node's disk", async () => {
    const given = await optionsFor(await packTar(MEMBERS), 'a.tar');
    const check = () => {
      throw new Error('the disk is full');
    };
    await assert.rejects(unpack({ ...given, check }), /the disk is full/);
    await writeFile(join(given.directory, 'src'), '');
    await assert.rejects(unpack(given), { code: 'EEXIST' });
  });
});
