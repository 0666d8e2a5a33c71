import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ModelSync } from '../../../../../node/api/service/sync/model-sync.ts';
import { profileOf } from '../../../../support/builders/entities.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { FakeModelHost } from '../../../../support/fake-model-host.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { MemoryBlobStore } from '../../cluster/mesh/fleet.ts';
import { candidate, stateWithTask, TASK } from '../../cluster/state/fixtures.ts';

function setUp() {
  const { stateStore, apply } = stateWithTask();
  const clock = new FakeClock();
  const host = new FakeModelHost();
  const blobStore = new MemoryBlobStore();
  const elsewhere = new MemoryBlobStore();
  const told: [string, object][] = [];
  const verified: string[] = [];
  let changes = 0;
  const keeper = new ModelSync({
    stateStore,
    host,
    clock,
    blobStore: Object.assign(blobStore, {
      verify: async (sha256: string) => {
        verified.push(sha256);
        return true;
      },
    }),
    blobSync: {
      ensure: async (sha256) => {
        const bytes = elsewhere.blobs.get(sha256);
        if (bytes) blobStore.blobs.set(sha256, bytes);
        return blobStore.has(sha256);
      },
    },
    onChange: () => {
      changes += 1;
    },
    logger: {
      ...silentLogger,
      info: (fields, message) => told.push([message, fields]),
      warn: (fields, message) => told.push([message, fields]),
    },
  });
  const put = (text: string, base: number) =>
    apply({
      type: 'model-put',
      model: candidate({ base, sha256: elsewhere.add(new TextEncoder().encode(text)) }),
    });
  const rest = async (ms = 1): Promise<void> => {
    clock.advance(ms);
    await settled();
    await settled();
  };
  return {
    stateStore,
    apply,
    clock,
    host,
    elsewhere,
    blobStore,
    keeper,
    told,
    verified,
    put,
    rest,
    changes: () => changes,
  };
}

test('model sync loads the selected version: the newest, an older one, or the shipped one', async () => {
  const { keeper, put, apply, host, rest, changes } = setUp();
  keeper.start();
  await rest();
  assert.deepEqual(host.loaded, [], 'there is nothing to do');
  put('one', 0);
  await rest();
  put('two', 1);
  await rest();
  apply({ type: 'model-select', version: 1 });
  await rest();
  apply({ type: 'model-select', version: 0 });
  await rest();
  assert.deepEqual(host.loaded, ['1 one', '2 two', '1 one', 'shipped']);
  assert.equal(changes(), 4);
  keeper.stop();
});

test('model sync fetches only the current version after log replay', async () => {
  const { keeper, put, host, rest } = setUp();
  put('one', 0);
  put('two', 1);
  keeper.start();
  await rest();
  assert.deepEqual(host.loaded, ['2 two']);
  keeper.stop();
});

test('if weights are missing, model sync keeps the current model, warns once, and retries with backoff', async () => {
  const { keeper, put, host, elsewhere, rest, told, clock } = setUp();
  put('one', 0);
  const kept = new Map(elsewhere.blobs);
  elsewhere.blobs.clear();
  keeper.start();
  await rest();
  assert.equal(host.version, 0);
  assert.match(keeper.healthWarning ?? '', /version 1 can't be used: no member provided its file/);
  for (const ms of [1_000, 2_000, 4_000]) await rest(ms);
  assert.equal(told.length, 1);
  assert.deepEqual(told[0], [
    'model version missing',
    { version: 1, reason: 'no member provided its file', keeps: 0, retryMs: 1_000 },
  ]);
  for (const [sha256, bytes] of kept) elsewhere.blobs.set(sha256, bytes);
  await rest(7_000);
  assert.equal(host.version, 0, 'not yet asked again');
  await rest(1_000);
  assert.equal(host.version, 1);
  assert.equal(keeper.healthWarning, null);
  keeper.stop();
  assert.deepEqual(clock.pending(), []);
});

test('model sync verifies the blob of weights that fail to load, and retries', async () => {
  const { keeper, put, host, rest, verified } = setUp();
  host.refusal = 'the weights are damaged';
  put('one', 0);
  keeper.start();
  await rest();
  assert.match(keeper.healthWarning ?? '', /damaged/);
  assert.equal(verified.length, 1);
  host.refusal = null;
  await rest(1_000);
  assert.deepEqual(host.loaded, ['1 one']);
  keeper.stop();
});

test('model sync loads the newest version if the selection changes during a load', async () => {
  const { keeper, put, host, rest } = setUp();
  keeper.start();
  put('one', 0);
  put('two', 1);
  await rest();
  assert.deepEqual(host.loaded, ['2 two']);
  const load = host.load.bind(host);
  host.load = (version, weights) => {
    if (version === 3) put('four', 3);
    return load(version, weights);
  };
  put('three', 2);
  await rest();
  await rest();
  assert.equal(host.version, 4);
  keeper.stop();
});

test('model sync warms up the model once a profile exists, whether added before or after startup', (t) => {
  for (const isBefore of [true, false]) {
    const { keeper, apply, host } = setUp();
    const { mock } = t.mock.method(host, 'warmUp');
    if (!isBefore) keeper.start();
    assert.equal(mock.callCount(), 0);
    apply({ type: 'profile-put', profile: profileOf({ taskId: TASK.id }) });
    if (isBefore) keeper.start();
    assert.equal(mock.callCount(), 1);
  }
});
