/** Unpacks layers and writes roots in this thread. The store does the same in worker threads. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { mkdtempDisposableSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { gzipSync, zstdCompressSync } from 'node:zlib';
import { findProgram, readImageAccounts } from '../../../../../node/code/images/image-root.ts';
import { BLOCK_BYTES, readEntries, unpackLayer } from '../../../../../node/code/images/layer.ts';
import { type RootRequest, writeRoot } from '../../../../../node/code/images/root.ts';
import type { ImageLayer } from '../../../../../protocols/schema/oci-image.ts';
import { executable, link, type Members, tarOf } from '../../../../support/oci-images.ts';
import { contentOf } from './store-fixture.ts';

interface UnpackOptions {
  readonly compress?: (tar: Buffer) => Buffer;
  readonly layer?: Partial<ImageLayer>;
  readonly maxBytes?: number;
}

function setUp() {
  const scratch = mkdtempDisposableSync(join(tmpdir(), 'fsched-layer-'));
  let serial = 0;
  const nextPath = () => join(scratch.path, String(serial++));
  /** Unpacks a layer that lies between other bytes, as in an archive. */
  async function unpack(members: Members | Buffer, options: UnpackOptions = {}) {
    const { compress = (tar) => tar, maxBytes = 2 ** 20 } = options;
    const tar = Buffer.isBuffer(members) ? members : await tarOf(members);
    const stored = compress(tar);
    const path = nextPath();
    const directory = nextPath();
    writeFileSync(path, Buffer.concat([Buffer.from('before'), stored, Buffer.from('after')]));
    const layer = { diffId: hash('sha256', tar), size: stored.length, offset: 6, ...options.layer };
    let usage = 0;
    await unpackLayer({ path, layer, directory, maxBytes }, (bytes) => (usage += bytes));
    return { directory, usage };
  }
  async function rootOf(layers: readonly Members[], changes: Partial<RootRequest> = {}) {
    const unpacked = await Promise.all(layers.map(async (members) => (await unpack(members)).directory));
    const root = nextPath();
    const request = { workingDirectory: '/', mountPoints: { directories: [], files: [] }, ...changes };
    let usage = 0;
    writeRoot({ ...request, layers: unpacked, directory: root }, (bytes) => (usage += bytes));
    return { root, usage };
  }
  return { unpack, rootOf, [Symbol.dispose]: scratch.remove };
}

test("the files of an image keep their layer's modification times", async () => {
  using bench = setUp();
  const { root } = await bench.rootOf([{ 'a.py': { body: 'x', mtime: new Date(1_500_000_000_000) } }]);
  assert.equal(statSync(join(root, 'a.py')).mtimeMs, 1_500_000_000_000);
});

test('an unpacked layer lists its entries, and reports the disk blocks that it takes', async () => {
  using bench = setUp();
  const { directory, usage } = await bench.unpack({
    'd/': { type: 'directory' },
    'd/f': 'x'.repeat(BLOCK_BYTES + 1),
    s: link('d/f'),
    h: { type: 'link', linkname: 'd/f' },
    p: { type: 'fifo' },
  });
  const entries = readEntries(directory);
  assert.deepEqual(entries.slice(1), [
    { kind: 'file', path: 'd/f', content: 1 },
    { kind: 'symlink', path: 's', target: 'd/f' },
    { kind: 'hardlink', path: 'h', target: 'd/f' },
    { kind: 'special', path: 'p' },
  ]);
  assert.equal(usage, 4 * BLOCK_BYTES + JSON.stringify(entries).length);
});

test('a layer is unpacked with each compression, and must match both of its digests', async () => {
  using bench = setUp();
  const inFrames = (tar: Buffer) =>
    Buffer.concat([tar.subarray(0, 600), tar.subarray(600)].map((part) => zstdCompressSync(part)));
  const unpadded = (await tarOf({ a: 'content' })).subarray(0, 512 + 7);
  for (const compress of [(tar: Buffer) => tar, gzipSync, inFrames]) {
    for (const members of [{ a: 'content' }, unpadded]) {
      const { directory } = await bench.unpack(members, { compress });
      assert.equal(readFileSync(join(directory, '0'), 'utf8'), 'content');
    }
    for (const layer of [{ sha256: '0'.repeat(64) }, { diffId: '0'.repeat(64) }])
      await assert.rejects(bench.unpack({ a: 'content' }, { compress, layer }), { code: 'CORRUPT' });
  }
});

