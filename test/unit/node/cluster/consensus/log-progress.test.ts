import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Rig } from './rig.ts';

test('a hung disk stops the progress, and is a warning while there is no leader', async () => {
  await using rig = new Rig();
  const [a, , c] = await rig.cluster(['a', 'b', 'c']);
  const store = rig.stores.get('c');
  assert.ok(a && c && store);
  await rig.clock.pass(1000);
  const before = c.driver.logProgress();
  assert.equal(before.index, a.driver.liveCommitIndex);
  store.autoSync = false;
  await a.propose('x');
  await rig.clock.pass(5000);
  assert.deepEqual(
    [c.machine.applied, c.driver.logProgress(), c.driver.healthWarning],
    [['x'], before, null],
  );
  rig.away.add('c');
  await rig.clock.pass(5000);
  assert.equal(c.driver.liveCommitIndex, null);
  assert.match(c.driver.healthWarning ?? '', /disk/);
  store.sync();
  await rig.clock.pass(100);
  assert.deepEqual([c.driver.logProgress().index, c.driver.healthWarning], [before.index + 1, null]);
});

test('each chunk of a snapshot counts as progress, when it is downloaded and when it is loaded', async () => {
  await using rig = new Rig();
  const [a, , c] = await rig.cluster(['a', 'b', 'c'], { snapshotEntries: 20, trailingEntries: 2 });
  assert.ok(a && c);
  rig.away.add('c');
  for (let count = 0; count < 30; count += 1) await a.propose('x');
  await rig.clock.pass(100);
  const seen: number[] = [];
  rig.corrupt = (part) => {
    seen.push(c.driver.logProgress().chunks);
    return part;
  };
  rig.away.delete('c');
  await rig.clock.until(() => c.machine.applied.length === 30);
  assert.deepEqual(seen.slice(0, 3), [0, 1, 2]);
  assert.equal(c.driver.logProgress().chunks, 2 * seen.length);
});
