import assert from 'node:assert/strict';
import { test } from 'node:test';
import { OWN_ARCHITECTURE } from '../../../../../node/code/images/start.ts';
import { parseImageReference } from '../../../../../protocols/schema/oci-image.ts';
import { MockRegistry } from '../../../../support/oci-images.ts';
import { contentOf, failure, storeFixture, value } from './store-fixture.ts';

const ME = { username: 'me', password: 'p:w' };

test("image references are parsed by Docker's rules", () => {
  const digest = 'ab'.repeat(32);
  const parsed = (text: string): string =>
    Object.values(value(parseImageReference(text)))
      .join(' ')
      .trim();
  assert.equal(parsed('python'), 'docker.io library/python latest');
  assert.equal(parsed('index.docker.io/team/app:1.2'), 'docker.io team/app 1.2');
  assert.equal(parsed('localhost/app'), 'localhost app latest');
  assert.equal(parsed(`[::1]:5000/a/b:v1@sha256:${digest}`), `[::1]:5000 a/b v1 ${digest}`);
  assert.equal(parsed('http://Registry:5000/app:V1'), 'http://registry:5000 app V1');
  for (const text of [
    '',
    'a.org/App',
    'a.org/../b',
    'me:pw@a.org/b',
    'a.org:99999/b',
    'a.org/b@sha256:ab',
    'a.org/b?c',
  ])
    assert.equal(parseImageReference(text).ok, false, text);
});

test('the registry client fetches a token with the credentials, and fetches a new token after expiry', async () => {
  await using bench = await storeFixture();
  const { registry } = bench;
  registry.login = 'me:p:w';
  const reference = registry.tag('v1', await registry.image([{ a: '1' }]));
  for (const credentials of [null, { ...ME, password: 'wrong' }])
    assert.match(failure(await bench.resolve(reference, credentials)).message, /registry login/);
  registry.intercept = ({ url }) => {
    if (url?.includes('/blobs/')) registry.token = 'second-token';
    return false;
  };
  assert.deepEqual(contentOf(value(await bench.acquire(await bench.pullOf(reference, ME))).directory), {
    a: '1',
  });
});

test('resolving an image index selects the wanted architecture and lists the other platforms', async () => {
  await using bench = await storeFixture();
  const { registry } = bench;
  const config = { Cmd: ['run'], WorkingDir: 'app/', ExposedPorts: { '90/tcp': {}, '53/udp': {}, 80: {} } };
  const own = await registry.image([], { config });
  const foreign = await registry.image([], { architecture: 'mips' });
  const attestation = { ...foreign, platform: { os: 'unknown', architecture: 'unknown' } };
  const index = registry.index([foreign, attestation, own]);
  const { variants, others, sha256 } = value(await bench.resolve(registry.tag('v1', index)));
  assert.deepEqual([`sha256:${sha256}`, others], [index.digest, ['linux/mips']]);
  assert.deepEqual(variants, [
    {
      architecture: OWN_ARCHITECTURE,
      layers: [],
      entrypoint: [],
      command: ['run'],
      environment: [],
      workingDirectory: '/app',
      ports: [80, 90],
    },
  ]);
  assert.deepEqual(value(await bench.resolve(registry.tag('v2', foreign))).variants, []);
});

test('manifests and layers must match their digests', async () => {
  await using bench = await storeFixture();
  const { registry } = bench;
  const image = await registry.image([{ a: '1' }]);
  const other = await registry.image([{ a: '2' }]);
  const pull = await bench.pullOf(registry.tag('v1', image));
  const layer = registry.blobs.get(image.layers[0]?.digest ?? '') ?? assert.fail();
  layer.writeUInt8(layer.readUInt8(20) ^ 1, 20);
  assert.match(failure(await bench.acquire(pull)).message, /wrong digest/);
  registry.blobs.set(image.digest, registry.blobs.get(other.digest) ?? assert.fail());
  assert.match(
    failure(await bench.resolve(`${registry.host}/team/app@${image.digest}`)).message,
    /wrong digest/,
  );
});

test('signatures and SBOMs in an index are skipped, and are refused on their own', async () => {
  await using bench = await storeFixture();
  const { registry } = bench;
  const image = await registry.image([{ a: '1' }]);
  const { config } = JSON.parse(String(registry.blobs.get(image.digest)));
  const part = (mediaType: string) => ({ ...config, mediaType });
  const manifest = (fields: object) =>
    registry.add('manifest.v1+json', { schemaVersion: 2, config, ...fields });
  const artifacts = {
    'cosign.simplesigning': manifest({ layers: [part('application/vnd.dev.cosign.simplesigning.v1+json')] }),
    spdx: manifest({
      artifactType: 'application/spdx+json',
      config: part('application/vnd.oci.empty.v1+json'),
    }),
    notary: manifest({ config: part('application/vnd.cncf.notary.signature'), layers: image.layers }),
  };
  // The registry lacks this manifest, which the index entry already identifies as an artifact.
  const absent = {
    ...image,
    digest: `sha256:${'0'.repeat(64)}`,
    artifactType: 'application/vnd.cyclonedx+json',
  };
  const withPlatform = { ...artifacts.spdx, platform: image.platform };
  const index = registry.index([
    absent,
    withPlatform,
    artifacts['cosign.simplesigning'],
    image,
    artifacts.notary,
  ]);
  assert.deepEqual(contentOf(value(await bench.pull(registry.tag('v1', index))).directory), { a: '1' });
  for (const [type, artifact] of Object.entries(artifacts))
    for (const top of [artifact, registry.index([artifact])])
      assert.match(
        failure(await bench.resolve(registry.tag('v2', top))).message,
        new RegExp(`artifact.*${type}`),
      );
  const encrypted = manifest({ layers: [part('application/vnd.oci.image.layer.v1.tar+gzip+encrypted')] });
  assert.match(
    failure(await bench.resolve(registry.tag('v3', registry.index([encrypted])))).message,
    /unsupported/,
  );
});

test('image pulls obey the outgoing connection rules, and a redirect target gets no credentials', async () => {
  using storage = await MockRegistry.start();
  using closed = await MockRegistry.start();
  await using bench = await storeFixture({ registries: [storage.host] });
  const { registry } = bench;
  registry.login = 'me:p:w';
  const reference = registry.tag('v1', await registry.image([{ a: '1' }]));
  await storage.image([{ a: '1' }]);
  const redirectTo = (host: string): void => {
    registry.intercept = ({ url, headers }, response) =>
      Boolean(
        url?.includes('/blobs/') &&
          headers.authorization &&
          response.writeHead(307, { location: `http://${host}${url}` }).end(),
      );
  };
  const isRefused = async (name: string) =>
    assert.match(failure(await bench.resolve(name, ME)).message, /--allow-registry/);
  const byName = closed.host.replace('127.0.0.1', 'localhost');
  for (const host of [closed.host, byName]) {
    await isRefused(`${host}/team/app`);
    redirectTo(host);
    await isRefused(reference);
    registry.intercept = (_request, response) =>
      Boolean(response.writeHead(401, { 'www-authenticate': `Bearer realm="http://${host}/token"` }).end());
    await isRefused(reference);
  }
  assert.deepEqual(closed.requests, []);
  redirectTo(storage.host);
  value(await bench.acquire(await bench.pullOf(reference, ME)));
  assert.deepEqual(
    storage.requests.map(({ authorization }) => authorization),
    [undefined, undefined],
  );
});
