import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { call, guaranteed, host } from './classes-rig.ts';
import { freeWaysOf, Rig, redetect, take } from './partitions-rig.ts';

describe('other programs', () => {
  test("the partition manager leaves other programs' resctrl groups and cache ways unchanged", async () => {
    await using rig = new Rig();
    await rig.fs.mkdir('theirs');
    await rig.fs.write('theirs/schemata', 'L3:0=f\n');
    await rig.fs.mkdir('watcher');
    const node = await rig.node();
    const lease = await take(rig, node, { ways: 4 });
    assert.equal((lease.mask ?? 0) & 0xf, 0);
    assert.equal(freeWaysOf(node, 0), 2);
    const { domains } = node.view();
    assert.deepEqual(
      domains.map(({ masks }) => masks.foreign),
      [0xf, 0],
      'who chose no ways holds none',
    );
    await node.release(lease);
    assert.equal(await rig.mask(''), 0xff0, 'root gets no ways that they hold');
    assert.equal(await rig.mask('theirs'), 0xf);
    assert.deepEqual(await rig.groups(), ['theirs', 'watcher']);
  });

  test("the partition manager works alongside other programs' exclusive groups", async () => {
    await using rig = new Rig();
    await rig.fs.mkdir('theirs');
    await rig.fs.write('theirs/schemata', 'L3:0=f;8=f\n');
    await rig.fs.write('schemata', 'L3:0=ff0;8=ff0\n');
    await rig.fs.write('theirs/mode', 'exclusive\n');
    await rig.fs.mkdir('default');
    const node = await rig.node();
    const lease = await take(rig, node, { ways: 6 });
    assert.equal(lease.mask, 0x3f0);
    assert.equal(lease.enforcement, 'enforced');
    await node.release(lease);
    assert.equal(await rig.mask(''), 0xff0);
  });

  test("a partition moves when another program takes the partition's cache ways", async () => {
    await using rig = new Rig();
    const node = await rig.node();
    const lease = await take(rig, node, { ways: 4 });
    await node.enter(lease, rig.processes.fork());
    await rig.fs.mkdir('theirs');
    await rig.fs.write('theirs/schemata', 'L3:0=3\n');
    await node.maintain();
    assert.equal((lease.mask ?? 0) & 0x3, 0);
    assert.equal(await rig.mask(lease.group ?? ''), lease.mask);
    assert.equal(lease.enforcement, 'enforced');
    await rig.fs.write('theirs/schemata', 'L3:0=1ff\n');
    await node.maintain();
    assert.equal(lease.enforcement, 'unenforced');
    assert.match(lease.reason ?? '', /another program took its ways/);
    assert.deepEqual(await rig.groups(), ['theirs']);
  });

  test('a run gets unenforced cache ways when other programs hold the CLOSIDs', async () => {
    await using rig = new Rig({ machine: { closids: 3 } });
    await rig.fs.mkdir('one');
    const node = await rig.node();
    await rig.fs.mkdir('two');
    const bare = await take(rig, node);
    assert.equal(bare.enforcement, 'unenforced');
    assert.match(bare.reason ?? '', /CLOSID/);
    assert.equal(bare.group, null);
    assert.equal(freeWaysOf(node, 0), 8, 'its ways count all the same');
    assert.ok(rig.log.some(({ level }) => level === 'warn'));
  });

  test('the removal of a group by another program is detected when a process enters or in maintenance', async () => {
    await using rig = new Rig();
    const node = await rig.node();
    const a = await take(rig, node);
    const b = await take(rig, node);
    const c = await take(rig, node, { sensitive: false });
    await rig.fs.rmdir(a.group ?? '');
    const standing = await node.enter(a, rig.processes.fork());
    assert.equal(standing.enforcement, 'unenforced');
    assert.match(standing.reason ?? '', /removed/);
    assert.equal(a.group, null);
    await node.enter(b, rig.processes.fork());
    await node.enter(c, rig.processes.fork());
    await rig.fs.rmdir(b.group ?? '');
    await rig.fs.rmdir(c.group ?? '');
    await node.maintain();
    assert.deepEqual([b.recorded.enforcement, c.recorded.enforcement], ['unenforced', 'unenforced']);
    for (const lease of [a, b, c]) await node.release(lease);
    assert.equal(freeWaysOf(node, 0), 10);
  });

  test('the partition manager detects when another program changes a mask or moves a thread out', async () => {
    await using rig = new Rig();
    const node = await rig.node();
    const a = await take(rig, node);
    const b = await take(rig, node);
    const pid = rig.processes.fork();
    await node.enter(b, pid);
    await rig.fs.write(`${a.group}/schemata`, 'L3:0=fff\n');
    assert.equal((await node.enter(a, rig.processes.fork())).enforcement, 'unenforced');
    assert.match(a.reason ?? '', /mask fff, not 3/);
    await rig.fs.write('tasks', `${pid}\n`);
    await node.maintain();
    assert.match(b.recorded.reason ?? '', new RegExp(`threads ${pid} of the run are outside`));
  });

  test("one process scan detects that another program moved a sandbox's descendants out of their group", async () => {
    await using rig = new Rig();
    const node = await rig.node();
    const own = await take(rig, node);
    const shared = await take(rig, node, { sensitive: false });
    const programs: number[] = [];
    for (const lease of [own, shared]) {
      const sandbox = rig.processes.fork();
      await node.enter(lease, sandbox);
      programs.push(rig.processes.fork(rig.processes.fork(sandbox)));
    }
    const before = rig.looks;
    await node.maintain();
    assert.equal(rig.looks, before + 1);
    assert.deepEqual([own.enforcement, shared.enforcement], ['enforced', 'shared']);
    for (const program of programs) await rig.fs.write('tasks', `${program}\n`);
    await node.maintain();
    for (const [index, { recorded }] of [own, shared].entries())
      assert.equal(recorded.reason, `threads ${programs[index]} of the run are outside of its group`);
  });
});

