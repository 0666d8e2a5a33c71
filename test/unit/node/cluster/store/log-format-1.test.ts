import assert from 'node:assert/strict';
import { cpSync, readdirSync, statSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { BinaryWriter, WireType } from '@bufbuild/protobuf/wire';
import { Level } from 'level';
import { loadIdentity } from '../../../../../node/cluster/membership/cluster-identity.ts';
import { StateStore } from '../../../../../node/cluster/state/state-store.ts';
import { openLevelLogStore } from '../../../../../node/cluster/store/level-log-store.ts';
import { type Database, entryKey, LOG_END, LOG_PREFIX } from '../../../../../node/cluster/store/log-keys.ts';
import { unpack } from '../../../../release/compat/fixture.ts';

const openRaw = (directory: string): Database => new Level(directory, { valueEncoding: 'view' });

async function append(directory: string, commands: readonly object[]): Promise<void> {
  await using database = openRaw(directory);
  let index = (await database.keys({ gte: LOG_PREFIX, lt: LOG_END }).all()).length;
  for (const command of commands) {
    index += 1;
    const entry = new BinaryWriter().tag(1, WireType.Varint).uint64(2).tag(2, WireType.Varint).uint64(index);
    await database.put(
      entryKey(index),
      entry.tag(4, WireType.LengthDelimited).string(JSON.stringify(command)).finish(),
    );
  }
}

async function migrate(directory: string) {
  await using store = await openLevelLogStore({ directory });
  return { ...(await store.load()), identity: await loadIdentity(store) };
}

test('a crash at any point of the format 1 migration leads to the same migrated log', async () => {
  using fixture = unpack('83533c5');
  const log = join(fixture.dataDir, 'log');
  const expected = await migrate(log);
  assert.equal(expected.hardState.votedFor, fixture.peer);
  assert.equal(expected.hardState.term, expected.entries.at(-1)?.term);
  assert.equal(expected.identity?.clusterId, fixture.clusterId);
  // LevelDB's write-ahead log now holds the migration and nothing else.
  const journal = readdirSync(log).find((name) => name.endsWith('.log')) ?? '';
  const { size } = statSync(join(log, journal));
  assert.ok(size > 1000);
  for (const length of [0, 9, Math.floor(size / 2), size - 1, size]) {
    const crashed = `${log}-${length}`;
    cpSync(log, crashed, { recursive: true });
    truncateSync(join(crashed, journal), length);
    assert.deepEqual(await migrate(crashed), expected);
  }
});

test('the log migration names a record that it cannot convert, and leaves the log unchanged', async () => {
  using fixture = unpack('83533c5');
  const log = join(fixture.dataDir, 'log');
  await append(log, [{ type: 'run-cancel' }]);
  const records = async () => {
    await using database = openRaw(log);
    return await database.iterator().all();
  };
  const before = await records();
  await assert.rejects(migrate(log), /cannot migrate.*record log\/\d+: "runId" is missing/);
  assert.deepEqual(await records(), before);
});

test('the log migration retains a member that rejoined, and retires an obsolete model', async () => {
  using fixture = unpack('83533c5');
  const log = join(fixture.dataDir, 'log');
  const { peer: id } = fixture;
  const score = { loss: 1, within: 1, waysRatio: 1, questions: 1 };
  const model = {
    sha256: 'a'.repeat(64),
    size: 1,
    base: 0,
    before: score,
    after: score,
    seed: 1,
    backend: 'wasm',
    extent: { functions: 1, curves: 1, points: 1 },
    learned: { tasks: 1, points: 1 },
    node: id,
    trainedAtMs: 1.5,
  };
  await append(log, [
    { type: 'member-remove', id },
    { type: 'member-put', member: { id, name: 'back', addresses: [], joinedAtMs: 1 } },
    { type: 'model-put', model },
    { type: 'model-select', version: 1 },
  ]);
  const stateStore = new StateStore();
  for (const entry of (await migrate(log)).entries)
    if (entry.kind === 'command') stateStore.apply(entry.data, entry.index);
  assert.equal(stateStore.member(id)?.name, 'back');
  assert.equal(stateStore.models.current, 0);
  assert.equal(stateStore.audit().at(-1)?.action, 'retire');
});
