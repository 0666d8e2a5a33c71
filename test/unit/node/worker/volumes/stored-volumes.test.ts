import assert from 'node:assert/strict';
import { test } from 'node:test';
import { leftoverWarning, withVolumesOf } from '../../../../../node/worker/volumes/stored-volumes.ts';
import { MOVE_AWAY } from '../../../../../protocols/schema/volume-advice.ts';
import { scratch } from '../../../../support/builders/directories.ts';

const commandsIn = (text: string) => text.match(/fsched volume import [^"]*/g);

test('the advice to move a data directory away names each volume in it, even without a label', () => {
  using root = scratch({
    'volumes/a/volume.json': '{"tenant":"default","name":"shop"}',
    'volumes/a/disk.img': '',
    'volumes/b/volume.json': '{"tenant":"red","name":"blog"}',
    'volumes/b/data/file': '',
    'volumes/c/disk.img': '',
    'volumes/d/volume.json': '{"tenant":"default","name":"gone"}',
  });
  assert.deepEqual(commandsIn(withVolumesOf(root.at('.'), MOVE_AWAY)), [
    `fsched volume import shop ${root.at('volumes/a')} --force`,
    `fsched volume import blog ${root.at('volumes/b')} --force --tenant red`,
    `fsched volume import NAME ${root.at('volumes/c')} --force`,
  ]);
  assert.equal(withVolumesOf(root.at('.'), 'the port is in use'), 'the port is in use');
  assert.equal(withVolumesOf(root.at('volumes/d'), MOVE_AWAY), MOVE_AWAY);
});

test('leftover files replace only a volume that no member has', () => {
  const stored = { id: 'a', tenant: 'default', name: 'shop', path: '/a' };
  assert.deepEqual(commandsIn(leftoverWarning(stored, 'present')), ['fsched volume import shop-old /a']);
  assert.deepEqual(commandsIn(leftoverWarning(stored, 'none')), ['fsched volume import shop /a']);
  assert.deepEqual(commandsIn(leftoverWarning(stored, 'stranded')), ['fsched volume import shop /a --force']);
});