describe("another program's group with the default mask", () => {
  const SHARED = {
    enforcement: 'shared',
    reason: "another program's resctrl group theirs can fill its ways",
  };
  const warned = (rig: Rig) => rig.log.filter(({ level }) => level === 'warn').map(({ fields }) => fields);
  async function occupy(rig: Rig, name = 'theirs') {
    const pid = rig.processes.fork();
    await rig.fs.mkdir(name);
    await rig.fs.write(`${name}/tasks`, `${pid}\n`);
    return pid;
  }

  test('makes a partition shared from its start, until the group has ways of its own', async () => {
    await using rig = new Rig();
    await occupy(rig);
    const node = await rig.node();
    assert.deepEqual(warned(rig), [{ group: 'theirs' }]);
    const lease = await take(rig, node, { exclusive: true });
    assert.deepEqual(await node.enter(lease, rig.processes.fork()), SHARED);
    assert.deepEqual(await redetect(node, lease), SHARED);
    await rig.fs.write('theirs/schemata', 'L3:0=3\n');
    assert.equal((await redetect(node, lease)).enforcement, 'enforced');
    assert.deepEqual(lease.recorded, SHARED);
    assert.equal((await take(rig, node, { domain: 8 })).enforcement, 'shared');
  });

  test('counts only while it has threads, and is logged once for as long as it exists', async () => {
    await using rig = new Rig();
    const node = await rig.node();
    const lease = await take(rig, node);
    const pid = await occupy(rig);
    for (const [group, enforcement] of [
      ['', 'enforced'],
      ['theirs/', 'shared'],
      ['', 'enforced'],
      ['theirs/', 'shared'],
    ]) {
      await rig.fs.write(`${group}tasks`, `${pid}\n`);
      assert.equal((await redetect(node, lease)).enforcement, enforcement);
    }
    assert.equal(warned(rig).length, 1);
    await rig.fs.rmdir('theirs');
    assert.equal((await redetect(node, lease)).enforcement, 'enforced');
    await occupy(rig);
    await node.maintain();
    assert.equal(warned(rig).length, 2);
  });

  test('counts only in the domains of its CPUs', async () => {
    await using rig = new Rig();
    await rig.fs.mkdir('theirs');
    await rig.fs.write('theirs/cpus_list', '3\n');
    const node = await rig.node();
    const leases = [await take(rig, node), await take(rig, node, { domain: 8 })];
    assert.deepEqual(
      leases.map(({ enforcement }) => enforcement),
      ['enforced', 'shared'],
    );
  });

  test('does not count in ways outside its mask', async () => {
    await using rig = new Rig();
    const node = await rig.node();
    const leases = [await take(rig, node), await take(rig, node)];
    await occupy(rig);
    await rig.fs.write('theirs/schemata', 'L3:0=ffc\n');
    await node.maintain();
    assert.deepEqual(
      leases.map(({ mask, enforcement }) => [mask, enforcement]),
      [
        [0x3, 'enforced'],
        [0xc, 'shared'],
      ],
    );
  });

  test('neither counts nor is logged once it has only the ways that are never allocated', async () => {
    await using rig = new Rig();
    const node = await rig.node();
    const lease = await take(rig, node, { ways: 10 });
    await occupy(rig);
    await rig.fs.write('theirs/schemata', 'L3:0=c00;8=3\n');
    assert.deepEqual([(await redetect(node, lease)).enforcement, warned(rig)], ['enforced', []]);
  });

  test('takes the guarantee from calls, including one in progress', async () => {
    await using rig = new Rig();
    const node = await rig.node();
    const hosted = await host(rig, node, guaranteed(3));
    assert.equal((await call(hosted)).enforcement, 'enforced');
    const open = await hosted.member.beginCall();
    await occupy(rig);
    await node.maintain();
    assert.equal((await call(hosted)).enforcement, 'shared');
    await rig.fs.rmdir('theirs');
    await node.maintain();
    assert.deepEqual([open.end().enforcement, (await call(hosted)).enforcement], ['shared', 'enforced']);
  });

  test('counts, but is not logged, if it is a cache class of another node', async () => {
    await using rig = new Rig();
    await occupy(rig, 'fsched-00000000-class-sensitive');
    assert.equal((await take(rig, await rig.node())).enforcement, 'shared');
    assert.deepEqual(warned(rig), []);
  });
});

