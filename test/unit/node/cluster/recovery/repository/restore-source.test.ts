import assert from 'node:assert/strict';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { systemClock, systemRandom } from '../../../../../../node/base/os/adapters.ts';
import { KeyRing } from '../../../../../../node/base/secrets/key-ring.ts';
import { BACKUP_OWNER, keyIdOf, open } from '../../../../../../node/base/secrets/sealing.ts';
import { replayLog } from '../../../../../../node/cluster/recovery/recover.ts';
import { KEY_FILE, STATE_FILE } from '../../../../../../node/cluster/recovery/repository/catalog.ts';
import { credentialsIn } from '../../../../../../node/cluster/recovery/repository/repository.ts';
import {
  MAX_PASSED_OVER_MS,
  sourceIn,
} from '../../../../../../node/cluster/recovery/repository/restore-source.ts';
import { restore } from '../../../../../../node/cluster/recovery/restore.ts';
import { openLevelLogStore } from '../../../../../../node/cluster/store/level-log-store.ts';
import { SUPPORTED_LEVEL } from '../../../../../../protocols/schema/features.ts';
import { directoryWith } from '../../../../../support/builders/directories.ts';
import { aVolume } from '../../../../../support/builders/volumes.ts';
import type { FakeRepository } from '../../../../../support/fake-repository.ts';
import { backupCluster, KEY } from '../../../master/backups/fixture.ts';
import { TASK } from '../../state/fixtures.ts';
import { backupOf, bytesOf } from '../fixtures.ts';

const ACCESS = { address: '/moved', credentials: { password: 'new password' } };

/** Leaves what 0.7.1 writes. */
function removeSets(repository: FakeRepository): void {
  repository.snapshots = repository.snapshots
    .filter(({ tags }) => !tags.includes('part=set'))
    .map((each) => ({ ...each, tags: each.tags.filter((tag) => !/^(sets|setId)=/.test(tag)) }));
}

/** The second of three backups lacks the volume `data`, and only the third has `late`. */
async function setUp(t: TestContext) {
  const cluster = backupCluster();
  const { repository, stateStore, replies, addVolume, backUp, clock } = cluster;
  addVolume();
  addVolume({ id: 'v2', name: 'other' });
  await cluster.setUp();
  const firstMs = clock.nowMs();
  const { snapshot = assert.fail() } = replies;
  replies.snapshot = (request) => (request.volume.name === 'data' ? null : snapshot(request));
  await backUp();
  replies.snapshot = snapshot;
  addVolume({ id: 'v3', name: 'late' });
  await backUp();
  const folder = directoryWith(t);
  const dataDir = join(folder, 'node');
  /** Fills the repository's state and keys, which the fixture leaves out. */
  const restoreAt = async (atMs: number | undefined, key = KEY, damaged = '') => {
    await (await KeyRing.open(join(folder, KEY_FILE))).add(key);
    repository.read = async function* (_snapshot, file) {
      if (file === STATE_FILE)
        yield Buffer.from(await bytesOf(backupOf(stateStore, [], [], SUPPORTED_LEVEL)));
      else yield file === KEY_FILE ? readFileSync(join(folder, file)) : Buffer.of(0);
    };
    repository.damaged.add(damaged);
    const file = await sourceIn(repository, { ...ACCESS, atMs });
    return restore({ file, dataDir }, { clock: systemClock, random: systemRandom });
  };
  return { ...cluster, firstMs, dataDir, restoreAt };
}

test('a restore says from which backup each volume comes, and takes none from a later one', async (t) => {
  const { restoreAt, firstMs } = await setUp(t);
  const { volumes } = await restoreAt(firstMs + 1000);
  assert.deepEqual(
    volumes.map(({ name, savedAtMs, isOlder }) => ({ name, savedAtMs, isOlder })),
    [
      { name: 'data', savedAtMs: firstMs, isOlder: true },
      { name: 'other', savedAtMs: firstMs + 1000, isOlder: false },
      { name: 'late', savedAtMs: null, isOlder: true },
    ],
  );
});

test('a restored node has the keys, and a plan to import the volumes with the given credentials', async (t) => {
  const { restoreAt, dataDir, stateStore, plan } = await setUp(t);
  await restoreAt(undefined);
  const keyFile = join(dataDir, 'cluster-key');
  assert.deepEqual((await KeyRing.open(keyFile)).ids(), [keyIdOf(KEY)]);
  assert.equal(statSync(keyFile).mode & 0o777, 0o600);
  await using store = await openLevelLogStore({ directory: join(dataDir, 'log') });
  for (const entry of (await store.load()).entries)
    if (entry.kind === 'command') stateStore.apply(entry.data, entry.index);
  assert.partialDeepStrictEqual(plan(), {
    address: '/moved',
    clusterId: 'cluster',
    restoring: { backup: 'b3', nodes: [aVolume().node] },
  });
  const secrets = plan().secrets.flatMap((each) => open(KEY, BACKUP_OWNER, each) ?? []);
  assert.deepEqual(credentialsIn(secrets), ACCESS.credentials);
});

test('a backup without its key is refused, and leaves the data directory empty', async (t) => {
  const { restoreAt, dataDir } = await setUp(t);
  await assert.rejects(restoreAt(undefined, new Uint8Array(32).fill(1)), /lacks its key/);
  assert.deepEqual(readdirSync(dataDir), []);
});

test('a time before the first backup, an empty repository and a missing one are told apart', async (t) => {
  const { restoreAt, firstMs, repository } = await setUp(t);
  await assert.rejects(restoreAt(firstMs - 1000), /give a later --at/);
  repository.snapshots = [];
  await assert.rejects(restoreAt(undefined), /no finished backup/);
  repository.repositoryId = null;
  await assert.rejects(restoreAt(undefined), /no repository at \/moved/);
});

