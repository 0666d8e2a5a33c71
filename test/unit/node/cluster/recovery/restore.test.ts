import assert from 'node:assert/strict';
import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { before, test } from 'node:test';
import { systemClock, systemRandom } from '../../../../../node/base/os/adapters.ts';
import { loadIdentity } from '../../../../../node/cluster/membership/cluster-identity.ts';
import { replayLog } from '../../../../../node/cluster/recovery/recover.ts';
import { restore } from '../../../../../node/cluster/recovery/restore.ts';
import { StateStore } from '../../../../../node/cluster/state/state-store.ts';
import { openLevelLogStore } from '../../../../../node/cluster/store/level-log-store.ts';
import { SUPPORTED_LEVEL } from '../../../../../protocols/schema/features.ts';
import { NO_LIMITS } from '../../../../../protocols/schema/tenant.ts';
import { sharedDirectory } from '../../../../support/builders/directories.ts';
import { backupOf, bytesOf, stateWithFile } from './fixtures.ts';

const folder = sharedDirectory();
let bytes: Buffer;
before(async () => {
  const { stateStore, files } = stateWithFile();
  bytes = await bytesOf(backupOf(stateStore, files));
});

async function attempt(name: string, content: Uint8Array, isRehearsal = false) {
  const file = join(folder, `${name}.backup`);
  await writeFile(file, content);
  const dataDir = join(folder, name);
  return {
    dataDir,
    restored: restore({ file, dataDir, isRehearsal }, { clock: systemClock, random: systemRandom }),
  };
}

test('restore turns an empty directory into a single-node cluster with the state of the backup', async () => {
  // Simulate a new file system and the leftovers of an interrupted restore.
  for (const name of ['lost+found', 'restore.new/log'])
    await mkdir(join(folder, 'good', name), { recursive: true });
  const { dataDir, restored } = await attempt('good', bytes);
  const { node, newClusterId, clusterId } = await restored;
  assert.deepEqual((await readdir(dataDir)).sort(), ['blobs', 'log', 'log.mark', 'lost+found', 'peer-key']);
  const [sha256 = ''] = await readdir(join(dataDir, 'blobs'));
  assert.equal(await readFile(join(dataDir, 'blobs', sha256), 'utf8'), 'print("sorted")');

  await using store = await openLevelLogStore({ directory: join(dataDir, 'log') });
  const { image, entries, hardState } = await store.load();
  const configurations = entries.flatMap((entry) =>
    entry.kind === 'configuration' ? [entry.configuration] : [],
  );
  assert.deepEqual(configurations, [{ voters: [node], learners: [] }]);
  assert.equal(hardState.commitIndex, entries.at(-1)?.index);
  const stateStore = new StateStore();
  const restoration = stateStore.restore();
  for (let number = 0; number < (image?.chunks ?? 0); number += 1)
    restoration.take((await store.readChunk(image?.at.index ?? 0, number)) ?? new Uint8Array());
  restoration.finish();
  for (const entry of entries) if (entry.kind === 'command') stateStore.apply(entry.data, entry.index);
  assert.deepEqual(
    [stateStore.members().length, stateStore.tasks().length, stateStore.run('r')?.state],
    [0, 1, 'assigned'],
  );
  const [{ action, subject } = { action: '', subject: '' }] = stateStore.audit();
  assert.deepEqual([action, subject], ['restore', `cluster ${clusterId} as ${newClusterId}`]);
  const identity = await loadIdentity(store);
  assert.deepEqual([identity?.clusterId, identity?.founder], [newClusterId, true]);
  assert.notEqual(newClusterId, clusterId);
});

test('restoring a damaged backup leaves the file system unchanged', async () => {
  const changed = Buffer.from(bytes);
  const at = changed.length - 30;
  changed[at] = (changed[at] ?? 0) ^ 1;
  const { dataDir, restored } = await attempt('damaged', changed);
  await assert.rejects(restored, /damaged or truncated/);
  await assert.rejects(readdir(dataDir), { code: 'ENOENT' });
});

