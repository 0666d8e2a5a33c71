import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { cp } from 'node:fs/promises';
import { type TestContext, test } from 'node:test';
import { VolumeStore } from '../../../../../node/worker/volumes/volume-store.ts';
import { scratch } from '../../../../support/builders/directories.ts';
import { aVolume } from '../../../../support/builders/volumes.ts';
import { eventually } from '../../../../support/eventually.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';

/** Each step has a new store, as after a restart. */
function setUp(t: TestContext) {
  const volume = aVolume({ id: 'v' });
  const root = scratch({ 'v/unused': '', 'code/a': '', 'code/b': '' });
  t.after(() => root[Symbol.dispose]());
  const data = root.at('v/data');
  for (const each of [data, root.at('empty')]) mkdirSync(each);
  const store = () =>
    new VolumeStore(
      { directory: root.at('.') },
      { clock: new FakeClock(), logger: silentLogger, onRoom: () => {} },
    );
  const initialize = (fill: () => Promise<void>, seed?: string | null) =>
    store().initialize(volume, fill, seed && root.at(seed));
  const mount = async (seed: string | null): Promise<string> => {
    await initialize(() => cp(root.at(seed ?? 'empty'), data, { recursive: true }), seed);
    return readdirSync(data).join();
  };
  const write = (name: string): void => writeFileSync(`${data}/${name}`, '');
  const clear = (): void => {
    for (const name of readdirSync(data)) rmSync(`${data}/${name}`);
  };
  return { initialize, mount, write, clear, awaitsSeed: () => store().awaitsSeed(volume) };
}

test('the temporary files of earlier processes are removed in the background, and new ones stay', async () => {
  using root = scratch({ 'tmp/old/file': '', [`tmp-${crypto.randomUUID()}/older`]: '', 'v/volume.json': '' });
  const ports = { clock: new FakeClock(), logger: silentLogger, onRoom: () => {} };
  const store = new VolumeStore({ directory: root.at('.') }, ports);
  await store.start();
  assert.equal(readdirSync(root.at('.')).length, 3, 'the start has not waited');
  await store.makeTemporary('new');
  await eventually('the removal', () => readdirSync(root.at('.')).length === 2);
  assert.deepEqual(readdirSync(root.at('tmp')), ['new']);
  assert.deepEqual([...store.ids], ['v']);
});

for (const earlier of [[], [null], ['empty']])
  test(`a volume is seeded once after the seeds ${JSON.stringify(earlier)}`, async (t) => {
    const { mount, clear } = setUp(t);
    for (const seed of earlier) await mount(seed);
    assert.equal(await mount('code'), 'a,b');
    clear();
    assert.equal(await mount('code'), '');
  });

test('a volume that had files at the first seed is never seeded', async (t) => {
  const { mount, write, clear } = setUp(t);
  await mount(null);
  write('own');
  assert.equal(await mount('code'), 'own');
  clear();
  assert.equal(await mount('code'), '');
});

test('an interrupted copy is repeated', async (t) => {
  const { initialize, mount, write } = setUp(t);
  await mount(null);
  const crash = async (): Promise<void> => {
    write('a');
    throw new Error('crash');
  };
  await assert.rejects(initialize(crash, 'code'), /crash/);
  assert.equal(await mount('code'), 'a,b');
});

test('an empty import stays empty', async (t) => {
  const { initialize, mount } = setUp(t);
  await initialize(async () => {});
  assert.equal(await mount('code'), '');
});

test('a volume awaits its seed exactly while a mount would copy it', async (t) => {
  const { mount, write, clear, awaitsSeed } = setUp(t);
  assert.equal(await awaitsSeed(), true, 'unused');
  write('part-of-a-seed');
  assert.equal(await awaitsSeed(), true, 'after an interrupted copy');
  await mount(null);
  assert.equal(await awaitsSeed(), false, 'with files of its own');
  clear();
  assert.equal(await awaitsSeed(), true, 'used by code without files');
  await mount('code');
  clear();
  assert.equal(await awaitsSeed(), false, 'seeded and emptied');
});
