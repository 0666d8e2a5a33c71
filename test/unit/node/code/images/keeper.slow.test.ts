/** The master stores the layers of registry images, with a real image store, blob store and state. */

import assert from 'node:assert/strict';
import { globSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { missingImages } from '../../../../../node/cluster/recovery/missing-images.ts';
import { OWN_ARCHITECTURE } from '../../../../../node/code/images/start.ts';
import { storedBytes } from '../../../../../node/master/access/storage-quota.ts';
import { FileService } from '../../../../../node/master/files/file-service.ts';
import { admitImage } from '../../../../../node/master/functions/deploy-image.ts';
import { ImageKeeper } from '../../../../../node/master/functions/image-keeper.ts';
import type { Command } from '../../../../../protocols/schema/command.ts';
import { type Image, layerBlobs, storedLayers } from '../../../../../protocols/schema/oci-image.ts';
import { type Answer, fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { NO_LIMITS } from '../../../../../protocols/schema/tenant.ts';
import { memberOf, noticeOf } from '../../../../support/builders/entities.ts';
import { statusOf } from '../../../../support/builders/scheduling.ts';
import { eventually } from '../../../../support/eventually.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { NO_IMAGES } from '../../../../support/no-images.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { stateWithTask, TASK } from '../../cluster/state/fixtures.ts';
import { contentOf, failure, storeFixture, value } from './store-fixture.ts';

async function setUp({ maxFileBytes = 2 ** 20, quota = null as number | null } = {}) {
  const bench = await storeFixture();
  const { stateStore, apply } = stateWithTask();
  const pull = await bench.pullOf(
    bench.registry.tag('v1', await bench.registry.image([{ a: '1' }, { b: '2' }])),
  );
  const foreign = await bench.pullOf(bench.registry.tag('v2', await bench.registry.image([{ c: '3' }])));
  const { source, sha256, variant } = pull;
  const image: Image = { source, sha256, variants: [{ ...foreign.variant, architecture: 'mips' }, variant] };
  const clock = new FakeClock();
  const cluster = {
    architectures: [OWN_ARCHITECTURE],
    replicated: [] as string[],
    hasQuorum: true,
    warnings: 0,
  };
  if (quota !== null) {
    const limits = { ...NO_LIMITS, storedBytes: quota };
    apply({ type: 'tenant-put', tenant: { name: 'default', weight: 1, limits, createdAtMs: 0 } });
  }
  const unused = () => assert.fail('the keeper only reserves space');
  const files = new FileService(
    { maxFileBytes },
    {
      stateStore,
      clock,
      blobStore: bench.blobs,
      history: { run: unused },
      writer: { deleteOutputs: unused },
      statusCache: { get: unused },
      replicate: unused,
      propose: unused,
    },
  );
  const keeper = new ImageKeeper(
    { maxFileBytes },
    {
      stateStore: {
        registryLogins: stateStore.registryLogins,
        tasks: () => stateStore.tasks(),
        members: () => cluster.architectures.map((id) => memberOf(id)),
      },
      statusCache: { get: (id) => statusOf(noticeOf(id, { imageArchitecture: id })) },
      secretService: { open: () => assert.fail() },
      images: bench,
      files,
      async replicate(blob): Promise<Answer<void>> {
        assert.ok(await bench.blobs.has(blob));
        cluster.replicated.push(blob);
        return cluster.hasQuorum ? succeed(undefined) : fail({ code: 'UNAVAILABLE', message: 'no quorum' });
      },
      propose: async (command: Command) => succeed(apply(command)),
      clock,
      logger: Object.assign(Object.create(silentLogger), { warn: () => cluster.warnings++ }),
    },
  );
  const taskOf = (id: string, own = image, tenant = 'default') => ({
    ...TASK,
    id,
    name: 'web',
    tenant,
    deployment: { handler: null, dependencies: null, image: own },
  });
  return Object.assign(bench, {
    stateStore,
    apply,
    image,
    variant,
    clock,
    cluster,
    keeper,
    taskOf,
    layers: layerBlobs(variant),
    add: (...task: Parameters<typeof taskOf>) => apply({ type: 'task-create', task: taskOf(...task) }),
    store: (own = image, tenant = 'default') => keeper.store(taskOf('new', own, tenant), own),
    storedOf: (id: string) => stateStore.task(id)?.deployment?.image?.stored,
  });
}

test("a version's stored layers are durable, count once against the quota, and go with the last version", async () => {
  await using bench = await setUp();
  const { stateStore, layers } = bench;
  const before = storedBytes(stateStore, 'default');
  const stored = value(await bench.store());
  assert.deepEqual(stored.stored, [OWN_ARCHITECTURE]);
  assert.deepEqual(
    bench.cluster.replicated,
    layers.map(({ sha256 }) => sha256),
  );
  const isRetained = () =>
    layers.map(({ sha256 }) => stateStore.blobs().some((each) => each.sha256 === sha256));
  for (const id of ['one', 'two']) bench.add(id, stored);
  const layerBytes = layers.reduce((sum, { size }) => sum + size, 0);
  assert.equal(storedBytes(stateStore, 'default'), before + 2 * TASK.size + layerBytes);
  bench.apply({ type: 'task-delete', taskId: 'one' });
  assert.deepEqual(isRetained(), [true, true]);
  bench.apply({ type: 'task-delete', taskId: 'two' });
  assert.deepEqual(isRetained(), [false, false]);
});

test('only the owner of stored layers gets them without the registry', async () => {
  await using bench = await setUp();
  const { image, variant, keeper } = bench;
  bench.add('one', value(await bench.store()));
  await bench.restart((cache) => rmSync(cache, { recursive: true }));
  bench.registry.blobs.clear();
  const acquire = (own: Image, tenant: string) =>
    bench.acquire(value(keeper.pullOf(bench.taskOf('new', own, tenant), own, variant)));
  for (const [own, tenant] of [
    [image, 'other'],
    [{ ...image, tenantCreatedAtMs: 7 }, 'default'],
  ] as const) {
    assert.equal(failure(await bench.store(own, tenant)).code, 'UNPROCESSABLE');
    assert.equal(failure(await acquire(own, tenant)).code, 'MISSING');
  }
  value(await bench.store());
  assert.deepEqual(contentOf(value(await acquire(image, 'default')).directory), { a: '1', b: '2' });
});

test('a stored layer that no node has is pulled from the registry, and a deploy stores it again', async () => {
  await using bench = await setUp();
  const { image, variant, layers } = bench;
  bench.add('one', value(await bench.store()));
  await bench.restart((cache) => rmSync(cache, { recursive: true }));
  for (const { sha256 } of layers) await bench.blobs.remove(sha256);
  const pull = value(bench.keeper.pullOf(bench.taskOf('one'), image, variant));
  assert.deepEqual(contentOf(value(await bench.acquire(pull)).directory), { a: '1', b: '2' });
  value(await bench.store());
  assert.equal((await bench.blobs.list()).length, 2);
});

test('layers are not stored above a limit, with a wrong size, or without a quorum', async () => {
  for (const limits of [{ maxFileBytes: 10 }, { quota: TASK.size + 10 }]) {
    await using small = await setUp(limits);
    assert.equal(failure(await small.store()).code, 'TOO_LARGE');
    assert.deepEqual(await small.blobs.list(), []);
  }
  await using bench = await setUp();
  const { image, variant } = bench;
  const layers = variant.layers.map((layer) => ({ ...layer, size: layer.size + 1 }));
  assert.match(
    failure(await bench.store({ ...image, variants: [{ ...variant, layers }] })).message,
    /manifest says/,
  );
  bench.cluster.hasQuorum = false;
  assert.equal(failure(await bench.store()).code, 'UNAVAILABLE');
});

test('a cached download is stored without the registry, unless it is damaged', async () => {
  await using bench = await setUp();
  value(await bench.acquire(value(bench.keeper.pullOf(bench.taskOf('old'), bench.image, bench.variant))));
  const requests = bench.registry.requests.length;
  value(await bench.store());
  assert.equal(bench.registry.requests.length, requests);
  const other = { ...bench.image, variants: bench.image.variants.slice(0, 1) };
  const [layer = assert.fail()] = layerBlobs(other.variants[0] ?? assert.fail());
  value(await bench.store(other));
  await bench.blobs.remove(layer.sha256);
  for (const path of globSync(join(bench.directory, 'cache/**/layer')))
    writeFileSync(path, Buffer.alloc(statSync(path).size));
  assert.match(failure(await bench.store(other)).message, /damaged/);
  assert.deepEqual(value(await bench.store(other)).stored, ['mips']);
});

test('earlier versions are stored, and a variant once a node can run it', async () => {
  await using bench = await setUp();
  const { clock, keeper, cluster, storedOf } = bench;
  for (const id of ['one', 'two']) bench.add(id);
  keeper.start();
  clock.advance(5000);
  await eventually('both versions', () => storedOf('one') && storedOf('two'));
  assert.deepEqual(storedOf('one'), [OWN_ARCHITECTURE]);
  cluster.architectures.push('mips');
  clock.advance(5000);
  await eventually('the other variant', () => storedOf('one')?.length === 2 && storedOf('two')?.length === 2);
  keeper.stop();
});

test('an image that cannot be stored is tried again after growing delays', async () => {
  await using bench = await setUp();
  const { clock, keeper, cluster } = bench;
  for (const id of ['one', 'two']) bench.add(id);
  cluster.hasQuorum = false;
  keeper.start();
  for (const [index, delayMs] of [5000, 10_000, 20_000].entries()) {
    clock.advance(delayMs - 5000);
    await settled();
    clock.advance(5000);
    await eventually('a failure', () => cluster.warnings > index);
    await settled();
    assert.equal(cluster.replicated.length, index + 1);
  }
  cluster.hasQuorum = true;
  clock.advance(40_000);
  await eventually('both versions', () => bench.storedOf('one') && bench.storedOf('two'));
  keeper.stop();
});

test('a backup names the versions whose layers it lacks', async () => {
  await using bench = await setUp();
  const { image, stateStore } = bench;
  const whole = { ...image, stored: ['mips', OWN_ARCHITECTURE] };
  const { source: _, ...archive } = image;
  bench.add('whole', whole);
  bench.add('partial', { ...image, stored: [OWN_ARCHITECTURE] });
  bench.add('archive', archive);
  bench.apply({ type: 'tenant-put', tenant: { name: 'team', weight: 1, limits: NO_LIMITS, createdAtMs: 1 } });
  bench.add('unstored', image, 'team');
  const files = new Set([TASK, ...storedLayers(whole)].map(({ sha256 }) => sha256));
  assert.deepEqual(missingImages(stateStore.tasks(), files), {
    withoutImage: ['web@1 of team'],
    withoutVariant: ['web@2 (mips)'],
  });
  files.delete(bench.layers[1]?.sha256 ?? '');
  assert.deepEqual(missingImages(stateStore.tasks(), files).withoutImage, ['web@2', 'web@1 of team']);
});

test('a pull that outlasts its tenant admits no image', async () => {
  await using bench = await setUp();
  const { stateStore, apply, image } = bench;
  const tenant = { name: 'red', weight: 1, limits: NO_LIMITS };
  apply({ type: 'tenant-put', tenant: { ...tenant, createdAtMs: 1 } });
  const found = { image, file: TASK, manifest: Buffer.from('{}'), defaultName: 'web', warnings: [] };
  const admitted = admitImage(bench.taskOf('new', image, 'red'), found, true, {
    stateStore,
    images: { ...NO_IMAGES, acquire: bench.acquire },
    imageKeeper: bench.keeper,
    files: { upload: () => assert.fail() },
    secretService: { open: () => assert.fail() },
    nodes: () => [],
    stopped: new AbortController().signal,
  });
  apply({ type: 'tenant-delete', name: 'red' });
  apply({ type: 'tenant-put', tenant: { ...tenant, createdAtMs: 2 } });
  assert.partialDeepStrictEqual(await admitted, { error: { code: 'NOT_FOUND' } });
});
