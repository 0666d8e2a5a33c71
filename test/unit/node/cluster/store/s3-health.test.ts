/** How a node probes, checks and reports its buckets. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { BucketHealth, describeFailure } from '../../../../../node/cluster/store/blobs/bucket-health.ts';
import { formatName, newestFirst, parseName } from '../../../../../node/cluster/store/blobs/object-names.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { bucketNode, URL } from './bucket-node.ts';

const SHA256 = 'a'.repeat(64);

function healthOf() {
  const clock = new FakeClock();
  const logged: string[] = [];
  const note = (level: string) => () => void logged.push(level);
  const logger = Object.assign(Object.create(silentLogger), { warn: note('warn'), info: note('info') });
  return { clock, logged, health: new BucketHealth(URL, { clock, logger }) };
}

async function inBucket(t: TestContext) {
  const node = await bucketNode(t);
  await node.useBucket();
  const checks = () => node.remote.requests.filter((each) => /^get .*fsched-namespace$/.test(each)).length;
  return { ...node, checks };
}

test('a failure is described in one short line, with a remedy if one is known', () => {
  const named = (name: string, message: string, code?: string) =>
    Object.assign(new Error(message), { name, code });
  for (const [error, expected] of [
    ['text', 'text'],
    [named('AbortError', 'aborted'), 'no response in time'],
    [named('Error', 'First.\nsecond'), 'First'],
    [named('Error', 'x'.repeat(400)), 'x'.repeat(300)],
    [named('AggregateError', '', 'ECONNREFUSED'), 'ECONNREFUSED'],
    [named('Unknown', ''), 'Unknown'],
    [named('NoSuchBucket', 'Gone.'), 'Gone; create the bucket'],
  ])
    assert.equal(describeFailure(error), expected);
});

test('the warning about a failed operation ends with its success, the end of an outage, or after five minutes', () => {
  const { clock, health } = healthOf();
  health.failed('put', 'denied');
  health.succeeded('get');
  health.checked(null);
  clock.advance(299_999);
  assert.match(health.warning ?? '', /put.*denied/);
  clock.advance(1);
  assert.equal(health.warning, null);
  health.failed('put', 'denied');
  health.succeeded('put');
  assert.equal(health.warning, null);
  health.failed('put', 'denied');
  health.checked('refused');
  assert.match(health.warning ?? '', /unavailable: refused/);
  health.checked(null);
  assert.equal(health.warning, null);
});

test('the warning about a damaged object ends with its repair, or after a day', () => {
  const { clock, health } = healthOf();
  health.damaged('key', SHA256);
  health.repaired('b'.repeat(64));
  clock.advance(24 * 3_600_000 - 1);
  assert.match(health.warning ?? '', /key/);
  clock.advance(1);
  assert.equal(health.warning, null);
});

test('an outage is logged when it begins and when it ends', () => {
  const { logged, health } = healthOf();
  const counts = [null, 'down', 'down', null, null].map((outage) => {
    health.checked(outage);
    return logged.splice(0).join();
  });
  assert.deepEqual(counts, ['', 'warn', '', 'info', '']);
});

test('object names are ordered by term and then by serial, and foreign names are not parsed', () => {
  const names = ['10-2', '10-1', '9-30', '0-1'].map((suffix) => `${SHA256}.${suffix}`);
  const parsed = names.toReversed().map((name) => parseName(name) ?? assert.fail(name));
  assert.deepEqual(parsed.sort(newestFirst).map(formatName), names);
  assert.deepEqual([`${SHA256}.01-1`, `${SHA256}.1-0`, SHA256].map(parseName), [null, null, null]);
});

test('a store is refused unless a new object is listed and readable at once, and the probe leaves nothing', async (t) => {
  for (const fault of [
    { list: async function* () {} },
    { get: async () => null },
    { get: async () => [Buffer.from('stale')] },
  ]) {
    const { buckets, remote } = await bucketNode(t);
    Object.assign(remote, fault);
    const created = await buckets.create(URL);
    assert.match(created.ok ? '' : created.error, /not listed and readable at once/);
    assert.equal(remote.objects.size, 0);
  }
});

test('buckets are checked periodically, and closed when they are no longer used or the node stops', async (t) => {
  const { buckets, bucket, clock, remote, options, checks } = await inBucket(t);
  const close = t.mock.method(remote, 'close');
  const round = async () => {
    clock.advance(10_000);
    await settled();
    return [checks(), close.mock.callCount()];
  };
  buckets.start();
  assert.deepEqual([await round(), buckets.isDown], [[1, 0], false]);
  remote.isDown = true;
  assert.deepEqual([await round(), buckets.isDown], [[2, 0], true]);
  Object.assign(options, { blobStoreEndpoint: 'http://moved', blobStoreRegion: 'north' });
  assert.equal(bucket().location.endpoint, null, 'the endpoint is for another bucket');
  options.blobStore = URL;
  assert.partialDeepStrictEqual(bucket().location, { endpoint: 'http://moved', region: 'north' });
  assert.deepEqual(await round(), [3, 1]);
  assert.deepEqual(await round(), [4, 1]);
  buckets.stop();
  assert.deepEqual([await round(), clock.pending()], [[4, 2], []]);
});

test('during an outage, operations fail without a request, and cause one check a second', async (t) => {
  const { bucket, buckets, clock, remote, checks } = await inBucket(t);
  const count = t.mock.method(buckets.counters, 'count');
  const counted = () => count.mock.calls.map((call) => call.arguments.join(' '));
  assert.ok((await bucket().list()).ok);
  clock.advance(5000);
  remote.isDown = true;
  assert.deepEqual(await bucket().list(), { ok: false, error: 'connection refused' });
  remote.isDown = false;
  clock.advance(999);
  assert.deepEqual([(await bucket().list()).ok, await bucket().fetch(SHA256)], [false, 'unavailable']);
  assert.equal(checks(), 2);
  clock.advance(1);
  assert.equal(await bucket().fetch(SHA256), 'missing');
  assert.deepEqual(counted(), [
    ...['check ok', 'list ok', 'list failed', 'check failed', 'list failed', 'get failed'],
    ...['check ok', 'list ok'],
  ]);
});

test('an operation that fails in a reachable store is a warning until it succeeds', async (t) => {
  const { bucket, buckets, remote } = await inBucket(t);
  remote.before = (request) => assert.ok(!request.startsWith('list'), 'denied');
  assert.equal(await bucket().fetch(SHA256), 'unavailable');
  assert.deepEqual([buckets.isDown, /list.*denied/.test(buckets.healthWarning ?? '')], [false, true]);
  remote.before = () => undefined;
  await bucket().list();
  assert.equal(buckets.healthWarning, null);
});

test('a download takes the newest intact copy, and an object that was deleted meanwhile is not damaged', async (t) => {
  const { bucket, buckets, blobStore, remote, store } = await inBucket(t);
  const sha256 = await store('abc');
  await blobStore.remove(sha256);
  const keyOf = (serial: number) => `${bucket().prefix}${formatName({ sha256, term: 1, serial })}`;
  for (const [index, content] of ['ABC', 'abc', 'xyz', 'abc'].entries())
    remote.objects.set(keyOf(index + 1), Buffer.from(content));
  remote.before = (request) => request === `get ${keyOf(4)}` && remote.objects.delete(keyOf(4));
  assert.equal(await bucket().fetch(sha256), 'fetched');
  assert.deepEqual([[...bucket().damaged], buckets.counters.bytes.downloaded], [[`${sha256}.1-3`], 3]);
});

test('a download gives up after five attempts without progress, and at once without a response', async (t) => {
  for (const [isRefused, attempts] of [
    [false, 5],
    [true, 1],
  ] as const) {
    const { bucket, remote, until } = await inBucket(t);
    remote.objects.set(`${bucket().prefix}${SHA256}.1-1`, Buffer.from('abc'));
    const get = remote.get.bind(remote);
    let count = 0;
    remote.get = async (key, offset) => {
      if (!key.includes(SHA256)) return get(key, offset);
      count++;
      assert.ok(!isRefused);
      return (async function* () {})();
    };
    let result: unknown;
    void bucket()
      .fetch(SHA256)
      .then((fetched) => (result = fetched));
    await until(() => result);
    assert.deepEqual([result, count, bucket().damaged.size], ['unavailable', attempts, 0]);
  }
});
