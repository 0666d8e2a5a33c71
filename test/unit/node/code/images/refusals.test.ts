/** What a pull makes of a registry's challenges and refusals, and of images that are too large. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { test } from 'node:test';
import { readVariants, readVerified } from '../../../../../node/code/images/documents.ts';
import { ImageError } from '../../../../../node/code/images/errors.ts';
import { RegistryRetries } from '../../../../../node/code/images/registry-retries.ts';
import { RootCache } from '../../../../../node/code/images/root-cache.ts';
import { fail } from '../../../../../protocols/schema/outcome.ts';
import { cacheJob, pullOfLayers } from '../../../../support/builders/images.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { failure, storeFixture, value } from './store-fixture.ts';

const ME = { username: 'me', password: 'pw' };
const GIB = 1024 ** 3;

test('a refusal says what was refused and why, and only a failure of the registry is tried again', async () => {
  await using bench = await storeFixture();
  const { registry } = bench;
  const reference = registry.tag('v1', await registry.image([]));
  const errors = (message: unknown) => JSON.stringify({ errors: [{ message }] });
  for (const [status, body, credentials, message, attempts] of [
    [400, errors('x'.repeat(300)), null, /answered 400 for the manifest v1: x{200}$/, 1],
    [400, errors(7), null, /for the manifest v1$/, 1],
    [404, '', null, /has no manifest v1 in team\/app/, 1],
    [401, '', null, /denies access/, 1],
    [403, '', ME, /denies the user me/, 1],
    [500, '<html>', null, /answered 500/, 3],
  ] as const) {
    registry.requests.length = 0;
    registry.intercept = (_, response) => Boolean(response.writeHead(status).end(body));
    assert.match(failure(await bench.resolve(reference, credentials)).message, message);
    assert.equal(registry.requests.length, attempts);
  }
});

test('a challenge is answered with the password, or with a valid token under either of its names', async () => {
  await using bench = await storeFixture();
  const { registry } = bench;
  const reference = registry.tag('v1', await registry.image([]));
  const bearer = `Basic realm="r", Bearer realm=http://${registry.host}/auth`;
  for (const [challenge, answer, expected] of [
    ['Basic realm="r"', {}, `Basic ${btoa('me:pw')}`],
    [bearer, { token: '', access_token: 'abc' }, 'Bearer abc'],
    [bearer, { token: 'a b' }, null],
    [bearer, { token: 7 }, null],
  ] as const) {
    registry.intercept = ({ url, headers }, response) => {
      if (url === '/auth?scope=repository%3Ateam%2Fapp%3Apull') response.end(JSON.stringify(answer));
      else if (headers.authorization === undefined)
        response.writeHead(401, { 'www-authenticate': challenge }).end();
      return response.writableEnded;
    };
    const resolved = await bench.resolve(reference, ME);
    if (expected === null) assert.match(failure(resolved).message, /sent no token/);
    else assert.deepEqual([resolved.ok, registry.requests.at(-1)?.authorization], [true, expected]);
  }
});

test('a manifest is asked for by its types, and must match the digest that the registry states', async () => {
  await using bench = await storeFixture();
  const { registry } = bench;
  const image = await registry.image([]);
  const accepted: unknown[] = [];
  let stated = image.digest;
  registry.intercept = ({ headers }, response) => {
    accepted.push(headers.accept?.includes('manifest'));
    return !response.setHeader('docker-content-digest', stated);
  };
  value(await bench.resolve(registry.tag('v1', image)));
  assert.deepEqual(accepted, [true, false]);
  stated = `sha256:${'0'.repeat(64)}`;
  assert.match(
    failure(await bench.resolve(registry.tag('v1', image))).message,
    /of the tag v1 has the wrong digest/,
  );
});

test('a damaged document is named by its kind, and an index of artifacts by their type', async () => {
  const source = { document: async () => Buffer.from('other') };
  const sha256 = hash('sha256', 'expected');
  await assert.rejects(readVerified(source, 'blobs', sha256), /the configuration has/);
  await assert.rejects(readVerified(source, 'manifests', sha256), /the manifest has/);
  const manifests = [{ mediaType: 'm', digest: `sha256:${sha256}`, size: 1, artifactType: 'sbom' }];
  const index = Buffer.from(JSON.stringify({ schemaVersion: 2, manifests }));
  await assert.rejects(readVariants(index, source, ['amd64']), /artifact of type sbom/);
});

test('a pull waits up to a minute for Retry-After, and a longer one holds back later pulls for an hour at most', async () => {
  const clock = new FakeClock();
  const retries = new RegistryRetries(clock);
  let sent = 0;
  const run = (retryAfterMs: number) => {
    const send = async () => {
      sent += 1;
      if (retryAfterMs > 0) throw new ImageError('UNREACHABLE', 'busy', { retryAfterMs });
    };
    return retries.run({ key: 'k', signal: new AbortController().signal, send });
  };
  const refused = assert.rejects(run(86_400_000), /again in/);
  await settled();
  clock.advance(3_600_000 - 60_001);
  await refused;
  clock.advance(1);
  const waiting = run(0);
  await settled();
  assert.deepEqual([sent, clock.pending()], [1, [60_000]]);
  clock.advance(60_000);
  await waiting;
  assert.equal(sent, 2);
});

test("an image that exceeds the cache is the node's problem, and one above 10 GiB is invalid, both without a download", async () => {
  for (const [cacheBytes, size, expected] of [
    [100, 50, 'ABORTED'],
    [100, 51, 'NO_SPACE'],
    [10 * GIB, 6 * GIB, 'NO_SPACE'],
    [20 * GIB, 6 * GIB, 'INVALID'],
  ] as const) {
    const unused = () => assert.fail();
    const job = cacheJob({
      use: async () => fail({ code: 'ABORTED', message: 'a download began' }),
      reserve: unused,
    });
    const roots = new RootCache(
      { cacheBytes, mountPoints: { directories: [], files: [] } },
      {
        cache: { obtain: async ({ fill }) => fail(failure(await fill(job))) },
        sources: { connect: unused, storedPath: unused, archivePath: unused },
      },
    );
    const pull = pullOfLayers([size, size]);
    assert.equal(failure(await roots.acquire(pull, new AbortController().signal)).code, expected);
  }
});

test("a layer is pulled with the permit for the image's tenant and registry", async () => {
  await using bench = await storeFixture();
  const { registry, uses } = bench;
  const pull = await bench.pullOf(registry.tag('v1', await registry.image([{ a: '1' }])));
  uses.length = 0;
  value(await bench.acquire({ ...pull, tenant: 'acme' }));
  assert.deepEqual(uses[0], { tenant: 'acme', purpose: 'pull', setting: registry.host });
});
