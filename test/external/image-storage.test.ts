/** The layers of an image in a cluster that stores its files in SeaweedFS. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { SUPPORTED_LEVEL } from '../../protocols/schema/features.ts';
import { NO_CONDA } from '../support/conda.ts';
import { BUNDLE, type DaemonProcess, TestCluster } from '../support/daemon-process.ts';
import { eventually } from '../support/eventually.ts';
import { FunctionUser } from '../support/function-user.ts';
import { compileImageProgram } from '../support/image-program.ts';
import { executable, MockRegistry } from '../support/oci-images.ts';
import { BUCKET, SeaweedFs } from '../support/seaweedfs.ts';
import { NO_SERVER_SANDBOX } from '../support/server-sandbox.ts';

const URL = `s3://${BUCKET}/images`;
const skip = NO_CONDA || NO_SERVER_SANDBOX;

test('an image in an S3 store reaches a new node and a backup without its registry', { skip }, async () => {
  await using store = await SeaweedFs.start();
  using registry = await MockRegistry.start();
  // This cache is smaller than the first layer.
  const flags = [
    '--allow-registry',
    registry.host,
    '--blob-store',
    URL,
    '--blob-cache-bytes',
    String(2 ** 20),
  ];
  await using cluster = await TestCluster.of(1, flags);
  using user = new FunctionUser(cluster.first);
  await eventually(
    'the level',
    async () => (await cluster.first.get('/cluster')).json.feature_level === SUPPORTED_LEVEL,
  );
  await user.ok('blob-store', '--wait');
  assert.equal((await user.json('blob-store')).store, URL);

  const base = { probe: executable(compileImageProgram(user.directory)), filler: randomBytes(2 ** 22) };
  const config = { Entrypoint: ['/probe', 'serve'], WorkingDir: '/', ExposedPorts: { '80/tcp': {} } };
  const image = await registry.image([base, { data: 'stored' }], { config });
  await user.ok('deploy', '--image', registry.tag('v1', image));
  registry[Symbol.dispose]();
  const objects = await store.connect();
  const keys = await Array.fromAsync(objects.list('images'), ({ key }) => key).finally(() => objects.close());
  for (const { digest } of image.layers)
    assert.ok(keys.join().includes(digest.slice('sha256:'.length)), keys.join());

  async function assertRuns(node: DaemonProcess): Promise<void> {
    const { json } = await node.post('/submit?wait=120', { function_name: 'app', requires: ['new'] });
    assert.equal(json.result?.value?.data, 'stored', JSON.stringify(json));
  }
  await assertRuns(await cluster.join(['--label', 'new']));

  assert.partialDeepStrictEqual(await user.json('backup', 'all'), { missingFiles: 0 });
  await store.kill();
  await using restored = await TestCluster.create();
  const restore = ['restore', join(user.directory, 'all'), '--data-dir', restored.nextDataDir];
  await promisify(execFile)(process.execPath, [BUNDLE, ...restore]);
  const node = await restored.add(['--label', 'new']);
  await restored.master();
  await assertRuns(node);
});
