import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { freeWaysOf, Rig, take } from './partitions-rig.ts';

describe('a shortage of monitoring ids', () => {
  test('is waited out if an RMID is in limbo', async () => {
    await using rig = new Rig({ machine: { rmids: 2 }, limboMs: 300 });
    const node = await rig.node();
    await node.release(await take(rig, node));
    const lease = await take(rig, node);
    assert.equal(lease.enforcement, 'enforced');
  });

  test('puts a run in the pool, from which it is promoted when the shortage ends', async () => {
    await using rig = new Rig({ machine: { rmids: 4 }, limboMs: Number.POSITIVE_INFINITY });
    const node = await rig.node();
    const pooled = await take(rig, node, { sensitive: false });
    await node.release(await take(rig, node));
    const lease = await take(rig, node);
    assert.equal(lease.enforcement, 'shared');
    assert.match(lease.reason ?? '', /limbo/);
    await node.maintain();
    assert.equal(lease.enforcement, 'shared');
    rig.fs.cleanLimbo();
    await node.maintain();
    assert.equal(lease.enforcement, 'enforced');
    assert.equal(pooled.enforcement, 'shared');
  });

  test('leaves a run unenforced when there is no pool either', async () => {
    await using rig = new Rig({ machine: { rmids: 1 } });
    const node = await rig.node();
    const lease = await take(rig, node);
    assert.equal(lease.enforcement, 'unenforced');
    assert.match(lease.reason ?? '', /RMID/);
    assert.equal((await node.enter(lease, rig.processes.fork())).enforcement, 'unenforced');
  });
});

describe('the loss of resctrl', () => {
  test('is logged as an error, is recorded with runs, and ends with a remount', async () => {
    await using rig = new Rig();
    const node = await rig.node();
    const lease = await take(rig, node);
    await node.enter(lease, rig.processes.fork());
    rig.fs.unmount();
    await node.maintain();
    assert.equal(node.view().state, 'lost');
    assert.equal(lease.enforcement, 'unenforced');
    assert.match(lease.recorded.reason ?? '', /unmounted/);
    assert.ok(rig.log.some(({ level, message }) => level === 'error' && /no longer enforced/.test(message)));
    const meanwhile = await take(rig, node, { ways: 3 });
    assert.equal(meanwhile.enforcement, 'unenforced');
    assert.equal(freeWaysOf(node, 0), 5);
    rig.fs.mount();
    await node.maintain();
    assert.equal(node.view().state, 'holding');
    const after = await take(rig, node);
    assert.equal(after.enforcement, 'enforced');
    assert.equal(freeWaysOf(node, 0), 3);
    for (const each of [lease, meanwhile, after]) await node.release(each);
    assert.equal(freeWaysOf(node, 0), 10);
    assert.deepEqual(await rig.groups(), []);
  });

  test('is noticed by a request, and does not fail it', async () => {
    await using rig = new Rig();
    const node = await rig.node();
    const held = await take(rig, node);
    rig.fs.unmount();
    const lease = await take(rig, node);
    assert.deepEqual([lease.enforcement, held.enforcement], ['unenforced', 'unenforced']);
    await node.release(held);
    await node.release(lease);
  });

  test('is detected by the missing groups if resctrl is remounted unnoticed', async () => {
    await using rig = new Rig();
    const node = await rig.node();
    const lease = await take(rig, node);
    rig.fs.unmount();
    rig.fs.mount();
    const after = await take(rig, node);
    assert.deepEqual([lease.enforcement, after.enforcement], ['unenforced', 'enforced']);
  });

  test('is handled at startup', async () => {
    await using rig = new Rig();
    rig.fs.unmount();
    const node = await rig.node();
    assert.match(node.view().reason ?? '', /not mounted/);
    rig.fs.mount();
    await node.maintain();
    assert.equal((await take(rig, node)).enforcement, 'enforced');
  });
});

describe('after a crash', () => {
  test("this node's groups are removed, the root group is restored, and other groups remain", async () => {
    await using rig = new Rig();
    await rig.fs.mkdir('theirs');
    await rig.fs.write('theirs/schemata', 'L3:0=1\n');
    await rig.fs.write('schemata', 'L3:0=fe0\n');
    // This node is never stopped, which simulates a crash.
    const crashed = await rig.node();
    const lease = await take(rig, crashed, { ways: 3 });
    await crashed.enter(lease, rig.processes.fork());
    await take(rig, crashed, { sensitive: false });
    assert.notEqual(await rig.mask(''), 0xfe0);
    const node = await rig.node();
    assert.deepEqual(await rig.groups(), ['theirs']);
    assert.equal(await rig.mask(''), 0xfe0);
    assert.equal((await take(rig, node, { ways: 3 })).enforcement, 'enforced');
  });

  test('the root group is restored even if the note is lost', async () => {
    await using rig = new Rig();
    await take(rig, await rig.node());
    await rig.note.save(null);
    await rig.node();
    assert.equal(await rig.mask(''), 0xfff);
  });
});
