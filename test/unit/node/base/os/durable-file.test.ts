import assert from 'node:assert/strict';
import { readdir, readFile, stat, writeFile } from 'node:fs/promises';
import { test } from 'node:test';
import { writeDurably } from '../../../../../node/base/os/durable-file.ts';
import { scratch } from '../../../../support/builders/directories.ts';

test('a durable write replaces the file, and only the owner can access the file and new directories', async () => {
  using directory = scratch();
  const path = directory.at('deep', 'file');
  await writeDurably(path, 'one');
  await writeDurably(path, new Uint8Array([0x32]));
  assert.equal(await readFile(path, 'utf8'), '2');
  assert.equal((await stat(path)).mode & 0o777, 0o600);
  assert.equal((await stat(directory.at('deep'))).mode & 0o777, 0o700);
  assert.deepEqual(await readdir(directory.at('deep')), ['file']);
});

test('a world-readable temporary file left by a crash is not reused', async () => {
  using directory = scratch();
  const path = directory.at('file');
  await writeFile(`${path}.new`, 'half', { mode: 0o644 });
  await writeDurably(path, 'whole');
  assert.equal((await stat(path)).mode & 0o777, 0o600);
  assert.equal(await readFile(path, 'utf8'), 'whole');
});