test('a layer is refused for its size, or for a name that Linux does not allow', async () => {
  using bench = setUp();
  const tar = await tarOf({ a: 'x' });
  await bench.unpack(tar, { maxBytes: tar.length });
  await assert.rejects(bench.unpack(tar, { maxBytes: tar.length - 1 }));
  await assert.rejects(bench.unpack(tar, { layer: { size: 0 } }), /size 0/);
  const longest = `${'a/'.repeat(1920)}${'b'.repeat(255)}`;
  await bench.unpack({ a: link(longest) });
  for (const [members, problem] of [
    [{ a: link(`/${longest}`) }, /too long/],
    [{ [`a/${'b'.repeat(256)}`]: '' }, /too long/],
    [{ 'a\ufffd': '' }, /not UTF-8/],
    [{ a: link('') }, /without a target/],
  ] as const)
    await assert.rejects(bench.unpack(members), problem);
});

test('a root has the merged layers, the working directory and the mount points, all readable', async () => {
  using bench = setUp();
  const far = 'x'.repeat(64);
  const { root, usage } = await bench.rootOf(
    [
      { a: '1', b: '1', near: link('a') },
      { b: executable('2'), far: link(far) },
    ],
    {
      workingDirectory: '/app',
      mountPoints: { directories: ['/proc'], files: ['/hosts'] },
    },
  );
  assert.deepEqual(contentOf(root), { a: '1', b: '2', near: '-> a', far: `-> ${far}`, hosts: '' });
  assert.deepEqual(
    ['', 'app', 'proc', 'a', 'b'].map((path) => statSync(join(root, path)).mode.toString(8)),
    ['40755', '40755', '40755', '100644', '100755'],
  );
  assert.equal(usage, 4 * BLOCK_BYTES + 7 * 64);
  await assert.rejects(bench.rootOf([{ [`${`${'d'.repeat(250)}/`.repeat(13)}f`]: '' }]), /too long/);
});

test("a program is found through the image's links, and never outside the image", async () => {
  using bench = setUp();
  const { root } = await bench.rootOf([
    {
      'opt/app/run': executable(''),
      'opt/plain': '',
      'sbin/run': '',
      'usr/bin': link('/opt/app'),
      'usr/up': link('../../../opt/app/run'),
      loop: link('loop'),
    },
  ]);
  const find = (name: string, searchPath = '/sbin:/usr/bin:/none') => {
    const found = findProgram(root, name, { searchPath, workingDirectory: '/opt/' });
    return found.ok ? found.value : /not executable|no program/.exec(found.error)?.[0];
  };
  assert.deepEqual(
    [find('run'), find('app/run'), find('/usr/up'), find('/usr/bin/../app/run'), find('run', 'app')],
    ['/usr/bin/run', '/opt/app/run', '/usr/up', '/usr/bin/../app/run', '/opt/app/run'],
  );
  assert.deepEqual([find('./plain'), find('run', '/sbin:/none')], ['not executable', 'not executable']);
  for (const name of ['/loop', '/opt', '/opt/app/run/x', '/bin/sh']) assert.equal(find(name), 'no program');
  assert.equal(find('run', `${'/none:'.repeat(512)}/usr/bin`), 'no program');
});

test("an image's account files are ignored if they are very large", async () => {
  using bench = setUp();
  const passwd = 'x'.repeat(256 * 1024);
  const { root } = await bench.rootOf([{ 'etc/passwd': passwd, 'etc/group': `${passwd}x` }]);
  assert.deepEqual(readImageAccounts(root), { passwd, group: '' });
});
