import assert from 'node:assert/strict';
import { test } from 'node:test';
import { StateCheck } from '../../../../../node/api/service/status/state-check.ts';
import type { ClusterDigest } from '../../../../../protocols/schema/capacity.ts';
import { peerId } from '../../../../support/builders/entities.ts';
import { eventually } from '../../../../support/eventually.ts';
import { spec, stateWithTask } from '../../cluster/state/fixtures.ts';

const versions = { members: 0, tasks: 0, profiles: 0, runs: 0, models: 0, observations: 0 };

/** A node that receives the latest state checksum of `master`, as if by gossip. */
function nodeWith(master: () => StateCheck | null) {
  const { stateStore, apply } = stateWithTask();
  const lastDigest = (): ClusterDigest | null => {
    const checksum = master()?.newest;
    const digest = { term: 1, master: peerId('master'), commitIndex: 1, versions, queued: 0, running: 0 };
    return { ...digest, ...(checksum && { checksum }) };
  };
  const check = new StateCheck({ changes: 10 }, { stateStore, lastDigest });
  check.start();
  const run = (id: string): void => void apply({ type: 'run-create', spec: spec(id), assignment: null });
  return { stateStore, check, run };
}

test('the state is checksummed less often while the run queue is long', async (t) => {
  const { stateStore, check, run } = nodeWith(() => null);
  t.mock.getter(stateStore, 'queueLength', () => 20_000);
  for (let id = 0; id < 45; id += 1) run(`r${id}`);
  await eventually('a checksum', () => check.newest !== undefined);
  assert.equal(check.newest?.number, 4);
});

test("a node warns if its state checksum differs from the master's, also after a snapshot", async () => {
  const master = nodeWith(() => null);
  const same = nodeWith(() => master.check);
  const other = nodeWith(() => master.check);
  for (let id = 0; id < 15; id += 1) {
    master.run(`r${id}`);
    same.run(`r${id}`);
    other.run(id === 3 ? 'another' : `r${id}`);
  }
  const all = [master, same, other];
  await eventually('checksums', () => all.every(({ check }) => check.newest?.number === 1));
  assert.deepEqual(
    [same.check.healthWarning, /differs from the master's/.test(other.check.healthWarning ?? '')],
    [null, true],
  );

  const restored = nodeWith(() => master.check);
  const image = restored.stateStore.restore();
  for (const chunk of master.stateStore.snapshot()) image.take(chunk);
  image.finish();
  for (let id = 15; id < 25; id += 1) for (const { run } of [master, restored]) run(`r${id}`);
  await eventually('the next', () => [master, restored].every(({ check }) => check.newest?.number === 2));
  assert.equal(restored.check.healthWarning, null);
  assert.deepEqual(restored.check.newest, master.check.newest);
  assert.equal(same.check.healthWarning, null, 'it is behind, and nothing is compared');
});
