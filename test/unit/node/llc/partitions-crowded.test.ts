/** A node whose CLOSIDs or ways other programs have taken, and one on a kernel with further resources. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { describeLack } from '../../../../node/llc/groups/shortage.ts';
import { describeCrowding } from '../../../../node/llc/partitions/leftovers.ts';
import type { PartitionManager } from '../../../../node/llc/partitions/manager.ts';
import { UnenforcedPartitions } from '../../../../node/llc/partitions/unenforced.ts';
import { withOtherResources } from '../../../support/resctrl/other-resources.ts';
import { takeClosids } from '../../../support/resctrl/pqos.ts';
import { asking, call, guaranteed, host, idle, observed } from './classes-rig.ts';
import { Rig, take } from './partitions-rig.ts';

const EIGHT = { machine: { closids: 8 } };

function standingOf(node: PartitionManager) {
  const { state, domains } = node.view();
  const lacks = node.healthWarning && (/CLOSID|ways/.exec(node.healthWarning)?.[0] ?? 'unknown');
  return { state, partitions: domains[0]?.partitions, partitionsCalls: node.partitionsCalls, lacks };
}
const healthy = (partitions: number) => ({
  state: 'holding',
  partitions,
  partitionsCalls: true,
  lacks: null,
});
const crowdedOut = (lacks: string) => ({
  state: 'lost',
  partitions: undefined,
  partitionsCalls: false,
  lacks,
});

async function holdWays(rig: Rig, masks: string): Promise<void> {
  await rig.fs.mkdir('theirs');
  await rig.fs.write('theirs/schemata', `L3:${masks}\n`);
}

describe('other programs hold every CLOSID', () => {
  for (const cdp of [false, true])
    test(`the node works as one without resctrl until one is free${cdp ? ', with CDP' : ''}`, async () => {
      await using rig = new Rig({ ...EIGHT, cdp });
      await takeClosids(rig.fs);
      const node = await rig.node();
      const hosted = await host(rig, node, guaranteed(3));
      await node.maintain();
      assert.deepEqual(standingOf(node), crowdedOut('CLOSID'));
      assert.equal((await call(hosted)).enforcement, 'unenforced');
      assert.equal(hosted.member.room, null);
      assert.match((await take(rig, node, { domain: 8 })).reason ?? '', /COS1/);

      await rig.fs.rmdir('COS1');
      await node.maintain();
      assert.deepEqual(standingOf(node), healthy(1));
      assert.equal((await call(hosted)).enforcement, 'enforced');
    });

  test("a reset that replaces the node's groups ends its partitions, and restores the root group", async () => {
    await using rig = new Rig(EIGHT);
    const node = await rig.node();
    const lease = await take(rig, node);
    const hosted = await host(rig, node, guaranteed(3));
    const open = await hosted.member.beginCall();
    for (const group of await rig.groups()) await rig.fs.rmdir(group);
    await takeClosids(rig.fs);
    await node.maintain();
    assert.deepEqual(standingOf(node), crowdedOut('CLOSID'));
    assert.equal(lease.enforcement, 'unenforced');
    assert.equal(open.end().enforcement, 'unenforced');
    assert.equal(await rig.mask(''), 0xfff);

    await rig.fs.rmdir('COS7');
    await node.maintain();
    assert.equal((await call(hosted)).enforcement, 'enforced');
  });

  test('a node that starts after a crash still restores the root group, and then writes and logs nothing', async () => {
    await using rig = new Rig(EIGHT);
    await rig.note.save('L3:0=fff;8=fff\nL3:0=c00;8=fff\n');
    await rig.fs.write('schemata', 'L3:0=c00\n');
    await takeClosids(rig.fs);
    const writes: string[] = [];
    const fs = observed(rig, (path) => void writes.push(path));
    // The emulator has no bandwidth allocation, so each opening of the mount warns.
    const node = await rig.node('node-a', fs, { runBandwidth: true });
    assert.equal(await rig.mask(''), 0xfff);
    const logged = rig.log.length;
    await idle(rig, node);
    assert.deepEqual(writes, ['schemata']);
    assert.equal(rig.log.length, logged);
  });
});

describe('other programs leave one CLOSID', () => {
  test('a guaranteed run gets it, and a run of the pool does not', async () => {
    await using rig = new Rig(EIGHT);
    await takeClosids(rig.fs, 1);
    const node = await rig.node();
    assert.equal((await take(rig, node, { sensitive: false })).hold, 'counted');
    assert.equal((await take(rig, node)).enforcement, 'enforced');
  });

  test('a partition that has it stays enforced', async () => {
    await using rig = new Rig(EIGHT);
    const node = await rig.node();
    const lease = await take(rig, node);
    await takeClosids(rig.fs);
    await node.maintain();
    assert.equal(lease.enforcement, 'enforced');
    assert.deepEqual(standingOf(node), healthy(1));
  });

  test('calls need other protection while the pool has it', async () => {
    await using rig = new Rig(EIGHT);
    const node = await rig.node();
    const lease = await take(rig, node, { sensitive: false });
    await takeClosids(rig.fs);
    await host(rig, node, guaranteed(3));
    await node.maintain();
    assert.deepEqual(standingOf(node), { ...healthy(1), partitionsCalls: false, lacks: 'CLOSID' });
    await node.release(lease);
    await node.maintain();
    assert.deepEqual(standingOf(node), healthy(1));
  });

  test("a second tenant's calls need other protection while the first is being called", async () => {
    await using rig = new Rig(EIGHT);
    await takeClosids(rig.fs, 1);
    const node = await rig.node();
    const first = await host(rig, node, guaranteed(3, 'a'));
    const second = await host(rig, node, guaranteed(3, 'b'));
    await node.maintain();
    assert.deepEqual(standingOf(node), healthy(1), 'whichever is called gets the CLOSID');
    assert.equal((await call(first)).enforcement, 'enforced');
    await node.maintain();
    assert.deepEqual(standingOf(node), { ...healthy(1), partitionsCalls: false, lacks: 'CLOSID' });
    assert.equal((await call(second)).enforcement, 'shared');

    await rig.fs.rmdir('COS1');
    await rig.fs.rmdir('COS2');
    await node.maintain();
    assert.deepEqual(standingOf(node), healthy(2));
    assert.equal((await call(second)).enforcement, 'enforced');
  });
});

describe('other programs hold all ways', () => {
  test('in every domain: the node works as one without resctrl until they return some', async () => {
    await using rig = new Rig(EIGHT);
    const node = await rig.node();
    await host(rig, node, guaranteed(3));
    await holdWays(rig, '0=3ff;8=3ff');
    await idle(rig, node);
    assert.deepEqual(standingOf(node), crowdedOut('ways'));
    assert.deepEqual(await rig.groups(), ['theirs']);
    await rig.fs.write('theirs/schemata', 'L3:0=f\n');
    await node.maintain();
    assert.deepEqual(standingOf(node), healthy(5));
  });

  test('in one domain: only targets there need other protection', async () => {
    await using rig = new Rig(EIGHT);
    await holdWays(rig, '0=3ff');
    const node = await rig.node();
    await host(rig, node, asking());
    await host(rig, node, { ...guaranteed(3), domain: 8 });
    await node.maintain();
    assert.deepEqual(standingOf(node), healthy(5));
    await host(rig, node, guaranteed(3));
    await node.maintain();
    assert.deepEqual(standingOf(node), { ...healthy(5), partitionsCalls: false, lacks: 'ways' });
  });
});

describe('calls without a partition need other protection, but no program is blamed', () => {
  const unblamed = (partitions: number) => ({ ...healthy(partitions), partitionsCalls: false });

  test('if tenants outnumber the CLOSIDs', async () => {
    await using rig = new Rig({ machine: { closids: 3 } });
    const node = await rig.node();
    for (const tenant of ['a', 'b']) await call(await host(rig, node, guaranteed(3, tenant)));
    await node.maintain();
    assert.deepEqual(standingOf(node), unblamed(1));
  });

  test('if monitoring ids run out', async () => {
    await using rig = new Rig({ machine: { closids: 8, rmids: 2 } });
    await rig.fs.mkdir('theirs');
    const node = await rig.node();
    await host(rig, node, guaranteed(3));
    await node.maintain();
    assert.deepEqual(standingOf(node), unblamed(5));
  });

  test('if another node of the machine has all ways', async () => {
    await using rig = new Rig(EIGHT);
    const other = await rig.node('node-b');
    for (const domain of [0, 8]) await take(rig, other, { domain, ways: 10 });
    const node = await rig.node();
    await host(rig, node, guaranteed(3));
    await node.maintain();
    assert.deepEqual(standingOf(node), unblamed(4));
  });

  test('if resctrl is unmounted or absent', async () => {
    await using rig = new Rig(EIGHT);
    const node = await rig.node();
    rig.fs.unmount();
    await node.maintain();
    for (const each of [node, new UnenforcedPartitions({ reason: 'no CAT' }, rig)]) {
      assert.equal(each.partitionsCalls, false);
      assert.equal(each.healthWarning, null);
    }
  });
});

test('the cause names a few of the groups', () => {
  assert.match(describeLack('closids', ['a', 'b', 'c']), /\(a, b, c\)/);
  assert.match(describeLack('closids', ['a', 'b', 'c', 'd', 'e']), /\(a, b, c and 2 more\)/);
  assert.match(describeLack('closids', []), /io_alloc/);
});

test('doctor reports groups that leave no CLOSID, unless a node has one', async () => {
  await using rig = new Rig(EIGHT);
  await takeClosids(rig.fs, 1);
  assert.equal(await describeCrowding(rig.fs), null);
  const node = await rig.node();
  const lease = await take(rig, node);
  assert.equal(await describeCrowding(rig.fs), null);
  await node.release(lease);
  await rig.fs.mkdir('last');
  assert.match((await describeCrowding(rig.fs)) ?? '', /COS1/);
});

for (const cdp of [false, true])
  test(`other resources in schemata do not disturb partitions${cdp ? ', with CDP' : ''}`, async () => {
    await using rig = new Rig({ cdp });
    const node = await rig.node('node-a', withOtherResources(rig.fs));
    const lease = await take(rig, node);
    await node.enter(lease, rig.processes.fork());
    const hosted = await host(rig, node, guaranteed(3));
    await call(hosted);
    await node.maintain();
    assert.equal(lease.recorded.enforcement, 'enforced');
    assert.equal((await call(hosted)).enforcement, 'enforced');
    assert.deepEqual(
      rig.log.filter(({ level }) => level === 'warn'),
      [],
    );
  });
