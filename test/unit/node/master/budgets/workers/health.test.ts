/** Workers leave the nodes that cannot start or keep them. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { textOf } from '../../../../../support/problems.ts';
import { IDS, version, workerCluster } from './fixture.ts';

const one = version('v1', { scale: { worker: 1 } });
const three = version('v1', { scale: { worker: 3 } });

test('a worker that keeps exiting moves, and its node is named once it stays up elsewhere', async () => {
  for (const lifetimeMs of [300, 5000, 15_000]) {
    const { after, damage, sick, counts, status } = workerCluster([one]);
    assert.equal(await after(70), 'v1@a');
    damage('a', lifetimeMs);
    assert.deepEqual([await after(lifetimeMs / 1000 + 7), sick()], ['v1@b', null]);
    await after(30);
    assert.match(sick() ?? '', /shop of tenant default .*worker: it exited with status 1/);
    assert.partialDeepStrictEqual(status(), { state: 'ready', running: 1, failing: 0, reason: null });
    assert.deepEqual([await after(125), sick(), counts.most], ['v1@b', null, 1]);
  }
});

test('a rare crash, or a regular clean exit, moves nothing', async () => {
  for (const [seconds, exitStatus] of [
    [65, 1],
    [15, 0],
  ] as const) {
    const { after, launched, journey } = workerCluster([one]);
    for (let round = 0; round < 4; round++) {
      await after(seconds);
      launched.at(-1)?.process.exit({ exitStatus });
    }
    assert.deepEqual([await after(3), journey()], ['v1@a', 'a']);
  }
});

test('code that fails everywhere, early or late, marks no node and stops moving', async () => {
  for (const lifetimeMs of [300, 8000, 20_000]) {
    const { after, damage, sick, journey, status, master } = workerCluster([one]);
    damage('v1', lifetimeMs);
    for (let step = 0; step < 60; step++) {
      await after(5);
      assert.equal(sick(), null);
    }
    assert.equal(journey(), 'abc');
    assert.partialDeepStrictEqual(status(), { state: 'failing', running: 0, failing: 1 });
    assert.match(
      textOf(master.workers.problems()) ?? '',
      /0 of 1 worker of type \w+ running, 1 in a crash loop; it exited/,
    );
  }
});

test('an old process that lives on is no evidence against the nodes of new ones', async () => {
  const { after, lifetimes, launched, sick } = workerCluster([three]);
  await after(70);
  lifetimes.set('v1', 300);
  launched[0]?.process.exit();
  for (let step = 0; step < 20; step++) {
    await after(2);
    assert.equal(sick(), null);
  }
});

test('a worker returns to a repaired node when the only other one fails', async () => {
  const { after, damage, lifetimes } = workerCluster([one], 2);
  damage('a');
  assert.equal(await after(20), 'v1@b');
  lifetimes.clear();
  damage('b');
  assert.equal(await after(8), 'v1@a');
});

test('a worker that an outage of all nodes has left on a sick one moves again', async () => {
  const { after, damage, lifetimes, journey } = workerCluster([one], 2);
  await after(70);
  damage('b');
  damage('v1');
  await after(15);
  lifetimes.delete('v1');
  assert.deepEqual([journey(), await after(35)], ['ab', 'v1@a']);
});

test('a worker moves if its node cannot launch it, gets no settings, or reports nothing', async () => {
  for (const [fault, seconds, reason] of [
    ['launch', 1, /no interpreter/],
    ['instance-order', 13, /not received its settings/],
    ['instance-workers', 17, /does not report it/],
  ] as const) {
    const { after, faults, dropped, sick } = workerCluster([one]);
    if (fault === 'launch') faults.set(IDS.a, 'broken');
    dropped.add(`${IDS.a} ${fault}`);
    assert.equal(await after(seconds), 'v1@b', fault);
    await after(12);
    assert.match(sick() ?? '', reason);
  }
});

test('a worker without memory, or whose code does not arrive, is reported with the cause', async () => {
  for (const [machineState, seconds, reason] of [
    [{ memoryBytes: 1 }, 10, /too little free memory/],
    [{ fetchMs: 500_000 }, 120, /still fetching/],
  ] as const) {
    const { after, machine, status, deploy } = workerCluster([one], 1);
    await after(12);
    Object.assign(machine, machineState);
    deploy({ ...three, id: 'v2' });
    await after(seconds - 1);
    assert.equal(status()?.reason, null);
    await after(4);
    assert.match(status()?.reason ?? '', reason);
  }
});

test('a worker whose end is never confirmed is replaced after its grace period', async () => {
  const { after, dropped, deploy } = workerCluster([
    version('v1', { scale: { worker: 1 }, grace_seconds: 60 }),
  ]);
  await after(12);
  dropped.add(`${IDS.a} instance-released`);
  deploy(version('v2', { scale: { worker: 1 } }));
  assert.deepEqual([await after(74), await after(3)], ['', 'v2@a']);
});

test('workers spread again after a node returns, without exceeding the scale', async () => {
  const { after, silent, counts, launched } = workerCluster([three]);
  await after(30);
  silent.add(IDS.c);
  assert.equal(await after(30), 'v1@a v1@a v1@b');
  silent.clear();
  counts.most = 0;
  assert.deepEqual([await after(18), await after(6)], ['v1@a v1@a v1@b', 'v1@a v1@b v1@c']);
  await after(60);
  assert.deepEqual([counts.most, launched.length], [3, 5]);
});

test('a sick node is tried less and less often, and not by the next version', async () => {
  const { after, damage, launched, deploy } = workerCluster([three]);
  await after(70);
  damage('c');
  const tries = () => launched.filter(({ node }) => node === IDS.c).length;
  await after(60);
  assert.equal(tries(), 3);
  await after(100);
  assert.equal(tries(), 6);
  deploy(version('v2', { scale: { worker: 3 } }));
  assert.match(await after(25), /^v2@a v2@[ab] v2@b$/);
  assert.equal(tries(), 6);
});

test('only one worker of the cluster moves to a returned node at a time', async () => {
  const { after, silent, dropped, deploy } = workerCluster([], 2);
  silent.add(IDS.b);
  await after(10);
  deploy(version('v1', { scale: { mail: 2, clock: 2 } }));
  await after(1);
  silent.clear();
  dropped.add(`${IDS.a} instance-released`);
  assert.equal(await after(30), 'v1@a v1@a v1@a');
  dropped.clear();
  assert.equal(await after(5), 'v1@a v1@a v1@b v1@b');
});