test('restore refuses a non-empty directory and leaves it unchanged', async () => {
  await mkdir(join(folder, 'full'));
  await writeFile(join(folder, 'full', 'peer-key'), 'of another');
  const { dataDir, restored } = await attempt('full', bytes);
  await assert.rejects(restored, /full is not empty .*peer-key.*--data-dir/);
  assert.deepEqual(await readdir(dataDir), ['peer-key']);
});

async function stateIn(dataDir: string) {
  await using store = await openLevelLogStore({ directory: join(dataDir, 'log') });
  const { image, entries } = await store.load();
  return await replayLog(store, image, entries);
}

test('restore replaces a stopped node that was never used, and keeps its files', async () => {
  const unused = await attempt('packaged', await bytesOf(backupOf(new StateStore(), [])));
  await unused.restored;
  const key = await readFile(join(unused.dataDir, 'peer-key'));
  {
    await using _running = await openLevelLogStore({ directory: join(unused.dataDir, 'log') });
    await assert.rejects((await attempt('packaged', bytes)).restored, { code: 'LOCKED' });
  }
  const { setAside = assert.fail() } = await (await attempt('packaged', bytes)).restored;
  assert.deepEqual(await readFile(join(setAside, 'peer-key')), key);
  assert.equal((await stateIn(unused.dataDir)).tasks().length, 1);
  await assert.rejects((await attempt('packaged', bytes)).restored, /is not empty/);
});

test('restore refuses a node whose state has content, or which has the files of a volume', async () => {
  const used = await attempt('used', await bytesOf(backupOf(stateWithFile().stateStore, [])));
  await used.restored;
  await assert.rejects((await attempt('used', bytes)).restored, /is not empty/);
  const left = await attempt('left', await bytesOf(backupOf(new StateStore(), [])));
  await left.restored;
  await mkdir(join(left.dataDir, 'volumes/v1'), { recursive: true });
  await assert.rejects((await attempt('left', bytes)).restored, /is not empty/);
});

test("a rehearsal closes every tenant's network, and another restore none", async () => {
  const { stateStore, apply, files } = stateWithFile();
  for (const name of ['acme', 'acme.web'])
    apply({
      type: 'tenant-put',
      tenant: { name, weight: 7, limits: NO_LIMITS, network: ['public'], createdAtMs: 5 },
    });
  const content = await bytesOf(backupOf(stateStore, files, [], SUPPORTED_LEVEL));
  const restoredAs = async (name: string, isRehearsal: boolean) => {
    const { dataDir, restored } = await attempt(name, content, isRehearsal);
    const { newClusterId } = await restored;
    const { restoration, tenants } = await stateIn(dataDir);
    assert.equal(restoration?.clusterId, newClusterId);
    assert.partialDeepStrictEqual(tenants.get('acme'), { weight: 7, createdAtMs: 5 });
    const outermost = (tenant: string) => tenants.networkRulesOf(tenant)[0]?.rules;
    return { role: restoration?.role, usual: outermost('default'), web: outermost('acme.web') };
  };
  assert.deepEqual(await restoredAs('rehearsal', true), { role: 'rehearsal', usual: [], web: [] });
  assert.deepEqual(await restoredAs('copy', false), { role: 'copy', usual: undefined, web: ['public'] });
});

test('restore takes the directory of a node that was stopped during its first start', async () => {
  await mkdir(join(folder, 'early'));
  for (const name of ['ballast', 'clock']) await writeFile(join(folder, 'early', name), '');
  assert.equal((await (await attempt('early', bytes)).restored).setAside, undefined);
});

test('restore leaves a node in place that was put to use during the download', async () => {
  const dataDir = join(folder, 'overtaken');
  async function* open() {
    await mkdir(join(dataDir, 'volumes/v1'), { recursive: true });
    yield bytes;
  }
  const restored = restore({ file: { open }, dataDir }, { clock: systemClock, random: systemRandom });
  await assert.rejects(restored, /is not empty/);
  assert.deepEqual(await readdir(dataDir), ['volumes']);
});
