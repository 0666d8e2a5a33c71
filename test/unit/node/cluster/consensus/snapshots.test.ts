/** Log compaction, and members that catch up from a snapshot. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ConsensusOptions } from '../../../../../node/cluster/consensus/options.ts';
import { Rig, type RigNode } from './rig.ts';

const SHORT: Partial<ConsensusOptions> = { snapshotEntries: 50, trailingEntries: 10 };

async function proposeMany(node: RigNode, from: number, to: number): Promise<void> {
  for (let number = from; number <= to; number += 1) assert.ok((await node.propose(String(number))).ok);
}
const numbers = (to: number): string[] => Array.from({ length: to }, (_, at) => String(at + 1));

test('snapshots bound the size of the log, and a restart restores the snapshot and the entries after it', async () => {
  await using rig = new Rig();
  const [a] = await rig.cluster(['a'], SHORT);
  assert.ok(a);
  await proposeMany(a, 1, 500);
  await rig.clock.pass(100);
  const disk = rig.stores.get('a')?.disk;
  assert.ok(disk && disk.entries.length < 130, `${disk?.entries.length} entries on disk`);
  assert.equal(new Set([...disk.chunks.keys()].map((key) => key.split('/')[0])).size, 1, 'one image');
  rig.crash('a');
  const again = await rig.add('a', SHORT);
  await rig.clock.until(() => again.driver.status().ready);
  assert.deepEqual(again.machine.applied, numbers(500));
  await proposeMany(again, 501, 510);
  assert.deepEqual(again.machine.applied, numbers(510));
});

test("a member that missed compacted entries catches up from the leader's snapshot", async () => {
  await using rig = new Rig();
  const [a, , c] = await rig.cluster(['a', 'b', 'c'], SHORT);
  assert.ok(a && c);
  await proposeMany(a, 1, 20);
  rig.away.add('c');
  await proposeMany(a, 21, 400);
  rig.away.delete('c');
  await rig.clock.until(() => c.machine.applied.length === 400);
  assert.deepEqual(c.machine.applied, numbers(400));
  const isKnown = () => a.driver.status().progress.get('c')?.matchIndex === a.driver.status().lastIndex;
  await rig.clock.until(isKnown);
  // The member that caught up counts toward the quorum again.
  rig.away.add('b');
  await proposeMany(a, 401, 405);
  assert.deepEqual(a.machine.applied, numbers(405));
});

test('a member that joins after compaction starts from a snapshot', async () => {
  await using rig = new Rig();
  const [a] = await rig.cluster(['a'], SHORT);
  assert.ok(a);
  await proposeMany(a, 1, 300);
  const b = await rig.add('b', SHORT);
  b.driver.introduce(['a']);
  assert.ok((await a.driver.changeConfiguration({ type: 'add-learner', node: 'b' })).ok);
  await rig.clock.until(() => b.machine.applied.length === 300);
  assert.deepEqual(b.driver.status().configuration, a.driver.status().configuration);
  const promoted = a.driver.changeConfiguration({ type: 'promote', node: 'b' });
  await rig.clock.pass(100);
  assert.ok((await promoted).ok);
  rig.crash('b');
  const again = await rig.add('b', SHORT);
  await rig.clock.until(() => again.machine.applied.length === 300);
});

test('an interrupted or invalid snapshot changes nothing, and the next one is installed', async () => {
  await using rig = new Rig();
  const [a, , c] = await rig.cluster(['a', 'b', 'c'], SHORT);
  assert.ok(a && c);
  rig.away.add('c');
  await proposeMany(a, 1, 300);
  let broken = 0;
  rig.corrupt = (part) => {
    broken += 1;
    if (broken < 4) return null;
    return broken < 8 ? { ...part, chunk: Uint8Array.of(0xff) } : part;
  };
  rig.away.delete('c');
  await rig.clock.until(() => broken === 7);
  assert.deepEqual(c.machine.applied, []);
  await rig.clock.until(() => c.machine.applied.length === 300);
  assert.deepEqual(c.fatal, []);
});

test("a snapshot from a term above the node's current term is not installed", async () => {
  await using rig = new Rig();
  const [a, , c] = await rig.cluster(['a', 'b', 'c'], SHORT);
  assert.ok(a && c);
  rig.away.add('c');
  await proposeMany(a, 1, 300);
  let parts = 0;
  let chunks = 0;
  // As if another election happened during the download.
  rig.corrupt = (part) => {
    chunks = part.chunks;
    return ++parts <= chunks ? { ...part, at: { ...part.at, term: part.at.term + 1 } } : part;
  };
  rig.away.delete('c');
  await rig.clock.until(() => c.machine.applied.length === 300 || c.fatal.length > 0);
  assert.deepEqual(c.fatal, []);
  assert.equal(parts, 2 * chunks);
});

test('a reset while a snapshot is being written leaves no part of the snapshot behind', async () => {
  await using rig = new Rig();
  const [a] = await rig.cluster(['a'], { snapshotEntries: 5, trailingEntries: 0 });
  const store = rig.stores.get('a');
  assert.ok(a && store);
  await proposeMany(a, 1, 30);
  await a.driver.reset();
  const { entries, image, base } = await store.load();
  assert.deepEqual([entries.length, image, base.index, a.machine.applied], [0, null, 0, []]);
});
