/** The real AWS SDK against a store on loopback that holds back its responses. */

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { buffer } from 'node:stream/consumers';
import { type TestContext, test } from 'node:test';
import { getCACertificates, setDefaultCACertificates } from 'node:tls';
import { systemRandom } from '../../../../../node/base/os/adapters.ts';
import { Bucket, MAX_DOWNLOADS } from '../../../../../node/cluster/store/blobs/bucket.ts';
import { connectS3 } from '../../../../../node/cluster/store/blobs/connect-s3.ts';
import { formatName } from '../../../../../node/cluster/store/blobs/object-names.ts';
import { BucketCounters } from '../../../../../node/cluster/store/blobs/statistics.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { Authority, noCertificates } from '../../../../support/certificates.ts';
import { useDummyKeys } from '../../../../support/dummy-aws-keys.ts';
import { eventually } from '../../../../support/eventually.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { listenOnFreePort } from '../../../../support/local-server.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';

/** More than the 50 sockets that the SDK has by default. */
const HASHES = Array.from({ length: 64 }, (_, index) => String(index).padStart(64, '0'));

/** Returns a server's key and certificate, which this process trusts until the test ends. */
function trustedKeys(t: TestContext) {
  using authority = new Authority();
  const { keyFile, certFile } = authority.issue();
  const before = getCACertificates();
  setDefaultCACertificates([authority.ca]);
  t.after(() => setDefaultCACertificates(before));
  return { key: readFileSync(keyFile), cert: readFileSync(certFile) };
}

/** Every blob exists and has two bytes. A download or deletion stays unfinished until `release` is called. */
async function slowStore(t: TestContext, scheme: 'http' | 'https' = 'http') {
  useDummyKeys(t);
  const released = Promise.withResolvers<void>();
  const store = { held: 0, hasMarker: true, release: released.resolve };
  const server = scheme === 'https' ? createTlsServer(trustedKeys(t)) : createServer();
  server.on('request', async (request: IncomingMessage, response: ServerResponse) => {
    const { pathname, searchParams } = new URL(request.url ?? '', 'http://store');
    await buffer(request);
    const [, sha256] = /^own\/(\w+)\.$/.exec(searchParams.get('prefix') ?? '') ?? [];
    if (sha256 !== undefined) {
      const object = `<Key>own/${formatName({ sha256, term: 1, serial: 1 })}</Key><Size>2</Size>`;
      return response.end(`<ListBucketResult><Contents>${object}</Contents></ListBucketResult>`);
    }
    if (pathname.endsWith('fsched-namespace') && !store.hasMarker)
      return response.writeHead(404).end('<Error><Code>NoSuchKey</Code></Error>');
    if (request.method === 'PUT' || pathname.endsWith('fsched-namespace')) return response.end();
    if (request.method === 'GET') response.write('a');
    store.held += 1;
    await released.promise;
    response.end(request.method === 'GET' ? 'b' : '');
  });
  const endpoint = `${scheme}://127.0.0.1:${await listenOnFreePort(server)}`;
  const bucket = new Bucket(
    { url: 's3://bucket', namespace: 'own', endpoint, region: 'us-east-1' },
    {
      clock: new FakeClock(),
      random: systemRandom,
      logger: silentLogger,
      connect: connectS3,
      counters: new BucketCounters(),
      blobStore: {
        put: async (_sha256, _size, content) => succeed(assert.equal(String(await buffer(content)), 'ab')),
      },
    },
  );
  t.after(() => {
    bucket.close();
    server.close().closeAllConnections();
  });
  const assertUsable = async () => {
    const upload = await bucket.use('put', (s3) => s3.put('own/new', { path: import.meta.filename }));
    await bucket.check();
    assert.deepEqual([upload, bucket.health.warning], [succeed(undefined), null]);
  };
  return { store, bucket, assertUsable };
}

test('slow downloads queue, while uploads and the health check go on', async (t) => {
  const { store, bucket, assertUsable } = await slowStore(t);
  const downloads = HASHES.map((sha256) => bucket.fetch(sha256));
  await eventually('the first downloads', () => store.held >= MAX_DOWNLOADS);
  await assertUsable();
  assert.equal(store.held, MAX_DOWNLOADS);
  store.release();
  assert.deepEqual(new Set(await Promise.all(downloads)), new Set(['fetched']));
  assert.deepEqual([store.held, bucket.health.warning], [HASHES.length, null]);
});

for (const scheme of ['http', 'https'] as const)
  test(`no ${scheme} request waits for one of the SDK's sockets, where waiting would count as a timeout`, {
    skip: scheme === 'https' && noCertificates,
  }, async (t) => {
    const { store, bucket, assertUsable } = await slowStore(t, scheme);
    const deletions = HASHES.map((key) => bucket.use('delete', (s3) => s3.delete(key)));
    await eventually('all requests', () => store.held === HASHES.length);
    await assertUsable();
    store.release();
    assert.ok((await Promise.all(deletions)).every(({ ok }) => ok));
  });

test('during a known outage, a download fails without waiting for its turn', async (t) => {
  const { store, bucket } = await slowStore(t);
  const downloads = HASHES.slice(0, MAX_DOWNLOADS).map((sha256) => bucket.fetch(sha256));
  await eventually('the first downloads', () => store.held === MAX_DOWNLOADS);
  store.hasMarker = false;
  await bucket.check();
  assert.equal(await bucket.fetch('f'.repeat(64)), 'unavailable');
  store.release();
  assert.deepEqual(new Set(await Promise.all(downloads)), new Set(['fetched']));
});
