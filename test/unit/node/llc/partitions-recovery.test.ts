import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { freeWaysOf, Rig, take } from './partitions-rig.ts';

describe('a shortage of monitoring ids', () => {
  test('the partition manager waits for a freed monitoring id to become reusable', async () => {
    await using rig = new Rig({ machine: { rmids: 2 }, limboMs: 300 });
    const node = await rig.node();
    await node.release(await take(rig, node));
    const lease = await take(rig, node);
    assert.equal(lease.enforcement, 'enforced');
  });

  test('a run waits in the shared pool while no monitoring id is free, and gets a partition afterwards', async () => {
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

  test("a run's cache ways are not enforced if no monitoring id is free for a partition or the pool", async () => {
    await using rig = new Rig({ machine: { rmids: 1 } });
    const node = await rig.node();
    const lease = await take(rig, node);
    assert.equal(lease.enforcement, 'unenforced');
    assert.match(lease.reason ?? '', /RMID/);
    assert.equal((await node.enter(lease, rig.processes.fork())).enforcement, 'unenforced');
  });
});

describe('the loss of resctrl', () => {
  test('the loss of resctrl is logged as an error and recorded with runs, until resctrl is remounted', async () => {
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

  test('a request for cache ways succeeds even if it finds that resctrl has been unmounted', async () => {
    await using rig = new Rig();
    const node = await rig.node();
    const held = await take(rig, node);
    rig.fs.unmount();
    const lease = await take(rig, node);
    assert.deepEqual([lease.enforcement, held.enforcement], ['unenforced', 'unenforced']);
    await node.release(held);
    await node.release(lease);
  });

  test('a remount of resctrl between checks is detected from the missing groups', async () => {
    await using rig = new Rig();
    const node = await rig.node();
    const lease = await take(rig, node);
    rig.fs.unmount();
    rig.fs.mount();
    const after = await take(rig, node);
    assert.deepEqual([lease.enforcement, after.enforcement], ['unenforced', 'enforced']);
  });

  test('the partition manager starts even if resctrl is not mounted', async () => {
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
  test('after a crash, a node removes its own groups, restores the root group, and keeps other groups', async () => {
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

  test('after a crash, the root group is restored even if its saved mask is lost', async () => {
    await using rig = new Rig();
    await take(rig, await rig.node());
    await rig.note.save(null);
    await rig.node();
    assert.equal(await rig.mask(''), 0xfff);
  });
});

test("a run's cache ways are freed even if the shared pool cannot be resized", async (t) => {
  await using rig = new Rig();
  const node = await rig.node();
  const remaining = await take(rig, node, { sensitive: false });
  const before = [freeWaysOf(node, 0), remaining.mask];
  const others = [];
  while (others.length < 12) others.push(await take(rig, node, { sensitive: false }));
  const write = rig.fs.write.bind(rig.fs);
  const refuse = t.mock.fn(() => Promise.reject(new Error('refused')));
  rig.fs.write = (path, text) => (path.endsWith('/schemata') ? refuse() : write(path, text));
  for (const lease of others) await node.release(lease);
  assert.notEqual(refuse.mock.callCount(), 0);
  rig.fs.write = write;
  await node.maintain();
  assert.deepEqual([freeWaysOf(node, 0), remaining.mask], before);
});
