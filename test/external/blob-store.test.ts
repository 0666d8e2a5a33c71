/** A cluster that stores its files in SeaweedFS. The tests share the cluster and build on each other. */

import assert from 'node:assert/strict';
import { hash, randomBytes } from 'node:crypto';
import { readdirSync, statSync, writeFileSync } from 'node:fs';
import { mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { systemRandom } from '../../node/base/os/adapters.ts';
import { UNREFERENCED_MS } from '../../node/cluster/store/blobs/backend.ts';
import { Bucket } from '../../node/cluster/store/blobs/bucket.ts';
import { connectS3 } from '../../node/cluster/store/blobs/connect-s3.ts';
import { S3Backend } from '../../node/cluster/store/blobs/s3-backend.ts';
import { BucketCounters } from '../../node/cluster/store/blobs/statistics.ts';
import { NO_CONDA } from '../support/conda.ts';
import { type DaemonProcess, TestCluster } from '../support/daemon-process.ts';
import { eventually } from '../support/eventually.ts';
import { FakeClock } from '../support/fake-clock.ts';
import { FunctionUser } from '../support/function-user.ts';
import { BUCKET, SeaweedFs } from '../support/seaweedfs.ts';
import { silentLogger } from '../support/silent-logger.ts';

const MIB = 1024 ** 2;
const CACHE_BYTES = 8 * MIB;
const URL = `s3://${BUCKET}/clusters/one`;
const FILES = {
  'echo.py': 'def handler(event):\n    return event\n',
  'copy.py': `import os
def handler(event):
    open('out', 'wb').write(open('in', 'rb').read() if os.path.exists('in') else os.urandom(1000))
    print(os.urandom(20000).hex())
    return os.urandom(100000).hex()
`,
};

const bytesOn = ({ dataDir }: DaemonProcess): number =>
  readdirSync(join(dataDir, 'blobs')).reduce(
    (sum, name) => sum + statSync(join(dataDir, 'blobs', name)).size,
    0,
  );

const put = (node: DaemonProcess, body: Buffer<ArrayBuffer>) =>
  node.request('/files', { method: 'POST', body, headers: { 'content-type': 'application/octet-stream' } });

test('a cluster keeps its files in an S3 store', { skip: NO_CONDA }, async (t) => {
  await using store = await SeaweedFs.start();
  const objects = await store.connect();
  t.after(() => objects.close());
  await using scratch = await mkdtempDisposable(join(tmpdir(), 'fsched-config-'));
  const config = join(scratch.path, 'config.json');
  const settings = { blobCacheBytes: CACHE_BYTES, runsInMemory: 10, rateLimit: 'none' };
  writeFileSync(config, JSON.stringify(settings));
  await using cluster = await TestCluster.of(3, ['--config', config]);
  using user = new FunctionUser(cluster.first);
  user.write(FILES);

  /** The hashes of all acknowledged uploads. */
  const acknowledged: string[] = [];
  const upload = async (size: number, node = user.node): Promise<void> => {
    const { status, json } = await put(node, randomBytes(size));
    assert.ok(status < 300, JSON.stringify(json));
    acknowledged.push(json.sha256);
  };
  const select = (blobStore: string, nodes = cluster.up): void => {
    writeFileSync(config, JSON.stringify({ ...settings, blobStore }));
    for (const { pid } of nodes) process.kill(pid, 'SIGHUP');
  };
  const settledOn = (setting: string, node = user.node) =>
    eventually(`the files to be in ${setting}`, async () => {
      const { json } = await node.get('/cluster/blob-store');
      return json.store === setting && json.sources.length === 0 && json;
    });
  const keysIn = async (folder: string) =>
    Array.fromAsync(objects.list(folder.slice(`s3://${BUCKET}/`.length)), ({ key }) => key);
  const warnings = async (node: DaemonProcess): Promise<string> =>
    (await node.get('/healthz')).json.troubles.join();
  const listed = async (node: DaemonProcess): Promise<string> =>
    JSON.stringify((await node.get('/files')).json);
  /** Asserts that all acknowledged uploads are intact, by taking a backup, which verifies the hash of every file. */
  const assertIntact = async (node = user.node): Promise<void> => {
    const files = await listed(node);
    for (const sha256 of acknowledged) assert.ok(files.includes(sha256));
    using reader = new FunctionUser(node);
    assert.equal((await reader.json('backup', 'all')).missingFiles, 0);
  };
  const submit = async (...flags: string[]): Promise<string> =>
    (await user.ok('submit', 'copy', '{"input_size":1}', '--output', 'out', ...flags)).match(
      /[0-9a-f]{32}/,
    )?.[0] ?? '';
  const finished = (id: string) =>
    eventually(`run ${id} to finish`, async () => {
      const { json } = await user.node.get(`/runs/${id}`);
      return !['queued', 'assigned', 'running', undefined].includes(json.state) && json;
    });
  const outputOf = async (id: string, node = user.node) =>
    Buffer.from(await (await node.fetch(`/runs/${id}/files/out`)).arrayBuffer());
  /** Interrupts an upload once the store has begun to receive its parts. Returns the response, if any. */
  const interruptUpload = async (interrupt: () => Promise<unknown>) => {
    const content = randomBytes(96 * MIB);
    const reply = put(user.node, content).catch(() => null);
    const isArriving = async () =>
      (await Array.fromAsync(objects.unfinishedUploads(''))).some(({ key }) => key.includes(sha256));
    const sha256 = hash('sha256', content);
    while (!(await isArriving())) await sleep(10);
    await interrupt();
    assert.ok(((await reply)?.status ?? 503) >= 500);
    await cluster.master();
    assert.ok(!(await listed(user.node)).includes(sha256));
    return reply;
  };
  let folder = '';
  let early = '';

  await t.test('fsched doctor checks access to the bucket', async () => {
    for (const [url, state] of [
      [URL, 'ok'],
      ['s3://UPPER', null],
    ] as const) {
      const { stdout, exitCode } = await user.run(
        'doctor',
        '--blob-store',
        url,
        '--data-dir',
        'none',
        '--json',
      );
      if (state === null) assert.equal(exitCode, 2);
      else
        assert.equal(
          JSON.parse(stdout).findings.find(({ what }: { what: string }) => what === 'blob-store').state,
          state,
          stdout,
        );
    }
    assert.deepEqual(await keysIn(`${URL}/`), []);
  });

  await t.test(
    "a node whose --blob-store differs from the other nodes uses the cluster's store and warns",
    async () => {
      await user.ok('deploy', 'echo.py');
      await user.ok('deploy', 'copy.py');
      early = await submit();
      assert.equal((await finished(early)).state, 'succeeded');
      const master = await cluster.master();
      select(URL, [master]);
      await eventually('a warning', async () => (await warnings(master)).includes('--blob-store'));
      for (let count = 0; count < 6; count++) await upload(10 * MIB);
      assert.equal((await user.json('blob-store')).store, 'quorum');
    },
  );

  await t.test('the migration to S3 survives the death of the master while uploads continue', async () => {
    const master = await cluster.master();
    user.node = await cluster.follower();
    select(URL);
    await eventually(
      'a migration',
      async () => (await master.get('/cluster/blob-store')).json.sources.length > 0,
    );
    await master.kill('SIGKILL');
    await cluster.master();
    await upload(MIB);
    ({ folder } = await user.json('blob-store', '--wait'));
    await master.start();
    const keys = (await keysIn(folder)).join();
    for (const sha256 of acknowledged) assert.ok(keys.includes(sha256));
  });

  await t.test(
    "the cluster stores ten times its cache size, and each node's disk usage stays within the cache size",
    async () => {
      for (let count = 0; count < 20; count++) await upload(MIB);
      // Submit enough runs for the first run to be archived.
      for (let count = 0; count < 3; count++) await Promise.all(Array.from({ length: 5 }, () => submit()));
      await eventually('bounded caches', () => cluster.up.every((node) => bytesOn(node) <= CACHE_BYTES));
      await assertIntact();
      const copied = await submit('--input', `in=sha256:${acknowledged[0]}`);
      assert.equal((await finished(copied)).state, 'succeeded');
      assert.equal(hash('sha256', await outputOf(copied)), acknowledged[0]);
      assert.equal((await outputOf(early)).length, 1000);
      const metrics = await (await (await cluster.master()).fetch('/metrics')).text();
      assert.match(metrics, /^fsched_blob_store_up 1$/m);
      assert.match(metrics, /^fsched_blob_evictions_total [1-9]/m);
    },
  );

  await t.test(
    'when the store dies during an upload, functions keep serving and no result is lost',
    async () => {
      await user.ok('invoke', 'echo', '1');
      const reply = await interruptUpload(() => store.kill());
      assert.equal(reply?.status, 503);
      assert.ok(JSON.stringify(reply?.json).includes(URL));
      assert.equal(await user.ok('invoke', 'echo', '41'), '41');
      const master = await cluster.master();
      assert.ok((await warnings(master)).includes(URL));
      assert.equal((await master.fetch('/cluster/backup', { method: 'POST' })).status, 503);
      const id = await submit();
      await eventually('a result that waits', () => master.logs.includes('run outputs not stored'));
      await store.resume();
      const { state, attempts } = await finished(id);
      assert.deepEqual([state, attempts, (await outputOf(id)).length], ['succeeded', 1, 1000]);
      await upload(MIB);
    },
  );

  await t.test('uploads fail while the store hangs', async () => {
    store.freeze(true);
    const { status } = await put(user.node, randomBytes(1000)).finally(() => store.freeze(false));
    assert.equal(status, 503);
    await eventually('an upload', () => upload(1000).then(() => true));
  });

  await t.test(
    'when the master dies during an upload, files stay intact and the next master aborts the upload',
    async () => {
      const master = await cluster.master();
      user.node = await cluster.follower();
      await interruptUpload(() => master.kill('SIGKILL'));
      await master.start();
      await cluster.master();
      await upload(9 * MIB);
      await assertIntact();
      await eventually(
        'the next master to abort the upload',
        async () => (await Array.fromAsync(objects.unfinishedUploads(''))).length === 0,
      );
    },
  );

  await t.test(
    'a backup contains all files, and the restored cluster uses its own folder in the bucket',
    async () => {
      const saved = await user.json('backup', 'saved');
      assert.deepEqual([saved.blobStore, saved.missingFiles], [URL, 0]);
      assert.ok(saved.fileBytes > 10 * CACHE_BYTES);
      const before = await keysIn(folder);
      await using second = await TestCluster.create();
      await user.ok('restore', 'saved', '--data-dir', second.nextDataDir);
      const restored = await second.add(['--blob-store', URL]);
      const own = await settledOn(URL, restored);
      assert.notEqual(own.folder, folder);
      assert.deepEqual([own.retired, (await keysIn(own.folder)).length], [[], saved.files + 1]);
      await assertIntact(restored);
      assert.equal((await outputOf(early, restored)).length, 1000);
      await restored.kill('SIGKILL');

      // Garbage-collect everything in the restored cluster's folder, with a clock that skips the grace periods.
      const clock = new FakeClock();
      const unused = () => assert.fail();
      const ports = { clock, random: systemRandom, logger: silentLogger, counters: new BucketCounters() };
      const location = {
        url: URL,
        endpoint: store.endpoint,
        region: null,
        namespace: own.folder.split('/').at(-2),
      };
      const bucket = new Bucket(location, { ...ports, connect: connectS3, blobStore: { put: unused } });
      const backend = new S3Backend(
        { term: 1e6 },
        { ...ports, bucket: () => bucket, blobStore: { locate: unused } },
      );
      for (let round = 0; round < 2; round++, clock.advance(UNREFERENCED_MS))
        await backend.collect(new Set(acknowledged.slice(0, 1)));
      bucket.close();
      assert.equal((await keysIn(own.folder)).length, 2);
      assert.deepEqual(new Set(before).difference(new Set(await keysIn(folder))), new Set());
    },
  );

  await t.test('the cluster migrates back to the embedded store and no longer needs S3', async () => {
    select('quorum');
    assert.deepEqual((await settledOn('quorum')).retired, [folder]);
    await store.kill();
    await (await cluster.master()).kill('SIGKILL');
    user.node = await cluster.master();
    await assertIntact();
    assert.equal((await outputOf(early)).length, 1000);
    await upload(MIB);
  });
});
