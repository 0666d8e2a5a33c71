/**
 * Tests that nodes distinguish the root group's original mask from their own changes, and restore the original mask
 * even when other programs use resctrl.
 */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { fileMaskStore } from '../../../../node/llc/classes/root-group.ts';
import { directoryWith } from '../../../support/builders/directories.ts';
import { Rig, take } from './partitions-rig.ts';

const theirs = async (rig: Rig): Promise<void> => {
  await rig.fs.mkdir('theirs');
  await rig.fs.write('theirs/schemata', 'L3:0=f\n');
};

describe('the root group', () => {
  test("the root group regains all cache ways after another program's group is removed", async () => {
    for (const end of ['next round', 'stop'] as const) {
      await using rig = new Rig();
      await theirs(rig);
      const node = await rig.node();
      await node.release(await take(rig, node));
      await node.maintain();
      assert.equal(await rig.mask(''), 0xff0, 'what others hold is left to them');
      await rig.fs.rmdir('theirs');
      if (end === 'stop') await node.stop();
      else await node.maintain();
      assert.equal(await rig.mask(''), 0xfff);
      assert.equal(await rig.note.load(), null);
    }
  });

  test("the root group regains all cache ways if another program's group came and went during a run", async () => {
    await using rig = new Rig();
    const node = await rig.node();
    const lease = await take(rig, node);
    await theirs(rig);
    await node.maintain();
    await node.release(lease);
    await node.maintain();
    assert.equal(await rig.mask(''), 0xff0);
    await rig.fs.rmdir('theirs');
    await node.maintain();
    assert.equal(await rig.mask(''), 0xfff);
  });

  test('a restarted node restores a root group that it had left narrowed for another program', async () => {
    await using rig = new Rig();
    await theirs(rig);
    const first = await rig.node();
    await first.release(await take(rig, first));
    await first.stop();
    await rig.fs.rmdir('theirs');
    await rig.node();
    assert.equal(await rig.mask(''), 0xfff);
  });

  test('the root group is unchanged while nothing is allocated, even if it overlaps other groups', async () => {
    await using rig = new Rig();
    await theirs(rig);
    const node = await rig.node();
    await node.maintain();
    assert.equal(await rig.mask(''), 0xfff);
    await rig.fs.write('schemata', 'L3:0=3f\n');
    await node.maintain();
    assert.equal(await rig.mask(''), 0x3f);
  });

  test('the root group keeps a mask that the operator set after a node crash, even after a remount', async () => {
    for (const remounted of [true, false]) {
      await using rig = new Rig();
      const crashed = await rig.node();
      await take(rig, crashed);
      assert.notEqual(await rig.note.load(), null);
      if (remounted) rig.fs.unmount();
      if (remounted) rig.fs.mount();
      await rig.fs.write('schemata', 'L3:0=ff0\n');
      const node = await rig.node();
      assert.equal(await rig.mask(''), 0xff0);
      await node.release(await take(rig, node));
      assert.equal(await rig.mask(''), 0xff0);
    }
  });

  test('the root group is restored only from a mask saved during the current boot', async (t) => {
    const directory = directoryWith(t);
    const path = join(directory, 'root-masks');
    const note = fileMaskStore(path);
    assert.equal(await note.load(), null);
    await note.save('L3:0=fff\nL3:0=c00\n');
    assert.equal(await note.load(), 'L3:0=fff\nL3:0=c00\n');
    await writeFile(path, 'another boot\nL3:0=fff\nL3:0=c00\n');
    assert.equal(await note.load(), null);
    await note.save(null);
    assert.equal(await note.load(), null);
  });
});
