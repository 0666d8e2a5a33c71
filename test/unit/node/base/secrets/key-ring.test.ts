import assert from 'node:assert/strict';
import { readFile, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { KeyRing } from '../../../../../node/base/secrets/key-ring.ts';
import { keyIdOf } from '../../../../../node/base/secrets/sealing.ts';
import { sharedDirectory } from '../../../../support/builders/directories.ts';

const key = (n: number): Uint8Array => new Uint8Array(32).fill(n);
const id = (n: number): string => keyIdOf(key(n));

const folder = sharedDirectory();

test('the key ring persists its keys in order, in a file that only the owner can read', async () => {
  const file = join(folder, 'order');
  const ring = await KeyRing.open(file);
  assert.deepEqual(ring.ids(), []);
  await Promise.all([ring.add(key(1)), ring.add(key(2)), ring.add(key(1))]);
  await ring.add(key(3), { isOld: true });
  const again = await KeyRing.open(file);
  assert.deepEqual(again.ids(), [id(3), id(1), id(2)]);
  assert.deepEqual(again.key(id(2)), key(2));
  assert.equal(again.key(id(4)), null);
  assert.equal((await stat(file)).mode & 0o777, 0o600);
});

test('the key ring drops an old key once no secret uses it, but never drops a key that is not yet active', async () => {
  const file = join(folder, 'old');
  const ring = await KeyRing.open(file);
  for (const n of [1, 2, 3, 4]) await ring.add(key(n));
  await ring.forgetOld(id(9), new Set());
  assert.equal(ring.ids().length, 4);
  await ring.forgetOld(id(3), new Set([id(2)]));
  assert.deepEqual(ring.ids(), [id(2), id(3), id(4)]);
  await ring.forgetOld(id(3), new Set());
  assert.deepEqual((await KeyRing.open(file)).ids(), [id(3), id(4)]);
  await ring.forgetAll();
  assert.doesNotMatch(await readFile(file, 'utf8'), /03030303/);
});

test('the key ring does not use a key that it failed to write to disk', async () => {
  const file = join(folder, 'none', 'keys');
  await writeFile(join(folder, 'none'), '');
  await assert.rejects(KeyRing.open(file));
  const ring = await KeyRing.open(join(folder, 'later', 'keys'));
  await writeFile(join(folder, 'later'), '');
  await assert.rejects(ring.add(key(1)));
  assert.equal(ring.key(id(1)), null);
});

test('a damaged key file, or one in a newer format, is refused without revealing its contents', async () => {
  const file = join(folder, 'damaged');
  const hex = '5e'.repeat(32);
  for (const text of [
    '',
    `{"format":1,"keys":["${hex}"`,
    `{"format":1,"keys":["${hex}5e"]}`,
    '{"format":2,"keys":[]}',
  ]) {
    await writeFile(file, text);
    const error = await KeyRing.open(file).then(
      () => assert.fail(text),
      (reason: Error) => reason,
    );
    assert.match(error.message, /can't be read .*remove the file/);
    assert.doesNotMatch(`${error.stack} ${JSON.stringify(error)}`, /5e5e/);
  }
});

test('saved keys join those of the node as older ones', async () => {
  const file = join(folder, 'restored');
  const saved = await KeyRing.open(`${file}.saved`);
  for (const n of [3, 1]) await saved.add(key(n));
  const hex = [2, 3].map((n) => Buffer.from(key(n)).toString('hex'));
  await writeFile(file, JSON.stringify({ format: 1, keys: hex }));
  assert.deepEqual((await KeyRing.open(file)).ids(), [id(1), id(2), id(3)]);
});