test('a volume whose backup ends in damage is named, and the rest is restored', async (t) => {
  const { restoreAt, dataDir } = await setUp(t);
  const { volumes } = await restoreAt(undefined, KEY, 'default_other.tar');
  assert.deepEqual(
    volumes.map(({ problem }) => problem),
    [undefined, 'restic: ciphertext verification failed', undefined],
  );
  assert.ok(readdirSync(dataDir).includes('log'));
});

test('a restore passes over the backups whose state has failed, and says which', async (t) => {
  const { restoreAt, world, backUp, clock } = await setUp(t);
  const completeMs = clock.nowMs();
  world.missing.add(TASK.sha256);
  await backUp();
  await backUp();
  await backUp();
  const { isComplete, passedOverAtMs, hidesLater, volumes } = await restoreAt(undefined);
  assert.deepEqual({ isComplete, hidesLater }, { isComplete: true, hidesLater: false });
  assert.deepEqual(
    passedOverAtMs,
    [3000, 2000, 1000].map((afterMs) => completeMs + afterMs),
  );
  assert.ok(volumes.every(({ savedAtMs, isOlder }) => savedAtMs === completeMs && !isOlder));
});

test('a failed backup that is named by its time is restored as incomplete', async (t) => {
  const { restoreAt, world, backUp, clock } = await setUp(t);
  world.missing.add(TASK.sha256);
  await backUp();
  assert.partialDeepStrictEqual(await restoreAt(clock.nowMs()), { isComplete: false, passedOverAtMs: [] });
});

test('a later backup with an unreadable snapshot is told from one that was interrupted', async (t) => {
  for (const [lacksKeys, isSnapshotDamaged] of [
    [true, true],
    [true, false],
    [false, true],
  ] as const) {
    const { restoreAt, repository, backUp } = await setUp(t);
    await backUp();
    if (lacksKeys) repository.snapshots.pop();
    repository.isSnapshotDamaged = isSnapshotDamaged;
    assert.equal((await restoreAt(undefined)).hidesLater, lacksKeys && isSnapshotDamaged);
  }
});

test('a restore does not go back for days unless it is told to', async (t) => {
  const { restoreAt, repository, world, backUp, clock } = await setUp(t);
  const completeMs = clock.nowMs();
  world.missing.add(TASK.sha256);
  clock.advance(MAX_PASSED_OVER_MS - 1000);
  await backUp();
  assert.ok(await sourceIn(repository, { ...ACCESS, atMs: undefined }));
  await backUp();
  await assert.rejects(restoreAt(undefined), /the complete one with --at .*, or the newest with --at /);
  assert.equal((await restoreAt(completeMs)).isComplete, true);
});

test('a restore takes no volume from a failed backup of 0.7.1 that it has passed over', async (t) => {
  const { restoreAt, repository, replies, backUp, clock } = await setUp(t);
  const completeMs = clock.nowMs();
  const { snapshot = assert.fail() } = replies;
  replies.snapshot = (request) => (request.volume.name === 'data' ? null : snapshot(request));
  await backUp();
  removeSets(repository);
  const { passedOverAtMs, volumes } = await restoreAt(undefined);
  assert.deepEqual(passedOverAtMs, [completeMs + 1000]);
  assert.deepEqual(
    volumes.map(({ savedAtMs }) => savedAtMs),
    [completeMs, completeMs, completeMs],
  );
});

test('the restored plan calls its own backup the last complete one, and the one before is named', async (t) => {
  const { restoreAt, firstMs, dataDir, clock } = await setUp(t);
  assert.equal((await restoreAt(undefined)).earlierAtMs, firstMs + 1000);
  await using store = await openLevelLogStore({ directory: join(dataDir, 'log') });
  const { image, entries } = await store.load();
  assert.deepEqual((await replayLog(store, image, entries)).backupPlan?.complete, {
    startedAtMs: 1000,
    endedAtMs: clock.nowMs(),
  });
});

test('backups of 0.6.0 that lack a volume are passed over too', async (t) => {
  for (const failures of [0, 2]) {
    const { restoreAt, repository, replies, backUp, clock } = await setUp(t);
    const completeMs = clock.nowMs();
    replies.snapshot = () => null;
    for (let count = 0; count < failures; count++) await backUp();
    removeSets(repository);
    for (const each of repository.snapshots)
      each.tags = each.tags.filter((tag) => !tag.startsWith('isComplete'));
    const { isComplete, passedOverAtMs, volumes } = await restoreAt(undefined);
    assert.deepEqual(
      { isComplete, passedOver: passedOverAtMs?.length },
      { isComplete: true, passedOver: failures },
    );
    assert.ok(volumes.every(({ savedAtMs, isOlder }) => savedAtMs === completeMs && !isOlder));
  }
});

test('a volume that has failed for weeks ages neither the state nor another volume', async (t) => {
  const { restoreAt, replies, backUp, clock } = await setUp(t);
  const completeMs = clock.nowMs();
  const { snapshot = assert.fail() } = replies;
  replies.snapshot = (request) => (request.volume.name === 'data' ? null : snapshot(request));
  for (let week = 0; week < 5; week++) {
    clock.advance(7 * 86_400_000);
    await backUp();
  }
  assert.partialDeepStrictEqual(await restoreAt(undefined), {
    isComplete: true,
    passedOverAtMs: [],
    volumes: [
      { name: 'data', savedAtMs: completeMs, isOlder: true },
      { name: 'other', savedAtMs: clock.nowMs(), isOlder: false },
    ],
  });
});
