/** Manifests, configurations and archives, without a registry or a cache. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { ArchiveError } from '../../../../../node/code/bundle/member.ts';
import { readArchive } from '../../../../../node/code/images/archive.ts';
import { readVariants, variantOf } from '../../../../../node/code/images/documents.ts';
import { attempt, ImageError, unwrap } from '../../../../../node/code/images/errors.ts';
import { MAX_LAYERS } from '../../../../../protocols/schema/oci-image.ts';
import { fail } from '../../../../../protocols/schema/outcome.ts';
import { scratch } from '../../../../support/builders/directories.ts';
import { digestOf, ImageContent, link, type Members, tarOf } from '../../../../support/oci-images.ts';

const AMD64 = { os: 'linux', architecture: 'amd64' };
const DIGEST = `sha256:${'a'.repeat(64)}`;

function registryOf() {
  const content = new ImageContent();
  const fetched: string[] = [];
  const bytesOf = (digest: string) => content.blobs.get(digest) ?? assert.fail(digest);
  const document = async (_kind: string, sha256: string) => {
    fetched.push(`sha256:${sha256}`);
    return bytesOf(`sha256:${sha256}`);
  };
  const read = ({ digest }: { digest: string }) => readVariants(bytesOf(digest), { document }, ['amd64']);
  const image = (name: string, architecture = 'amd64') =>
    content.image([{ name }], { architecture, config: { Cmd: [name] } });
  return { content, fetched, read, image };
}

async function inArchive(archive: Buffer | Members) {
  using directory = scratch();
  const path = directory.at('image.tar');
  writeFileSync(path, Buffer.isBuffer(archive) ? archive : await tarOf(archive));
  return await readArchive(path, ['amd64']);
}

test("an image's configuration gives its command, user, directory and TCP ports, within limits", () => {
  const variant = (config: object, count = 0) =>
    variantOf(
      { ...AMD64, rootfs: { diff_ids: Array(count).fill(DIGEST) }, config },
      Array(count).fill({ size: 1 }),
    );
  const empty = { architecture: 'amd64', layers: [], entrypoint: [], command: [], environment: [] };
  assert.deepEqual(variant({}), { ...empty, workingDirectory: '/', ports: [] });
  const ExposedPorts = { '900/tcp': {}, '53/udp': {}, '80/tcp': {}, '1000/tcp': {} };
  assert.deepEqual(
    variant({
      Entrypoint: ['e'],
      Cmd: ['c'],
      Env: ['A=1'],
      User: 'u'.repeat(300),
      WorkingDir: 'app',
      ExposedPorts,
    }),
    {
      ...empty,
      entrypoint: ['e'],
      command: ['c'],
      environment: ['A=1'],
      user: 'u'.repeat(256),
      workingDirectory: '/app',
      ports: [80, 900, 1000],
    },
  );
  const many = Object.fromEntries(Array.from({ length: 70 }, (_, index) => [`${index + 1}/tcp`, {}]));
  assert.equal(variant({ ExposedPorts: many }).ports.length, 64);
  assert.equal(variant({}, MAX_LAYERS).layers.length, MAX_LAYERS);
  assert.throws(() => variant({}, MAX_LAYERS + 1), /squash/);
  assert.throws(() => variant({ Env: Array(70).fill(`A=${'x'.repeat(1000)}`) }), /exceed 64 KiB/);
  assert.throws(() => variant({ ExposedPorts: { '99999/tcp': {} } }), /not valid/);
  assert.throws(() => variantOf({ ...AMD64, rootfs: {} }, [{ size: 1 }]), /lists 0/);
});

test('of an index, only the plainest manifest of each wanted platform is fetched', async () => {
  const { content, fetched, read, image } = registryOf();
  const plain = await image('plain');
  const tuned = await image('tuned');
  const other = await image('other');
  const entries = [
    { ...tuned, platform: { ...AMD64, variant: 'v3' } },
    { ...other, platform: { os: 'windows', architecture: 'amd64' } },
    { ...other, platform: { os: 'unknown', architecture: 'unknown' } },
    { ...other, platform: { os: 'linux', architecture: 's390x' } },
    { ...other, mediaType: 'text/plain' },
    { ...other, artifactType: 'application/sbom' },
    plain,
  ];
  const { variants, others } = await read(content.index(entries));
  assert.deepEqual(
    [variants.map(({ command }) => command), others],
    [[['plain']], ['windows/amd64', 'linux/s390x']],
  );
  assert.deepEqual([fetched[0], fetched.length], [plain.digest, 2]);
});

test('an index without platforms yields its first image, reads each manifest once, and has a size limit', async () => {
  const { content, fetched, read, image } = registryOf();
  const bare = async (name: string) => ({ ...(await image(name)), platform: undefined });
  const entries = await Promise.all(Array.from({ length: 33 }, (_, index) => bare(String(index))));
  const allowed = entries.slice(0, 32);
  const { variants } = await read(content.index([...allowed, ...allowed]));
  assert.deepEqual([variants.map(({ command }) => command), fetched.length], [[['0']], 64]);
  await assert.rejects(read(content.index(entries)), /more than 32 manifests/);
  assert.deepEqual(await read(content.index([])), { variants: [], others: [] });
});

test('a manifest is refused if it is malformed, or has a layer of an unknown type', async () => {
  const { content, read, image } = registryOf();
  const manifest = JSON.parse(String(content.blobs.get((await image('a')).digest)));
  const layers = [{ ...manifest.layers[0], mediaType: 'application/vnd.oci.image.layer.v1.tar+encrypted' }];
  for (const [document, problem] of [
    [Buffer.from('<html>'), /not JSON/],
    [{ schemaVersion: 1 }, /schemaVersion/],
    [{ ...manifest, layers }, /unsupported type/],
  ] as const)
    await assert.rejects(read(content.add('manifest.v1+json', document)), problem);
});

test('an OCI archive may lack other platforms, but not a layer, and holds only one image', async () => {
  const { content, image } = registryOf();
  const own = await image('own');
  const second = await image('second');
  const absent = await image('absent');
  content.blobs.delete(absent.digest);
  const archive = await content.archive(content.index([absent, own]));
  const [{ offset = 0, size = 0 } = {}] = (await inArchive(archive)).variants[0]?.layers ?? [];
  assert.equal(digestOf(archive.subarray(offset, offset + size)), own.layers[0]?.digest);
  await assert.rejects(inArchive(await content.archive(own, second)), /several images/);
  await assert.rejects(inArchive(archive.subarray(0, offset + size - 1)), /truncated/);
  content.blobs.delete(own.layers[0]?.digest ?? '');
  await assert.rejects(inArchive(await content.archive(own)), /lacks the layer/);
});

test('a Docker archive may repeat a layer as a link, and must hold one intact image', async () => {
  const entry = { Config: 'c.json', Layers: ['./a/layer', 'b/layer', 'c/layer'] };
  const saved = (platform = AMD64, images = [entry]): Members => ({
    'manifest.json': JSON.stringify(images),
    [images[0]?.Config ?? 'c.json']: JSON.stringify({
      ...platform,
      rootfs: { diff_ids: Array(3).fill(DIGEST) },
    }),
    'a/layer': 'abc',
    'b/layer': link('../a/layer'),
    'c/layer': { type: 'link', linkname: 'a/layer' },
  });
  const layer = { diffId: 'a'.repeat(64), offset: 5 * 512, size: 3 };
  assert.deepEqual((await inArchive(saved())).variants[0]?.layers, [layer, layer, layer]);
  for (const platform of [
    { ...AMD64, os: 'windows' },
    { ...AMD64, architecture: 's390x' },
  ]) {
    const { variants, others } = await inArchive(saved(platform));
    assert.deepEqual([variants, others], [[], [`${platform.os}/${platform.architecture}`]]);
  }
  for (const [archive, problem] of [
    [saved(AMD64, []), /no image/],
    [saved(AMD64, [entry, entry]), /several images/],
    [saved(AMD64, [{ ...entry, Config: `${'0'.repeat(64)}.json` }]), /wrong digest/],
    [{ ...saved(), 'c/layer': link('gone') }, /lacks c\/layer/],
    [{ other: '' }, /lacks index\.json/],
    [Buffer.alloc(512, '0'), /not an uncompressed image archive/],
  ] as const)
    await assert.rejects(inArchive(archive), problem);
});

test('a failure says whether the image, its source or the node is at fault', async () => {
  const codeOf = async (work: () => unknown) => {
    const outcome = await attempt(async () => work());
    return outcome.ok || outcome.error.code;
  };
  const errors = [
    new ImageError('INVALID', ''),
    new ImageError('DENIED', ''),
    new ArchiveError(''),
    new Error(),
  ];
  assert.deepEqual(await Promise.all(errors.map((error) => codeOf(() => Promise.reject(error)))), [
    ...['INVALID', 'MISSING', 'INVALID', 'NO_SPACE'],
  ]);
  assert.equal(await codeOf(() => unwrap(fail({ code: 'ABORTED', message: '' }))), 'ABORTED');
  assert.equal(new ImageError('INVALID', 'x'.repeat(2000)).message.length, 1024);
});