describe('two nodes on one machine', () => {
  test('two nodes on one machine get partitions that do not overlap', async () => {
    await using rig = new Rig();
    const a = await rig.node('node-a');
    const b = await rig.node('node-b');
    const one = await take(rig, a, { ways: 4 });
    const two = await take(rig, b, { ways: 4 });
    await a.enter(one, rig.processes.fork());
    await b.enter(two, rig.processes.fork());
    await b.maintain();
    assert.deepEqual([one.enforcement, two.enforcement], ['enforced', 'enforced']);
    assert.equal((one.mask ?? 0) & (two.mask ?? 0), 0);
    assert.equal((await redetect(a, one)).enforcement, 'enforced');
    await a.release(one);
    assert.equal((await rig.mask('')) & (two.mask ?? 0), 0, 'root keeps off the other node');
    await b.release(two);
    assert.equal(await rig.mask(''), 0xfff);
  });

  test("the root group's original mask is restored once both nodes on a machine have stopped", async () => {
    await using rig = new Rig();
    const a = await rig.node('node-a');
    await take(rig, a, { ways: 4 });
    const b = await rig.node('node-b');
    await take(rig, b, { ways: 4 });
    await a.stop();
    await b.stop();
    assert.deepEqual([await rig.groups(), await rig.mask('', 0), await rig.mask('', 8)], [[], 0xfff, 0xfff]);
  });
});
