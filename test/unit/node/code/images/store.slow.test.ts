import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { existsSync, globSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { gzipSync, zstdCompressSync } from 'node:zlib';
import { findProgram } from '../../../../../node/code/images/image-root.ts';
import { OWN_ARCHITECTURE } from '../../../../../node/code/images/start.ts';
import { digestOf, executable, ImageContent, link, tarOf } from '../../../../support/oci-images.ts';
import { contentOf, failure, storeFixture, value } from './store-fixture.ts';

test('an untrusted layer writes nothing outside the root, and has no devices or setuid files', async () => {
  await using bench = await storeFixture();
  const { registry } = bench;
  const outside = join(bench.directory, 'outside');
  mkdirSync(outside);
  writeFileSync(join(outside, 'tool'), 'of the node', { mode: 0o755 });
  const image = await registry.image([
    {
      out: link(outside),
      bin: link('usr/bin'),
      'usr/bin/su': { body: 'x', mode: 0o6750 },
      own: { mode: 0o600 },
    },
    { 'out/new': 'y', 'out/.wh.tool': '', disk: { type: 'block-device' }, pipe: { type: 'fifo' } },
  ]);
  const { directory: root } = value(await bench.pull(registry.tag('v1', image)));
  assert.deepEqual(readdirSync(outside), ['tool']);
  assert.deepEqual(contentOf(root), {
    out: `-> ${outside}`,
    bin: '-> usr/bin',
    'usr/bin/su': 'x',
    own: '',
    [`${outside.slice(1)}/new`]: 'y',
  });
  assert.deepEqual(
    ['usr/bin/su', 'own'].map((path) => statSync(join(root, path)).mode & 0o7777),
    [0o755, 0o644],
  );
  const found = ['su', '../bin/su', '/out/tool', '/own'].map((name) => {
    const program = findProgram(root, name, { searchPath: '/sbin:/bin', workingDirectory: '/usr' });
    return program.ok && program.value;
  });
  assert.deepEqual(found, ['/bin/su', '/usr/../bin/su', false, false]);

  const climbing = await registry.image([{ 'aa/bb': 'z' }], { compress: (tar) => tar });
  const tar = await tarOf({ 'aa/bb': 'z' });
  // The tar library refuses to pack such a name, so patch in a name that leaves the header checksum unchanged.
  const renamed = Buffer.from(tar.toString('latin1').replace('aa/bb\0', '../bbf'), 'latin1');
  const pull = await bench.pullOf(registry.tag('v2', climbing));
  registry.blobs.set(digestOf(renamed), renamed);
  const sha256 = digestOf(renamed).slice(7);
  const layers = [{ sha256, diffId: sha256, size: renamed.length }];
  const refused = failure(await bench.acquire({ ...pull, variant: { ...pull.variant, layers } }));
  assert.equal(refused.code, 'INVALID');
  assert.match(refused.message, /"\.\.\/bbf"/);
});

test('the image store unpacks zstd layers with several frames, and tar archives without an end marker', async () => {
  await using bench = await storeFixture();
  const skippable = Buffer.from('502a4d1804000000aabbccdd', 'hex');
  const compress = (tar: Buffer) =>
    Buffer.concat([
      zstdCompressSync(tar.subarray(0, 700)),
      skippable,
      zstdCompressSync(tar.subarray(700)),
      skippable,
    ]);
  const image = await bench.registry.image([{ a: '1', b: '2' }], { compress });
  assert.deepEqual(contentOf(value(await bench.pull(bench.registry.tag('v1', image))).directory), {
    a: '1',
    b: '2',
  });

  const layer = (await tarOf({ c: '3' })).subarray(0, 513);
  assert.deepEqual(contentOf(value(await bench.load(await dockerSave([layer]))).directory), { c: '3' });
});

/** Builds an archive in the format of `docker save` before version 25, which stores a repeated layer as a link. */
function dockerSave(layers: readonly Buffer[], stored = layers, count = 1): Promise<Buffer> {
  const config = { os: 'linux', architecture: OWN_ARCHITECTURE, rootfs: { diff_ids: layers.map(digestOf) } };
  const names = layers.map((_, index) => `${index}/layer.tar`);
  const members = stored.map((layer, index) => {
    const first = stored.indexOf(layer);
    return [names[index], first === index ? layer : link(`../${names[first]}`)];
  });
  const manifest = Array(count).fill({ Config: 'config.json', Layers: names });
  return tarOf({
    ...Object.fromEntries(members),
    'config.json': JSON.stringify(config),
    'manifest.json': JSON.stringify(manifest),
  });
}

test('the image store loads OCI and Docker archives, and refuses broken archives', async () => {
  await using bench = await storeFixture();
  const content = new ImageContent();
  const own = await content.image([{ a: 'oci' }]);
  const other = await content.image([{ a: 'other' }]);
  const unsaved = { ...own, digest: digestOf(Buffer.from('not saved')) };
  const oci = await content.archive(content.index([unsaved, own]));
  assert.deepEqual(contentOf(value(await bench.load(oci)).directory), { a: 'oci' });
  const one = await tarOf({ a: '1' });
  const two = await tarOf({ a: '2', b: executable('') });
  assert.deepEqual(contentOf(value(await bench.load(await dockerSave([one, two, one]))).directory), {
    a: '1',
    b: '',
  });

  const broken = [
    ...[await content.archive(own, other), await dockerSave([one], [one], 2)],
    ...[oci.subarray(0, 600), gzipSync(oci), one, Buffer.alloc(0)],
  ];
  for (const archive of broken) assert.equal(failure(await bench.inspect(archive).found).code, 'INVALID');
  const claimed = await tarOf({ claimed: '' });
  for (const stored of [one, gzipSync(one)])
    assert.match(failure(await bench.load(await dockerSave([claimed], [stored]))).message, /wrong digest/);
});

test('images of one tenant share layers, but another tenant cannot get those layers by digest', async () => {
  await using bench = await storeFixture();
  const { registry } = bench;
  registry.login = 'me:pw';
  const me = { username: 'me', password: 'pw' };
  const images = [
    await registry.image([{ base: 'x' }, { app: '1' }]),
    await registry.image([{ base: 'x' }, { app: '2' }]),
  ];
  const pulls = await Promise.all(
    images.map((image, index) => bench.pullOf(registry.tag(`v${index}`, image), me)),
  );
  const roots = await Promise.all(pulls.map(async (pull) => value(await bench.acquire(pull)).directory));
  assert.equal(new Set(roots.map((root) => statSync(join(root, 'base')).ino)).size, 1);
  const base = images[0]?.layers[0]?.digest ?? '';
  assert.equal(
    registry.requests.filter(({ path, authorization }) => path.endsWith(base) && authorization).length,
    1,
  );
  for (const pull of pulls)
    assert.equal(
      failure(await bench.acquire({ ...pull, owner: 'other', credentials: null })).code,
      'MISSING',
    );
});

test('a cached image needs no registry after a restart or a reboot, and a damaged download is replaced', async () => {
  await using bench = await storeFixture();
  const { registry } = bench;
  const pull = await bench.pullOf(registry.tag('v1', await registry.image([{ a: '1' }])));
  const first = value(await bench.acquire(pull));
  registry.requests.length = 0;
  await bench.restart();
  assert.equal(value(await bench.acquire(pull)).directory, first.directory);
  const reboot = (cache: string): void => {
    for (const record of globSync(join(cache, '*.json')))
      writeFileSync(
        record,
        JSON.stringify({ ...JSON.parse(readFileSync(record, 'utf8')), bootId: 'earlier' }),
      );
  };
  await bench.restart(reboot);
  const second = value(await bench.acquire(pull));
  assert.notEqual(second.directory, first.directory);
  assert.deepEqual([contentOf(second.directory), registry.requests], [{ a: '1' }, []]);
  await bench.restart((cache) => {
    reboot(cache);
    for (const download of globSync(join(cache, '*/layer'))) writeFileSync(download, 'damaged');
  });
  assert.deepEqual(contentOf(value(await bench.acquire(pull)).directory), { a: '1' });
});

test('the image cache evicts whole idle images, and refuses images that exceed the size limit or disk', async () => {
  await using bench = await storeFixture({ maxBytes: 2 ** 20 });
  const { registry } = bench;
  const pull = async (data: Buffer) => bench.pull(registry.tag('v', await registry.image([{ data }])));
  const used = value(await pull(randomBytes(200_000)));
  const idle = value(await pull(randomBytes(200_000)));
  idle.release();
  value(await pull(randomBytes(200_000))).release();
  await bench.restart();
  assert.deepEqual([existsSync(used.directory), existsSync(idle.directory)], [true, false]);
  assert.equal(failure(await pull(Buffer.alloc(2 ** 23))).code, 'NO_SPACE');
  bench.disk.shortage = 'the disk is full';
  assert.deepEqual(failure(await pull(Buffer.from('small'))), {
    code: 'NO_SPACE',
    message: 'the disk is full',
  });
  bench.disk.shortage = null;
  value(await pull(Buffer.from('small')));
});
